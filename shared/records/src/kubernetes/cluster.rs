//! The connection to a cluster. The caller supplies all settings; none are read from the
//! environment.

#![allow(missing_docs, reason = "some names need no comment")]

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use http::Uri;
use http::header::{AUTHORIZATION, HeaderValue};
use kube::client::Body;
use kube::config::{AuthInfo, Kubeconfig};
use kube::{Client, Config};
use thiserror::Error;

use super::Place;
use super::kubeconfig::client_config;
use super::response::without_output;

/// How a cluster is reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterAccess {
    /// Through a kubeconfig.
    Kubeconfig {
        path: PathBuf,
        /// The context to use. The default is the file's current context.
        context: Option<String>,
    },
    /// From inside a pod, with its mounted service account token and CA certificate.
    InCluster {
        /// The API server's address, such as `https://10.0.0.1:443`. The default is
        /// `https://kubernetes.default.svc`.
        server: Option<String>,
    },
}

impl ClusterAccess {
    /// Access from a pod to the API server in `KUBERNETES_SERVICE_HOST` and
    /// `KUBERNETES_SERVICE_PORT`. Unlike the DNS name, that address also works without cluster DNS,
    /// and Kubernetes promises a valid certificate for it.
    pub fn in_pod(variable: impl Fn(&str) -> Option<String>) -> Self {
        let set = |name| variable(name).filter(|value| !value.is_empty());
        let address = set("KUBERNETES_SERVICE_HOST").zip(set("KUBERNETES_SERVICE_PORT"));
        let server = address.map(|(host, port)| {
            if host.contains(':') {
                format!("https://[{host}]:{port}")
            } else {
                format!("https://{host}:{port}")
            }
        });
        Self::InCluster { server }
    }
}

/// A client for one cluster. Clones share their connections.
#[derive(Clone)]
pub struct Cluster {
    pub(super) client: Client,
    pub(super) server: String,
    pub(super) context: Option<String>,
    pub(super) verifies_tls: bool,
    pub(super) exec: Option<ExecPlugin>,
    default_namespace: String,
}

/// Supplies bearer tokens that expire while a client is in use.
#[async_trait]
pub trait TokenSource: Send + Sync {
    /// The token for the next request.
    async fn token(&self) -> String;
}

/// A kubeconfig's credential command, which can reveal the cluster's cloud provider.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExecPlugin {
    pub command: String,
    pub arguments: Vec<String>,
    /// The environment variables that are set for it.
    pub variables: Vec<(String, String)>,
}

/// Why a connection to a cluster cannot be set up.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// The kubeconfig cannot be read, or does not have the context.
    #[error(
        "the kubeconfig {} cannot be used{}: {cause}. List its contexts: kubectl --kubeconfig {} config get-contexts",
        path.display(),
        context.as_ref().map_or_else(String::new, |context| format!(" with the context {context:?}")),
        path.display()
    )]
    Kubeconfig {
        path: PathBuf,
        /// The requested context.
        context: Option<String>,
        /// The underlying error. It is part of the message, so `source()` does not return it.
        cause: Box<kube::config::KubeconfigError>,
    },

    /// The process is not in a pod, or the service account token is not mounted.
    #[error(
        "no service account is available: {cause}. In a pod, set automountServiceAccountToken; \
         otherwise, specify a kubeconfig"
    )]
    InCluster {
        /// The underlying error. It is part of the message, so `source()` does not return it.
        cause: Box<kube::config::InClusterError>,
    },

    /// The API server's address is invalid.
    #[error("{server:?} is not a valid API server address, such as https://10.0.0.1:443")]
    Address {
        /// The invalid address.
        server: String,
    },

    /// The connection details from the cluster's cloud provider are unusable.
    #[error(
        "cannot connect to {server:?} with the details from its cloud provider: {problem}. Check \
         that the cluster is active"
    )]
    Description {
        server: String,
        /// What is wrong with the details.
        problem: String,
    },

    /// The kubeconfig's credential command failed.
    #[error(
        "cannot authenticate to {server}: {problem}. Run the kubeconfig's credential command manually to see why"
    )]
    Credentials {
        server: String,
        /// How the command failed.
        problem: String,
    },

    /// The proxy that the server needs is invalid.
    #[error("cannot choose a proxy for {server}: {problem}")]
    Proxy {
        server: String,
        /// What is wrong, and how to fix it.
        problem: String,
    },

    /// The client cannot be created, because of its certificates, its keys or an unsupported kind
    /// of proxy.
    #[error("cannot connect to {server}")]
    Client { server: String, source: Box<kube::Error> },
}

