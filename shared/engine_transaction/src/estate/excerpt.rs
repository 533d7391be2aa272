//! The part of an estate's records that may be shown to someone who cannot read them.

use super::{Estate, EstateError, EstateHeader};
use engine_model::environment::identifiers::WriteId;
use engine_model::plan::dependents::SelfReferringModules;
use engine_model::record_format::body::fields::{
    HANDOVER, MIRRORED_STATES, OWNER, OWNER_DETAILS, OWNER_DIRECTORY, POINTER_WRITTEN,
    SUPERSEDED_STATES,
};
use engine_model::record_format::body::{UnknownFields, WrittenBy, encode};
use records::{Key, MemoryStore, RecordStore, StoreError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use values::withheld::placeholder;

/// The facts that tie an estate to its Terraform state, and optionally its outputs. They have the
/// format of records, so a reader treats an excerpt like any other estate.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Excerpt {
    /// `None` if the estate had no header.
    header_version: Option<String>,
    /// The versions of the records of the included outputs, by key.
    versions: BTreeMap<String, String>,
    /// The bodies, by key.
    records: BTreeMap<String, String>,
}

impl Excerpt {
    /// An excerpt without outputs.
    pub async fn without_outputs(estate: &Estate) -> Result<Excerpt, EstateError> {
        let mut excerpt = Excerpt::default();
        if let Some(header) = estate.read_header_of_sealed().await? {
            let key = estate.keys.estate()?;
            excerpt.header_version = Some(header.version.as_str().to_owned());
            let body = without_contents(header).to_body(WriteId::new(&*estate.random));
            excerpt.add(&key, &encode(&key, &body)?);
        }
        Ok(excerpt)
    }

    /// Adds the estate's outputs, with a placeholder for each one that holds a secret.
    pub async fn add_outputs(
        &mut self,
        estate: &Estate,
        by: &WrittenBy,
    ) -> Result<(), EstateError> {
        self.versions = output_versions(estate).await?;
        for (name, output) in estate.outputs().await? {
            let is_secret = output.value.deep_marks().is_secret();
            let value = if is_secret {
                placeholder(estate.name.as_str(), &name, &output.value.ty())
            } else {
                output.value
            };
            let (key, body) = estate.output_body(&name, &value, by)?;
            self.add(&key, &body);
        }
        Ok(())
    }

    /// Whether it has the outputs that the estate has now. This lists records, and reads none.
    pub async fn has_outputs_of(&self, estate: &Estate) -> Result<bool, StoreError> {
        Ok(self.versions == output_versions(estate).await?)
    }

    /// Like [`Excerpt::has_outputs_of`], for the header.
    pub async fn has_header_of(&self, estate: &Estate) -> Result<bool, StoreError> {
        let key = estate.keys.estate()?;
        let entries = estate.store.list(key.as_str()).await?;
        let header = entries.iter().find(|entry| entry.key == key);
        Ok(self.header_version.as_deref() == header.map(|entry| entry.version.as_str()))
    }

    fn add(&mut self, key: &Key, body: &[u8]) {
        self.records.insert(key.to_string(), String::from_utf8_lossy(body).into_owned());
    }

    /// A store with only these records.
    pub async fn into_store(self) -> Result<MemoryStore, StoreError> {
        let store = MemoryStore::new();
        for (key, body) in self.records {
            store.put_if_absent(&Key::new(key.as_str())?, body.into()).await?;
        }
        Ok(store)
    }
}

async fn output_versions(estate: &Estate) -> Result<BTreeMap<String, String>, StoreError> {
    let entries = estate.store.list(&estate.keys.outputs()).await?;
    Ok(entries
        .iter()
        .map(|entry| (entry.key.to_string(), entry.version.as_str().to_owned()))
        .collect())
}

/// Keeps only the fields that are known to say nothing about the estate's objects.
fn without_contents(header: EstateHeader) -> EstateHeader {
    let mut unknown = UnknownFields::new();
    HANDOVER.copy(&header.unknown, &mut unknown);
    OWNER.copy(&header.unknown, &mut unknown);
    OWNER_DIRECTORY.copy(&header.unknown, &mut unknown);
    OWNER_DETAILS.copy(&header.unknown, &mut unknown);
    POINTER_WRITTEN.copy(&header.unknown, &mut unknown);
    SUPERSEDED_STATES.copy(&header.unknown, &mut unknown);
    MIRRORED_STATES.copy(&header.unknown, &mut unknown);
    EstateHeader { unknown, self_referring_modules: SelfReferringModules::default(), ..header }
}
