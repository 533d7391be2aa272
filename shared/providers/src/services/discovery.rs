use super::{
    Credentials, CredentialsHelper, DiscoveryError, HelperError, HostName, Token, Unauthorized,
};
use crate::https::{Https, Netrc};
use http::StatusCode;
use retries::Retries;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use tokio::sync::Mutex;
use url::Url;

/// The path of a host's discovery document.
const DOCUMENT: &str = "/.well-known/terraform.json";
/// The size limit of a discovery document, in bytes.
const DOCUMENT_LIMIT: u64 = 1 << 20;

/// A client for the services of registry hosts. Each host's discovery document is fetched once.
pub struct Services {
    https: Arc<dyn Https>,
    credentials: Credentials,
    pub(super) netrc: Netrc,
    helper: Option<CredentialsHelper>,
    /// The credentials helper's cached results.
    helper_tokens: Mutex<HashMap<HostName, Option<Token>>>,
    fixed: BTreeMap<HostName, Arc<HostServices>>,
    discovered: Mutex<HashMap<HostName, Arc<HostServices>>>,
}

/// A host's services: the URL of each service and version.
#[derive(Debug)]
struct HostServices {
    /// The document's final URL, which relative URLs resolve against.
    from: Url,
    services: BTreeMap<String, Value>,
}

impl fmt::Debug for Services {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Services").field("credentials", &self.credentials).finish_non_exhaustive()
    }
}

impl Services {
    /// Creates a client that sends requests through `https` with these credentials.
    pub fn new(https: Arc<dyn Https>, credentials: Credentials) -> Services {
        Services {
            https,
            credentials,
            netrc: Netrc::default(),
            helper: None,
            helper_tokens: Mutex::default(),
            fixed: BTreeMap::new(),
            discovered: Mutex::default(),
        }
    }

    /// Sets the `.netrc` credentials for downloads.
    #[must_use]
    pub fn with_netrc(self, netrc: Netrc) -> Services {
        Services { netrc, ..self }
    }

    /// Sets a host's service URLs instead of discovering them, as a `host` block of the CLI
    /// configuration does.
    ///
    /// # Errors
    /// Returns the host if it does not form a valid URL.
    pub fn with_host(
        mut self,
        host: HostName,
        services: BTreeMap<String, String>,
    ) -> Result<Services, HostName> {
        let Some(from) = document(&host) else { return Err(host) };
        let services = services.into_iter().map(|(id, url)| (id, Value::String(url))).collect();
        self.fixed.insert(host, Arc::new(HostServices { from, services }));
        Ok(self)
    }

    /// Sets the helper that supplies tokens for hosts without configured credentials.
    #[must_use]
    pub fn with_helper(self, helper: CredentialsHelper) -> Services {
        Services { helper: Some(helper), ..self }
    }

    /// The underlying HTTPS client.
    pub fn https(&self) -> &Arc<dyn Https> {
        &self.https
    }
    /// The token for a host: a configured one, or else the helper's, which is requested once for
    /// each host. As in Terraform, a helper that is not installed has no tokens.
    ///
    /// # Errors
    /// If the helper fails.
    pub async fn token(&self, host: &HostName) -> Result<Option<Token>, HelperError> {
        if let Some(token) = self.credentials.token(host) {
            return Ok(Some(token.clone()));
        }
        let Some(helper) = self.helper.as_ref().filter(|helper| helper.program().is_ok()) else {
            return Ok(None);
        };
        // Hold the lock so that the helper is not run twice, because it may prompt the user.
        let mut helper_tokens = self.helper_tokens.lock().await;
        if let Some(cached) = helper_tokens.get(host) {
            return Ok(cached.clone());
        }
        let token = helper.get(host).await?;
        helper_tokens.insert(host.clone(), token.clone());
        Ok(token)
    }

    /// Builds the error for a host that requires credentials or rejected the given ones.
    pub async fn unauthorized(&self, host: &HostName) -> Unauthorized {
        let token_sent = self.token(host).await.is_ok_and(|token| token.is_some());
        let helper = if token_sent { None } else { self.helper.as_ref() };
        let helper = helper.map(|helper| match helper.program() {
            Ok(_) => {
                format!("the credentials helper {:?} has no credentials for it", helper.name())
            }
            Err(missing) => missing.to_string(),
        });
        Unauthorized { host: host.clone(), given: token_sent, helper }
    }
    /// The retries of a GET request.
    pub(crate) fn retries(&self) -> Retries {
        Retries::for_idempotent_request().with_first_pause(self.https.first_pause())
    }

    /// The URL of a host's service, such as `providers.v1`. It ends with a slash, so that relative
    /// URLs resolve below it.
    ///
    /// # Errors
    /// If discovery fails, or the host does not offer the service.
    pub async fn url(&self, host: &HostName, service: &'static str) -> Result<Url, DiscoveryError> {
        let offered = match self.fixed.get(host) {
            Some(fixed) => fixed.clone(),
            None => self.discover(host).await?,
        };
        let Some(entry) = offered.services.get(service) else {
            let (name, _) = service.rsplit_once('.').unwrap_or((service, ""));
            let others: Vec<&str> = offered
                .services
                .keys()
                .filter(|id| id.rsplit_once('.').is_some_and(|(other, _)| other == name))
                .map(String::as_str)
                .collect();
            let host = host.clone();
            return Err(if others.is_empty() {
                DiscoveryError::NotOffered { host, service }
            } else {
                DiscoveryError::OtherVersion { host, service, offered: others.join(", ") }
            });
        };
        let unusable = |detail: String| DiscoveryError::Unusable { host: host.clone(), detail };
        let text = entry.as_str().ok_or_else(|| unusable(format!("{service} is not a string")))?;
        let mut url = offered.from.join(text).map_err(|e| unusable(format!("{service}: {e}")))?;
        if !matches!(url.scheme(), "http" | "https") || url.cannot_be_a_base() {
            return Err(unusable(format!("{service} does not use HTTPS")));
        }
        url.set_fragment(None);
        if !url.path().ends_with('/') {
            url.set_path(&format!("{}/", url.path()));
        }
        Ok(url)
    }

    async fn discover(&self, host: &HostName) -> Result<Arc<HostServices>, DiscoveryError> {
        // Hold the lock during the request, so that the document is not fetched twice.
        let mut discovered = self.discovered.lock().await;
        if let Some(cached) = discovered.get(host) {
            return Ok(cached.clone());
        }
        let unusable = |detail: String| DiscoveryError::Unusable { host: host.clone(), detail };
        let url = document(host).ok_or_else(|| unusable("it has no address".into()))?;
        let answer = self
            .get(&url, Some(host), DOCUMENT_LIMIT)
            .await
            .map_err(|source| DiscoveryError::Unreachable { host: host.clone(), source })?;
        let services = match answer.status {
            // A host without the document offers nothing.
            StatusCode::NOT_FOUND => BTreeMap::new(),
            StatusCode::OK if !answer.is_json() => {
                return Err(unusable("its content type is not application/json".into()));
            }
            StatusCode::OK => {
                serde_json::from_slice(&answer.body).map_err(|e| unusable(e.to_string()))?
            }
            status => return Err(DiscoveryError::Refused { host: host.clone(), status }),
        };
        let offered = Arc::new(HostServices { from: answer.url, services });
        discovered.insert(host.clone(), offered.clone());
        Ok(offered)
    }
}

fn document(host: &HostName) -> Option<Url> {
    format!("https://{host}{DOCUMENT}").parse().ok()
}
