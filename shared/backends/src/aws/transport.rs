//! The connections of the AWS SDKs. They follow the same proxy settings as every other request,
//! trust `AWS_CA_BUNDLE`, and name their server if they fail.
//!
//! They do not go through `HttpsClient`, because that normalizes paths, and the key of an object
//! may have the segments `.` and `..`.

use aws_smithy_runtime_api::box_error::BoxError;
use aws_smithy_runtime_api::client::connection::{CaptureSmithyConnection, ConnectionMetadata};
use aws_smithy_runtime_api::client::http::{
    HttpClient, HttpConnector, HttpConnectorFuture, HttpConnectorSettings, SharedHttpConnector,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::client::result::ConnectorError;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::body::SdkBody;
use connections::{Connector, PlainHttp, Proxy, Trust, roots_in, system_roots};
use http::header::PROXY_AUTHORIZATION;
use http::{Request, Uri};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::capture_connection;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use providers::https::{HttpsClient, HttpsError, Proxies};
use retries::{Transient, causes, server_of};
use rustls::RootCertStore;
use std::collections::HashMap;
use std::error::Error;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fmt, io};

const CA_BUNDLE: &str = "AWS_CA_BUNDLE";
/// How long an idle connection may be reused. S3 soon closes it, which a frozen Lambda function
/// does not notice. A pool of such connections could use up all attempts of a request.
const MAX_IDLE_TIME: Duration = Duration::from_secs(5);

/// An HTTP client for the AWS SDKs. Clones share their connections.
#[derive(Clone)]
pub(crate) struct Transport(Arc<Shared>);

struct Shared {
    proxies: Proxies,
    /// The certificates to trust besides the system's, or why they cannot be read. That is reported
    /// only if a connection fails.
    bundle: Option<Result<RootCertStore, String>>,
    clients: Mutex<HashMap<Route, Client<Connector, SdkBody>>>,
}

/// The values of a transport's variables, and the content of its bundle.
type Settings = (Vec<Option<String>>, Option<Vec<u8>>);

/// The settings that need a separate pool of connections.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Route {
    proxy: Option<Uri>,
    connect_timeout: Option<Duration>,
}

/// An extension of a response: the host and port that it came from.
#[derive(Clone)]
pub(super) struct Server(pub(super) String);

impl Transport {
    /// Reads the proxy variables and `AWS_CA_BUNDLE`.
    pub(crate) fn new(variable: impl Fn(&str) -> Option<String>) -> Transport {
        let bundle = variable(CA_BUNDLE).filter(|path| !path.is_empty());
        Transport(Arc::new(Shared {
            bundle: bundle.map(|path| read_bundle(&path)),
            proxies: Proxies::of_environment(variable),
            clients: Mutex::default(),
        }))
    }

    /// Like [`Transport::new`], or `None` if none of its variables is set. Callers with the same
    /// settings share the last transport, because parsing a bundle takes longer than reading a
    /// state.
    pub(crate) fn configured(variable: impl Fn(&str) -> Option<String>) -> Option<Transport> {
        static LAST: Mutex<Option<(Settings, Transport)>> = Mutex::new(None);
        let values: Vec<_> =
            Proxies::VARIABLES.into_iter().chain([CA_BUNDLE]).map(&variable).collect();
        if values.iter().all(Option::is_none) {
            return None;
        }
        let settings = (values, variable(CA_BUNDLE).and_then(|path| std::fs::read(path).ok()));
        let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        last.take_if(|(cached_settings, _)| *cached_settings != settings);
        Some(last.get_or_insert_with(|| (settings, Transport::new(&variable))).1.clone())
    }

    /// A client for signed requests that no SDK sends, if there is a bundle to trust.
    pub(crate) fn https_with_bundle(&self, timeout: Duration) -> Option<HttpsClient> {
        let roots = self.0.bundle.as_ref()?.as_ref().ok()?.clone();
        Some(HttpsClient::new(timeout).with_proxies(self.0.proxies.clone()).with_roots(roots))
    }

    fn client(
        &self,
        proxy: Option<Proxy>,
        timeout: Option<Duration>,
    ) -> Result<Client<Connector, SdkBody>, BoxError> {
        let route = Route {
            proxy: proxy.as_ref().map(|proxy| proxy.url.clone()),
            connect_timeout: timeout,
        };
        let mut clients = self.0.clients.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(client) = clients.get(&route) {
            return Ok(client.clone());
        }
        let mut roots = system_roots().unwrap_or_else(|_| Arc::new(RootCertStore::empty()));
        if let Some(Ok(bundle)) = &self.0.bundle {
            Arc::make_mut(&mut roots).roots.extend_from_slice(&bundle.roots);
        }
        let tls = Arc::new(Trust::Roots(roots).client_config()?);
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(MAX_IDLE_TIME)
            .build(Connector { tls, server_name: None, proxy, timeout });
        Ok(clients.entry(route).or_insert(client).clone())
    }

