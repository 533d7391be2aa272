//! Makes a run wait for an earlier apply of its own estate.

use super::Coordinator;
use engine_model::environment::identifiers::RunId;
use run_model::kind::RunKind;
use run_model::ledger::Ledger;
use run_model::order::UpstreamRun;
use run_model::run::lifecycle::Event;
use run_model::run::{Run, StoredRun};
use run_model::run_facts::Trigger;
use run_model::status::Status;
use run_store::states::RunStateError;

/// If an apply has not updated its run state for this many seconds, its execution is assumed dead
/// and other runs stop waiting for it. The longest apply on CodeBuild takes 44 hours.
const SILENT_APPLY: i64 = 48 * 60 * 60;
/// A run that a person submitted may stop waiting for an earlier apply of its estate once that
/// apply has reported nothing for this many seconds. This lets the person recover from an aborted
/// execution.
const SILENT_FOR_A_PERSON: i64 = 60 * 60;

impl Coordinator<'_> {
    /// Finds another run of the estate that is approved and has not ended, which this run must wait
    /// for. Otherwise, if this run's commit reverts that run's changes, its plan could be made
    /// before they are applied and find nothing to do. A run that another estate has caused also
    /// waits for a person's run, whose plan it would make stale.
    pub(super) async fn earlier_apply(
        &self,
        state: &Run,
        ledger: &Ledger,
    ) -> Result<Option<UpstreamRun>, RunStateError> {
        let is_requested = state.request.cause.is_none() && state.kind() != RunKind::Push;
        let yields = state.facts().trigger == Trigger::Upstream;
        let others = ledger.runs().iter().filter(|other| other.run != state.id);
        for other in self.states.runs_in_flight(&state.estate, others).await? {
            let is_applying =
                matches!(other.status(), Status::Approved | Status::Validated | Status::Applying);
            let goes_first = yields
                && ledger
                    .open_run(&other.id)
                    .is_some_and(|open| open.trigger.is_submitted() && open.is_live());
            if !(is_applying || goes_first) || other.is_stopped() {
                continue;
            }
            let silence = self.now() - other.progress.updated;
            if silence >= SILENT_APPLY {
                continue;
            }
            let may_overtake = is_requested && silence >= SILENT_FOR_A_PERSON;
            if !may_overtake || !self.pass(&other, &state.id).await? {
                let rollout = other.unverified_request().rollout();
                return Ok(Some(UpstreamRun::new(other.estate, other.id, rollout)));
            }
        }
        Ok(None)
    }

    /// Whether the run `by` can stop waiting for `silent`, an approved run that has reported
    /// nothing for a long time. If `silent` has not begun to apply, it may still be queued in
    /// CodeBuild and start later, so this marks it as superseded. If it is applying, returns true
    /// only if a person has stopped it.
    async fn pass(&self, silent: &StoredRun, by: &RunId) -> Result<bool, RunStateError> {
        let estate = &silent.estate;
        let run = &silent.id;
        if silent.status() == Status::Applying {
            return Ok(self.states.read_run(estate, run).await?.request.stopped_by.is_some());
        }
        let state = self.states.handle(estate, run, &Event::PassedBy(by.clone())).await?.state;
        Ok(state.is_stopped() || state.status().is_final())
    }
}
