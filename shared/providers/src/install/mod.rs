//! Finding, choosing, locking and verifying provider packages.

mod archive;
mod blocking;
mod cli_config;
mod entry_path;
mod error;
mod event;
mod hash;
mod hcl1;
mod installer;
mod layout;
mod lock;
mod mirroring;
mod openpgp;
mod package;
mod parts;
mod placing;
mod platform;
mod reported_hashes;
mod settings;
mod source;
mod staging;
mod streaming;
mod unpack;
mod upgrade;
mod verified;
mod version;
mod write_behind;

pub use archive::{ArchiveSource, PackageArchive, PackageLimits, UnpackError};
pub use cli_config::{
    CliConfig, CliConfigSurroundings, InstallationKind, InstallationMethod, MergeError,
    ProviderPattern,
};
pub use error::{DownloadError, InstallError};
pub use event::{Authentication, InstallEvent, InstallObserver};
pub use hash::{InvalidHash, PackageHash};
pub use installer::{InstallMode, InstallRequest, Installer};
pub use lock::{Locks, ProviderLock};
pub use mirroring::write_mirror_indexes;
pub use openpgp::{SignatureError, Signer, verify_detached};
pub use package::{Package, PackageError, ProviderPackages};
pub use parts::PartList;
pub use platform::{InvalidPlatform, Platform};
pub use reported_hashes::TrustedHashSources;
pub use settings::InvalidSettings;
pub use source::{Network, SourceError};
pub use streaming::StreamingInstaller;
pub(crate) use verified::VerifiedPackages;
pub use version::{Version, VersionConstraints, VersionError};
