//! The provider cache of a deployment: packages on the disk, schemas in the mirror, and checksums
//! in this process's memory.

use super::artifact_cache::{ArtifactCache, checksum_store};
use super::function::{FunctionEnvironment, FunctionEnvironmentError};
use super::provider_mirror::{PackageFolder, install};
use engine_model::record_format::key::EstateName;
use providers::InstalledProviders;
use providers::install::{Locks, ProviderPackages};
use run_model::reference::{Mode, WarmInvocation};
use run_store::keys;
use std::sync::Arc;

/// The purpose for which a step runs providers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ProviderUse {
    /// Planning or validating in a run of this mode. The code may not be approved, so it must not
    /// write schemas that other runs trust.
    Planning(Mode),
    /// Applying. This step can already write the records, so it may write cached schemas too.
    Applying,
}

impl ProviderUse {
    /// The mode whose packages may be used.
    pub fn mode(self) -> Mode {
        match self {
            ProviderUse::Planning(mode) => mode,
            ProviderUse::Applying => Mode::Deploy,
        }
    }
}

impl FunctionEnvironment {
    /// Installs the locked packages from the mirror of a run of this mode. It starts none of them.
    pub async fn unpack_providers(
        &self,
        mode: Mode,
        locks: &Locks,
    ) -> Result<ProviderPackages, FunctionEnvironmentError> {
        let folder = PackageFolder {
            root: self.package_root(),
            room: self.package_room,
            checksums: self.package_checksums.clone(),
        };
        let mirror = self.provider_mirror(mode).await?;
        let runs = self.run_states().await?;
        Ok(install(&*mirror, runs.store(), locks, &folder).await?)
    }

    /// Unpacks the providers that a later invocation of this worker will need.
    pub async fn warm(&self, invocation: &WarmInvocation) -> Result<(), FunctionEnvironmentError> {
        let locks = Locks::parse(Locks::FILE, invocation.lock_file.as_bytes())
            .map_err(|error| FunctionEnvironmentError::Locks(error.to_string()))?;
        self.unpack_providers(Mode::Deploy, &locks).await.map(drop)
    }

    pub async fn with_provider_cache(
        &self,
        providers: InstalledProviders,
        used_for: ProviderUse,
        estate: &EstateName,
    ) -> Result<InstalledProviders, FunctionEnvironmentError> {
        let is_protected = self.protected_estates().contains(estate);
        let schemas = ArtifactCache {
            store: self.provider_mirror(Mode::Deploy).await?,
            prefix: if is_protected { keys::protected_schemas() } else { keys::provider_schemas() },
            is_writable: used_for == ProviderUse::Applying,
        };
        let providers = providers.with_schema_store(Arc::new(schemas));
        Ok(providers.with_checksum_store(checksum_store(), self.clock.now()))
    }
}
