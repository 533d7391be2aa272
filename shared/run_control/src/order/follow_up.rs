//! Does what follows from the end of a run: updates the estates after it, starts the runs that are
//! owed, and wakes those that wait.

use super::earlier::read_ledgers;
use super::estate_record::EstateRecord;
use super::graph::Graph;
use super::objections::{self, Plan, recheck};
use super::owed::{cause_of, repetition_id};
use super::relations::estates_after;
use super::{Coordinator, PARALLELISM};
use crate::effects;
use engine_model::environment::identifiers::RunId;
use engine_model::verdict::RejectCode;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::codes::UNTOUCHED;
use run_model::kind::RunKind;
use run_model::ledger::{Event, Ledger};
use run_model::order::Reason;
use run_model::origin::Origin;
use run_model::reference::{EstateReference, RunReference};
use run_model::run::lifecycle;
use run_model::run::{Run, StoredRun};
use run_model::run_facts::Scope;
use run_model::status::Status;
use run_step::error::StepError;
use run_store::ledger::branch::Branch;
use run_store::states::RunStateError;
use std::collections::BTreeSet;

impl Coordinator<'_> {
    pub(super) async fn follow_up(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<(), StepError> {
        let state = &self.states.read_run(estate, run).await?;
        if state.origin().is_none() || !state.status().is_final() {
            return Ok(());
        }
        if state.kind().is_preview() {
            return Box::pin(self.end_preview(state, state.status())).await.map(drop);
        }
        let graph = self.learn_reads(state).await?;
        if state.kind().is_check() {
            let revert = self.begin_revert(cause_of(state, Reason::Drift)).await?;
            return self.execute_all(revert.as_slice()).await;
        }
        let ledger = self.states.ledger(state).await?;
        EstateRecord::settle_uses(&self.states, state, &ledger).await?;
        self.end_obsolete(estate, &ledger).await?;
        self.end_duplicates(state, &ledger).await?;
        let mut started = Vec::from_iter(self.plan_again(state, &ledger).await?);
        if started.is_empty() && !ledger.is_interrupted() {
            started.extend(self.begin_owed(estate, &ledger).await?);
        }
        // Later estates must not wait for the git host. The next check of the branch starts any run
        // that is missing.
        if state.scope().is_full()
            && !is_untouched(state)
            && let Err(error) = Box::pin(self.catch_up_after(state, ledger.clone())).await
        {
            tracing::warn!(%error, estate = %estate.0, "cannot check the branch for newer commits");
        }
        if !is_untouched(state) && state.status() != Status::Superseded {
            started.extend(Box::pin(self.update_later_estates(state, &ledger, &graph)).await?);
        }
        if ledger.runs_to_follow_up().any(|ended| ended == run) {
            self.states.record_in_ledger(state, Event::FollowedUp(run)).await?;
        }
        if may_have_repaired(state) {
            started
                .extend(self.begin_confirmation(state, cause_of(state, Reason::Repaired)).await?);
        }
        self.execute_all(&started).await?;
        self.wake_waiters(run).await
    }

    /// Handles a plan that now waits for its approval. An earlier estate may have had a setback
    /// since it was rendered. It may also have shown that the pushes of later estates do not
    /// concern it.
    pub(crate) async fn after_plan(&self, run: &RunReference) -> Result<(), StepError> {
        let ledger = self.states.stored_ledger(&run.estate).await?.unwrap_or_default();
        if !ledger.earlier_problems().is_empty() {
            let state = self.states.read_run(&run.estate, &run.run).await?;
            Box::pin(recheck(&self.states, &self.deployment, &state, Plan::Shown)).await?;
        }
        if !ledger.open_run(&run.run).is_some_and(|open| open.has_ruled_out_push) {
            return Ok(());
        }
        let state = self.states.read_run(&run.estate, &run.run).await?;
        let graph = Graph::read(&self.states, &self.deployment).await?;
        let started = Box::pin(self.update_later_estates(&state, &ledger, &graph)).await?;
        self.execute_all(&started).await?;
        self.wake_waiters(&run.run).await
    }

    /// Records changed outputs and ended blocks in the ledgers of the estates after a run.
    /// Returns the runs that they are owed.
    async fn update_later_estates(
        &self,
        run: &Run,
        ledger: &Ledger,
        graph: &Graph,
    ) -> Result<Vec<StoredRun>, StepError> {
        let later = estates_after(&self.deployment, graph, &run.estate);
        let later = read_ledgers(&self.states, &later).await?;
        let work: Vec<_> = later
            .into_iter()
            .map(|(estate, read)| self.update_later(run, ledger, graph, estate, read))
            .collect();
        let begun: Vec<Option<StoredRun>> = iter(work).buffered(PARALLELISM).try_collect().await?;
        Ok(begun.into_iter().flatten().collect())
    }

    async fn update_later(
        &self,
        run: &Run,
        ledger: &Ledger,
        graph: &Graph,
        estate: EstateReference,
        mut later: Ledger,
    ) -> Result<Option<StoredRun>, StepError> {
        let Some(branch) = Branch::from_settings(&self.deployment, &estate) else {
            return Ok(None);
        };
        let mut outputs = cause_of(run, Reason::OutputsChanged);
        // No estate is planned twice in a chain, so a cycle of dependencies comes to rest.
        let has_new_outputs =
            outputs.chain.insert(estate.clone()) && self.uses_outputs(run, graph, &estate).await?;
        if has_new_outputs || later.is_released_by(&run.estate, ledger) {
            let pushes = &ledger.pushes_behind_outputs(&run.id);
            let unblocked = &cause_of(run, Reason::Unblocked);
            let update = |later: &mut Ledger| {
                // The outputs of a partial apply do not release their readers.
                if has_new_outputs {
                    later.handle(&Event::OutputsChanged { cause: &outputs, pushes });
                }
                if later.is_released_by(&run.estate, ledger) {
                    later.handle(&Event::Unblocked(unblocked));
                }
            };
            (later, ()) = self.states.change_ledger_of(&estate, Some(&branch.name), update).await?;
        }
        objections::update_after_run(
            &self.states,
            &self.deployment,
            (&run.estate, ledger),
            (&estate, &later),
        )
        .await?;
        if later.is_interrupted() {
            return Ok(None);
        }
        Ok(self.begin_owed(&estate, &later).await?)
    }

    /// Whether an estate may use an output that a run has changed.
    async fn uses_outputs(
        &self,
        run: &Run,
        graph: &Graph,
        estate: &EstateReference,
    ) -> Result<bool, RunStateError> {
        let changed = &run.progress.changed_outputs;
        if changed.is_empty() || !graph.depends_on(estate, &run.estate) {
            return Ok(false);
        }
        // If it only declares the dependency, it is unknown which outputs it uses.
        if !graph.has_read(estate, &run.estate) {
            return Ok(true);
        }
        Ok(EstateRecord::read(&self.states, estate).await?.uses.any_of(changed))
    }

    /// Supersedes the older runs of a commit that was just applied, if they wait for an approval.
    /// The others will find nothing to do.
    async fn end_duplicates(&self, state: &Run, ledger: &Ledger) -> Result<(), StepError> {
        let facts = state.facts();
        if !is_complete(state) || facts.scope != Scope::Full || facts.commit.is_none() {
            return Ok(());
        }
        let runs_of_commit = ledger
            .runs()
            .iter()
            .filter(|open| open.scope == Scope::Full && open.commit == facts.commit);
        let event = lifecycle::Event::SupersededBy(state.id.clone());
        for other in self.states.runs_in_flight(&state.estate, runs_of_commit).await? {
            let is_older = other.unverified_request().requested < state.request.requested;
            // A plan that was made after the apply is still valid.
            if is_older
                && other.status() == Status::WaitingForApproval
                && other.progress.updated <= state.progress.updated
            {
                let effect = self.states.stop_unless_ended(&other, &event).await?;
                effects::perform(self.executions, effect).await?;
            }
        }
        Ok(())
    }

    /// Updates the dependency graph with the estates whose remote state the ended run has read, and
    /// returns the graph. A dependency is dropped only after a successful run of the whole estate
    /// on its branch whose plan has postponed no read, because any other may not have read them
    /// all.
    async fn learn_reads(&self, state: &Run) -> Result<Graph, RunStateError> {
        let origin = &state.request;
        if !is_complete(state) || !origin.on_branch || origin.kind() == RunKind::SavedPlan {
            return Graph::read(&self.states, &self.deployment).await;
        }
        let learn = |read: &mut BTreeSet<_>| {
            if !state.progress.has_postponed_read {
                read.clear();
            }
            read.extend(state.progress.read.iter().cloned());
        };
        Graph::change_read(&self.states, &self.deployment, &state.estate, learn).await
    }

    /// Creates one more run, if a run's plan was refused as stale for the first time.
    async fn plan_again(
        &self,
        state: &Run,
        ledger: &Ledger,
    ) -> Result<Option<StoredRun>, StepError> {
        let origin = &state.request;
        let is_stale = state.status() == Status::Rejected
            && state.progress.code.as_deref() == Some(RejectCode::Stale.as_str());
        let is_repetition =
            origin.cause.as_ref().is_some_and(|cause| cause.reason == Reason::Stale);
        let is_unwanted = origin.stopped_by.is_some() || state.cancelled_by().is_some();
        if !is_stale || is_repetition || is_unwanted || origin.check_trusted_source().is_err() {
            return Ok(None);
        }
        // The repetition would undo whatever a person has applied meanwhile.
        if origin.brings_outputs_to_applied_commit()
            && !origin.commit.as_ref().is_some_and(|commit| ledger.has_only(&commit.sha))
        {
            return Ok(None);
        }
        // Applying this older source would revert the configuration of a newer run.
        let newer = self.newer_run(state, ledger).await?;
        if newer.is_some_and(|newer| newer.id != repetition_id(&state.id))
            && !origin.options.is_partial()
        {
            return Ok(None);
        }
        Ok(Some(self.begin_repetition(state).await?))
    }

    /// Finds the estate's newest run that was requested after `older`, covers the whole estate, and
    /// is in progress or has succeeded. One that has applied an older commit does not replace a run
    /// of the branch's head.
    async fn newer_run(
        &self,
        older: &Run,
        ledger: &Ledger,
    ) -> Result<Option<StoredRun>, RunStateError> {
        let open = ledger.runs().iter().rev().filter(|open| open.scope.is_full());
        for run in open.map(|open| &open.run).chain(ledger.applied().map(|applied| &applied.run)) {
            let Some(state) = self.find(&older.estate, run).await? else { continue };
            let is_live = state.status().is_success() || !state.status().is_final();
            // Request times are in whole seconds. A tie goes to the run that lacks no later change.
            let recency = |origin: &Origin| (origin.requested, ledger.is_current(&origin.facts()));
            let is_newer = recency(state.unverified_request()) > recency(&older.request);
            let request = state.unverified_request();
            let has_gone_back = state.status().is_success()
                && request.commit.is_some()
                && !ledger.is_current(&request.facts())
                && ledger.is_current(&older.facts());
            if is_newer && is_live && !has_gone_back {
                return Ok(Some(state));
            }
        }
        Ok(None)
    }
}

/// Whether the run planned the whole estate and succeeded, so that the infrastructure now matches
/// the configuration.
fn is_complete(run: &Run) -> bool {
    run.status().is_success() && !is_untouched(run) && !run.request.options.is_partial()
}

/// Whether the run may have resolved drift findings. A plan without changes counts too, because the
/// configuration may have been edited to match the drifted values.
fn may_have_repaired(run: &Run) -> bool {
    matches!(run.status(), Status::Applied | Status::NothingToDo)
        && !is_untouched(run)
        && !run.request.options.destroys_estate()
}

fn is_untouched(run: &Run) -> bool {
    run.progress.code.as_deref() == Some(UNTOUCHED)
}
