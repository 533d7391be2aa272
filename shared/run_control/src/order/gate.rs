//! Decides whether a run may plan, has to wait for a run before it, or is blocked. The rules are in
//! [`run_model::ordering`].

use super::downstream::read_downstream;
use super::earlier::{Reading, read_earlier};
use super::estate_record::EstateRecord;
use super::following::Ledgers;
use super::graph::Graph;
use super::objections::{promotion, record_problems, record_promotion};
use super::{Coordinator, OrderAnswer};
use engine_model::environment::identifiers::RunId;
use run_model::codes::{BLOCKED, SUPERSEDED};
use run_model::ledger::{Event, Ledger, Notice};
use run_model::order::{Blocker, UpstreamRun};
use run_model::ordering::{self, Earlier, Obstacle, Relation};
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use run_step::error::StepError;
use run_step::step::refuse_stopped;
use run_store::ledger::branch::{Branch, follower};
use run_store::states::RunStateError;
use std::collections::BTreeSet;

/// The most times that the earlier ledgers are read for two readings that agree. After that, the
/// step is retried.
const READINGS: usize = 8;

enum Verdict {
    Admit,
    Wait(UpstreamRun),
    Block(Blocker),
}

/// A verdict, with the ledgers as they were read to reach it.
struct Judgement {
    verdict: Verdict,
    earlier: Vec<Earlier>,
}

impl Judgement {
    /// How the estate that the run waits for, or is blocked by, comes before it.
    fn relation(&self) -> Option<&Relation> {
        let estate = match &self.verdict {
            Verdict::Admit => return None,
            Verdict::Wait(run) => &run.estate,
            Verdict::Block(blocker) => &blocker.estate,
        };
        self.earlier.iter().find(|other| other.estate == *estate).map(|other| &other.relation)
    }

    fn stage(&self) -> Option<String> {
        match self.relation()? {
            Relation::Stage(name) => Some(name.clone()),
            _ => None,
        }
    }
}

/// A worker sets the flag, so it counts only for a run that needs an approval in any order.
fn goes_last(run: &Run) -> bool {
    run.progress.goes_last && run.request.is_submitted_rollback()
}

pub(super) fn log_wait(UpstreamRun { estate, run, .. }: &UpstreamRun) {
    tracing::info!(other_estate = %estate.0, other_run = %run, "the run waits for another");
}

pub(super) fn log_block(Blocker { estate, run, .. }: &Blocker) {
    tracing::info!(other_estate = %estate.0, other_run = %run, "the run is blocked by another");
}

