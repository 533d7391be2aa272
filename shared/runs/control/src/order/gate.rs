//! Decides whether a run may start planning, has to wait for the runs of upstream estates, or is
//! blocked because one of them failed.

use super::estate_record::{EstateRecord, HeldEstate, Obstacle};
use super::graph::Graph;
use super::rollout::{Entry, MAX_ROLLOUTS, Phase, Waiter, own_rollouts};
use super::stage_gate::{StageVerdict, is_requested};
use super::upstream::{Candidate, Verdict};
use super::{Coordinator, OrderAnswer};
use crate::effects::unless_woken;
use engine_model::environment::identifiers::RunId;
use run_model::codes::{BLOCKED, STOPPED};
use run_model::kind::RunKind;
use run_model::ledger::{self, Ledger};
use run_model::order::{Blocker, Reason, Rollout, UpstreamRun};
use run_model::progress::RunProgress;
use run_model::reference::EstateReference;
use run_model::run::lifecycle::Event;
use run_model::run::{Run, StoredRun};
use run_model::run_facts::Scope;
use run_model::source::Commit;
use run_model::status::Status;
use run_step::error::StepError;
use run_step::step::refuse_stopped;
use run_store::promotion;
use run_store::states::RunStateError;
use std::collections::BTreeSet;

/// How long a run waits for upstream runs, in seconds. The limit keeps the execution's history
/// within its quota. The run then ends as blocked, and its estate is planned again in its turn.
const MAX_WAIT: i64 = 7 * 24 * 60 * 60;

/// If an apply has not updated its run state for this many seconds, its execution is assumed dead
/// and other runs stop waiting for it. The longest apply on CodeBuild takes 44 hours.
const SILENT_APPLY: i64 = 48 * 60 * 60;
/// A run that a person submitted may stop waiting for an earlier apply of its estate once that
/// apply has reported nothing for this many seconds. This lets the person recover from an aborted
/// execution.
const SILENT_FOR_A_PERSON: i64 = 60 * 60;

