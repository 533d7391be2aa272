//! The check every five minutes. It notes the pushes whose webhooks were lost, starts missing jobs,
//! ends dead ones, and expires plans.

use super::PARALLELISM;
use super::client::BoardClient;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::board::{Board, ChangedOutputs, CommitStatus, Job, News, Outcome, Task, View};
use run_model::carried::pushes;
use run_model::placement::Placement;
use run_model::reference::{EstateReference, JobReference, RunReference};
use run_model::run::lifecycle::Event;
use run_model::source::Commit;
use run_model::status::Status;
use run_step::error::StepError;
use run_store::document::{Document, IfDamaged};
use run_store::history::branch::Branch;
use run_store::keys;
use run_store::states::RunStateError;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use vcs::repository::Repositories;

/// An apply or a report that has been silent for this many seconds is lost.
pub(super) const SILENT_WORK: i64 = 60 * 60;
/// Any other job may be queued for Lambda's quota or for a build, which can take 44 hours.
const SILENT_QUEUE: i64 = 48 * 60 * 60;

/// The payload with which the state machine asks the `report` Lambda function for a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReconcileInvocation {
    pub(crate) reconcile: ReconcileRequest,
    /// The ARN of the state machine.
    pub machine: String,
}

/// The input of a check's execution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconcileRequest {
    /// The name of the execution.
    pub id: RunId,
    /// If this is set, the check only examines that branch.
    pub branch: Option<Branch>,
}

/// The jobs and statuses that the last check has seen on the board.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Seen {
    /// When it first saw each job, by the job's number.
    jobs: BTreeMap<u64, i64>,
    /// The pushes that were not green, by their time on the board, each with whether it was red.
    pushes: BTreeMap<u64, bool>,
}

impl Document for Seen {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl BoardClient<'_> {
    /// Notes the branches' new pushes. If one fails, the others are still examined.
    pub(crate) async fn check_branches(
        &self,
        repositories: &dyn Repositories,
        only: Option<&Branch>,
    ) -> Result<(), StepError> {
        let board = self.open().await?;
        let mut branches = Branch::all(self.deployment);
        branches.retain(|branch| {
            branch.is_followed(self.deployment) && only.is_none_or(|only| only == branch)
        });
        let work: Vec<_> =
            branches.iter().map(|branch| self.check_branch(repositories, &board, branch)).collect();
        let results: Vec<_> = iter(work).buffer_unordered(PARALLELISM).collect().await;
        results.into_iter().collect()
    }

    async fn check_branch(
        &self,
        repositories: &dyn Repositories,
        board: &Board,
        branch: &Branch,
    ) -> Result<(), StepError> {
        let repository = &*repositories.open(&branch.repository).await?;
        let (board, log) = self.follow_branch(board.clone(), repository, branch, None).await?;
        // The log keeps the pushes that an estate lacks, because it has their authors.
        let view = View::new(&board);
        let lacked: Vec<_> =
            branch.estates(self.deployment).iter().flat_map(|estate| view.lacked(estate)).collect();
        let logged = pushes(&lacked)
            .filter(|push| push.before.and_then(|before| log.since(before)).is_some());
        let needed = logged.min_by_key(|push| push.at).and_then(|push| push.before);
        let mut shortened = log.clone();
        shortened.shorten(needed);
        if shortened != log {
            self.states.change_log(branch, log.head(), |stored| stored.log.shorten(needed)).await?;
        }
        Ok(())
    }

