//! Opens the connections of a hyper client, directly or through a proxy.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::uri::Scheme;
use http::{HeaderValue, Uri};
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use percent_encoding::percent_decode_str;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tower::{BoxError, Service, ServiceExt};

/// The settings of a client's connections.
#[derive(Clone)]
pub struct Connector {
    /// The TLS configuration for the server and the proxy.
    pub tls: Arc<ClientConfig>,
    /// The name that the server's certificate must have, if it is not the URL's host.
    pub server_name: Option<ServerName<'static>>,
    /// The proxy for all connections.
    pub proxy: Option<Proxy>,
    /// The time allowed for connecting, including the TLS handshake.
    pub timeout: Option<Duration>,
}

/// An HTTP proxy.
#[derive(Clone)]
pub struct Proxy {
    /// Its URL, which may include a password.
    pub url: Uri,
    /// How it passes on requests without TLS.
    pub plain_http: PlainHttp,
}

/// How a request without TLS passes a proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlainHttp {
    /// Through a `CONNECT` tunnel, like a request with TLS.
    Tunnelled,
    /// As a request to the proxy, which needs [`Proxy::authorization_of_request`].
    Forwarded,
}

impl Proxy {
    /// The `Proxy-Authorization` header that a request to `target` must have itself.
    pub fn authorization_of_request(&self, target: &Uri) -> Option<HeaderValue> {
        if self.forwards(target) { self.authorization() } else { None }
    }

    fn forwards(&self, target: &Uri) -> bool {
        self.plain_http == PlainHttp::Forwarded && target.scheme() == Some(&Scheme::HTTP)
    }

    fn authorization(&self) -> Option<HeaderValue> {
        let (login, _) = self.url.authority()?.as_str().rsplit_once('@')?;
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let login: Vec<u8> = percent_decode_str(&format!("{user}:{password}")).collect();
        let mut value = HeaderValue::try_from(format!("Basic {}", STANDARD.encode(login))).ok()?;
        value.set_sensitive(true);
        Some(value)
    }
}

impl Connector {
    async fn connect(self, target: Uri) -> Result<Stream, BoxError> {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let Some(proxy) = &self.proxy else {
            let io = Box::new(self.with_tls(tcp).oneshot(target).await?);
            return Ok(Stream { io, is_forwarded: false });
        };
        let to_proxy = HttpsConnector::from((tcp, self.tls.clone()));
        if proxy.forwards(&target) {
            let io = Box::new(to_proxy.oneshot(proxy.url.clone()).await?);
            return Ok(Stream { io, is_forwarded: true });
        }
        let mut tunnel = Tunnel::new(proxy.url.clone(), to_proxy);
        if let Some(authorization) = proxy.authorization() {
            tunnel = tunnel.with_auth(authorization);
        }
        let io = Box::new(self.with_tls(tunnel).oneshot(target).await?);
        Ok(Stream { io, is_forwarded: false })
    }

    /// Adds TLS to the connections of `inner` whose URL asks for it.
    fn with_tls<C>(&self, inner: C) -> HttpsConnector<C> {
        let tls = self.tls.clone();
        match self.server_name.clone().map(FixedServerNameResolver::new) {
            Some(name) => HttpsConnector::new(inner, tls, false, Arc::new(name)),
            None => HttpsConnector::from((inner, tls)),
        }
    }
}

impl Service<Uri> for Connector {
    type Response = Stream;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Stream, BoxError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        let limit = self.timeout.unwrap_or(Duration::MAX);
        let connecting = self.clone().connect(target);
        Box::pin(
            async move { tokio::time::timeout(limit, connecting).await.map_err(io::Error::from)? },
        )
    }
}

trait Io: Read + Write + Send + Unpin {}

impl<T: Read + Write + Send + Unpin> Io for MaybeHttpsStream<T> {}

/// An open connection.
pub struct Stream {
    io: Box<dyn Io>,
    is_forwarded: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_forwarded)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.io).poll_read(context, buffer)
    }
}

impl Write for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.io).poll_write(context, bytes)
    }

    /// Without vectored writes, hyper would copy each request's body.
    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.io).poll_write_vectored(context, parts)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.io).poll_shutdown(context)
    }
}
