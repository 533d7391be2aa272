//! The provider cache of a deployment: schemas in the mirror, and checksums in this process's
//! memory.

use super::artifact_cache::{ArtifactCache, checksum_store};
use super::function::{FunctionEnvironment, FunctionEnvironmentError};
use engine_model::record_format::key::EstateName;
use providers::InstalledProviders;
use run_model::reference::Mode;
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
