use super::output::cause_of_exit;
use super::process::Process;
use super::stdio::StdioReader;
use crate::ProviderError;
use crate::protocol::Version;
use crate::protocol::methods::Method;
use prost::Message;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;
use values::address::ProviderAddress;

/// Schemas of large providers have tens of megabytes.
const MAX_MESSAGE_BYTES: usize = 256 << 20;
/// How long to wait for the process to exit after its connection breaks.
const EXIT_WAIT: Duration = Duration::from_secs(2);

/// The connection to one plugin, and its process if we started it.
pub(super) struct Client {
    pub(super) address: ProviderAddress,
    pub(super) version: Version,
    /// `None` for a plugin that was started externally.
    pub(super) process: Option<Arc<Process>>,
    pub(super) stdio: StdioReader,
    channel: Channel,
    closed: AtomicBool,
}

impl Client {
    pub(super) fn new(
        address: ProviderAddress,
        version: Version,
        channel: Channel,
        process: Option<Arc<Process>>,
    ) -> Client {
        let stdio = StdioReader::start(channel.clone(), address.clone());
        Client { address, version, process, stdio, channel, closed: AtomicBool::new(false) }
    }

    /// Refuses further calls. Returns whether the client was still open.
    pub(super) fn close(&self) -> bool {
        !self.closed.swap(true, Ordering::AcqRel)
    }

    /// One call of the provider protocol.
    pub(super) async fn call<Q, A>(&self, method: &Method, request: Q) -> Result<A, ProviderError>
    where
        Q: Message + Send + Sync + 'static,
        A: Message + Default + Send + Sync + 'static,
    {
        let call = method.name;
        if self.closed.load(Ordering::Acquire) {
            return Err(ProviderError::Closed { provider: self.address.clone(), call });
        }
        tracing::trace!(provider = %self.address, "provider call {call}");
        match self.unary(method.path(self.version), request).await {
            Ok(answer) => Ok(answer),
            Err(status) => Err(self.failure(call, &status).await),
        }
    }

    /// Makes a streaming call, and passes each message to `take` until that breaks with a result.
    /// Returns `None` if the stream ends first.
    pub(super) async fn listen<Q, A, T>(
        &self,
        method: &Method,
        request: Q,
        take: impl FnMut(A) -> ControlFlow<T> + Send,
    ) -> Result<Option<T>, ProviderError>
    where
        Q: Message + Send + Sync + 'static,
        A: Message + Default + Send + Sync + 'static,
    {
        let call = method.name;
        if self.closed.load(Ordering::Acquire) {
            return Err(ProviderError::Closed { provider: self.address.clone(), call });
        }
        match self.streamed(method.path(self.version), request, take).await {
            Ok(result) => Ok(result),
            Err(status) => Err(self.failure(call, &status).await),
        }
    }

    async fn streamed<Q, A, T>(
        &self,
        path: &'static str,
        request: Q,
        mut take: impl FnMut(A) -> ControlFlow<T> + Send,
    ) -> Result<Option<T>, Status>
    where
        Q: Message + Send + Sync + 'static,
        A: Message + Default + Send + Sync + 'static,
    {
        let mut grpc = self.grpc().await?;
        let codec = ProstCodec::<Q, A>::default();
        let path = PathAndQuery::from_static(path);
        let answers = grpc.server_streaming(Request::new(request), path, codec).await?;
        let mut answers = answers.into_inner();
        while let Some(answer) = answers.message().await? {
            if let ControlFlow::Break(result) = take(answer) {
                return Ok(Some(result));
            }
        }
        Ok(None)
    }

    async fn grpc(&self) -> Result<tonic::client::Grpc<Channel>, Status> {
        let mut grpc = tonic::client::Grpc::new(self.channel.clone())
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES);
        grpc.ready().await.map_err(|e| Status::unavailable(e.to_string()))?;
        Ok(grpc)
    }

    /// Asks the process to exit, through go-plugin's controller service.
    pub(super) async fn shutdown(&self) -> Result<(), Status> {
        self.unary("/plugin.GRPCController/Shutdown", ()).await
    }

    async fn unary<Q, A>(&self, path: &'static str, request: Q) -> Result<A, Status>
    where
        Q: Message + Send + Sync + 'static,
        A: Message + Default + Send + Sync + 'static,
    {
        let mut grpc = self.grpc().await?;
        let codec = ProstCodec::<Q, A>::default();
        let path = PathAndQuery::from_static(path);
        Ok(grpc.unary(Request::new(request), path, codec).await?.into_inner())
    }

    async fn failure(&self, call: &'static str, status: &Status) -> ProviderError {
        let provider = self.address.clone();
        let broken = std::error::Error::source(status).is_some();
        match status.code() {
            Code::Unimplemented => ProviderError::Unsupported { provider, call },
            Code::OutOfRange | Code::ResourceExhausted => ProviderError::Transport {
                provider,
                call,
                detail: format!("a message is too large: {}", status.message()),
            },
            code => {
                if let Some(process) = self.process.as_ref()
                    && (broken || code == Code::Unavailable)
                {
                    let gone = tokio::time::timeout(EXIT_WAIT, process.exited()).await;
                    if let Ok(exit) = gone {
                        return ProviderError::Died {
                            provider,
                            call,
                            detail: exit.to_string(),
                            stderr: cause_of_exit(&process.stderr_tail().await, exit).to_owned(),
                        };
                    }
                }
                if code == Code::Internal && !broken {
                    let detail = status.message().into();
                    return ProviderError::Protocol { provider, call, detail };
                }
                let detail = format!("{:?}: {}", code, status.message());
                ProviderError::Transport { provider, call, detail }
            }
        }
    }
}