impl Cluster {
    /// Reads the kubeconfig or service account, and creates a client. No request is sent yet, but a
    /// kubeconfig's credential command may run.
    ///
    /// # Errors
    /// If the files do not say how to reach the cluster.
    pub async fn connect(access: &ClusterAccess) -> Result<Self, ClusterError> {
        Self::connect_through(access, |_| Ok(None)).await
    }

    /// Like [`Cluster::connect`], but uses the proxy that `proxy_for` returns for the API server's
    /// address. A kubeconfig's own `proxy-url` takes precedence, and a pod always connects
    /// directly.
    ///
    /// # Errors
    /// If the files do not say how to reach the cluster, or `proxy_for` fails.
    pub async fn connect_through(
        access: &ClusterAccess,
        proxy_for: impl FnOnce(&Uri) -> Result<Option<Uri>, String>,
    ) -> Result<Self, ClusterError> {
        let (config, context) = match access {
            ClusterAccess::Kubeconfig { path, context } => {
                let failed = |cause| ClusterError::Kubeconfig {
                    path: path.clone(),
                    context: context.clone(),
                    cause: Box::new(cause),
                };
                let kubeconfig = Kubeconfig::read_from(path).map_err(failed)?;
                let used = context.clone().or_else(|| kubeconfig.current_context.clone());
                let mut config = client_config(kubeconfig, context.as_deref()).map_err(failed)?;
                if config.proxy_url.is_none() {
                    let server = config.cluster_url.to_string();
                    config.proxy_url = proxy_for(&config.cluster_url)
                        .map_err(|problem| ClusterError::Proxy { server, problem })?;
                }
                (config, used)
            }
            ClusterAccess::InCluster { server } => {
                let address = server.as_deref().map(parse_address).transpose()?;
                let failed = |cause| ClusterError::InCluster { cause: Box::new(cause) };
                let mut config = Config::incluster_dns().map_err(failed)?;
                if let Some(address) = address {
                    config.cluster_url = address;
                }
                (config, None)
            }
        };
        let server = config.cluster_url.to_string();
        // Creating the client blocks while a credential command runs.
        match tokio::task::spawn_blocking(move || Self::with_config(config, context)).await {
            Ok(made) => made,
            Err(ended) => Err(ClusterError::Credentials { server, problem: ended.to_string() }),
        }
    }

    /// Creates a client from a server's address, its CA certificate in kubeconfig form
    /// (base64-encoded PEM), and a source of bearer tokens, which is asked before every request.
    ///
    /// # Errors
    /// If the address or the authority is invalid.
    pub fn with_token_source(
        server: &str,
        authority: Option<&str>,
        tokens: Arc<dyn TokenSource>,
    ) -> Result<Self, ClusterError> {
        let cluster = Self::with_address(server, authority)?;
        let anonymous = cluster.client.clone();
        let authorized = tower::service_fn(move |mut request: http::Request<Body>| {
            let client = anonymous.clone();
            let tokens = tokens.clone();
            async move {
                let mut header = HeaderValue::try_from(format!("Bearer {}", tokens.token().await))?;
                header.set_sensitive(true);
                request.headers_mut().insert(AUTHORIZATION, header);
                Ok::<_, tower::BoxError>(client.send(request).await?)
            }
        });
        Ok(Self { client: Client::new(authorized, cluster.default_namespace.clone()), ..cluster })
    }

