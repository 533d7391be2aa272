use super::openpgp::Signer;
use super::version::{Version, VersionConstraints};
use std::fmt;
use std::path::Path;
use values::address::ProviderAddress;

/// A step of an installation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InstallEvent<'a> {
    /// The provider is built in, so there is nothing to install.
    Builtin { provider: &'a ProviderAddress },
    /// The provider has a development override (`dev_overrides`), so it is not installed.
    DevOverride { provider: &'a ProviderAddress, directory: &'a Path },
    /// The provider is already running (`TF_REATTACH_PROVIDERS`), so it is not installed.
    Running { provider: &'a ProviderAddress },
    /// The locked version is reused.
    Reusing { provider: &'a ProviderAddress },
    /// The available versions are being looked up.
    Finding { provider: &'a ProviderAddress, constraints: &'a VersionConstraints },
    /// The provider's registry returned warnings.
    Warned { provider: &'a ProviderAddress, warnings: &'a [String] },
    /// The package is already installed.
    AlreadyInstalled { provider: &'a ProviderAddress, version: &'a Version },
    /// The package is in the plugin cache.
    FromCache { provider: &'a ProviderAddress, version: &'a Version },
    /// Installation of the package is starting.
    Installing { provider: &'a ProviderAddress, version: &'a Version },
    /// The package has been installed.
    Installed {
        provider: &'a ProviderAddress,
        version: &'a Version,
        /// How the package was verified.
        authentication: &'a Authentication,
    },
    /// The provider's checksums were computed locally, so its lock entry covers only this platform.
    LockedForThisPlatform { provider: &'a ProviderAddress },
}

/// How a package's origin was verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Authentication {
    /// It was not verified.
    Unauthenticated,
    /// It matches the checksum that its mirror or registry published.
    VerifiedChecksum,
    /// Its author has signed it.
    Signed(Signer),
}

/// The key that HashiCorp signs its own providers with.
const HASHICORP: &str = "C874011F0AB405110D02105534365D9472D7468F";

impl Authentication {
    /// The ID of the signing key, unless that is HashiCorp's.
    pub fn third_party_key(&self) -> Option<String> {
        match self {
            Authentication::Signed(signer) if signer.fingerprint() != HASHICORP => {
                Some(signer.key_id())
            }
            _ => None,
        }
    }
}

/// Worded as in Terraform.
impl fmt::Display for Authentication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Authentication::Unauthenticated => "unauthenticated",
            Authentication::VerifiedChecksum => "verified checksum",
            Authentication::Signed(_) if self.third_party_key().is_none() => "signed by HashiCorp",
            Authentication::Signed(_) => "self-signed",
        })
    }
}

/// Receives progress events from an installation.
pub trait InstallObserver {
    /// Called when a step begins or ends.
    fn event(&mut self, event: InstallEvent<'_>);
}

impl<F: FnMut(InstallEvent<'_>)> InstallObserver for F {
    fn event(&mut self, event: InstallEvent<'_>) {
        self(event);
    }
}
