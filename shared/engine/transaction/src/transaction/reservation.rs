//! Lets one takeover update a found object before it records it.
//!
//! The takeover first replaces the dead transaction's claim with a doubt, by compare-and-swap. Only
//! one takeover can win that write, and the doubt keeps every plan away from the instance. If the
//! takeover dies, the doubt stays and names the object.

use super::settling::Reservation;
use super::turns::Turns;
use super::{Transaction, TransactionError};
use crate::estate::{Swapped, swap_instance};
use async_trait::async_trait;
use engine_model::environment::identifiers::WriteId;
use engine_model::record_format::body::{
    Candidate, Claim, DoubtDetails, InstanceBody, decode, encode,
};
use engine_model::state::State;
use records::{Key, Version};
use std::sync::OnceLock;
use std::time::Duration;

/// The record of one unanswered create, as a takeover read it.
pub(super) struct RecordReservation<'a> {
    transaction: &'a Transaction,
    key: &'a Key,
    claim: &'a Claim,
    read: &'a Version,
    records: &'a State,
    written: OnceLock<Result<Option<Version>, TransactionError>>,
}

/// The result of trying to reserve a record, so that only this takeover updates the object that it
/// found.
pub(super) enum Reserved {
    /// The record has this version, and holds the doubt.
    Won(Version),
    Lost,
}

impl<'a> RecordReservation<'a> {
    pub(super) fn new(
        transaction: &'a Transaction,
        key: &'a Key,
        claim: &'a Claim,
        read: &'a Version,
        records: &'a State,
    ) -> RecordReservation<'a> {
        RecordReservation { transaction, key, claim, read, records, written: OnceLock::new() }
    }

    /// The result of reserving the record, or `None` if no reservation was requested.
    pub(super) fn result(self) -> Result<Option<Reserved>, TransactionError> {
        let written = self.written.into_inner().transpose()?;
        Ok(written.map(|version| version.map_or(Reserved::Lost, Reserved::Won)))
    }

    async fn write(
        &self,
        candidate: Candidate,
        until: i64,
    ) -> Result<Option<Version>, TransactionError> {
        let estate = &self.transaction.estate;
        let key = self.key;
        let record = estate.store.get(key).await?;
        let Some(record) = record.filter(|record| record.version == *self.read) else {
            return Ok(None);
        };
        let mut body = decode::<InstanceBody>(key, &record.body)?;
        body.claim = None;
        body.set_doubt(self.claim, estate.clock.seconds(), vec![candidate]);
        if let Some(mut details) = DoubtDetails::read(body.doubt.as_ref(), &body.unknown) {
            details.reserved_until = Some(until);
            details.write(&mut body.unknown);
        }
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

    async fn reserve(&self, candidate: Candidate, needs: Duration) -> bool {
        let Transaction { estate, lease, config, .. } = self.transaction;
        if lease.may_begin().is_err() {
            return false;
        }
        // The write may take as long as the margin, and so may the request. Round up to a whole
        // second.
        let latest_start = estate.clock.seconds() + config.margin + config.skew + 1;
        let until = (latest_start + config.margin).saturating_add_unsigned(needs.as_secs());
        let written = self.write(candidate, until).await;
        let has_won = matches!(written, Ok(Some(_)));
        let is_first = self.written.set(written).is_ok();
        // The process may have been suspended during the write.
        has_won && is_first && lease.may_begin().is_ok() && estate.clock.seconds() <= latest_start
    }
}
