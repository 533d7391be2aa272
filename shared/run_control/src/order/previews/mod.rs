//! Orders the previews of one commit, so that each sees the planned outputs of its upstream
//! estates.
//!
//! A failed preview blocks nothing: its readers get the recorded outputs. A preview begins those
//! that follow from it before it is reported, so that the commit is never green in between.

mod entry;
mod handover;
mod proposal;
mod waiting;
mod waking;

pub use entry::enlist;
pub(crate) use handover::{keep_outputs, was_premature};
pub(crate) use proposal::ProposedOrder;

use super::graph::Graph;
use super::{Coordinator, OrderAnswer, PARALLELISM};
use backends::planned_outputs::PlannedOutputs;
use engine_model::environment::identifiers::RunId;
use entry::{Ending, Entry, Phase};
use futures::stream::{StreamExt, TryStreamExt, iter};
use handover::{Handover, Reader, outputs_of};
use run_model::board::Board;
use run_model::codes::{BLOCKED, UNTOUCHED};
use run_model::ids::derived_id;
use run_model::kind::RunKind;
use run_model::order::AwaitedEstate;
use run_model::order::{Blocker, Cause, Rollout, UpstreamRun};
use run_model::origin::Origin;
use run_model::reference::{EstateReference, ReportInvocation};
use run_model::run::{Run, StoredRun, lifecycle};
use run_model::source::{Commit, RunSource};
use run_model::state::NewRun;
use run_model::status::Status;
use run_step::error::StepError;
use run_step::step::refuse_stopped;
use run_store::board::BoardStore;
use run_store::states::RunStateError;
use std::collections::BTreeSet;

/// A preview that has its result.
struct Ended<'r> {
    run: &'r Run,
    commit: &'r Commit,
    rollout: Rollout,
    /// The time of request of the previews that follow from it.
    now: i64,
}

