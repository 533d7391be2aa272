use super::archive::UnpackError;
use super::hash::PackageHash;
use super::platform::Platform;
use super::source::{SourceError, is_no_registry};
use super::version::Version;
use crate::https::HttpsError;
use std::io;
use values::address::ProviderAddress;
use values::remedy::PLUMB;

/// A provider was not installed.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    /// No available version matches the constraints.
    #[error(
        "Could not retrieve the list of available versions for provider {}: no available releases match the given constraints {constraints}; {available}{}",
        provider.for_display(), modules_hint(provider)
    )]
    NoVersion {
        provider: ProviderAddress,
        constraints: String,
        /// The available versions, as text for the message.
        available: String,
    },
    /// No source has the provider.
    #[error(
        "Could not retrieve the list of available versions for provider {}: provider {provider} was not found in any of the search locations{}{}",
        provider.for_display(), list(searched), modules_hint(provider)
    )]
    NotFound { provider: ProviderAddress, searched: Vec<String> },
    /// The registry has no such provider.
    #[error(
        "Could not retrieve the list of available versions for provider {}: provider registry {} does not have a provider named {provider}\n\nAll modules should specify their required_providers so that external consumers will get the correct providers when using a module. To see which modules are currently depending on {}, run the following command:\n  {PLUMB} providers",
        provider.for_display(), provider.host, provider.for_display()
    )]
    NotInRegistry { provider: ProviderAddress },
    /// The locked version is no longer available.
    #[error(
        "Could not retrieve the list of available versions for provider {}: the previously-selected version {version} is no longer available. To select another version, run:\n  {PLUMB} init -upgrade",
        provider.for_display()
    )]
    LockedGone { provider: ProviderAddress, version: Box<Version> },
    /// The locked version does not match the configuration's constraints.
    #[error(
        "Could not retrieve the list of available versions for provider {}: locked provider {provider} {version} does not match configured version constraint {constraints}. To allow selection of new versions, run:\n  {PLUMB} init -upgrade",
        provider.for_display()
    )]
    LockedOut {
        provider: ProviderAddress,
        version: Box<Version>,
        /// The configuration's version constraints.
        constraints: String,
    },
    /// A package source gave no usable response.
    #[error("{}", describe_source_error(.provider, .version.as_deref(), .reason))]
    Source {
        provider: ProviderAddress,
        /// The version, if a specific package was requested.
        version: Option<Box<Version>>,
        reason: Box<SourceError>,
    },
    /// There is no package for the platform.
    #[error(
        "Provider {} v{version} does not have a package available for the platform {platform}, in any of:{}\n\nNot all providers are available for all platforms. Other versions of this provider may have different platforms supported; a mirror may have only some of the packages in the origin registry.",
        provider.for_display(), list(searched)
    )]
    UnsupportedPlatform {
        provider: ProviderAddress,
        version: Box<Version>,
        platform: Box<Platform>,
        searched: Vec<String>,
    },
    /// The builtin provider has no versions to choose from.
    #[error(
        "Cannot use {}: built-in providers do not support explicit version constraints. Remove it from required_providers",
        provider.for_display()
    )]
    BuiltinVersion { provider: ProviderAddress },
    /// There is no such builtin provider.
    #[error(
        "Cannot use {}: there is no built-in provider named {:?}",
        provider.for_display(), provider.ty
    )]
    UnknownBuiltin { provider: ProviderAddress },
    /// The package is not the one that was locked.
    #[error(
        "Error while installing {} v{version}: the package for {provider} {version} doesn't match any of the \
         checksums previously recorded in the dependency lock file, so it was discarded. Either it has changed \
         since it was locked, or the recorded checksums are for packages targeting different platforms. If that is \
         intended, record its checksums:\n  {PLUMB} providers lock",
        provider.for_display()
    )]
    ChecksumMismatch { provider: ProviderAddress, version: Box<Version> },
    /// The package does not match the checksum that its source published.
    #[error(
        "Error while installing {} v{version}: {}. The package was discarded. It was altered in \
         transit or at its source; run `{PLUMB} init` again, and contact the registry or mirror \
         operator if this persists",
        provider.for_display(), describe_wrong_hash(.got, .expected)
    )]
    WrongPackage {
        provider: ProviderAddress,
        version: Box<Version>,
        /// The actual checksum.
        got: Box<PackageHash>,
        /// The published checksums.
        expected: Vec<PackageHash>,
    },
    /// The download failed.
    #[error("Error while installing {} v{version}: {reason}", provider.for_display())]
    Download { provider: ProviderAddress, version: Box<Version>, reason: DownloadError },
    /// The archive could not be unpacked.
    #[error("Error while installing {} v{version}: {reason}", provider.for_display())]
    Unpack {
        provider: ProviderAddress,
        version: Box<Version>,
        /// What is wrong with the archive.
        reason: UnpackError,
    },
    /// Files could not be read or written.
    #[error("Error while installing {}: {path}: {source}", provider.for_display())]
    Files { provider: ProviderAddress, path: String, source: io::Error },
    /// The plugin cache directory does not exist and cannot be created.
    #[error(
        "The specified plugin cache dir {path} cannot be opened: {source}. Choose another \
         directory, or remove plugin_cache_dir from the CLI configuration and TF_PLUGIN_CACHE_DIR \
         from the environment"
    )]
    NoCache {
        /// The configured path.
        path: String,
        source: io::Error,
    },
}

