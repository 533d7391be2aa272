//! The `GRPCStdio` stream, with the back pressure of a Go plugin: printing blocks while nobody
//! reads the stream.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};
use tonic::server::{Grpc, NamedService, ServerStreamingService};
use tonic_prost::ProstCodec;

/// Bytes in a chunk, and chunks in the pipe: 64 KiB together.
const CHUNK: usize = 1024;
const PIPE: usize = 64;
const CHANNELS: [(i32, &str); 2] = [(1, "stdout"), (2, "stderr")];

#[derive(prost::Message)]
pub(super) struct Chunk {
    #[prost(int32, tag = "1")]
    channel: i32,
    #[prost(bytes = "vec", tag = "2")]
    data: Vec<u8>,
}

type Item = Result<Chunk, Status>;

/// Wraps a provider so that it prints before each call, if `TEST_PROVIDER_PRINTS` gives a number of
/// lines. Otherwise there is no stream, and a request for it is unimplemented.
pub(super) fn printing<S>(provider: S) -> (Printing<S>, Option<Stdio>) {
    let lines = std::env::var("TEST_PROVIDER_PRINTS").ok().and_then(|lines| lines.parse().ok());
    let (pipe, printed) = mpsc::channel(PIPE);
    let stdio = lines.map(|_| Stdio(Arc::new(Mutex::new(Some(printed)))));
    (Printing { provider, lines: lines.unwrap_or(0), pipe }, stdio)
}

#[derive(Clone)]
pub(super) struct Printing<S> {
    provider: S,
    lines: usize,
    pipe: mpsc::Sender<Item>,
}

impl<S: NamedService> NamedService for Printing<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<http::Request<Body>> for Printing<S>
where
    S: Service<http::Request<Body>, Response = http::Response<Body>, Future: Send + 'static>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = BoxFuture<S::Response, S::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.provider.poll_ready(context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let pipe = self.pipe.clone();
        let lines = self.lines;
        let response = self.provider.call(request);
        Box::pin(async move {
            for (channel, name) in CHANNELS {
                let text: String =
                    (0..lines).map(|line| format!("<line {line} of {name}>\n")).collect();
                for data in text.as_bytes().chunks(CHUNK) {
                    // Output is dropped if the reader has disconnected.
                    let _ = pipe.send(Ok(Chunk { channel, data: data.to_vec() })).await;
                }
            }
            response.await
        })
    }
}

/// Serves the stream once. It never ends by itself.
#[derive(Clone)]
pub(super) struct Stdio(Arc<Mutex<Option<mpsc::Receiver<Item>>>>);

impl NamedService for Stdio {
    const NAME: &'static str = "plugin.GRPCStdio";
}

impl ServerStreamingService<()> for Stdio {
    type Response = Chunk;
    type ResponseStream = ReceiverStream<Item>;
    type Future = Ready<Result<tonic::Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, _: tonic::Request<()>) -> Self::Future {
        let printed = self.0.lock().ok().and_then(|mut printed| printed.take());
        let printed = printed.ok_or_else(|| Status::already_exists("the stream was opened before"));
        ready(printed.map(|printed| tonic::Response::new(ReceiverStream::new(printed))))
    }
}

impl Service<http::Request<Body>> for Stdio {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let stdio = self.clone();
        Box::pin(async move {
            Ok(match request.uri().path() {
                "/plugin.GRPCStdio/StreamStdio" => {
                    Grpc::new(ProstCodec::default()).server_streaming(stdio, request).await
                }
                _ => Status::unimplemented("no such method").into_http(),
            })
        })
    }
}
