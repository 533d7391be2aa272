//! Migrates a Terraform state into records. The estate is sealed during the writes, and verified
//! before it is unsealed.

use super::foreign::set_file_fields;
use super::snapshot::Part;
use super::{Estate, EstateError, EstateHeader, Swapped, swap, swap_instance};
use crate::WRITES_AT_ONCE;
use bytes::Bytes;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::foreign_fields::ForeignFields;
use engine_model::record_format::body::fields::INSTANCE_FIELDS;
use engine_model::record_format::body::{BodyError, Seal, WrittenBy, encode};
use engine_model::record_format::key::KeyKind;
use engine_model::state::State;
use futures::stream::{self, StreamExt, TryStreamExt};
use records::{Key, StoreError, Version};
use std::collections::BTreeMap;
use values::remedy::PLUMB;

/// A state cannot be migrated.
#[derive(Debug, thiserror::Error)]
pub enum TakeOverError {
    /// The estate has records of its own.
    #[error(
        "estate {estate} in {place} already has records that did not come from this state. Nothing \
         was changed. Migrate to another estate name or store"
    )]
    Occupied { estate: String, place: String },
    /// The state has changed since it was migrated.
    #[error(
        "this state was migrated at serial {then} but now has serial {now}, so the records may \
         lack objects that a plan would create again. Nothing was changed. If only Terraform has \
         applied since, run `terraform state pull > FILE` and `{PLUMB} state push -force FILE`; if \
         both tools have, import the missing objects"
    )]
    Newer {
        /// Its serial when it was migrated.
        then: u64,
        /// Its serial now.
        now: u64,
    },
    /// Another writer has changed a record.
    #[error(
        "the record {key} in {place} was changed by another writer during the migration. The \
         estate stays sealed and the Terraform state is unchanged. Stop the other writer, then run \
         the same command again"
    )]
    Different { key: Key, place: String },
    /// The records cannot be read or written.
    #[error(transparent)]
    Estate(#[from] EstateError),
}

impl From<StoreError> for TakeOverError {
    fn from(error: StoreError) -> TakeOverError {
        TakeOverError::Estate(error.into())
    }
}
impl From<BodyError> for TakeOverError {
    fn from(error: BodyError) -> TakeOverError {
        TakeOverError::Estate(error.into())
    }
}

impl Estate {
    /// Writes a state, with its lineage and serial, to an estate that has no records. If this is
    /// interrupted, the estate stays sealed and repeating the call starts over. Returns the number
    /// of records, or `None` if this state was already migrated.
    ///
    /// # Errors
    /// If the estate has records or a transaction under way, a record would be too large for the
    /// store, or the store fails.
    pub async fn take_over(
        &self,
        state: &State,
        foreign: &ForeignFields,
        from: &str,
        by: &Principal,
    ) -> Result<Option<usize>, TakeOverError> {
        let Some(header) = self.header_to_fill(state).await? else { return Ok(None) };
        // Build all bodies first, so that a state that cannot be recorded changes nothing.
        let bodies = self.bodies_of(state, foreign, by)?;
        let mut header = EstateHeader {
            lineage: state.lineage.clone().unwrap_or_else(|| header.lineage.clone()),
            serial: state.serial,
            taken_over_at: Some(state.serial),
            ..header
        };
        set_file_fields(&mut header, &foreign.file);
        crate::estate::history::Head::forget_in(&mut header);
        let header = self.set_seal(header, Some(Seal::TakingOver(from.to_owned()))).await?;
        // Remove the records of an interrupted attempt.
        self.remove_records(&self.keys.records()).await?;
        stream::iter(&bodies)
            .map(|(key, body)| async move {
                let store = &*self.store;
                let absent = Version::absent();
                let written = match self.keys.kind(key) {
                    Some(KeyKind::Checks) => swap_instance(store, key, body.clone(), &absent).await,
                    _ => swap(store, key, body.clone(), &absent).await,
                };
                match written? {
                    Swapped::Written(_) => Ok(()),
                    Swapped::Lost(_) => Err(self.not_as_written(key)),
                }
            })
            .buffer_unordered(WRITES_AT_ONCE)
            .try_collect::<()>()
            .await?;
        self.verify_taken_over(&bodies).await?;
        self.set_seal(header, None).await?;
        self.write_snapshot(Part::Records).await;
        Ok(Some(bodies.len()))
    }

    /// The header to migrate into, which an interrupted attempt may have sealed. `None` if the
    /// state was already migrated.
    async fn header_to_fill(&self, state: &State) -> Result<Option<EstateHeader>, TakeOverError> {
        let header = match self.read_header_of_sealed().await? {
            Some(header) if matches!(header.sealed, Some(Seal::TakingOver(_))) => {
                return Ok(Some(header));
            }
            Some(header) => self.unsealed(header)?,
            None => self.fresh_header(),
        };
        let is_empty = self.store.list(&self.keys.records()).await?.is_empty();
        if is_empty && header.under_way.is_empty() {
            return Ok(Some(header));
        }
        if state.lineage.as_ref() != Some(&header.lineage) {
            return Err(TakeOverError::Occupied {
                estate: self.name.to_string(),
                place: self.store.location(),
            });
        }
        let then = header.taken_over_at.unwrap_or(header.serial);
        let now = state.serial;
        if now > then { Err(TakeOverError::Newer { then, now }) } else { Ok(None) }
    }

    fn bodies_of(
        &self,
        state: &State,
        foreign: &ForeignFields,
        by: &Principal,
    ) -> Result<BTreeMap<Key, Bytes>, TakeOverError> {
        let run = RunId::new(&*self.random);
        let written_by = WrittenBy { transaction: None, run, principal: by.clone() };
        let mut bodies = BTreeMap::new();
        for (address, instance) in &state.instances {
            let key = self.keys.instance(address)?;
            let mut body = self.shell(address, written_by.clone());
            self.put_objects(&key, &mut body, instance)?;
            INSTANCE_FIELDS.write(&mut body.unknown, foreign.instances.get(address));
            let bytes = encode(&key, &body)?;
            self.store.check_claim_size(&key, &bytes)?;
            bodies.insert(key, bytes);
        }
        for (name, output) in &state.outputs {
            let (key, body) = self.output_body(name, &output.value, &written_by)?;
            bodies.insert(key, body);
        }
        let (key, checks) = self.checks_body(&state.checks.results, &written_by)?;
        bodies.extend(checks.map(|body| (key, body)));
        Ok(bodies)
    }

    async fn verify_taken_over(&self, bodies: &BTreeMap<Key, Bytes>) -> Result<(), TakeOverError> {
        let records = self.store.get_all(&self.keys.records()).await?;
        let mut stored_bodies: BTreeMap<Key, Bytes> =
            records.into_iter().map(|(key, record)| (key, record.body)).collect();
        for (key, body) in bodies {
            if stored_bodies.remove(key).as_ref() != Some(body) {
                return Err(self.not_as_written(key));
            }
        }
        match stored_bodies.into_keys().next() {
            None => Ok(()),
            Some(key) => Err(self.not_as_written(&key)),
        }
    }

    fn not_as_written(&self, key: &Key) -> TakeOverError {
        TakeOverError::Different { key: key.clone(), place: self.store.location() }
    }
}
