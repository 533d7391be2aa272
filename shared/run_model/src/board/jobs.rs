//! The executions that should exist.

use super::facts::{Board, Phase, Run};
use super::news::JobId;
use super::terms::{Cause, Kind, Outcome, PlanDigest, Tick};
use engine_model::environment::identifiers::RunId;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    pub id: JobId,
    /// The name of the execution that does it. Starting that a second time is harmless.
    pub execution: String,
    /// `None` if the run counts as one of the head or the applied commit, and there is none.
    pub commit: Option<String>,
    pub task: Task,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// An early plan is made while the run waits, and is never applied.
    Plan {
        kind: Kind,
        cause: Cause,
        is_early: bool,
    },
    /// The only admission of an apply.
    Apply {
        digest: PlanDigest,
        is_approved: bool,
    },
    Report(Outcome),
}

impl Board {
    /// All jobs that have not ended. Those that a decision has added have a number above the
    /// [clock](Board::clock) from before it.
    pub fn jobs(&self) -> Vec<Job> {
        let mut jobs = Vec::new();
        for (name, estate) in &self.estates {
            for run in &estate.runs {
                let Some((number, task)) = run.job().zip(task(run)) else { continue };
                jobs.push(Job {
                    id: JobId { estate: name.clone(), run: run.id.clone(), number },
                    execution: execution(run, number),
                    commit: run.position.commit.clone(),
                    task,
                });
            }
        }
        for (run, report) in &self.reports {
            jobs.push(Job {
                id: JobId { estate: report.estate.clone(), run: run.clone(), number: report.job },
                execution: report.execution.clone(),
                commit: report.commit.clone(),
                task: Task::Report(report.outcome),
            });
        }
        jobs
    }
}

fn task(run: &Run) -> Option<Task> {
    if run.phase == Phase::Planning {
        return Some(Task::Plan {
            kind: run.kind,
            cause: run.cause.clone(),
            is_early: run.is_early,
        });
    }
    let digest = run.plan.as_ref()?.digest.clone();
    Some(Task::Apply { digest, is_approved: run.valid_approval().is_some() })
}

/// The execution that does a run's job: one that carries on, or else a new one.
pub(super) fn execution(run: &Run, job: Tick) -> String {
    run.execution.clone().unwrap_or_else(|| new_execution(&run.id, job))
}

fn new_execution(run: &RunId, job: Tick) -> String {
    format!("{run}-{}", job.0)
}