    /// Looks after the jobs and the waiting runs. Returns the commits whose status has changed
    /// since the last check.
    pub(crate) async fn check_runs(&self) -> Result<Vec<Commit>, StepError> {
        let key = keys::seen_statuses().map_err(RunStateError::from)?;
        let seen: Seen = self.states.document(&key).await?.unwrap_or_default();
        let board = self.open().await?;
        let view = View::new(&board);
        let jobs = board.jobs();
        let now = self.states.clock().seconds();
        let mut new = Seen::default();
        let mut job_checks = Vec::new();
        for job in &jobs {
            let number = job.id.number.into();
            let since = seen.jobs.get(&number).copied().unwrap_or(now);
            new.jobs.insert(number, since);
            job_checks.push(self.check_job(job, since));
        }
        let busy: BTreeSet<&RunId> = jobs.iter().map(|job| &job.id.run).collect();
        let waiting = board.open_runs().filter(|(_, run)| !busy.contains(run));
        let run_checks: Vec<_> =
            waiting.map(|(estate, run)| self.check_waiting(&view, estate, run)).collect();
        let mut news: Vec<Vec<News>> = iter(job_checks).buffered(PARALLELISM).try_collect().await?;
        news.extend(iter(run_checks).buffered(PARALLELISM).try_collect::<Vec<_>>().await?);
        let news = news.concat();
        if !news.is_empty() {
            self.submit(&news).await?;
        }

        let mut changed = Vec::new();
        for (push, status) in view.commits() {
            let is_red = (status != CommitStatus::Green).then_some(status == CommitStatus::Red);
            new.pushes.extend(is_red.map(|is_red| (push.at.into(), is_red)));
            if seen.pushes.get(&push.at.into()).copied() != is_red {
                let name = push.branch.clone();
                let branch = Branch { repository: name.repository, name: name.branch };
                changed.push(branch.commit(push.commit.to_owned()));
            }
        }
        if new != seen {
            self.states.change_document(&key, |stored| *stored = Some(new.clone())).await?;
        }
        Ok(changed)
    }

    /// `since` is when a check has first seen the job.
    async fn check_job(&self, job: &Job, since: i64) -> Result<Vec<News>, StepError> {
        self.start(std::slice::from_ref(job)).await?;
        let estate = &job.id.estate;
        let run = &job.id.run;
        let state = self.find(estate, run).await?;
        let updated = state.as_ref().map_or(since, |state| state.progress.updated);
        let silence = self.states.clock().seconds() - updated.max(since);
        let status = state.as_ref().map(|state| state.status());
        let reported = News::Reported { run: run.clone() };
        let is_report = matches!(job.task, Task::Report(_));
        let limit =
            if is_report || status == Some(Status::Applying) { SILENT_WORK } else { SILENT_QUEUE };
        let has_ended = status.is_some_and(Status::is_final);
        if silence >= limit {
            // From here on, its steps refuse to work.
            match self.states.handle(estate, run, &Event::Abandoned).await {
                Ok(_) | Err(RunStateError::Ended { .. } | RunStateError::Absent { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let ended = |outcome| News::Ended {
            job: job.id.clone(),
            outcome,
            outputs: ChangedOutputs::Unknown,
            continues: false,
        };
        let news = if is_report {
            Vec::from_iter((silence >= limit).then_some(reported))
        } else if has_ended {
            // An outage has ended it. Its report has left the next attempt to this check.
            vec![ended(Outcome::Lost), reported]
        } else if silence >= limit {
            vec![ended(Outcome::Lost)]
        } else if state.is_some_and(|state| state.cancelled_by().is_some()) {
            vec![ended(Outcome::Declined)]
        } else {
            Vec::new()
        };
        Ok(news)
    }

    async fn check_waiting(
        &self,
        view: &View<'_>,
        estate: &EstateReference,
        id: &RunId,
    ) -> Result<Vec<News>, StepError> {
        let expired = News::Expired { estate: estate.clone(), run: id.clone() };
        let run = self.ensure_run(view, estate, id).await?;
        let Some(mut run) = run.filter(|run| !run.status().is_final()) else {
            return Ok(vec![expired, News::Reported { run: id.clone() }]);
        };
        if run.cancelled_by().is_some() {
            return Ok(vec![News::Declined { estate: estate.clone(), run: id.clone() }]);
        }
        let now = self.states.clock().seconds();
        if run.progress.plan.is_some()
            && let Some(rendering) = self.states.rendering(estate, id).await?
            && rendering.waits_until.is_some_and(|until| until <= now)
        {
            return Ok(vec![expired]);
        }
        // The run may have come to need a person without a job of its own.
        let stored = run.status();
        if let Some(placement) = Placement::new(view, self.deployment, &run.request) {
            placement.lay_over(&mut run);
        }
        if run.status() != stored {
            let number = view.board().clock().into();
            let job =
                JobReference { execution: format!("{id}-at-{number}"), number, is_early: false };
            self.start_execution(RunReference { job: Some(job), ..run.reference() }).await?;
        }
        Ok(Vec::new())
    }
}
