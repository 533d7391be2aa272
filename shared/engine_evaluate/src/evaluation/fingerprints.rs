//! Digests of what a provider is sent. While they stay the same, so does the provider's response.

use engine_model::hashing::HashMap;
use engine_model::locking::{read, write};
use engine_model::object::concealment::HiddenPaths;
use engine_model::plan::clean::Fingerprint;
use engine_model::saved_plan::ENGINE_VERSION;
use sha2::{Digest, Sha256};
use std::sync::RwLock;
use values::address::ProviderConfigAddress;
use values::msgpack::to_msgpack;
use values::{Type, Value};

/// A digest of length-prefixed fields.
#[derive(Default)]
pub struct Fields(Sha256);

impl Fields {
    pub fn add(&mut self, field: impl AsRef<[u8]>) -> &mut Fields {
        self.0.update((field.as_ref().len() as u64).to_be_bytes());
        self.0.update(field);
        self
    }

    /// Adds a value as a provider receives it, and its sensitive paths. `None` for an ephemeral
    /// one, whose digest must not be stored either.
    pub fn add_value(&mut self, value: &Value, ty: &Type) -> Option<()> {
        if value.deep_marks().is_ephemeral() {
            return None;
        }
        let sensitive = HiddenPaths::from_value(value).to_list();
        self.add(to_msgpack(&value.unmark_deep(), ty).ok()?).add(sensitive.len().to_string());
        for path in sensitive {
            self.add(path.to_string());
        }
        Some(())
    }

    pub fn finish(self) -> Fingerprint {
        Fingerprint(self.0.finalize().into())
    }
}

/// The fingerprint of each provider configuration of a walk.
#[derive(Default)]
pub struct ProviderFingerprints(RwLock<HashMap<ProviderConfigAddress, Fingerprint>>);

impl ProviderFingerprints {
    /// Notes how a provider is configured. Until this is called, its resource instances are neither
    /// skipped nor noted as unchanged.
    pub(super) fn configured(
        &self,
        address: &ProviderConfigAddress,
        package: &str,
        config: &Value,
        ty: &Type,
    ) {
        let mut digest = Fields::default();
        digest.add(ENGINE_VERSION).add(address.to_string()).add(package);
        if config.is_wholly_known() && digest.add_value(config, ty).is_some() {
            write(&self.0).insert(address.clone(), digest.finish());
        }
    }

    pub fn get(&self, address: &ProviderConfigAddress) -> Option<Fingerprint> {
        read(&self.0).get(address).copied()
    }
}