impl Coordinator<'_> {
    /// Decides whether a preview may plan, and if so gives it the planned outputs.
    pub(super) async fn check_preview(&self, run: &Run) -> Result<OrderAnswer, StepError> {
        if let Err(stopped) = refuse_stopped(run) {
            return Ok(OrderAnswer::Failed { code: stopped.code() });
        }
        let Some(commit) = run.origin().and_then(Origin::proposed_commit) else {
            return Ok(OrderAnswer::Success);
        };
        let states = &self.states;
        let rollout = Rollout::for_previews(commit);
        self.enter(run, &rollout).await?;
        let graph =
            ProposedOrder::read(states, commit).await?.graph(states, &self.deployment).await?;
        let mut answer = OrderAnswer::Success;
        let mut progress = run.progress.clone();
        progress.waiting_for = None;
        match self.open_preview(run, &rollout, &graph).await? {
            Some(upstream) if self.may_wait(run) => {
                tracing::info!(other_estate = %upstream.estate.0, other_run = %upstream.run, "the run waits for another");
                answer = OrderAnswer::Waiting;
                progress.waiting_for =
                    Some(AwaitedEstate { estate: upstream.estate, run: Some(upstream.run) });
            }
            Some(upstream) => {
                answer = OrderAnswer::Failed { code: BLOCKED.to_owned() };
                let blocker = Blocker::new(upstream.estate, upstream.run, None, None);
                progress.blocked_by = Some(blocker);
            }
            None => progress.awaited = Some(self.admit_preview(run, commit, &graph).await?),
        }
        let record = |state: &mut StoredRun| {
            state.progress.task_token = None;
            state.progress.waiting_for.clone_from(&progress.waiting_for);
            state.progress.blocked_by.clone_from(&progress.blocked_by);
            state.progress.awaited.clone_from(&progress.awaited);
        };
        states.change_run(&run.estate, &run.id, record).await?;
        Ok(answer)
    }

    /// Gives a preview the planned outputs of its upstream estates, and returns those estates.
    async fn admit_preview(
        &self,
        run: &Run,
        commit: &Commit,
        graph: &Graph,
    ) -> Result<BTreeSet<EstateReference>, RunStateError> {
        let Coordinator { states, deployment, protected, .. } = self;
        // Admit the run first, so that outputs which it misses start another preview.
        let rollout = Rollout::for_previews(commit);
        self.mark_admitted(run, &rollout).await?;
        let reader = Reader { estate: &run.estate, deployment, protected };
        let handover = Handover::collect(states, &rollout, graph, &reader).await?;
        handover.give_to(states, run).await?;
        // The commit affects the estate through an output, so a failure of the preview counts.
        if handover.is_by_commit
            && run.request.unrelated_files.is_some()
            && ProposedOrder::read(states, commit).await?.reached.contains(&run.estate)
        {
            states
                .change_origin(&run.estate, &run.id, |origin| origin.unrelated_files = None)
                .await?;
        }
        Ok(handover.upstream)
    }

    /// Ends a preview that is about to be reported. Returns the previews that this has started.
    pub(crate) async fn before_report(
        &self,
        report: &ReportInvocation,
    ) -> Result<Vec<StoredRun>, StepError> {
        let run = self.states.read_run(&report.run.estate, &report.run.run).await?;
        let status = lifecycle::reported_status(&run, report.outcome, report.code.as_deref());
        self.end_preview(&run, status).await
    }

    /// Starts the previews that follow from one, and only then wakes those that wait for it.
    pub(super) async fn end_preview(
        &self,
        run: &Run,
        status: Status,
    ) -> Result<Vec<StoredRun>, StepError> {
        let Some(commit) = run.origin().and_then(Origin::proposed_commit) else {
            return Ok(Vec::new());
        };
        let ended = Ended { run, commit, rollout: Rollout::for_previews(commit), now: self.now() };
        let entry = Entry::read(&self.states, &ended.rollout, &run.estate).await?;
        let mut started = Vec::new();
        let is_own = entry.is_some_and(|entry| entry.run == run.id && entry.ending().is_none());
        if is_own && run.progress.awaited.is_some() {
            started = self.begin_readers(&ended).await?;
            self.execute_all(&started).await?;
        }
        if let Some(again) = self.settle_preview(&ended, status).await? {
            self.execute(&again).await?;
            started.push(again);
        }
        self.wake_waiters(&run.id).await?;
        Ok(started)
    }

    async fn begin_readers(&self, ended: &Ended<'_>) -> Result<Vec<StoredRun>, RunStateError> {
        let states = &self.states;
        let Ended { run, commit, .. } = ended;
        let outputs =
            outputs_of(states, &run.estate, &run.id).await?.map(|offered| offered.outputs);
        let proposal = ProposedOrder::read(states, commit).await?;
        if (outputs.is_none() && proposal.reached.is_empty()) || self.is_replaced(ended).await? {
            return Ok(Vec::new());
        }
        let board = BoardStore::new(states).read_or_empty().await?;
        let graph = Graph::from_board(&board, &self.deployment)
            .with_proposed(&proposal.dependencies, &self.deployment);
        let readers: Vec<EstateReference> = self
            .deployment
            .following(&commit.repository, &commit.branch)
            .into_iter()
            .filter_map(|(name, _)| EstateReference::try_from(name.to_owned()).ok())
            .filter(|estate| graph.depends_on(estate, &run.estate))
            .collect();
        let checks: Vec<_> = readers
            .iter()
            .map(|reader| self.uses(ended, &board, &graph, reader, outputs.as_ref()))
            .collect();
        let uses: Vec<bool> = iter(checks).buffered(PARALLELISM).try_collect().await?;
        // An estate that was reached before may have used an earlier plan of these outputs.
        let reached: BTreeSet<EstateReference> = readers
            .into_iter()
            .zip(uses)
            .filter(|(reader, uses)| *uses || proposal.reached.contains(reader))
            .map(|(estate, _)| estate)
            .collect();
        if !reached.is_subset(&proposal.reached) {
            ProposedOrder::change(states, commit, |order| {
                order.reached.extend(reached.iter().cloned())
            })
            .await?;
        }
        let begins: Vec<_> =
            reached.iter().map(|reader| self.notify_reader(ended, reader)).collect();
        let begun: Vec<Option<StoredRun>> =
            iter(begins).buffered(PARALLELISM).try_collect().await?;
        Ok(begun.into_iter().flatten().collect())
    }

    /// Whether the pull request has a later commit. The comment shows the commit of the newest run,
    /// so an earlier one must not get any more.
    async fn is_replaced(&self, Ended { commit, .. }: &Ended<'_>) -> Result<bool, RunStateError> {
        let Some(number) = commit.pull_request else { return Ok(false) };
        let pushes = self.states.pushes(&commit.repository, number).await?;
        // Otherwise `fetch` asks the host, and ends the preview of a replaced commit.
        Ok(pushes.are_in_order() && pushes.is_outdated(&commit.sha, None))
    }

    /// Whether a direct reader may use one of the changed outputs.
    async fn uses(
        &self,
        ended: &Ended<'_>,
        board: &Board,
        graph: &Graph,
        reader: &EstateReference,
        outputs: Option<&PlannedOutputs>,
    ) -> Result<bool, RunStateError> {
        let Some(outputs) = outputs else { return Ok(false) };
        if board.is_destroyed(reader) {
            return Ok(false);
        }
        let Some(changed) = outputs.names() else { return Ok(true) };
        // The board has the branch's uses. A preview that has planned too early may have others.
        let entry = Entry::read(&self.states, &ended.rollout, reader).await?;
        let has_planned = entry.is_some_and(|entry| match entry.phase {
            Phase::Pending => false,
            Phase::Admitted => true,
            Phase::Ended(ending) => ending.code.as_deref() != Some(UNTOUCHED),
        });
        if has_planned || !graph.has_read(reader, &ended.run.estate) {
            return Ok(!changed.is_empty());
        }
        Ok(board.used_outputs(reader).is_none_or(|used| used.any_of(&changed)))
    }

    /// Begins a preview of a reader, unless it has one that has yet to plan.
    async fn notify_reader(
        &self,
        ended: &Ended<'_>,
        reader: &EstateReference,
    ) -> Result<Option<StoredRun>, RunStateError> {
        let Ended { run, rollout, now, .. } = ended;
        let mut chain =
            run.request.cause.as_ref().map(|cause| cause.chain.clone()).unwrap_or_default();
        if !chain.insert(reader.clone()) {
            return Ok(None);
        }
        let after = UpstreamRun::new(run.estate.clone(), run.id.clone(), rollout.clone());
        let cause = Cause::from_planned_outputs(after, chain);
        if !Entry::notify(&self.states, reader, &cause, &follow_up_id(reader, &cause), *now).await?
        {
            return Ok(None);
        }
        self.begin_preview(ended, reader, cause).await.map(Some)
    }

    /// Marks the estate as finished, unless its run has not seen outputs that it was left to plan
    /// with. It then gets another run, which this returns.
    async fn settle_preview(
        &self,
        ended: &Ended<'_>,
        status: Status,
    ) -> Result<Option<StoredRun>, RunStateError> {
        let Ended { run, rollout, now, .. } = ended;
        let code = run.progress.code.clone();
        let ending = Ending { code };
        let may_repeat = status.is_success() && !self.is_replaced(ended).await?;
        let settle = |entry: &mut Option<Entry>| {
            let Some(entry) = entry else { return };
            if entry.run != run.id || entry.ending().is_some() {
                return;
            }
            match entry.owed.as_ref().map(|cause| follow_up_id(&run.estate, cause)) {
                Some(next) if may_repeat && next != run.id => entry.pass_to(&next, *now),
                _ => entry.phase = Phase::Ended(ending.clone()),
            }
        };
        match Entry::change(&self.states, rollout, &run.estate, settle).await? {
            Some(Entry { run: next, owed: Some(cause), phase: Phase::Pending, .. })
                if next == follow_up_id(&run.estate, &cause) =>
            {
                self.begin_preview(ended, &run.estate, cause).await.map(Some)
            }
            _ => Ok(None),
        }
    }

    async fn begin_preview(
        &self,
        ended: &Ended<'_>,
        estate: &EstateReference,
        cause: Cause,
    ) -> Result<StoredRun, RunStateError> {
        let request = &ended.run.request;
        let new = NewRun {
            run: follow_up_id(estate, &cause),
            estate: estate.clone(),
            kind: RunKind::Preview,
            source: RunSource::Commit(ended.commit.clone()),
            before: request.before.clone(),
            author: request.author.clone(),
            authors: request.authors.clone(),
            bundle: None,
            plan: None,
        };
        let mut origin = Origin::from_new_run(&new, ended.now);
        origin.title = request.title.clone();
        origin.cause = Some(cause);
        Ok(self.states.begin_run(origin).await?.0)
    }
}

fn follow_up_id(estate: &EstateReference, cause: &Cause) -> RunId {
    derived_id(&["follow-up", cause.after.run.as_str(), estate.0.as_str()])
}
