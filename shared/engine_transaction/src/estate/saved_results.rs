//! A provider's result that was saved to a file because its record could not be written, and the
//! write that makes up for that.

use super::{Estate, EstateError, Swapped, swap_instance};
use engine_model::environment::identifiers::PlanId;
use engine_model::record_format::body::fields::{SAVED_FOR, SavedFor};
use engine_model::record_format::body::{ClaimState, InstanceBody, decode, encode};
use records::{Key, Record};

/// The content of such a file.
pub struct SavedResult {
    pub body: InstanceBody,
    /// `None` if the file does not name the record and its version.
    saved_for: Option<SavedFor>,
}

/// How a saved result relates to the records of an estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SavedResultStatus {
    /// Its record still shows the call in flight, or has the doubt that the call has left.
    Awaited,
    /// The write that seemed to fail had arrived.
    Recorded,
    /// Its record has changed since.
    Outdated,
    OfAnotherEstate,
}

impl SavedResult {
    /// `None` if the content is not a result.
    pub fn parse(content: &[u8]) -> Option<SavedResult> {
        let mut body: InstanceBody = serde_json::from_slice(content).ok()?;
        let saved_for = SAVED_FOR.read(&body.unknown);
        SAVED_FOR.write(&mut body.unknown, None);
        Some(SavedResult { body, saved_for })
    }

    /// The transaction that got the result.
    pub fn transaction(&self) -> Option<&PlanId> {
        self.body.written_by.transaction.as_ref()
    }

    /// Whether the record still has the open claim of the result's transaction.
    fn is_claimed_in(&self, stored: &InstanceBody) -> bool {
        stored.claim.as_ref().is_some_and(|claim| {
            Some(&claim.transaction) == self.transaction() && claim.state != ClaimState::Done
        })
    }

    /// Whether the record is exactly the one that the result was to replace.
    fn follows(&self, record: &Record) -> bool {
        self.saved_for.as_ref().is_some_and(|saved| saved.version == record.version)
    }

    /// Compares the result with the estate's records.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn status(&self, estate: &Estate) -> Result<SavedResultStatus, EstateError> {
        let Ok(address) = self.body.address.parse() else { return Ok(SavedResultStatus::Outdated) };
        let key = estate.keys.instance(&address)?;
        if self.saved_for.as_ref().is_some_and(|saved| saved.key != key.as_str()) {
            return Ok(SavedResultStatus::OfAnotherEstate);
        }
        let Some(record) = estate.store.get(&key).await? else {
            return self.status_if_not_awaited(estate).await;
        };
        let stored = decode::<InstanceBody>(&key, &record.body)?;
        let ends_doubt = stored
            .doubt
            .as_ref()
            .is_some_and(|doubt| Some(&doubt.transaction) == self.transaction())
            && stored.object.is_none()
            && self.body.object.is_some();
        Ok(if stored.write_id == self.body.write_id {
            SavedResultStatus::Recorded
        } else if ends_doubt || self.is_claimed_in(&stored) && self.follows(&record) {
            SavedResultStatus::Awaited
        } else {
            self.status_if_not_awaited(estate).await?
        })
    }

    /// An estate of the same name in another store does not know the result's transaction.
    async fn status_if_not_awaited(
        &self,
        estate: &Estate,
    ) -> Result<SavedResultStatus, EstateError> {
        Ok(match self.transaction() {
            Some(plan) if estate.transaction(plan).await?.is_none() => {
                SavedResultStatus::OfAnotherEstate
            }
            _ => SavedResultStatus::Outdated,
        })
    }

    /// The record that the result can replace as its transaction would have done. That needs no
    /// takeover, because the transaction has given the write up. A file that does not name the
    /// record's version waits for the end of the lease.
    pub(super) async fn open_record(
        &self,
        estate: &Estate,
        key: &Key,
    ) -> Result<Option<Record>, EstateError> {
        let Some(record) = estate.store.get(key).await? else { return Ok(None) };
        let Some(plan) = self.transaction() else { return Ok(None) };
        if !self.is_claimed_in(&decode(key, &record.body)?) {
            return Ok(None);
        }
        let fits = if self.saved_for.is_some() {
            self.follows(&record)
        } else {
            estate.transaction(plan).await?.is_some_and(|body| body.lease_until < estate.now())
        };
        Ok(fits.then_some(record))
    }

    pub(super) async fn replace(
        &self,
        estate: &Estate,
        key: &Key,
        record: &Record,
    ) -> Result<(), EstateError> {
        match swap_instance(&*estate.store, key, encode(key, &self.body)?, &record.version).await? {
            Swapped::Written(_) => Ok(()),
            Swapped::Lost(_) => Err(EstateError::Contended { key: key.clone(), attempts: 1 }),
        }
    }
}