impl Coordinator<'_> {
    pub async fn check(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<OrderAnswer, StepError> {
        let state = self.states.read_run(estate, run).await?;
        if state.kind() == RunKind::Preview {
            return Box::pin(self.check_preview(&state)).await;
        }
        let mut ledger = Ledger::default();
        if state.origin().is_some() {
            ledger = self.announce_plan(&state).await?;
            self.end_obsolete(estate, &ledger).await?;
        }
        if let Err(stopped) = refuse_stopped(&state) {
            return Ok(OrderAnswer::Failed { code: stopped.code() });
        }
        // A run without a recorded request (`Origin`) is let through here, because the next step
        // refuses it.
        let Some(origin) = state.origin() else { return Ok(OrderAnswer::Success) };
        // The run makes no plan, so it has nothing to wait for.
        if origin.is_undeclared {
            return Ok(OrderAnswer::Success);
        }
        if origin.options.is_partial() || !origin.on_branch {
            let promotion = Box::pin(self.gaps_without_waiting(&state, &ledger)).await?;
            promotion::record(&self.states, &state, promotion.as_ref()).await?;
            return Ok(OrderAnswer::Success);
        }
        self.enter(&state, &state.rollout()).await?;
        let learn = |read: &mut BTreeSet<_>| read.extend(state.progress.read.iter().cloned());
        let graph = Graph::change_read(&self.states, &self.deployment, estate, learn).await?;
        let candidate = self.candidate(&state, &ledger, &graph).await?;
        let (promotion, held) = match Box::pin(self.judge_stages(&state, &ledger, &graph)).await? {
            StageVerdict::Pass(promotion) => (promotion, None),
            StageVerdict::Wait(run) => (None, Some((run.estate.clone(), Verdict::Wait(run)))),
            StageVerdict::Block(run) => (None, Some((run.estate.clone(), Verdict::Block(run)))),
        };
        promotion::record(&self.states, &state, promotion.as_ref()).await?;
        let (stage, verdict) = match held {
            Some((by, verdict)) => (Some(self.deployment.stages.name_of(&by)), verdict),
            None => match self.judge(&candidate).await? {
                Verdict::Admit => {
                    let earlier = self.earlier_apply(&state, &ledger).await?;
                    (None, earlier.map_or(Verdict::Admit, Verdict::Wait))
                }
                verdict => (None, verdict),
            },
        };
        match verdict {
            Verdict::Admit => {
                // Another run may have ended during this check, and the plan will see its changes.
                if ledger.runs().len() > 1 {
                    self.announce_plan(&state).await?;
                }
                let gap = promotion.and_then(|promotion| promotion.gaps.into_iter().next());
                let behind = match gap {
                    Some(gap) if is_of_head(&state, &ledger) => Some(gap.estate),
                    _ => None,
                };
                self.admit(&candidate, &graph, behind).await
            }
            Verdict::Wait(upstream) if self.may_wait(&state) => {
                let obstacle = Obstacle::Waiting(candidate.rollouts.clone());
                let wait = |progress: &mut RunProgress| {
                    progress.waiting_for = Some(upstream.clone());
                    progress.held_by_stage = stage.clone();
                };
                self.record(&candidate, Some(obstacle), wait).await?;
                Ok(OrderAnswer::Waiting)
            }
            Verdict::Wait(UpstreamRun { estate, run, .. }) => {
                self.block(&candidate, Blocker::new(estate, run, None, None), stage).await
            }
            Verdict::Block(blocker) => self.block(&candidate, blocker, stage).await,
        }
    }

    async fn announce_plan(&self, state: &Run) -> Result<Ledger, RunStateError> {
        self.states.record_in_ledger(state, ledger::Event::AboutToPlan(&state.facts())).await
    }

    /// Arranges for a waiting run to be woken when its upstream run ends: stores the Step Functions
    /// task token and registers the run as a waiter. If the upstream run has ended meanwhile, this
    /// wakes the run at once.
    pub(super) async fn wait(
        &self,
        estate: &EstateReference,
        run: &RunId,
        token: String,
    ) -> Result<(), StepError> {
        let keep = |state: &mut StoredRun| state.progress.task_token = Some(token.clone());
        let state = self.states.change_run(estate, run, keep).await?;
        if !state.is_stopped()
            && let Some(upstream) = &state.progress.waiting_for
        {
            let waiter = Waiter { estate: estate.clone(), run: run.clone() };
            waiter.register(&self.states, &upstream.run).await?;
            let is_running = if upstream.estate == *estate {
                self.find(estate, &upstream.run)
                    .await?
                    .is_some_and(|state| !state.status().is_final())
            } else {
                let entry = Entry::read(&self.states, &upstream.rollout, &upstream.estate).await?;
                entry.is_some_and(|entry| entry.run == upstream.run && entry.ending().is_none())
            };
            if is_running {
                return Ok(());
            }
        }
        Ok(unless_woken(self.executions.succeed(&token).await)?)
    }

    /// Finds another run of the estate that is approved and has not ended, which this run must wait
    /// for. Otherwise, if this run's commit reverts that run's changes, its plan could be made
    /// before they are applied and find nothing to do. A run for changed outputs also waits for a
    /// person's run of its commit, whose plan it would make stale.
    async fn earlier_apply(
        &self,
        state: &Run,
        ledger: &Ledger,
    ) -> Result<Option<UpstreamRun>, RunStateError> {
        let is_requested = state.request.cause.is_none() && state.kind() != RunKind::Push;
        let yields = state
            .request
            .cause
            .as_ref()
            .is_some_and(|cause| cause.reason == Reason::OutputsChanged);
        let commit = state.facts().commit;
        let others = ledger.runs().iter().filter(|other| other.run != state.id);
        for other in self.states.runs_in_flight(&state.estate, others).await? {
            let is_applying =
                matches!(other.status(), Status::Approved | Status::Validated | Status::Applying);
            let goes_first = yields
                && ledger.open_run(&other.id).is_some_and(|open| {
                    open.trigger.is_request() && open.scope == Scope::Full && open.commit == commit
                });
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

    /// Records the run as its estate's current run in its rollout, so that downstream runs wait for
    /// it. Does nothing if a newer run of the estate is in progress there.
    pub(super) async fn enter(&self, state: &Run, rollout: &Rollout) -> Result<(), RunStateError> {
        let enter = |entry: &mut Option<Entry>| {
            let entry =
                entry.get_or_insert_with(|| Entry::pending(&state.id, state.request.requested));
            if entry.run == state.id
                || entry.ending().is_some()
                || entry.requested < state.request.requested
            {
                entry.pass_to(&state.id, state.request.requested);
            }
        };
        Entry::change(&self.states, rollout, &state.estate, enter).await.map(drop)
    }

    pub(super) async fn mark_admitted(
        &self,
        state: &Run,
        rollout: &Rollout,
    ) -> Result<(), RunStateError> {
        let admit = |entry: &mut Option<Entry>| {
            if let Some(entry) = entry.as_mut().filter(|entry| entry.run == state.id) {
                entry.phase = Phase::Admitted;
                entry.owed = None;
            }
        };
        Entry::change(&self.states, rollout, &state.estate, admit).await.map(drop)
    }

    pub(super) fn may_wait(&self, state: &Run) -> bool {
        self.now() - state.request.requested < MAX_WAIT
    }

    /// The nearest upstream preview that a preview has to wait for.
    pub(super) async fn open_preview(
        &self,
        state: &Run,
        rollout: &Rollout,
        graph: &Graph,
    ) -> Result<Option<UpstreamRun>, StepError> {
        let own_rollouts = BTreeSet::from([rollout.clone()]);
        let predecessors = graph.predecessors(&state.estate);
        let candidate = Candidate {
            state,
            ledger: &Ledger::default(),
            predecessors,
            rollouts: own_rollouts.clone(),
            own: own_rollouts,
            takes_over_waiting: false,
        };
        Ok(match self.judge(&candidate).await? {
            Verdict::Wait(upstream) => Some(upstream),
            Verdict::Admit | Verdict::Block(_) => None,
        })
    }

    async fn candidate<'s>(
        &self,
        state: &'s Run,
        ledger: &'s Ledger,
        graph: &Graph,
    ) -> Result<Candidate<'s>, RunStateError> {
        let own = own_rollouts(state);
        let mut rollouts = own.clone();
        let takes_over_waiting = takes_over_waiting(state, ledger);
        if takes_over_waiting {
            match EstateRecord::read(&self.states, &state.estate).await?.obstacle {
                Some(Obstacle::Waiting(older)) => {
                    rollouts.extend(older.into_iter().take(MAX_ROLLOUTS))
                }
                // The blocked commits may need other upstream estates than the one that blocked
                // them.
                Some(Obstacle::BlockedBy(_)) if !is_requested(state) => {
                    rollouts.extend(unapplied_rollouts(state, ledger));
                }
                _ => {}
            }
        }
        let predecessors = graph.predecessors(&state.estate);
        Ok(Candidate { state, ledger, predecessors, own, rollouts, takes_over_waiting })
    }

    /// Allows the run to plan. `behind` names an estate of an earlier stage that has not applied
    /// the run's commit, so that approving this run needs an override. It is recorded so that, when
    /// that estate next succeeds, this run is replaced by one that needs no override.
    async fn admit(
        &self,
        candidate: &Candidate<'_>,
        graph: &Graph,
        behind: Option<EstateReference>,
    ) -> Result<OrderAnswer, StepError> {
        let state = candidate.state;
        self.mark_admitted(state, &state.rollout()).await?;
        let mut awaited = graph.upstream(&state.estate);
        awaited.extend(state.progress.read.iter().cloned());
        if let Some(behind) = &behind {
            HeldEstate::register(&self.states, behind, (&state.estate, &state.id)).await?;
        }
        let obstacle = behind.map(|estate| Obstacle::AheadOf { estate, run: state.id.clone() });
        self.record(candidate, obstacle, |progress| progress.awaited = Some(awaited.clone()))
            .await?;
        Ok(OrderAnswer::Success)
    }

    async fn block(
        &self,
        candidate: &Candidate<'_>,
        blocker: Blocker,
        stage: Option<String>,
    ) -> Result<OrderAnswer, StepError> {
        let state = candidate.state;
        let stopped = (blocker.code.as_deref() == Some(STOPPED)).then_some(&blocker.run);
        let run = &state.id;
        let by = &blocker.estate;
        let now = self.now();
        self.states
            .record_in_ledger(state, ledger::Event::Blocked { run, by, stopped, now })
            .await?;
        if stage.is_some() {
            HeldEstate::register(&self.states, &blocker.estate, (&state.estate, &state.id)).await?;
        }
        let block = |progress: &mut RunProgress| {
            progress.blocked_by = Some(blocker.clone());
            progress.held_by_stage = stage.clone();
        };
        self.record(candidate, Some(Obstacle::BlockedBy(blocker.estate.clone())), block).await?;
        Ok(OrderAnswer::Failed { code: BLOCKED.to_owned() })
    }

    /// Stores whether the run may plan, waits or is blocked, in the estate's record and the run's
    /// state.
    async fn record(
        &self,
        candidate: &Candidate<'_>,
        obstacle: Option<Obstacle>,
        change: impl Fn(&mut RunProgress) + Send + Sync,
    ) -> Result<(), RunStateError> {
        let state = candidate.state;
        let record = |record: &mut EstateRecord| {
            record.uses.clone_from(&state.progress.uses);
            let remains = match record.obstacle {
                Some(Obstacle::Waiting(_)) => !candidate.takes_over_waiting,
                // A run of an older commit leaves the blocked one unapplied.
                Some(Obstacle::BlockedBy(_)) => {
                    obstacle.is_none() && candidate.ledger.later_commit(&state.facts()).is_some()
                }
                _ => false,
            };
            if !remains {
                record.obstacle.clone_from(&obstacle);
            }
        };
        EstateRecord::change(&self.states, &state.estate, record).await?;
        let change = |state: &mut StoredRun| {
            state.progress.task_token = None;
            state.progress.waiting_for = None;
            state.progress.blocked_by = None;
            state.progress.held_by_stage = None;
            change(&mut state.progress);
        };
        self.states.change_run(&state.estate, &state.id, change).await.map(drop)
    }
}

/// The rollouts of the pushes that may have changed a run's estate and are not applied.
fn unapplied_rollouts(run: &Run, ledger: &Ledger) -> Vec<Rollout> {
    let Some(own_commit) = run.commit() else { return Vec::new() };
    ledger
        .unapplied_pushes()
        .into_iter()
        .take(MAX_ROLLOUTS)
        .map(|sha| Rollout::for_commit(&Commit { sha: sha.to_owned(), ..own_commit.clone() }))
        .collect()
}

/// Whether the run may include the changes of its estate's waiting run, and so waits in its place.
/// Only a submitted rollback to the applied commit or an ancestor of it is known to leave them out.
/// Other rollbacks, as after a force push, can also bring new commits.
fn takes_over_waiting(run: &Run, ledger: &Ledger) -> bool {
    let is_submitted_rollback = run.request.rollback.is_some() && is_requested(run);
    !is_submitted_rollback || ledger.brings_changes(&run.facts()) || is_of_head(run, ledger)
}

/// Whether the run is for the head of its branch and has no plan options, so that an automatic run
/// of the head would do the same.
fn is_of_head(run: &Run, ledger: &Ledger) -> bool {
    ledger.is_current(&run.facts()) && run.request.options.is_empty()
}
