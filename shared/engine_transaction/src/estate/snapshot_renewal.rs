//! Decides when [snapshots](super::snapshot) are written.

use super::history::Head;
use super::snapshot::Part;
use super::{Estate, EstateError, EstateReading};
use futures::future::join_all;

/// A run writes the snapshots of past runs if the number of its history entry is a multiple of
/// this. It is a prime, so that runs still get such numbers if every second or third entry is
/// another writer's.
const INTERVAL: u64 = 7;
/// A run that writes more records than this also writes the history's snapshot, because each of
/// them may cost readers a request.
const FEW_RECORDS: usize = 4;

impl Estate {
    /// Rewrites the snapshots that are due at the end of a run, and makes no request if none is.
    ///
    /// That of the records is due if more than a tenth is outdated: those that were fetched for
    /// `reading`, and the `written` ones since. No snapshot may outlast the expired values that the
    /// `history` has removed.
    pub(crate) async fn renew_snapshots(
        &self,
        reading: &EstateReading,
        written: usize,
        history: Option<&Head>,
    ) {
        let record_count =
            reading.records.len() + reading.state.outputs.len() + reading.strays.len();
        let was_pruned = history.is_some_and(Head::was_pruned);
        let number = history.map_or(0, Head::number);
        let is_long = number >= INTERVAL;
        let is_turn = number.is_multiple_of(INTERVAL);
        let mut due = Vec::new();
        if (reading.fetched + written) * 10 > record_count || was_pruned {
            due.push(self.write_snapshot(Part::Records));
        }
        if is_long && (is_turn || was_pruned || written > FEW_RECORDS) {
            due.push(self.write_snapshot(Part::History));
        }
        if is_long && is_turn {
            due.push(self.write_snapshot(Part::Transactions));
            due.push(self.write_snapshot(Part::Journals));
        }
        join_all(due).await;
    }

    /// Writes all snapshots that an estate needs if its newest history entry has this `number`.
    pub(super) async fn write_snapshots(&self, number: u64) {
        let mut parts = vec![Part::Records];
        if number >= INTERVAL {
            parts.extend([Part::History, Part::Transactions, Part::Journals]);
        }
        for part in parts {
            self.write_snapshot(part).await;
        }
    }

    /// Writes a snapshot, if the store needs one. A cache is not worth failing a run for, so errors
    /// are only logged.
    pub(super) async fn write_snapshot(&self, part: Part) {
        if self.keeps_snapshots()
            && let Err(error) = Box::pin(self.try_write_snapshot(part)).await
        {
            tracing::warn!(%error, "the snapshot could not be written; more records will be read individually");
        }
    }

    async fn try_write_snapshot(&self, part: Part) -> Result<(), EstateError> {
        let (bodies, replaced) = self.bodies_via_snapshot(part).await?;
        let records = match part {
            Part::History => self.outline_of(bodies.records).await?.into_records()?,
            Part::Records | Part::Transactions | Part::Journals => bodies.records,
        };
        Ok(self.put_snapshot(part, records, &replaced).await?)
    }
}
