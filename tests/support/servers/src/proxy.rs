//! An HTTP proxy that maps any host name to a local address.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use hyper::Uri;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use crate::site::self_signed;

/// The size limit of a request's head, in bytes.
const HEAD: usize = 1 << 16;

/// A request that the proxy has received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyVisit {
    /// Method and target.
    pub asked: String,
    /// The `Proxy-Authorization` header.
    pub authorization: Option<String>,
}

#[derive(Default)]
struct State {
    leads: BTreeMap<String, String>,
    wants: Option<String>,
    visits: Vec<ProxyVisit>,
}

/// A proxy on this machine.
pub struct ProxyServer {
    scheme: &'static str,
    address: SocketAddr,
    certificate: String,
    state: Arc<Mutex<State>>,
}

impl ProxyServer {
    /// Starts a plain HTTP proxy at `127.0.0.1`, without any routes.
    pub fn start() -> ProxyServer {
        ProxyServer::start_with("http", None, String::new())
    }

    /// Starts a TLS proxy at `localhost`, without any routes.
    pub fn start_tls() -> ProxyServer {
        let (acceptor, certificate) = self_signed(["localhost"]);
        ProxyServer::start_with("https", Some(acceptor), certificate)
    }

    fn start_with(
        scheme: &'static str,
        acceptor: Option<TlsAcceptor>,
        certificate: String,
    ) -> ProxyServer {
        let listener = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.unwrap().block_on(async move {
                let listener = TcpListener::from_std(listener).unwrap();
                while let Ok((stream, _)) = listener.accept().await {
                    let acceptor = acceptor.clone();
                    let shared = Arc::clone(&shared);
                    tokio::spawn(async move {
                        match acceptor {
                            None => lead(stream, &shared).await,
                            Some(acceptor) => match acceptor.accept(stream).await {
                                Ok(stream) => lead(stream, &shared).await,
                                Err(_) => None,
                            },
                        }
                    });
                }
            });
        });
        ProxyServer { scheme, address, certificate, state }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// The URL for a proxy variable, with `user` inserted before the host.
    pub fn url(&self, user: &str) -> String {
        let host = match self.scheme {
            "https" => "localhost",
            _ => "127.0.0.1",
        };
        format!("{}://{user}{host}:{}", self.scheme, self.address.port())
    }
    /// The server's certificate in PEM. Empty if it does not use TLS.
    pub fn certificate(&self) -> &str {
        &self.certificate
    }
    /// Routes connections for `host` to the local address `really`. Both include a port.
    pub fn lead_to(&self, host: &str, really: &str) {
        self.state().leads.insert(host.to_owned(), really.to_owned());
    }
    /// Refuses requests that lack this `Proxy-Authorization` value.
    pub fn want(&self, authorization: &str) {
        self.state().wants = Some(authorization.to_owned());
    }
    /// The requests since the last call.
    pub fn take_visits(&self) -> Vec<ProxyVisit> {
        std::mem::take(&mut self.state().visits)
    }
}

/// Forwards one connection to its target. `None` if it ended early.
async fn lead(mut stream: impl AsyncRead + AsyncWrite + Unpin, state: &Mutex<State>) -> Option<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") && head.len() < HEAD {
        head.push(stream.read_u8().await.ok()?);
    }
    let text = String::from_utf8_lossy(&head).into_owned();
    let mut lines = text.lines();
    let request_line = lines.next()?.strip_suffix(" HTTP/1.1")?;
    let (method, target) = request_line.split_once(' ')?;
    let authorization = lines.find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("proxy-authorization").then(|| value.trim().to_owned())
    });
    let host = match method {
        "CONNECT" => target.to_owned(),
        _ => {
            let target: Uri = target.parse().ok()?;
            format!("{}:{}", target.host()?, target.port_u16().unwrap_or(80))
        }
    };
    let really = {
        let mut state = state.lock().unwrap();
        let is_unauthorized = state.wants.is_some() && state.wants != authorization;
        state.visits.push(ProxyVisit { asked: request_line.to_owned(), authorization });
        if is_unauthorized {
            Err("407 Proxy Authentication Required")
        } else {
            state.leads.get(&host).cloned().ok_or("502 Bad Gateway")
        }
    };
    let really = match really {
        Ok(really) => really,
        Err(status) => {
            let refused = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
            stream.write_all(refused.as_bytes()).await.ok()?;
            return None;
        }
    };
    let mut upstream = TcpStream::connect(really).await.ok()?;
    match method {
        "CONNECT" => stream.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").await.ok()?,
        _ => upstream.write_all(&head).await.ok()?,
    }
    copy_bidirectional(&mut stream, &mut upstream).await.ok().map(drop)
}