    fn with_address(server: &str, authority: Option<&str>) -> Result<Self, ClusterError> {
        let unusable =
            |problem: String| ClusterError::Description { server: server.to_owned(), problem };
        let kubeconfig = serde_json::json!({
            "current-context": "only",
            "contexts": [{"name": "only", "context": {"cluster": "only", "user": "only"}}],
            "clusters": [{"name": "only", "cluster": {"server": server, "certificate-authority-data": authority}}],
            "users": [{"name": "only", "user": {}}],
        });
        let kubeconfig =
            serde_json::from_value(kubeconfig).map_err(|error| unusable(error.to_string()))?;
        let config = client_config(kubeconfig, None);
        Self::with_config(config.map_err(|error| unusable(error.to_string()))?, None)
    }

    fn with_config(config: Config, context: Option<String>) -> Result<Self, ClusterError> {
        let server = config.cluster_url.to_string().trim_end_matches('/').to_owned();
        let encrypted = config.cluster_url.scheme_str() == Some("https");
        let verifies_tls = encrypted && !config.accept_invalid_certs;
        let exec = exec_plugin(&config.auth_info);
        let default_namespace = config.default_namespace.clone();
        let client =
            super::client::build(&config, Duration::from_secs(10)).map_err(
                |error| match error {
                    kube::Error::Auth(error) => ClusterError::Credentials {
                        server: server.clone(),
                        problem: without_output(&error),
                    },
                    error => {
                        ClusterError::Client { server: server.clone(), source: Box::new(error) }
                    }
                },
            )?;
        Ok(Self { client, server, context, verifies_tls, exec, default_namespace })
    }

    /// The API server's address.
    #[must_use]
    pub fn server(&self) -> &str {
        &self.server
    }

    /// The kubeconfig's credential command, if it has one.
    #[must_use]
    pub fn exec_plugin(&self) -> Option<&ExecPlugin> {
        self.exec.as_ref()
    }

    /// A namespace of this cluster.
    pub(super) fn place(&self, namespace: &str) -> Arc<Place> {
        Arc::new(Place {
            server: self.server.clone(),
            context: self.context.clone(),
            namespace: namespace.to_owned(),
        })
    }
}

/// Omits the client, which holds credentials.
impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cluster")
            .field("server", &self.server)
            .field("context", &self.context)
            .finish_non_exhaustive()
    }
}

fn exec_plugin(credentials: &AuthInfo) -> Option<ExecPlugin> {
    let exec = credentials.exec.as_ref()?;
    let variable = |variable: &std::collections::HashMap<String, String>| {
        Some((variable.get("name")?.clone(), variable.get("value")?.clone()))
    };
    Some(ExecPlugin {
        command: exec.command.clone().unwrap_or_default(),
        arguments: exec.args.clone().unwrap_or_default(),
        variables: exec.env.iter().flatten().filter_map(variable).collect(),
    })
}

fn parse_address(server: &str) -> Result<Uri, ClusterError> {
    server.parse().map_err(|_| ClusterError::Address { server: server.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering};
    use test_servers::Site;

    struct Numbered(AtomicU32);

    #[async_trait]
    impl TokenSource for Numbered {
        async fn token(&self) -> String {
            format!("token-{}", self.0.fetch_add(1, Ordering::SeqCst))
        }
    }

    #[tokio::test]
    async fn every_request_has_the_current_token_of_its_source() {
        let server = Site::start_plain();
        let tokens = Arc::new(Numbered(AtomicU32::new(1)));
        let cluster = Cluster::with_token_source(&server.url(""), None, tokens).unwrap();
        for expected in ["Bearer token-1", "Bearer token-2"] {
            let error = cluster.client.apiserver_version().await.unwrap_err();
            assert!(matches!(error, kube::Error::Api(status) if status.code == 404));
            assert_eq!(server.take_visits()[0].authorization.as_deref(), Some(expected));
        }
    }
}
