//! Where packages come from: directories, mirrors on the network, and registries.

mod checksums;
mod error;
pub(super) mod filesystem;
mod network_mirror;
mod registry;

pub use error::SourceError;
pub(super) use registry::is_no_registry;

use super::cli_config::InstallationKind;
use super::hash::PackageHash;
use super::openpgp::Signer;
use super::platform::Platform;
use super::reported_hashes::ReportedHashes;
use super::version::Version;
use crate::https;
use crate::services::Services;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use url::Url;
use values::address::ProviderAddress;

/// The size limit of a metadata response, in bytes. The largest is a provider's version list.
const RESPONSE_LIMIT: u64 = 64 << 20;

/// Access to registries and network mirrors.
#[derive(Clone, Debug)]
pub struct Network {
    /// The client for their services.
    pub services: Arc<Services>,
    /// The current time in seconds since the Unix epoch, for checking whether signatures have
    /// expired.
    pub now: i64,
}

/// The location of one version's package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PackageLocation {
    /// A directory with the package's files.
    Unpacked(PathBuf),
    /// A local zip archive.
    Packed(PathBuf),
    /// A zip archive at a URL.
    Remote {
        url: Url,
        /// The checksum that the archive must have.
        expected: Expected,
        reported: ReportedHashes,
    },
}

/// The checksum that a package's source published for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    /// The source published no checksum.
    Anything,
    /// Any of these checksums, from a network mirror.
    AnyOf(Vec<PackageHash>),
    /// A checksum from the registry's checksum list.
    Listed {
        /// The checksum of this platform's archive.
        archive: PackageHash,
        /// The checksums of all platforms' archives.
        all: BTreeSet<PackageHash>,
        /// The key that signed the list. `None` if this registry may publish unsigned providers.
        signer: Option<Signer>,
    },
}

/// The versions of a provider that a source offers.
#[derive(Clone, Debug, Default)]
pub(super) struct Available {
    pub(super) versions: BTreeSet<Version>,
    /// The registry's warnings for the user.
    pub(super) warnings: Vec<String>,
}

/// Describes a package source for messages.
pub(super) fn describe(kind: &InstallationKind, provider: &ProviderAddress) -> String {
    match kind {
        InstallationKind::FilesystemMirror(root) => root.display().to_string(),
        InstallationKind::NetworkMirror(url) => {
            format!("provider mirror at {}", display_address(url))
        }
        InstallationKind::Direct => format!("registry {}", provider.host),
    }
}

/// Formats a configured URL for display, without credentials.
fn display_address(address: &str) -> String {
    match address.parse::<Url>() {
        Ok(url) if url.has_host() => https::shown(&url),
        // In an unparsable URL, any credentials come before the last `@`.
        _ => address.rsplit('@').next().unwrap_or_default().to_owned(),
    }
}

/// The versions that a source offers, or `None` if it does not have the provider.
pub(super) async fn versions(
    kind: &InstallationKind,
    network: Option<&Network>,
    provider: &ProviderAddress,
) -> Result<Option<Available>, SourceError> {
    match kind {
        InstallationKind::FilesystemMirror(root) => {
            let versions = filesystem::versions(root, provider)
                .map_err(|source| SourceError::Directory { path: root.clone(), source })?;
            let available = Available { versions, warnings: vec![] };
            Ok(Some(available).filter(|available| !available.versions.is_empty()))
        }
        InstallationKind::NetworkMirror(url) => {
            let network = network.ok_or_else(|| SourceError::NoNetwork {
                way: format!("from the network mirror {}", display_address(url)),
            })?;
            network_mirror::versions(network, url, provider).await
        }
        InstallationKind::Direct => {
            let network = network.ok_or_else(|| SourceError::NoNetwork {
                way: format!("directly from the registry {}", provider.host),
            })?;
            registry::versions(network, provider).await
        }
    }
}

/// Locates a version's package in a source. Returns `None` if there is none for the platform.
pub(super) async fn package(
    kind: &InstallationKind,
    network: Option<&Network>,
    provider: &ProviderAddress,
    version: &Version,
    platform: &Platform,
) -> Result<Option<PackageLocation>, SourceError> {
    match (kind, network) {
        (InstallationKind::FilesystemMirror(root), _) => {
            filesystem::package(root, provider, version, platform)
                .map_err(|source| SourceError::Directory { path: root.clone(), source })
        }
        (InstallationKind::NetworkMirror(url), Some(network)) => {
            network_mirror::package(network, url, provider, version, platform).await
        }
        (InstallationKind::Direct, Some(network)) => {
            registry::package(network, provider, version, platform).await
        }
        (other, None) => Err(SourceError::NoNetwork { way: describe(other, provider) }),
    }
}
