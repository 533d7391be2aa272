//! Starts and wakes the runs that follow from a run that has ended, such as those of downstream
//! estates.
//!
//! The ID of each new run is derived from the run that causes it, so a retry starts nothing twice.
//! A new run's source and authors come from the trusted `Origin` records and the deployment's
//! settings, never from a `StoredRun`, which providers could forge.

use super::estate_record::{EstateRecord, HeldEstate, Obstacle};
use super::graph::Graph;
use super::rollout::{Ending, Entry, Phase, Waiter};
use super::{Coordinator, PARALLELISM};
use crate::effects::{self, unless_woken};
use engine_model::environment::identifiers::RunId;
use engine_model::verdict::RejectCode;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::author::Author;
use run_model::codes::{STOPPED, UNAVAILABLE, UNTOUCHED};
use run_model::hold::HoldReason;
use run_model::ids::derived_id;
use run_model::kind::RunKind;
use run_model::ledger::Ledger;
use run_model::order::{Cause, Reason, Rollout, UpstreamRun};
use run_model::origin::Origin;
use run_model::reference::{EstateReference, Mode};
use run_model::run::lifecycle::{self, may_be_superseded};
use run_model::run::{Run, StoredRun};
use run_model::run_facts::Scope;
use run_model::source::{Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_model::status::Status;
use run_step::error::StepError;
use run_store::approval;
use run_store::states::RunStateError;
use run_store::tally::{Event, EventKind, TallyId};
use std::collections::BTreeSet;

/// A run that has ended.
struct Ended {
    state: Run,
    rollout: Rollout,
}

impl Ended {
    fn cause(&self, reason: Reason) -> Cause {
        let estate = self.state.estate.clone();
        let run = self.state.id.clone();
        let after = UpstreamRun::new(estate, run, self.rollout.clone());
        let chain = self.state.request.cause.as_ref().map(|cause| cause.chain.clone());
        Cause::new(reason, after, chain.unwrap_or_default())
    }

    /// Whether the run may have resolved drift findings. A plan without changes counts too, because
    /// the configuration may have been edited to match the drifted values.
    fn may_have_repaired(&self) -> bool {
        matches!(self.state.status(), Status::Applied | Status::NothingToDo)
            && !is_untouched(&self.state)
            && !self.state.request.options.destroys_estate()
    }

    /// Whether the run planned the whole estate and succeeded, so that the infrastructure now
    /// matches the configuration.
    fn is_complete(&self) -> bool {
        self.state.status().is_success()
            && !is_untouched(&self.state)
            && !self.state.request.options.is_partial()
    }
}

impl Coordinator<'_> {
    pub(super) async fn follow_up(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<(), StepError> {
        let state = self.states.read_run(estate, run).await?;
        if state.origin().is_none() || !state.status().is_final() {
            return Ok(());
        }
        if state.kind() == RunKind::Preview {
            return Box::pin(self.end_preview(&state, state.status())).await.map(drop);
        }

        let rollout = if state.request.options.is_partial() {
            Rollout::for_single_run(run)
        } else {
            state.rollout()
        };
        let ended = Ended { state, rollout };
        let graph = self.learn_reads(&ended).await?;
        if ended.state.kind().is_check() {
            if let Some(revert) = self.begin_revert(ended.cause(Reason::Drift)).await? {
                self.execute(&revert).await?;
            }
            return Ok(());
        }
        let ledger = self.states.ledger(&ended.state).await?;
        self.end_obsolete(estate, &ledger).await?;
        self.end_duplicates(&ended, &ledger).await?;
        let follows_branch = ended.state.scope().is_full() && !is_untouched(&ended.state);
        // Ignore a failure to check the branch for newer commits, because downstream runs must not
        // wait for the git host. The next comparison of branches with their estates starts any
        // missing run.
        let caught_up = if follows_branch {
            Box::pin(self.catch_up_after(&ended.state, ledger.clone())).await.unwrap_or_default()
        } else {
            None
        };
        let mut started = self.plan_downstream(&ended, &graph).await?;
        started.extend(self.plan_again(&ended, &ledger).await?);
        let successor = self.successor(&ended.state, &ledger, caught_up).await?;
        started.extend(self.settle(&ended, &ledger, successor).await?);
        if ended.may_have_repaired() {
            let cause = ended.cause(Reason::Repaired);
            started.extend(self.begin_confirmation(&ended.state, cause).await?);
        }
        let starts: Vec<_> = started.iter().map(|state| self.execute(state)).collect();
        iter(starts).buffer_unordered(PARALLELISM).try_collect::<()>().await?;
        self.wake_waiters(run).await
    }

    pub(super) async fn wake_waiters(&self, run: &RunId) -> Result<(), StepError> {
        let waiters = Waiter::all_of(&self.states, run).await?;
        let wakes: Vec<_> = waiters.iter().map(|waiter| self.wake(waiter)).collect();
        iter(wakes).buffer_unordered(PARALLELISM).try_collect().await
    }

    /// Supersedes the older runs of a commit that was just applied, if they wait for an approval.
    /// The others will find nothing to do.
    async fn end_duplicates(&self, ended: &Ended, ledger: &Ledger) -> Result<(), StepError> {
        let state = &ended.state;
        let ended_facts = ended.state.facts();
        if !ended.is_complete() || ended_facts.scope != Scope::Full || ended_facts.commit.is_none()
        {
            return Ok(());
        }
        let runs_of_commit = ledger
            .runs()
            .iter()
            .filter(|open| open.scope == Scope::Full && open.commit == ended_facts.commit);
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
    /// returns the graph. The old list is replaced only after a successful run of the whole estate
    /// on its branch, because any other run may not have read them all.
    async fn learn_reads(&self, ended: &Ended) -> Result<Graph, RunStateError> {
        let state = &ended.state;
        let origin = &ended.state.request;
        if !(ended.is_complete() && origin.on_branch && origin.kind() != RunKind::SavedPlan) {
            return Graph::read(&self.states, &self.deployment).await;
        }
        let replace = |read: &mut BTreeSet<_>| read.clone_from(&state.progress.read);
        Graph::change_read(&self.states, &self.deployment, &state.estate, replace).await
    }

    async fn plan_downstream(
        &self,
        ended: &Ended,
        graph: &Graph,
    ) -> Result<Vec<StoredRun>, StepError> {
        if !ended.is_complete() && ended.state.progress.changed_outputs.is_empty() {
            return Ok(Vec::new());
        }
        let mut downstream = graph.all_downstream(&ended.state.estate);
        if self.deployment.stages.has_later(&ended.state.estate) {
            downstream.extend(HeldEstate::all_of(&self.states, &ended.state.estate).await?);
        }
        let plans: Vec<_> =
            downstream.iter().map(|estate| self.plan_if_affected(ended, graph, estate)).collect();
        let started: Vec<Option<StoredRun>> =
            iter(plans).buffered(PARALLELISM).try_collect().await?;
        Ok(started.into_iter().flatten().collect())
    }

    async fn plan_if_affected(
        &self,
        ended: &Ended,
        graph: &Graph,
        estate: &EstateReference,
    ) -> Result<Option<StoredRun>, StepError> {
        let record = EstateRecord::read(&self.states, estate).await?;
        let upstream = &ended.state.estate;
        let changed = &ended.state.progress.changed_outputs;
        let uses_changed = if graph.has_read(estate, upstream) {
            record.uses.any_of(changed)
        } else {
            // The estate has not read the upstream estate's remote state, so it is unknown which
            // outputs it uses. If it declares the dependency with `depends_on`, any changed output
            // counts.
            graph.depends_on(estate, upstream) && !changed.is_empty()
        };
        let mut cause = match &record.obstacle {
            _ if uses_changed => ended.cause(Reason::OutputsChanged),
            Some(Obstacle::BlockedBy(by)) if by == upstream && ended.is_complete() => {
                ended.cause(Reason::Unblocked)
            }
            Some(Obstacle::AheadOf { estate: by, run })
                if by == upstream && ended.is_complete() =>
            {
                // This estate's run was planned before the earlier stage had applied its commit, so
                // approving it needs an override. That stage has now succeeded, so replace the run,
                // unless a person has already approved, declined or cancelled it.
                let is_undecided = |state: StoredRun| {
                    may_be_superseded(&state) || state.status() == Status::TimedOut
                };
                if !self.find(estate, run).await?.is_some_and(is_undecided) {
                    return Ok(None);
                }
                ended.cause(Reason::Unblocked)
            }
            _ => return Ok(None),
        };
        if !cause.chain.insert(estate.clone()) || self.branch_of(estate).is_none() {
            return Ok(None);
        }
        let ledger = self.states.stored_ledger(estate).await?;
        if ledger.is_some_and(|ledger| ledger.hold() == Some(&HoldReason::Destroyed)) {
            return Ok(None);
        }
        let run = follow_up_id(estate, &cause);
        if !Entry::notify(&self.states, estate, &cause, &run, self.now()).await? {
            return Ok(None);
        }
        self.begin_follow_up(estate, cause, &ended.state.request).await
    }

    /// The source for an automatic run of the estate: always the head of its branch, because an
    /// older commit could revert a newer one. `None` if the estate is read-only or has no
    /// repository.
    pub(super) fn branch_of(&self, estate: &EstateReference) -> Option<RunSource> {
        let settings = self.deployment.estate(&estate.0).ok().filter(|table| !table.read_only)?;
        let repository = settings.repository.clone()?;
        let branch = settings.branch.clone();
        let name = RevisionName::Ref(branch.clone());
        Some(RunSource::Revision(Revision { repository, branch, name }))
    }

    /// Creates, but does not start, a run of a downstream estate. It inherits the authors of the
    /// upstream run, so that a rule against approving one's own changes covers this run too.
    async fn begin_follow_up(
        &self,
        estate: &EstateReference,
        cause: Cause,
        upstream: &Origin,
    ) -> Result<Option<StoredRun>, StepError> {
        let Some(source) = self.branch_of(estate) else { return Ok(None) };
        let mut origin =
            self.new_origin(follow_up_id(estate, &cause), estate, source, upstream).await?;
        // If this run starts because an earlier stage has now succeeded, do not copy that run's
        // authors: the commit that fixed the stage is not part of this plan. This plan's own
        // authors are in the ledger.
        if cause.reason == Reason::Unblocked
            && self.deployment.earlier_estates(estate).contains(&upstream.estate)
        {
            origin.author = Author::Schedule;
            origin.authors = BTreeSet::new();
            origin.retried = None;
        }
        origin.cause = Some(cause);
        Ok(Some(self.states.begin_run(origin).await?.0))
    }

    async fn new_origin(
        &self,
        run: RunId,
        estate: &EstateReference,
        source: RunSource,
        cause: &Origin,
    ) -> Result<Origin, RunStateError> {
        let mut authors = cause.authors.clone();
        if let Some(state) = self.find(&cause.estate, &cause.run).await? {
            let state = state.verify(Some(cause.clone()));
            authors = approval::authors(&self.states, &state).await?;
        }
        let mut origin = self.states.new_origin(&NewRun {
            run,
            estate: estate.clone(),
            mode: Mode::Deploy,
            source,
            before: None,
            author: cause.author.clone(),
            authors,
            bundle: None,
            plan: None,
        });
        origin.retried = cause.repeats().cloned();
        Ok(origin)
    }

    /// Starts one more run of the same source with the same options, if the ended run's plan was
    /// refused as stale.
    async fn plan_again(
        &self,
        ended: &Ended,
        ledger: &Ledger,
    ) -> Result<Option<StoredRun>, StepError> {
        let Ended { state, rollout } = ended;
        let origin = &state.request;
        let is_stale = state.status() == Status::Rejected
            && state.progress.code.as_deref() == Some(RejectCode::Stale.as_str());
        let is_repetition =
            origin.cause.as_ref().is_some_and(|cause| cause.reason == Reason::Stale);
        let is_unwanted = origin.stopped_by.is_some() || state.cancelled_by().is_some();
        if !is_stale || is_repetition || is_unwanted || origin.check_trusted_source().is_err() {
            return Ok(None);
        }
        let run = derived_id(&["stale", state.id.as_str()]);
        // Do not plan again if a newer run exists: applying this older source would revert its
        // configuration.
        let newer = self.newer_run(state, ledger).await?.filter(|newer| newer.id != run);
        if newer.is_some() && !origin.options.is_partial() {
            return Ok(None);
        }
        let source = origin.commit.clone().map_or_else(|| origin.source.clone(), RunSource::Commit);
        let mut again = self.new_origin(run, &state.estate, source, origin).await?;
        again.options = origin.options.clone();
        again.cause = Some(ended.cause(Reason::Stale));
        again.trigger = origin.trigger;
        again.hold = origin.hold.clone();
        again.rollback = origin.rollback.clone();
        let (again, _) = self.states.begin_run(again).await?;
        let replace = |entry: &mut Option<Entry>| {
            if let Some(entry) = entry.as_mut().filter(|entry| entry.run == state.id) {
                entry.pass_to(&again.id, again.unverified_request().requested);
            }
        };
        Entry::change(&self.states, rollout, &state.estate, replace).await?;
        Ok(Some(again))
    }

    /// Finds the estate's newest run that was requested after `older`, covers the whole estate, and
    /// is in progress or has succeeded.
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
            if is_newer && is_live {
                return Ok(Some(state));
            }
        }
        Ok(None)
    }

    /// If the ended run was superseded or its plan was stale, a newer run applies its changes
    /// instead. Returns that run's rollout, so that downstream runs can wait there. If no newer run
    /// is found, returns `head_rollout`, the rollout of the branch's head.
    async fn successor(
        &self,
        state: &Run,
        ledger: &Ledger,
        head_rollout: Option<Rollout>,
    ) -> Result<Option<Rollout>, RunStateError> {
        let is_stale = state.progress.code.as_deref() == Some(RejectCode::Stale.as_str());
        let newer = match (state.status(), state.superseded_by()) {
            (Status::Superseded, Some(run)) => self.find(&state.estate, run).await?,
            (Status::Superseded, None) => self.newer_run(state, ledger).await?,
            (Status::Rejected, _) if is_stale => self.newer_run(state, ledger).await?,
            _ => return Ok(None),
        };
        Ok(newer.map(|newer| newer.unverified_request().rollout()).or(head_rollout))
    }

    /// If the ended run did not bring the whole estate up to date, finds another run of the estate
    /// that is still in progress in the same rollout. For example, a person may have submitted the
    /// commit while its push was being handled.
    async fn sibling(
        &self,
        ended: &Ended,
        ledger: &Ledger,
    ) -> Result<Option<StoredRun>, RunStateError> {
        if ended.is_complete() {
            return Ok(None);
        }
        let others = ledger
            .runs()
            .iter()
            .rev()
            .filter(|open| open.run != ended.state.id && open.scope.is_full());
        let others = self.states.runs_in_flight(&ended.state.estate, others).await?;
        Ok(others.into_iter().find(|other| {
            !other.is_stopped()
                && other.unverified_request().kind().plans_and_applies()
                && other.unverified_request().rollout() == ended.rollout
        }))
    }

    /// Marks the estate as finished in the ended run's rollout, so that downstream runs stop
    /// waiting for it. The estate stays unfinished if it has another run in progress there, or
    /// still has to be planned for a changed upstream output. In the latter case, this returns the
    /// new run to start.
    async fn settle(
        &self,
        ended: &Ended,
        ledger: &Ledger,
        successor: Option<Rollout>,
    ) -> Result<Option<StoredRun>, StepError> {
        let Ended { state, rollout } = ended;
        let origin = &state.request;
        let status = state.status();
        let mut code = state.progress.code.clone();
        let now = self.now();
        if (status == Status::Applied || state.was_overtaken()) && origin.stopped_by.is_some() {
            code = Some(STOPPED.to_owned());
            let event = Event::from_run(state, EventKind::StoppedLate);
            self.states.add_event(&TallyId::rollout(rollout), &event, "").await?;
        }
        let is_behind = (origin.is_requested() || origin.rollback.is_some())
            && ledger.later_commit(&state.facts()).is_some();
        let ending = Ending { status, code, at: state.progress.updated, successor, is_behind };
        let is_interrupted = ending.code.as_deref() == Some(UNAVAILABLE) && !state.is_stopped();
        let pays = status.is_success() || status == Status::Superseded || is_interrupted;
        // A run can apply the saved plan of an earlier run that timed out or was declined. If it
        // succeeds, it overwrites the unsuccessful result that the earlier run left in the rollout.
        let completes = origin.kind() == RunKind::SavedPlan && ended.is_complete();
        let sibling = self.sibling(ended, ledger).await?;
        let settle = |entry: &mut Option<Entry>| {
            let Some(entry) = entry else { return };
            let is_own = if entry.ending().is_some() { completes } else { entry.run == state.id };
            if !is_own {
                return;
            }
            let follow_up = entry.owed.as_ref().map(|cause| follow_up_id(&state.estate, cause));
            match (follow_up, &sibling) {
                (Some(run), _) if pays && run != state.id => entry.pass_to(&run, now),
                (_, Some(sibling)) => {
                    entry.pass_to(&sibling.id, sibling.unverified_request().requested);
                    if sibling.progress.awaited.is_some() {
                        entry.phase = Phase::Admitted;
                    }
                }
                _ => {
                    entry.run = state.id.clone();
                    entry.phase = Phase::Ended(ending.clone());
                }
            }
        };
        let entry = Entry::change(&self.states, rollout, &state.estate, settle).await?;
        let Some(Entry { run, owed: Some(cause), phase: Phase::Pending, .. }) = entry else {
            return Ok(None);
        };
        if run != follow_up_id(&state.estate, &cause) {
            return Ok(None);
        }
        let upstream = self.states.origin(&cause.after.estate, &cause.after.run).await?;
        self.begin_follow_up(&state.estate, cause, upstream.as_ref().unwrap_or(origin)).await
    }

    async fn wake(&self, waiter: &Waiter) -> Result<(), StepError> {
        let state = self.find(&waiter.estate, &waiter.run).await?;
        // Wake the run only if it still waits for an upstream run. If it has moved on, its task
        // token belongs to the wait for an approval, which must not be ended here.
        let waiting = state.filter(|state| {
            state.status() == Status::Fetched && state.progress.waiting_for.is_some()
        });
        match waiting.and_then(|state| state.progress.task_token) {
            Some(token) => Ok(unless_woken(self.executions.succeed(&token).await)?),
            None => Ok(()),
        }
    }
}

pub(super) fn follow_up_id(estate: &EstateReference, cause: &Cause) -> RunId {
    derived_id(&["follow-up", cause.after.run.as_str(), estate.0.as_str()])
}

fn is_untouched(state: &Run) -> bool {
    state.progress.code.as_deref() == Some(UNTOUCHED)
}
