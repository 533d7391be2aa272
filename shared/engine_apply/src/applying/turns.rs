//! Makes a call that edits a parent wait for its turn, before it is admitted or marked.

use super::members::{Part, StepProgress};
use super::visit_permit::VisitPermit;
use super::{ApplyWalk, Pass};
use engine_model::environment::stop::StopLevel;
use engine_model::hashing::HashMap;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::record_format::body::{ClaimState, ProvisionersStanding};
use engine_model::turns::{Edit, TakenTurn, Turn, edits_a_parent};
use engine_transaction::estate::EstateError;
use engine_transaction::recorder::RecordError;
use engine_transaction::transaction::{CallEffect, HeldTurns, Turns};
use jiff::Timestamp;
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// The turns of the visits in progress. An instance has one such visit at a time.
pub(super) struct VisitTurns {
    /// `None` if the records are not an estate's.
    turns: Option<Arc<Turns>>,
    held: Mutex<HashMap<ResourceInstance, HeldTurns>>,
}

impl VisitTurns {
    pub(super) fn new(turns: Option<Arc<Turns>>) -> VisitTurns {
        VisitTurns { turns, held: Mutex::default() }
    }

    fn held(&self) -> MutexGuard<'_, HashMap<ResourceInstance, HeldTurns>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The parents whose turns an instance's visit has.
    pub(super) fn parents_of(&self, address: &ResourceInstance) -> BTreeSet<Turn> {
        self.held().get(address).map(HeldTurns::parents).unwrap_or_default()
    }
}

/// How many of a plan's changes may wait for a parent's turn.
pub(super) fn max_waiting_changes(plan: &Plan) -> usize {
    let changes = plan.effective_changes();
    changes
        .filter(|change| edits_a_parent(&change.provider.provider, &change.address.resource.ty))
        .count()
}

fn needed(change: &ResourceInstanceChange, part: Part<'_>, values: &Value) -> BTreeSet<Turn> {
    let (before, after) = match part {
        Part::Destroy(_) => (Some(&change.before), None),
        Part::Change if change.action.creates() => (None, Some(values)),
        Part::Change => (Some(&change.before), Some(values)),
    };
    let provider = &change.provider.provider;
    let ty = &*change.address.resource.ty;
    Edit { provider, ty, before, after }.turns()
}

impl ApplyWalk {
    /// Takes the turns that the plan shows a step to need. Returns `false` if the step must not go
    /// on. [`ApplyWalk::release_turns`] must follow.
    pub(super) async fn take_planned_turns(
        &self,
        change: Option<&ResourceInstanceChange>,
        part: Part<'_>,
        permit: &VisitPermit,
    ) -> bool {
        let Some(change) = change.filter(|change| self.may_edit(change, part)) else { return true };
        Box::pin(self.take_turns(change, needed(change, part, &change.after), permit)).await
    }

    /// Adds the turns of parents whose IDs were unknown in the plan.
    pub(super) async fn take_configured_turns(
        &self,
        change: &ResourceInstanceChange,
        config: &Value,
        permit: &VisitPermit,
    ) -> bool {
        let held = self.turns.parents_of(&change.address);
        let all_turns = &held | &needed(change, Part::Change, config);
        if all_turns == held || !self.may_edit(change, Part::Change) {
            return true;
        }
        self.release_turns(&change.address).await;
        Box::pin(self.take_turns(change, all_turns, permit)).await
    }

    /// Whether it is certain that no other apply has run since planning began.
    pub(super) async fn is_alone_since_planning(&self) -> bool {
        let Some(turns) = &self.turns.turns else { return true };
        turns.is_alone_since_planning(&self.plan).await.unwrap_or(false)
    }

    fn may_edit(&self, change: &ResourceInstanceChange, part: Part<'_>) -> bool {
        change.address.resource.mode == ResourceMode::Managed
            && !matches!(change.action, Action::NoOp | Action::Forget)
            && match self.progress(change, part) {
                StepProgress::ToDo { .. } => self.pass != Pass::Recovery,
                StepProgress::InFlight(_) | StepProgress::Unfinished => true,
                StepProgress::Done
                | StepProgress::Failed
                | StepProgress::ToProvision
                | StepProgress::Provisioning(_) => false,
            }
    }

    /// A visit waits without its permit, and has it again before it takes a turn. So neither this
    /// apply's other calls nor another apply wait for a visit that is itself waiting.
    async fn take_turns(
        &self,
        change: &ResourceInstanceChange,
        parents: BTreeSet<Turn>,
        permit: &VisitPermit,
    ) -> bool {
        let Some(turns) = &self.turns.turns else { return true };
        let address = &change.address;
        let mut shown = None;
        loop {
            let taken = match turns.try_take(&parents).await {
                Ok(Ok(held)) => {
                    self.turns.held().insert(address.clone(), held);
                    return true;
                }
                Ok(Err(taken)) => taken,
                Err(error) => {
                    self.fail_without_turn(address, &error);
                    return false;
                }
            };
            let reason = Some(taken.to_string());
            if reason != shown {
                self.report_wait(turns, address, &taken);
                shown = reason;
            }
            let wait = turns.wait(&taken, &self.context.stop);
            if !(self.without_permit(change, permit, wait).await && self.may_begin()) {
                self.leave();
                return false;
            }
        }
    }

    fn report_wait(&self, turns: &Turns, address: &ResourceInstance, taken: &TakenTurn) {
        let own_call_ends = if turns.is_of_own_plan(taken) { taken.free_from } else { None };
        for hook in &self.context.environment.hooks {
            match own_call_ends.and_then(|time| Timestamp::from_second(time).ok()) {
                Some(until) => hook.unanswered(std::slice::from_ref(address), until),
                None => hook.waiting_for_turn(Some(address), &taken.to_string()),
            }
        }
    }

    fn fail_without_turn(&self, address: &ResourceInstance, error: &EstateError) {
        let detail = format!(
            "The change of {address} takes turns with other applies, but the record of its turn \
             could not be used: {error}.\n\nThe change was not started. Apply again once the \
             store works. A damaged record of a turn can be deleted while no apply is running."
        );
        let summary = "Could not take a turn";
        let error = Diagnostic::from(RecordError::new(summary, detail).note_outage(error));
        self.context.report([error.for_address(address.to_string())]);
        // A commit would turn an earlier invocation's unanswered create into a doubt.
        if self.members.is_begun(address) && self.pass != Pass::Recovery {
            self.leave();
        }
    }

    /// Releases the turns of an instance's visit, if it still has them.
    pub(super) async fn release_turns(&self, address: &ResourceInstance) {
        let held = self.turns.held().remove(address);
        let Some((turns, held)) = self.turns.turns.as_ref().zip(held) else { return };
        // An abandoned call goes on until its provider is killed, so its turns stay.
        if self.context.stop.level() == StopLevel::Hard {
            return;
        }
        let is_unanswered = self.recorder.claim(address).is_some_and(|claim| {
            let is_in_flight = claim.state == ClaimState::Applying
                && claim.provisioners != Some(ProvisionersStanding::Begun);
            // A cancelled call, and an unanswered one of a recovery, are recorded as failed.
            let is_interrupted = claim.failed
                && (self.has_cancelled()
                    || self.pass == Pass::Recovery && self.members.doubts().contains(address));
            turns.is_of_own_attempt(&claim) && (is_in_flight || is_interrupted)
        });
        let effect = if is_unanswered { CallEffect::Pending } else { CallEffect::Over };
        turns.release(held, effect).await;
    }
}