/// An archive could not be downloaded.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    /// The connection failed, or the archive is truncated or too large.
    #[error(transparent)]
    Https(#[from] HttpsError),
    /// The host returned an error status.
    #[error("unsuccessful request to {url}: {status}{}", retries::advice(.status.as_u16()))]
    Refused { url: String, status: http::StatusCode },
}

impl InstallError {
    /// A one-line summary, worded as in Terraform. The error's own message is the detail.
    pub fn summary(&self) -> &'static str {
        match self {
            InstallError::Source { reason, .. } if is_no_registry(reason) => {
                "Invalid provider registry host"
            }
            InstallError::Source { reason, .. }
                if matches!(**reason, SourceError::UnsupportedProtocol { .. }) =>
            {
                "Incompatible provider version"
            }
            InstallError::UnsupportedPlatform { .. } => "Incompatible provider version",
            InstallError::NoVersion { .. }
            | InstallError::NotFound { .. }
            | InstallError::NotInRegistry { .. }
            | InstallError::LockedGone { .. }
            | InstallError::LockedOut { .. }
            | InstallError::Source { version: None, .. } => {
                "Failed to query available provider packages"
            }
            InstallError::BuiltinVersion { .. } | InstallError::UnknownBuiltin { .. } => {
                "Invalid dependency on built-in provider"
            }
            InstallError::NoCache { .. } => "There are some problems with the CLI configuration",
            _ => "Failed to install provider",
        }
    }
}

fn describe_source_error(
    provider: &ProviderAddress,
    version: Option<&Version>,
    reason: &SourceError,
) -> String {
    let shown = provider.for_display();
    if is_no_registry(reason) {
        return format!(
            "The host {:?} given in provider source address \"{provider}\" does not offer a Terraform provider registry: {reason}. Correct the address in required_providers",
            provider.host
        );
    }
    match version {
        None => format!(
            "Could not retrieve the list of available versions for provider {shown}: {reason}{}",
            modules_hint(provider)
        ),
        Some(version) => format!("Error while installing {shown} v{version}: {reason}"),
    }
}

fn modules_hint(provider: &ProviderAddress) -> String {
    format!(
        "\n\nTo see which modules are currently depending on {} and what versions are specified, run the following command:\n    {PLUMB} providers",
        provider.for_display()
    )
}

fn list(locations: &[String]) -> String {
    let lines: String = locations.iter().map(|location| format!("\n  - {location}")).collect();
    if lines.is_empty() { String::new() } else { format!("\n{lines}") }
}

fn describe_wrong_hash(got: &PackageHash, expected: &[PackageHash]) -> String {
    match expected {
        [expected] => format!("archive has incorrect checksum {got} (expected {expected})"),
        _ => format!("provider package doesn't match any of the expected checksums (it is {got})"),
    }
}
