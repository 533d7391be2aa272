//! What must hold in the search. It knows the boards that were stored, what writers were told and
//! what executions did. It knows nothing of inboxes, turns or starters, and decides nothing.

use super::deployment::branch;
use engine_model::environment::identifiers::RunId;
use run_model::board::{Board, Job, JobId, News, Task};
use run_model::reference::EstateReference;
use run_store::board::Settled;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Oracle {
    versions: Vec<Board>,
    /// The jobs of the last version.
    open: BTreeSet<JobId>,
    /// The jobs of all versions.
    made: BTreeSet<JobId>,
    /// The sender that was told to start each execution.
    starters: BTreeMap<String, String>,
    done: BTreeSet<JobId>,
    requested_runs: BTreeSet<RunId>,
    applied_runs: BTreeSet<RunId>,
    reported_runs: BTreeSet<RunId>,
    /// The commit that each estate has applied last.
    cloud: BTreeMap<EstateReference, Option<String>>,
}

impl Oracle {
    pub(super) fn stored(&mut self, board: &Board) {
        let jobs: BTreeSet<JobId> = board.jobs().into_iter().map(|job| job.id).collect();
        for job in jobs.difference(&self.open) {
            assert!(self.made.insert(job.clone()), "{job:?} is made twice");
        }
        if let Some(previous) = self.versions.last() {
            assert!(pushes(board) >= pushes(previous), "a push is lost");
        }
        self.open = jobs;
        self.versions.push(board.clone());
    }

    pub(super) fn acknowledged(&mut self, sender: &str, news: &News, settled: &Settled) {
        let board = &settled.board;
        assert!(self.versions.iter().rev().any(|stored| stored == board), "it was never stored");
        let jobs = board.jobs();
        let has_news = match news {
            News::Pushed(push) => pushes(board) > push.before.as_ref().map_or(0, |head| head.count),
            News::Requested(request) => {
                // A run that still waits has no job, so the end of the search checks it.
                self.requested_runs.extend(request.runs.values().cloned());
                true
            }
            News::Planned { job, .. } | News::Ended { job, .. } => {
                jobs.iter().all(|open| open.id != *job) && !self.open.contains(job)
            }
            News::Reported { run } => jobs.iter().all(|open| open.id.run != *run),
            other => panic!("the search sends no {other:?}"),
        };
        assert!(has_news, "{sender} was acknowledged, but the board lacks {news:?}");
        for job in &settled.to_start {
            let starter = self.starters.entry(job.execution.clone()).or_insert(sender.to_owned());
            assert_eq!(starter, sender, "two writers must start {}", job.execution);
        }
    }

    pub(super) fn executed(&mut self, job: &Job) {
        assert!(self.made.contains(&job.id), "{job:?} was never stored");
        assert!(self.done.insert(job.id.clone()), "{job:?} is done twice");
        let run = job.id.run.clone();
        match job.task {
            Task::Plan { .. } => {}
            Task::Apply { .. } => {
                assert!(self.applied_runs.insert(run), "{job:?} applies its run again");
                self.cloud.insert(job.id.estate.clone(), job.commit.clone());
            }
            Task::Report(_) => {
                assert!(self.reported_runs.insert(run), "{job:?} reports its run again");
            }
        }
    }

    /// For when all writers and executions have ended.
    pub(super) fn check_end(&self, estates: usize, head: &str) {
        assert_eq!(self.open, BTreeSet::new(), "these jobs were never started");
        let mut runs = self.requested_runs.clone();
        runs.extend(self.made.iter().map(|job| job.run.clone()));
        assert_eq!(runs, self.reported_runs, "each run must be reported");
        let commits: Vec<_> = self.cloud.values().map(Option::as_deref).collect();
        assert_eq!(commits, vec![Some(head); estates], "each estate must have the head");
    }
}

fn pushes(board: &Board) -> u64 {
    board.head(&branch()).map_or(0, |head| head.count)
}
