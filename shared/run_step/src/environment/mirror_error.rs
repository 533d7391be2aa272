//! Why a provider package cannot be installed.

use providers::install::InstallError;
use records::StoreError;
use std::io;
use values::address::ProviderAddress;
use values::remedy::PLUMB;

/// A locked provider cannot be installed.
#[derive(Debug, thiserror::Error)]
pub enum MirrorError {
    /// The mirror cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// It has no such package.
    #[error(
        "provider package {key} was not found in the mirror {location}; allow the provider under \
         [[provider_sources]] in deployment.toml, or upload it with `{PLUMB} providers mirror`"
    )]
    Absent {
        /// The mirror's location.
        location: String,
        /// The package's key.
        key: String,
    },
    /// An estate without a lock file needs a provider that can be neither found nor downloaded.
    #[error(
        "the mirror has no matching version of {provider}, and deployment.toml allows no source \
         for it. To allow its registry, add:\n\n  [[provider_sources]]\n  include = [\"{provider}\"]"
    )]
    NoSource { provider: ProviderAddress },
    /// A source of packages failed, and may work again soon.
    #[error(transparent)]
    Unavailable(Box<InstallError>),
    /// The packages would not fit.
    #[error(
        "the locked providers need about {needed} MB unpacked, but the function has only {room} \
         MB for them; raise the stack parameter ProviderStorage, or split the estate"
    )]
    NoRoom {
        /// The space needed, in megabytes.
        needed: u64,
        /// The space available, in megabytes.
        room: u64,
    },
    /// A package is not the one that was locked, or cannot be unpacked.
    #[error(transparent)]
    Install(#[from] Box<InstallError>),
    /// The parts of a package, or their list, are not what `fetch` has stored.
    #[error(
        "{key} in the mirror {location}, or its list of parts, has changed since it was verified, \
         so the provider was not started. Find out who changed it. Then delete that object and \
         retry the run: it is only a copy of the package's archive, and is made again"
    )]
    ChangedParts { location: String, key: String },
    /// Files cannot be written.
    #[error("{path}: {source}")]
    Files { path: String, source: io::Error },
}
