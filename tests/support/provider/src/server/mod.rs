//! A plugin's side of the plugin handshake.

#[allow(unreachable_pub, clippy::all)]
#[rustfmt::skip]
mod controller;
mod service;
#[allow(unreachable_pub, clippy::all)]
#[rustfmt::skip]
mod generated;
mod listener;
mod protocol5;
mod stdio;

pub(crate) use generated::provider_server::Provider;

use crate::parent_killer::ParentKiller;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use controller::grpc_controller_server::{GrpcController, GrpcControllerServer};
use generated::provider_server::ProviderServer;
use listener::Listener;
use protocol5::Protocol5;
use providers::plugin::Identity;
use service::Service;
use std::io::{self, Write};
use std::sync::Arc;
use tokio::sync::Notify;
use tonic::{Request, Response, Status};

const COOKIE: &str = "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2";

/// Serves the provider until the client requests a shutdown.
///
/// Arguments make it misbehave: `--tcp`, `--plain` (no TLS), `--exit`, `--garbage`, `--protocol-4`,
/// `--hang`, `--other-certificate`, `--deaf` (ignores the shutdown request). It speaks protocol 6,
/// and protocol 5 with `--protocol-5` or `TEST_PROVIDER_PROTOCOL=5`. With `TEST_PROVIDER_PRINTS=N`
/// it prints N lines to each channel of its stdio stream before every call.
///
/// # Errors
/// If it was not started by a plugin client, or cannot listen.
pub fn serve(args: &[String]) -> io::Result<()> {
    if std::env::var("TF_PLUGIN_MAGIC_COOKIE").as_deref() != Ok(COOKIE) {
        return Err(io::Error::other("this is a plugin, to be started by what speaks to plugins"));
    }
    tokio::runtime::Runtime::new()?.block_on(run(args))
}

async fn run(args: &[String]) -> io::Result<()> {
    let has_flag = |flag: &str| args.iter().any(|a| a == flag);
    if has_flag("--exit") {
        return Err(io::Error::other("the world is not ready"));
    }
    if has_flag("--hang") {
        return std::future::pending().await;
    }
    if has_flag("--garbage") {
        announce("hello")?;
        return std::future::pending().await;
    }
    let identity = Identity::generate().map_err(io::Error::other)?;
    let client = if has_flag("--plain") { None } else { std::env::var("PLUGIN_CLIENT_CERT").ok() };
    let listener = Listener::bind(has_flag("--tcp"), &identity, client.as_deref()).await?;
    let shown = if has_flag("--other-certificate") {
        Identity::generate().map_err(io::Error::other)?
    } else {
        identity
    };
    let certificate = match client {
        Some(_) => STANDARD_NO_PAD.encode(shown.certificate()),
        None => String::new(),
    };
    let spoken = std::env::var("TEST_PROVIDER_PROTOCOL");
    let protocol = if has_flag("--protocol-4") {
        4
    } else if has_flag("--protocol-5") || spoken.as_deref() == Ok("5") {
        5
    } else {
        6
    };
    let (network, address) = listener.address();
    let path = (network == "unix").then(|| address.clone());
    announce(&format!("1|{protocol}|{network}|{address}|grpc|{certificate}"))?;
    let shutdown = Arc::new(Notify::new());
    let requested = if has_flag("--deaf") { Arc::new(Notify::new()) } else { shutdown.clone() };
    let service = Service::new(ParentKiller::from_environment(), protocol);
    let provider = ProviderServer::new(service).max_decoding_message_size(256 << 20);
    let (provider, stdio) = stdio::printing(provider);
    let mut server = tonic::transport::Server::builder();
    let router = match protocol {
        5 => server.add_service(Protocol5(provider)),
        _ => server.add_service(provider),
    };
    let served = router
        .add_service(GrpcControllerServer::new(Controller(shutdown)))
        .add_optional_service(stdio)
        .serve_with_incoming_shutdown(
            listener.incoming(),
            async move { requested.notified().await },
        )
        .await;
    if let Some(path) = path {
        let _ = std::fs::remove_file(path);
    }
    served.map_err(io::Error::other)
}

fn announce(line: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{line}")?;
    out.flush()
}

struct Controller(Arc<Notify>);

#[tonic::async_trait]
impl GrpcController for Controller {
    async fn shutdown(
        &self,
        _request: Request<controller::Empty>,
    ) -> Result<Response<controller::Empty>, Status> {
        self.0.notify_one();
        Ok(Response::new(controller::Empty {}))
    }
}
