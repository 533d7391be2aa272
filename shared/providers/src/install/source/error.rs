use crate::install::openpgp::SignatureError;
use crate::install::version::Version;
use crate::services::{DiscoveryError, RequestError, Unauthorized};
use std::io;
use std::path::PathBuf;
use values::remedy::PLUMB;

/// A package source gave no usable response.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The source needs network access, which is not available.
    #[error(
        "it would have to be installed {way}, but only installation from a local directory is \
         available here: put the package in that directory"
    )]
    NoNetwork {
        /// The installation method, as text for the message.
        way: String,
    },
    /// A directory cannot be read.
    #[error("cannot search {}: {source}", .path.display())]
    Directory { path: PathBuf, source: io::Error },
    /// The registry cannot be found.
    #[error(transparent)]
    Discovery(#[from] DiscoveryError),
    /// The host requires credentials, or rejected the given ones.
    #[error(transparent)]
    Unauthorized(#[from] Unauthorized),
    /// There was no usable response.
    #[error("could not query {whom}: {detail}")]
    Query {
        /// The registry or mirror, as text for the message.
        whom: String,
        detail: String,
    },
    /// The package supports no plugin protocol that Plumbline does.
    #[error("it uses plugin protocol {}, but Plumbline supports only 5 and 6{}", .protocols.join(", "), closest_version_hint(.closest.as_deref()))]
    UnsupportedProtocol {
        /// The protocol versions that the package supports.
        protocols: Vec<String>,
        /// The newest version of the provider that is compatible.
        closest: Option<Box<Version>>,
    },
    /// The checksums of a package are not signed by any of the provider's keys.
    #[error(
        "the provider is not signed with a valid signing key; please contact the provider author ({0})"
    )]
    Signature(#[from] SignatureError),
    /// The registry contradicts the signed checksums.
    #[error("{0}")]
    Checksums(String),
}

impl SourceError {
    pub(super) fn query(whom: &str, detail: impl Into<String>) -> SourceError {
        SourceError::Query { whom: whom.to_owned(), detail: detail.into() }
    }
    pub(super) fn request_failed(whom: &str, error: &RequestError) -> SourceError {
        SourceError::query(whom, error.to_string())
    }
}

fn closest_version_hint(version: Option<&Version>) -> String {
    match version {
        Some(version) => format!(
            ". Version {version} is compatible; select it with the version constraint:\n  version = \
             \"{version}\"\nand run `{PLUMB} init -upgrade`"
        ),
        None => ", and no other version is compatible".to_owned(),
    }
}
