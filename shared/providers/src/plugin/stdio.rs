//! Reads the `GRPCStdio` stream of a plugin into the log.
//!
//! After the handshake, a Go plugin redirects its standard output and standard error to pipes that
//! only this stream drains. If the stream is not read, the plugin blocks as soon as a pipe is full.

use super::output::{self, Tail};
use std::time::Duration;
use tokio::io::{AsyncWriteExt, BufReader, DuplexStream};
use tokio::sync::watch;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;
use values::address::ProviderAddress;

const METHOD: &str = "/plugin.GRPCStdio/StreamStdio";
/// The value of [`Chunk::channel`] for standard error.
const STDERR: i32 = 2;
/// Bytes that may wait to be split into lines.
const BUFFER: usize = 16 * 1024;
/// A stream that is being closed counts as drained after this much silence.
const DRAIN_IDLE_TIME: Duration = Duration::from_millis(200);

/// One message of the stream. It may end in the middle of a line.
#[derive(prost::Message)]
struct Chunk {
    #[prost(int32, tag = "1")]
    channel: i32,
    #[prost(bytes = "vec", tag = "2")]
    data: Vec<u8>,
}

/// Reads the stream in the background until it ends, or until this is finished or dropped.
pub(super) struct StdioReader {
    closing: watch::Sender<bool>,
}

impl StdioReader {
    pub(super) fn start(channel: Channel, provider: ProviderAddress) -> StdioReader {
        let (closing, is_closing) = watch::channel(false);
        tokio::spawn(async move {
            let (stdout, stdout_lines) = tokio::io::duplex(BUFFER);
            let (stderr, stderr_lines) = tokio::io::duplex(BUFFER);
            // A crash is reported on the process's real standard error, so these lines stay out of
            // the tail that errors quote.
            let tail = Tail::default();
            let (copied, (), ()) = tokio::join!(
                copy(channel, stdout, stderr, &is_closing),
                output::log_stdout(BufReader::new(stdout_lines), provider.clone()),
                output::log_stderr(BufReader::new(stderr_lines), provider.clone(), tail),
            );
            if let Some(status) = copied.err().filter(|status| status.code() != Code::Unimplemented)
            {
                tracing::debug!(%provider, "the plugin's stdio stream ended: {status}");
            }
        });
        StdioReader { closing }
    }

    /// Waits until what the plugin has printed is in the log, and closes the stream.
    pub(super) async fn finish(&self) {
        self.closing.send_replace(true);
        self.closing.closed().await;
    }
}

async fn copy(
    channel: Channel,
    mut stdout: DuplexStream,
    mut stderr: DuplexStream,
    is_closing: &watch::Receiver<bool>,
) -> Result<(), Status> {
    let mut grpc = tonic::client::Grpc::new(channel);
    grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    let path = PathAndQuery::from_static(METHOD);
    let codec = ProstCodec::<(), Chunk>::default();
    // A Go plugin sends the head of its response only with the first chunk.
    let response = grpc.server_streaming(Request::new(()), path, codec);
    let Some(response) = unless_closed(response, is_closing).await else { return Ok(()) };
    let mut chunks = response?.into_inner();
    while let Some(chunk) = unless_closed(chunks.message(), is_closing).await.transpose()?.flatten()
    {
        let log = if chunk.channel == STDERR { &mut stderr } else { &mut stdout };
        log.write_all(&chunk.data).await?;
    }
    Ok(())
}

/// `None` if the reader was dropped, or is finishing and the plugin is silent.
async fn unless_closed<T>(
    next: impl Future<Output = T>,
    is_closing: &watch::Receiver<bool>,
) -> Option<T> {
    let closed = async {
        let is_finishing = is_closing.clone().wait_for(|closing| *closing).await.is_ok();
        if is_finishing {
            tokio::time::sleep(DRAIN_IDLE_TIME).await;
        }
    };
    tokio::select! {
        biased;
        next = next => Some(next),
        () = closed => None,
    }
}