    async fn send(
        &self,
        mut request: Request<SdkBody>,
        proxy: Option<Uri>,
        settings: &HttpConnectorSettings,
    ) -> Result<HttpResponse, BoxError> {
        let proxy = proxy.map(|url| Proxy { url, plain_http: PlainHttp::Forwarded });
        if let Some(value) =
            proxy.as_ref().and_then(|proxy| proxy.authorization_of_request(request.uri()))
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, value);
        }
        expose_connection(&mut request);
        let response = self.client(proxy, settings.connect_timeout())?.request(request);
        let limit = settings.read_timeout().unwrap_or(Duration::MAX);
        let response = tokio::time::timeout(limit, response).await.map_err(io::Error::from)??;
        Ok(response.map(SdkBody::from_body_1_x).try_into()?)
    }

    /// Adds the server and the proxy to an error, and a kind by which the SDK decides on a retry.
    fn named(&self, source: BoxError, server: &str, proxy: Option<&Uri>) -> ConnectorError {
        let is_timeout =
            has_cause(&*source, |error: &io::Error| error.kind() == io::ErrorKind::TimedOut);
        let is_user = has_cause(&*source, hyper::Error::is_user);
        let through = proxy.map(|url| format!(" through proxy {}", server_of(&url.to_string())));
        let target = format!("{server}{}", through.unwrap_or_default());
        let mut message = format!("no response from {target}: {}", causes(&*source));
        let unreachable = HttpsError::Unreachable(target, source);
        // A rejected certificate lasts, and nothing was sent.
        let is_untrusted = unreachable.transient().is_none();
        if is_untrusted {
            message = unreachable.to_string();
        }
        if let Some(Err(problem)) = &self.0.bundle {
            message += &format!(" (the file in {CA_BUNDLE} was not used: {problem})");
        }
        let error = BoxError::from(message);
        if is_user || is_untrusted {
            ConnectorError::user(error)
        } else if is_timeout {
            ConnectorError::timeout(error)
        } else {
            ConnectorError::io(error)
        }
    }
}

/// Omits the passwords of proxies.
impl fmt::Debug for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transport").finish_non_exhaustive()
    }
}

impl HttpClient for Transport {
    fn http_connector(
        &self,
        settings: &HttpConnectorSettings,
        _: &RuntimeComponents,
    ) -> SharedHttpConnector {
        SharedHttpConnector::new(Router { transport: self.clone(), settings: settings.clone() })
    }
}

/// Sends each request directly or through the proxy for its URL.
#[derive(Clone, Debug)]
struct Router {
    transport: Transport,
    settings: HttpConnectorSettings,
}

impl HttpConnector for Router {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let Router { transport, settings } = self.clone();
        HttpConnectorFuture::new(async move {
            let server = server_of(request.uri()).to_owned();
            let is_retried_by_sdk = is_retried_by_sdk(&request);
            let request =
                request.try_into_http1x().map_err(|error| ConnectorError::user(error.into()))?;
            let proxy = transport
                .0
                .proxies
                .url_for(request.uri())
                .map_err(|problem| ConnectorError::user(problem.into()))?;
            let response = transport.send(request, proxy.clone(), &settings).await;
            if is_retried_by_sdk {
                log_if_transient(&server, &response);
            }
            let mut response =
                response.map_err(|error| transport.named(error, &server, proxy.as_ref()))?;
            response.add_extension(Server(server));
            Ok(response)
        })
    }
}

/// Whether the client has the SDK's own retries. The other clients log theirs.
fn is_retried_by_sdk(request: &HttpRequest) -> bool {
    request.headers().get("amz-sdk-request").is_some_and(|attempts| !attempts.ends_with("max=1"))
}

/// Logs an attempt that the SDK will repeat, unless it was the last.
fn log_if_transient(server: &str, response: &Result<HttpResponse, BoxError>) {
    let response = match response {
        Ok(response) => response,
        Err(error) => {
            return tracing::info!(server, error = causes(&**error), "an attempt got no response");
        }
    };
    let status = response.status().as_u16();
    let header = |name: &str| response.headers().get(name);
    let aws_code = header("x-amzn-errortype").and_then(|kind| kind.split(':').next());
    if Transient::from_response(status, aws_code, header).is_some() {
        let aws_request_id = header("x-amzn-requestid");
        tracing::info!(server, status, aws_code, aws_request_id, "an attempt failed");
    }
}

/// Lets the SDK discard the request's connection after a transient failure.
fn expose_connection(request: &mut Request<SdkBody>) {
    let connection = capture_connection(request);
    let Some(sdk) = request.extensions().get::<CaptureSmithyConnection>() else { return };
    sdk.set_connection_retriever(move || {
        let is_proxied = connection.connection_metadata().as_ref()?.is_proxied();
        let connection = connection.clone();
        let discard = move || {
            if let Some(connected) = connection.connection_metadata().as_ref() {
                connected.poison();
            }
        };
        Some(ConnectionMetadata::builder().proxied(is_proxied).poison_fn(discard).build())
    });
}

fn has_cause<E: Error + 'static>(error: &(dyn Error + 'static), test: fn(&E) -> bool) -> bool {
    let chain = std::iter::successors(Some(error), |&error| error.source());
    chain.filter_map(|error| error.downcast_ref()).any(test)
}

fn read_bundle(path: &str) -> Result<RootCertStore, String> {
    let content = std::fs::read(path).map_err(|error| error.to_string())?;
    roots_in(&content).ok_or_else(|| "it has no certificate in PEM format".to_owned())
}
