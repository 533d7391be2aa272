//! JSON documents in the store of runs that several functions change by compare-and-swap.
//!
//! Use [`RunStates::change_document`] for a record that changes, and
//! [`RunStates::create_record`] for one that does not. A record with rules of its own, such as a
//! branch's log, passes its own attempt to `retry_conflicts`.

use crate::json_record::encode;
use crate::states::{RunStateError, RunStates, retry_conflicts};
use bytes::Bytes;
use records::{Key, Record, RecordStore, StoreError, Version};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// The most compare-and-swap attempts for one change.
const ATTEMPTS: u32 = 32;
/// The attempts that need no pause. They are enough unless many runs write at once.
const QUICK_ATTEMPTS: u32 = 4;
/// The limit of the first pause. It doubles with each further attempt.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// With this limit, all attempts take about a minute of the two that `report` has.
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// What to do about a stored document that cannot be decoded.
pub enum IfDamaged {
    /// Fail, because replacing it would lose information that nothing restores.
    Fail,
    /// Treat it as missing, so that the next change replaces it.
    Replace,
}

/// The content of a document.
pub trait Document: Clone + PartialEq + Serialize + DeserializeOwned {
    const IF_DAMAGED: IfDamaged = IfDamaged::Fail;
    /// Whether a change starts from this invocation's copy. A change that leaves an outdated copy
    /// as it is writes nothing, and so does not notice that it is outdated.
    const STARTS_FROM_COPY: bool = false;
}

impl RunStates {
    /// Reads a document with one request.
    pub async fn document<T: Document>(&self, key: &Key) -> Result<Option<T>, RunStateError> {
        Ok(read(self.store(), key).await?.0)
    }

    /// Reads a record and its version, for a caller that writes it by other rules than
    /// [`Self::change_document`].
    pub async fn read_json<T: DeserializeOwned>(
        &self,
        key: &Key,
    ) -> Result<Option<(T, Version)>, RunStateError> {
        let Some(record) = self.store().get(key).await? else { return Ok(None) };
        Ok(Some((decode(key, &record.body)?, record.version)))
    }

    /// Like [`Self::read_json`], as this invocation has last seen the record.
    pub(crate) async fn recall_json<T: DeserializeOwned>(
        &self,
        key: &Key,
    ) -> Result<Option<(T, Version)>, RunStateError> {
        let Some(record) = self.recall(key).await? else { return Ok(None) };
        Ok(Some((decode(key, &record.body)?, record.version)))
    }

    /// Writes a record unless it exists, so that a repeated step keeps what its first attempt
    /// wrote. Returns false if it existed. A store may report an identical record as created.
    pub async fn create_record(&self, key: &Key, body: Bytes) -> Result<bool, StoreError> {
        match self.store().put_if_absent(key, body).await {
            Ok(_) => Ok(true),
            Err(StoreError::Conflict { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Changes, or creates, a document and returns it. `change` may be called several times.
    /// Nothing is written if it changes nothing or leaves `None`.
    pub async fn change_document<T: Document>(
        &self,
        key: &Key,
        change: impl Fn(&mut Option<T>) + Send + Sync,
    ) -> Result<Option<T>, RunStateError> {
        let conflicts = AtomicU32::new(0);
        let attempt = || async {
            self.back_off(conflicts.fetch_add(1, Ordering::Relaxed)).await;
            let (before, version) = if T::STARTS_FROM_COPY {
                document_in::<T>(key, self.recall(key).await?)?
            } else {
                read::<T>(self.store(), key).await?
            };
            let mut after = before.clone();
            change(&mut after);
            if let Some(document) = &after
                && after != before
            {
                self.store().put_if_version(key, encode(document), &version).await?;
                return Ok(after);
            }
            Ok(before)
        };
        retry_conflicts(ATTEMPTS, attempt).await
    }

    /// Spreads out the writers of one document. Without pauses, each round has only one winner.
    async fn back_off(&self, conflicts: u32) {
        let Some(doublings) = conflicts.checked_sub(QUICK_ATTEMPTS) else { return };
        let limit = FIRST_PAUSE.saturating_mul(1 << doublings).min(MAX_PAUSE);
        let limit = limit.min(self.pauses_end.saturating_sub(self.clock().elapsed()));
        let mut share = [0];
        self.random().fill(&mut share);
        self.clock().sleep(limit * u32::from(share[0]) / u32::from(u8::MAX)).await;
    }
}

/// Reads a document and the version of its record from a store of runs.
pub(crate) async fn read<T: Document>(
    store: &dyn RecordStore,
    key: &Key,
) -> Result<(Option<T>, Version), RunStateError> {
    document_in(key, store.get(key).await?)
}

fn document_in<T: Document>(
    key: &Key,
    record: Option<Record>,
) -> Result<(Option<T>, Version), RunStateError> {
    let Some(record) = record else { return Ok((None, Version::absent())) };
    let document = match T::IF_DAMAGED {
        IfDamaged::Fail => Some(decode(key, &record.body)?),
        IfDamaged::Replace => decode(key, &record.body).ok(),
    };
    Ok((document, record.version))
}

fn decode<T: DeserializeOwned>(key: &Key, body: &[u8]) -> Result<T, RunStateError> {
    serde_json::from_slice(body).map_err(|error| RunStateError::Unreadable {
        key: key.to_string(),
        problem: error.to_string(),
    })
}
