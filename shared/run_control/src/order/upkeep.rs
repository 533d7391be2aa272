//! The ordering work in the check of a branch, except for starting the runs of lost pushes.

use super::Coordinator;
use super::following::Ledgers;
use super::graph::Graph;
use super::relations::estates_before;
use run_model::hold::Push;
use run_model::ledger::{Event, Ledger};
use run_model::reference::EstateReference;
use run_step::error::StepError;
use run_store::states::RunStateError;
use std::collections::BTreeSet;

impl Coordinator<'_> {
    /// Does the follow-ups that were lost, and starts the owed runs that an outage has ended.
    pub(super) async fn finish_follow_ups(&self, ledgers: &Ledgers) -> Result<(), StepError> {
        for (estate, ledger) in ledgers {
            for run in ledger.runs_to_follow_up() {
                if let Some(state) = self.find(estate, run).await? {
                    self.recover(&state).await?;
                }
            }
            let owed = self.begin_owed(estate, ledger).await?;
            self.execute_all(owed.as_slice()).await?;
        }
        Ok(())
    }

    /// Ends the blocks by estates that were removed or frozen, or have left the earlier stages.
    pub(super) async fn end_outdated_blocks(
        &self,
        ledgers: &mut Ledgers,
    ) -> Result<(), RunStateError> {
        if ledgers.values().all(|ledger| ledger.blocked_by().is_none()) {
            return Ok(());
        }
        let graph = Graph::read(&self.states, &self.deployment).await?;
        for (estate, ledger) in ledgers {
            let Some(blocker) = ledger.blocked_by().cloned() else { continue };
            let before = estates_before(&self.deployment, &graph, estate);
            if blocker == *estate || before.iter().any(|(other, _)| *other == blocker) {
                continue;
            }
            let release = |stored: &mut Ledger| {
                if stored.blocked_by() == Some(&blocker) {
                    stored.handle(&Event::BlockerRemoved);
                }
            };
            self.states.change_ledger_of(estate, None, release).await?;
            release(ledger);
        }
        Ok(())
    }

    /// Drops the setbacks of the pushes that every estate has applied. `followed` has the ledgers
    /// of one branch, and `stored` all of them.
    pub(super) async fn drop_outlived_setbacks(
        &self,
        followed: &Ledgers,
        stored: &Ledgers,
    ) -> Result<(), RunStateError> {
        let deployed = |ledgers: &Ledgers| -> BTreeSet<Push> {
            let is_deployed = |estate: &EstateReference| self.deployment.estate(&estate.0).is_ok();
            let ledgers = ledgers.iter().filter(|(estate, _)| is_deployed(estate));
            ledgers.flat_map(|(_, ledger)| ledger.open_pushes()).collect()
        };
        let mut open = deployed(followed);
        open.extend(deployed(stored));
        if followed.values().all(|ledger| ledger.outlived_setbacks(&open).is_empty()) {
            return Ok(());
        }
        // An estate may have handed a push to a reader while the ledgers were read.
        let estates: Vec<EstateReference> = self.states.estates_with_ledgers().await?;
        open.extend(deployed(&self.states.ledgers(&estates).await?));
        for (estate, ledger) in followed {
            let outlived = ledger.outlived_setbacks(&open);
            if !outlived.is_empty() {
                let forget =
                    |stored: &mut Ledger| stored.handle(&Event::SetbacksOutlived(&outlived));
                self.states.change_ledger_of(estate, None, forget).await?;
            }
        }
        Ok(())
    }
}