impl Coordinator<'_> {
    pub async fn check(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<OrderAnswer, StepError> {
        let state = self.states.read_run(estate, run).await?;
        if state.kind().is_preview() {
            return Box::pin(self.check_preview(&state)).await;
        }
        let mut ledger = Ledger::default();
        if state.origin().is_some() {
            ledger =
                self.states.record_in_ledger(&state, Event::AboutToPlan(&state.facts())).await?;
            self.end_obsolete(estate, &ledger).await?;
        }
        if let Err(stopped) = refuse_stopped(&state) {
            return Ok(OrderAnswer::Failed { code: stopped.code() });
        }
        // A run without an origin is let through here, because the next step refuses it.
        let Some(origin) = state.origin() else { return Ok(OrderAnswer::Success) };
        if origin.is_undeclared || origin.options.is_partial() || !origin.on_branch {
            return Ok(OrderAnswer::Success);
        }
        if goes_last(&state) && state.progress.waiting_for.is_none() {
            ledger = self.states.record_in_ledger(&state, Event::GoesLast(run)).await?;
            for open in ledger.runs() {
                self.wake_waiters(&open.run).await?;
            }
        }
        EstateRecord::add_uses(&self.states, &state).await?;
        let learn = |read: &mut BTreeSet<_>| read.extend(state.progress.read.iter().cloned());
        let graph = Graph::change_read(&self.states, &self.deployment, estate, learn).await?;
        let mut judgement = Box::pin(self.judge(&state, &ledger, &graph)).await?;
        // An estate that catches up looks for the blocked ones only once. So the block is recorded
        // first, and counts only if it still stands then.
        let mut recorded = None;
        while let Verdict::Block(blocker) = &judgement.verdict
            && recorded.as_ref() != Some(&blocker.estate)
        {
            let blocked = Event::Blocked { run: &state.facts(), by: &blocker.estate };
            self.states.record_in_ledger(&state, blocked).await?;
            recorded = Some(blocker.estate.clone());
            judgement = Box::pin(self.judge(&state, &ledger, &graph)).await?;
        }
        Box::pin(self.carry_out(&state, &ledger, &graph, judgement)).await
    }

    /// Judges a run by the other estates, and then by the applies of its own.
    async fn judge(&self, run: &Run, own: &Ledger, graph: &Graph) -> Result<Judgement, StepError> {
        let mut judgement = self.judge_earlier(run, own, graph).await?;
        if matches!(judgement.verdict, Verdict::Admit) && goes_last(run) {
            judgement.verdict = Box::pin(self.judge_downstream(run, graph)).await?;
        }
        // A run from a converted ledger keeps its wait, because an upgrade must start no apply.
        if matches!(judgement.verdict, Verdict::Admit)
            && own.open_run(&run.id).is_some_and(|open| open.is_converted)
            && let Some(awaited) = &run.progress.waiting_for
            && self.is_unfinished(awaited).await?
        {
            judgement.verdict = Verdict::Wait(awaited.clone());
        }
        if matches!(judgement.verdict, Verdict::Admit)
            && let Some(apply) = self.earlier_apply(run, own).await?
        {
            judgement.verdict = Verdict::Wait(apply);
        }
        if let Verdict::Wait(UpstreamRun { estate, run: other, .. }) = &judgement.verdict
            && !self.may_wait(run)
        {
            judgement.verdict =
                Verdict::Block(Blocker::new(estate.clone(), other.clone(), None, None));
        }
        Ok(judgement)
    }

    /// The ledgers are read one by one, and meanwhile one estate can hand work to another. So the
    /// run may plan only if none has received any between two readings.
    async fn judge_earlier(
        &self,
        run: &Run,
        own: &Ledger,
        graph: &Graph,
    ) -> Result<Judgement, StepError> {
        let mut previous = None;
        for _ in 0..READINGS {
            let earlier = Box::pin(self.read_earlier(graph, &run.estate)).await?;
            let mut verdict = Verdict::Admit;
            for (other, obstacle) in ordering::obstacles(&run.facts(), own, &earlier) {
                verdict =
                    Box::pin(self.judge_obstacle(&other.estate, &other.ledger, obstacle)).await?;
                if !matches!(verdict, Verdict::Admit) {
                    break;
                }
            }
            let notices: Vec<Notice> =
                earlier.iter().map(|other| other.ledger.last_notice()).collect();
            let is_stable = earlier.is_empty() || previous.as_ref() == Some(&notices);
            if is_stable || !matches!(verdict, Verdict::Admit) {
                return Ok(Judgement { verdict, earlier });
            }
            previous = Some(notices);
        }
        Err(RunStateError::Contended { run: run.id.clone() }.into())
    }

    async fn judge_downstream(&self, run: &Run, graph: &Graph) -> Result<Verdict, StepError> {
        let downstream = read_downstream(&self.states, graph, &run.estate).await?;
        for (estate, ledger) in &downstream {
            if let Some(obstacle) = ordering::obstacle_downstream(&run.facts(), ledger) {
                let verdict = Box::pin(self.judge_obstacle(estate, ledger, obstacle)).await?;
                if !matches!(verdict, Verdict::Admit) {
                    return Ok(verdict);
                }
            }
        }
        Ok(Verdict::Admit)
    }

    /// If a log lacks the position of an earlier ledger, this asks the host for the moves between.
    async fn read_earlier(
        &self,
        graph: &Graph,
        estate: &EstateReference,
    ) -> Result<Vec<Earlier>, StepError> {
        let Reading { mut earlier, logs } =
            read_earlier(&self.states, &self.deployment, graph, estate).await?;
        for (branch, log) in &logs {
            let Some(log) = log else { continue };
            let mut behind = Ledgers::new();
            for other in &earlier {
                let own_branch = Branch::from_settings(&self.deployment, &other.estate);
                if own_branch.as_ref() == Some(branch)
                    && other.ledger.position() != Some(log.head())
                {
                    behind.insert(other.estate.clone(), other.ledger.clone());
                }
            }
            let mut followed = Box::pin(self.follow(branch, log, behind)).await?;
            for other in &mut earlier {
                if let Some(ledger) = followed.remove(&other.estate) {
                    other.ledger = ledger;
                }
            }
        }
        Ok(earlier)
    }

    async fn judge_obstacle(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
        obstacle: Obstacle<'_>,
    ) -> Result<Verdict, StepError> {
        let awaited = match obstacle {
            // A ledger can list a run that has ended without a report.
            Obstacle::Unfinished(run) => self.find(estate, run).await?.filter(|state| {
                !state.status().is_final() || ledger.runs_to_follow_up().any(|ended| ended == run)
            }),
            Obstacle::Failed(_) | Obstacle::Idle => self.coming_run(estate, ledger).await?,
        };
        if let Some(state) = awaited {
            self.recover(&state).await?;
            let rollout = state.unverified_request().rollout();
            return Ok(Verdict::Wait(UpstreamRun::new(state.estate, state.id, rollout)));
        }
        let Obstacle::Failed(run) = obstacle else { return Ok(Verdict::Admit) };
        let state = self.find(estate, run).await?;
        let status = state.as_ref().map_or(Status::Failed, StoredRun::status);
        let code = state.and_then(|state| state.progress.code);
        Ok(Verdict::Block(Blocker::new(estate.clone(), run.clone(), Some(status), code)))
    }

    /// Stores a judgement in the run's origin and state.
    async fn carry_out(
        &self,
        run: &Run,
        own: &Ledger,
        graph: &Graph,
        judgement: Judgement,
    ) -> Result<OrderAnswer, StepError> {
        let states = &self.states;
        record_problems(states, &run.estate, own, &judgement.earlier).await?;
        let mut passed_stages = None;
        if judgement.relation().is_none_or(|relation| *relation == Relation::Upstream) {
            let earlier = &judgement.earlier;
            let objections = ordering::objections(&run.facts(), own, earlier);
            passed_stages = promotion(states, &self.deployment, run, &objections, earlier).await?;
        }
        record_promotion(states, run, passed_stages.as_ref()).await?;
        let mut progress = run.progress.clone();
        progress.waiting_for = None;
        progress.blocked_by = None;
        progress.held_by_stage = judgement.stage();
        let answer = match judgement.verdict {
            Verdict::Admit
                if !judgement.earlier.is_empty() && self.has_left_branch(run, own).await? =>
            {
                OrderAnswer::Failed { code: SUPERSEDED.to_owned() }
            }
            Verdict::Admit => {
                states.record_in_ledger(run, Event::Admitted(&run.facts())).await?;
                let mut awaited = graph.upstream(&run.estate);
                awaited.extend(run.progress.read.iter().cloned());
                progress.awaited = Some(awaited);
                OrderAnswer::Success
            }
            Verdict::Wait(upstream) => {
                log_wait(&upstream);
                progress.waiting_for = Some(upstream);
                OrderAnswer::Waiting
            }
            Verdict::Block(blocker) => {
                log_block(&blocker);
                progress.blocked_by = Some(blocker);
                OrderAnswer::Failed { code: BLOCKED.to_owned() }
            }
        };
        let record = |state: &mut StoredRun| {
            state.progress.task_token = None;
            state.progress.waiting_for.clone_from(&progress.waiting_for);
            state.progress.blocked_by.clone_from(&progress.blocked_by);
            state.progress.held_by_stage.clone_from(&progress.held_by_stage);
            state.progress.awaited.clone_from(&progress.awaited);
        };
        states.change_run(&run.estate, &run.id, record).await?;
        Ok(answer)
    }

    /// Whether a force push has removed the run's commit. The earlier estates may then never hear
    /// of it. The run's own ledger follows the branch, and so gives the head another run.
    async fn has_left_branch(&self, run: &Run, own: &Ledger) -> Result<bool, RunStateError> {
        let Some(commit) = run.commit() else { return Ok(false) };
        let log = self.states.branch_log(&Branch::from_commit(commit)).await?;
        let Some(log) = log.filter(|log| log.has_removed(&commit.sha)) else { return Ok(false) };
        let estate = follower(&self.deployment, &run.estate);
        let follow = |ledger: &mut Ledger| {
            if ledger.position() == own.position() {
                ledger.handle(&Event::BranchMoved { estate, log: &log });
            }
        };
        self.states.change_ledger(run, follow).await?;
        Ok(true)
    }
}
