//! The module registry protocol: lists a module's versions and finds their download addresses.

use super::address::{describe_source_error, masked};
use super::error::PackageError;
use super::packages::{PackageKind, PackageSources};
use http::StatusCode;
use language::Dialect;
use language::module::{ModuleSource, RegistryModule, RemoteModule};
use language::version::{Version, VersionConstraints};
use providers::services::{Answer, DiscoveryError, HostName, InvalidHostName, RequestError};
use serde::Deserialize;
use url::Url;

const SERVICE: &str = "modules.v1";
const HEADER: &str = "x-terraform-get";
/// The size limit of a response, in bytes.
const LIMIT: u64 = 32 << 20;

/// A request to a module registry failed.
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// The network clients could not be created.
    #[error(transparent)]
    Clients(#[from] Box<PackageError>),
    /// The host name is invalid.
    #[error(transparent)]
    Host(#[from] InvalidHostName),
    /// The host's registry could not be discovered.
    #[error(transparent)]
    Discovery(#[from] DiscoveryError),
    /// No response arrived.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// There is no such module.
    #[error("module not found")]
    NotFound,
    /// There is no such version.
    #[error("module \"{module}\" version \"{version}\" not found")]
    VersionNotFound { module: String, version: String },
    /// The registry returned an error status.
    #[error("{what}: {status}{}", retries::advice(.status.as_u16()))]
    Refused {
        /// The operation that failed.
        what: &'static str,
        status: StatusCode,
    },
    /// The response is invalid.
    #[error("its response is invalid: {0}")]
    Answer(String),
    /// The registry returned no allowed download address.
    #[error("failed to get download URL for \"{module}\": {problem}")]
    Location { module: String, problem: String },
}

impl RegistryError {
    /// Whether a retry may succeed.
    pub fn is_retryable(&self) -> bool {
        match self {
            RegistryError::Request(error)
            | RegistryError::Discovery(DiscoveryError::Unreachable { source: error, .. }) => {
                error.is_retryable()
            }
            RegistryError::Refused { status, .. }
            | RegistryError::Discovery(DiscoveryError::Refused { status, .. }) => {
                retries::is_transient(status.as_u16())
            }
            _ => false,
        }
    }
}

#[derive(Deserialize)]
struct Versions {
    #[serde(default)]
    modules: Vec<ModuleVersions>,
}

#[derive(Deserialize)]
struct ModuleVersions {
    #[serde(default)]
    versions: Vec<ModuleVersion>,
}

#[derive(Deserialize)]
struct ModuleVersion {
    version: String,
}

#[derive(Deserialize)]
struct Location {
    #[serde(default)]
    location: String,
}

/// The response of a registry that serves a package itself. Only OpenTofu reads it.
#[derive(Deserialize)]
struct HostedLocation {
    location: String,
    use_registry_credentials: bool,
}

/// The versions that a registry lists for a module, and the entries that are not valid versions.
#[derive(Clone, Debug, Default)]
pub(super) struct Offered {
    pub(super) versions: Vec<Version>,
    pub(super) invalid: Vec<String>,
    /// Whether the response included the module.
    pub(super) known: bool,
}

/// The result of choosing among the offered versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    Version(Version),
    /// No version matches. Holds the newest one.
    NoneMatches(Version),
    /// No version is available.
    None,
}

impl Offered {
    /// Chooses the newest matching version. A pre-release matches only a constraint for exactly
    /// that version.
    pub(super) fn choose(&self, constraints: Option<&VersionConstraints>) -> Choice {
        let exactly = constraints.and_then(VersionConstraints::exactly);
        let considered: Vec<&Version> = self
            .versions
            .iter()
            .filter(|version| {
                version.prerelease.is_empty() || exactly.is_some_and(|exactly| exactly == *version)
            })
            .collect();
        let matches = |version: &&&Version| {
            constraints.is_none_or(|constraints| constraints.matches(version))
        };
        // Among builds of one version, take the first that is listed, as Terraform does.
        let newest = considered.iter().rev().filter(matches).max_by(|a, b| a.precedence(b));
        match (newest, considered.iter().max()) {
            (Some(chosen), _) => Choice::Version((*chosen).clone()),
            (None, Some(newest)) => Choice::NoneMatches((*newest).clone()),
            (None, None) => Choice::None,
        }
    }
}

impl PackageSources<'_> {
    /// The versions that a registry has of a module.
    ///
    /// # Errors
    /// If the request fails or the response is invalid.
    pub(super) async fn versions(&self, module: &RegistryModule) -> Result<Offered, RegistryError> {
        let host: HostName = module.host.parse()?;
        let answer = self.get_from_registry(&host, &format!("{}/versions", module.path())).await?;
        match answer.status {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Err(RegistryError::NotFound),
            status => {
                return Err(RegistryError::Refused {
                    what: "error looking up module versions",
                    status,
                });
            }
        }
        let versions: Versions = serde_json::from_slice(&answer.body)
            .map_err(|error| RegistryError::Answer(error.to_string()))?;
        let mut offered = Offered { known: !versions.modules.is_empty(), ..Offered::default() };
        for ModuleVersion { version } in
            versions.modules.into_iter().take(1).flat_map(|module| module.versions)
        {
            match version.parse() {
                Ok(parsed) => offered.versions.push(parsed),
                Err(_) => offered.invalid.push(version),
            }
        }
        Ok(offered)
    }

    /// Requests the download address of one version.
    ///
    /// # Errors
    /// If the request fails, or the returned address is invalid or not allowed.
    pub(super) async fn location(
        &self,
        module: &RegistryModule,
        version: &Version,
        dialect: Dialect,
    ) -> Result<(RemoteModule, PackageKind), RegistryError> {
        let host: HostName = module.host.parse()?;
        let path = format!("{}/{version}/download", module.path());
        let answer = self.get_from_registry(&host, &path).await?;
        let failed =
            |problem: String| RegistryError::Location { module: module.package(), problem };
        if dialect == Dialect::OpenTofu
            && answer.status == StatusCode::OK
            && let Ok(hosted) = serde_json::from_slice::<HostedLocation>(&answer.body)
        {
            let url = self.hosted_url(&answer.url, &hosted.location).map_err(failed)?;
            let subdirectory = module.subdirectory.clone();
            let token_host = hosted.use_registry_credentials.then_some(host);
            let remote = RemoteModule { package: url.as_str().into(), subdirectory };
            return Ok((remote, PackageKind::Hosted { token_host }));
        }
        let header = answer
            .headers
            .get(HEADER)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default()
            .to_owned();
        let address = match answer.status {
            StatusCode::NO_CONTENT => header,
            StatusCode::OK => match serde_json::from_slice::<Location>(&answer.body) {
                Ok(Location { location }) if header.is_empty() => location,
                // Some registries return a web page as the body, so fall back on the header.
                _ => header,
            },
            StatusCode::NOT_FOUND => {
                return Err(RegistryError::VersionNotFound {
                    module: module.package(),
                    version: version.to_string(),
                });
            }
            status => {
                return Err(RegistryError::Refused {
                    what: "error getting download location",
                    status,
                });
            }
        };
        if address.is_empty() {
            return Err(failed("no source address in response".to_owned()));
        }
        let address = if address.starts_with('/')
            || address.starts_with("./")
            || address.starts_with("../")
        {
            answer.url.join(&address).map_err(|error| failed(error.to_string()))?.to_string()
        } else {
            address
        };
        match ModuleSource::parse(&address) {
            Ok(ModuleSource::Remote(remote)) => {
                self.check_remote(&remote.package).map_err(|error| failed(error.to_string()))?;
                let remote = remote.below(&module.subdirectory);
                Ok((remote.map_err(|error| failed(error.to_string()))?, PackageKind::Source))
            }
            Ok(_) => Err(failed(format!("{:?} is not a valid module source", masked(&address)))),
            Err(error) => {
                Err(failed(format!("{:?}: {}", masked(&address), describe_source_error(&error))))
            }
        }
    }

    /// Resolves and checks the address of an archive that the registry serves itself.
    fn hosted_url(&self, base: &Url, location: &str) -> Result<Url, String> {
        let url = match base.join(location) {
            Ok(url) if !location.is_empty() && matches!(url.scheme(), "http" | "https") => url,
            _ => return Err(format!("{:?} is not an HTTP or HTTPS URL", masked(location))),
        };
        self.check_remote(url.as_str()).map_err(|error| error.to_string())?;
        Ok(url)
    }

    async fn get_from_registry(
        &self,
        host: &HostName,
        path: &str,
    ) -> Result<Answer<bytes::Bytes>, RegistryError> {
        let services = self.clients.services().map_err(Box::new)?;
        let base: Url = services.url(host, SERVICE).await?;
        let url = base.join(path).map_err(|error| RegistryError::Answer(error.to_string()))?;
        Ok(services.get(&url, Some(host), LIMIT).await?)
    }
}
