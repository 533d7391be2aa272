//! A web server whose pages a test sets. It uses HTTPS with a self-signed certificate, or plain
//! HTTP.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use hyper::body::Bytes;
use hyper::http::request::Parts;
use rcgen::{CertifiedKey, generate_simple_self_signed};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio_rustls::TlsAcceptor;

use crate::wire::{self, Answer, BodyEnd, Outcome};

/// The response for a path.
#[derive(Clone, Debug)]
pub struct Page {
    pub status: u16,
    /// The headers other than `Content-Length`.
    pub headers: Vec<(&'static str, String)>,
    /// The content.
    pub body: Vec<u8>,
    /// Ends the body early, after this many bytes.
    pub ends_after: Option<(usize, BodyEnd)>,
}

/// A request that the server has received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Visit {
    /// `GET`, `POST`.
    pub method: String,
    /// The path with its query.
    pub path: String,
    /// The `Authorization` header.
    pub authorization: Option<String>,
    /// The `Plumb-Request` header.
    pub request_key: Option<String>,
    /// The names of all headers, in lower case.
    pub headers: Vec<String>,
    pub body: Bytes,
}

#[derive(Default)]
struct State {
    pages: BTreeMap<String, Page>,
    visits: Vec<Visit>,
}

/// A local web server.
pub struct Site {
    scheme: &'static str,
    host: String,
    certificate: String,
    state: Arc<Mutex<State>>,
}

impl Page {
    /// A page of JSON.
    pub fn json(text: impl Into<String>) -> Page {
        Page::file(text.into()).with_header("content-type", "application/json")
    }
    /// A file.
    pub fn file(body: impl Into<Vec<u8>>) -> Page {
        Page { status: 200, headers: vec![], body: body.into(), ends_after: None }
    }
    /// A response with this status and no body.
    pub fn status(status: u16) -> Page {
        Page { status, headers: vec![], body: vec![], ends_after: None }
    }
    /// A redirection.
    pub fn redirect(location: impl Into<String>) -> Page {
        Page::status(302).with_header("location", location)
    }
    /// Adds a header.
    #[must_use]
    pub fn with_header(mut self, name: &'static str, value: impl Into<String>) -> Page {
        self.headers.push((name, value.into()));
        self
    }

    /// Replaces the status.
    #[must_use]
    pub fn with_status(self, status: u16) -> Page {
        Page { status, ..self }
    }
    /// Closes the connection after this many bytes of the body.
    #[must_use]
    pub fn cut_after(self, bytes: usize) -> Page {
        Page { ends_after: Some((bytes, BodyEnd::Cut)), ..self }
    }
    /// Stops sending after this many bytes of the body, and keeps the connection open.
    #[must_use]
    pub fn stall_after(self, bytes: usize) -> Page {
        Page { ends_after: Some((bytes, BodyEnd::Stall)), ..self }
    }
}

impl Site {
    /// A second host name in the certificate. It is reachable only through a test proxy.
    pub const NAME: &str = "site.example";

    /// Starts a site without pages, at `localhost` over HTTPS.
    pub fn start() -> Site {
        let (acceptor, certificate) = self_signed(["localhost", Site::NAME]);
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        let address = wire::serve_tls(acceptor, move |head, body| answer(&shared, head, body));
        let host = format!("localhost:{}", address.port());
        Site { scheme: "https", host, certificate, state }
    }

    /// Starts a site without pages, at `127.0.0.1` over plain HTTP.
    pub fn start_plain() -> Site {
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        let address = wire::serve(move |head, body| answer(&shared, head, body));
        Site { scheme: "http", host: address.to_string(), certificate: String::new(), state }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Host and port.
    pub fn host(&self) -> String {
        self.host.clone()
    }
    /// The address of a path.
    pub fn url(&self, path: &str) -> String {
        format!("{}://{}{path}", self.scheme, self.host)
    }
    /// The server's certificate in PEM. Empty if it does not use TLS.
    pub fn certificate(&self) -> &str {
        &self.certificate
    }
    /// Sets the response for a path. A path without a query matches any query. A path that ends
    /// with a slash also matches everything below it that has no page of its own.
    pub fn put(&self, path: impl Into<String>, page: Page) {
        self.state().pages.insert(path.into(), page);
    }
    /// Whether a path has a page.
    pub fn has(&self, path: &str) -> bool {
        self.state().pages.contains_key(path)
    }
    /// The current page of a path.
    pub fn page(&self, path: &str) -> Page {
        self.state().pages[path].clone()
    }
    /// The requests since the last call.
    pub fn take_visits(&self) -> Vec<Visit> {
        std::mem::take(&mut self.state().visits)
    }
}

/// A TLS acceptor with a self-signed certificate for these names, and that certificate in PEM.
pub(crate) fn self_signed<const N: usize>(names: [&str; N]) -> (TlsAcceptor, String) {
    let CertifiedKey { cert, signing_key } =
        generate_simple_self_signed(names.map(str::to_owned)).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let key = PrivateKeyDer::try_from(signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![cert.der().clone()], key)
        .unwrap();
    (TlsAcceptor::from(Arc::new(config)), cert.pem())
}

fn answer(state: &Mutex<State>, head: &Parts, body: Bytes) -> Outcome {
    let mut state = state.lock().unwrap();
    let path = head.uri.path_and_query().map(ToString::to_string).unwrap_or_default();
    let header = |name| head.headers.get(name).map(|value| value.to_str().unwrap().to_owned());
    let authorization = header("authorization");
    let request_key = header("plumb-request");
    let headers = head.headers.keys().map(ToString::to_string).collect();
    let method = head.method.to_string();
    state.visits.push(Visit {
        method,
        path: path.clone(),
        authorization,
        request_key,
        headers,
        body,
    });
    let page = state
        .pages
        .get(&path)
        .or_else(|| state.pages.get(head.uri.path()))
        .or_else(|| folder(&state.pages, head.uri.path()));
    let page = page.cloned().unwrap_or_else(|| Page::status(404));
    let Page { status, headers, body, ends_after } = page;
    let answer = Answer { status, headers, body: Bytes::from(body) };
    match ends_after {
        Some((bytes, end)) => Outcome::Partial(answer, bytes, end),
        None => Outcome::Answered(answer),
    }
}

/// The page of the nearest folder that has one.
fn folder<'p>(pages: &'p BTreeMap<String, Page>, path: &str) -> Option<&'p Page> {
    let ends = path.rmatch_indices('/').map(|(slash, _)| slash + 1);
    ends.map(|end| &path[..end]).find_map(|folder| pages.get(folder))
}
