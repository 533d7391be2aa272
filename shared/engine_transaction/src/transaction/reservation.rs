//! Lets one takeover update a found object before it records it.
//!
//! The takeover takes the instance's turn, and then rewrites the record with its
//! claim unchanged. Every other takeover looks at that turn after it has read the record. So it
//! either waits for the update, or has read the old version and loses its write. If the takeover
//! dies, the claim is still there, and the next one settles the create in the same way.

use super::settling::Reservation;
use super::turns::Turns;
use super::{Transaction, TransactionError};
use crate::estate::{Swapped, swap_instance};
use async_trait::async_trait;
use engine_model::environment::identifiers::WriteId;
use engine_model::record_format::body::{InstanceBody, decode, encode};
use engine_model::state::State;
use records::{Key, Version};
use std::sync::OnceLock;

/// The record of one unanswered create, as a takeover read it.
pub(super) struct RecordReservation<'a> {
    transaction: &'a Transaction,
    key: &'a Key,
    read: &'a Version,
    records: &'a State,
    written: OnceLock<Result<Option<Version>, TransactionError>>,
}

impl<'a> RecordReservation<'a> {
    pub(super) fn new(
        transaction: &'a Transaction,
        key: &'a Key,
        read: &'a Version,
        records: &'a State,
    ) -> RecordReservation<'a> {
        RecordReservation { transaction, key, read, records, written: OnceLock::new() }
    }

    /// The version that the takeover may replace, or `None` if the record turned out to have
    /// changed.
    pub(super) fn into_version(self) -> Result<Option<Version>, TransactionError> {
        self.written.into_inner().unwrap_or_else(|| Ok(Some(self.read.clone())))
    }

    async fn rewrite(&self) -> Result<Option<Version>, TransactionError> {
        let estate = &self.transaction.estate;
        let key = self.key;
        let record = estate.store.get(key).await?;
        let Some(record) = record.filter(|record| record.version == *self.read) else {
            return Ok(None);
        };
        let mut body = decode::<InstanceBody>(key, &record.body)?;
        body.write_id = WriteId::new(&*estate.random);
        Ok(match swap_instance(&*estate.store, key, encode(key, &body)?, self.read).await? {
            Swapped::Written(version) => Some(version),
            Swapped::Lost(_) => None,
        })
    }
}

#[async_trait]
impl Reservation for RecordReservation<'_> {
    fn records(&self) -> &State {
        self.records
    }

    fn turns(&self) -> &Turns {
        &self.transaction.turns
    }

    async fn reserve(&self) -> bool {
        let written = self.rewrite().await;
        let has_won = matches!(written, Ok(Some(_)));
        let is_first = self.written.set(written).is_ok();
        // The turn of a transaction that `force-release` has ended keeps nobody away, and that
        // command does not write this record. The process may also have been suspended.
        let lease = &self.transaction.lease;
        has_won && is_first && lease.is_still_ours().await && lease.may_begin().is_ok()
    }
}
