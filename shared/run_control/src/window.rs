//! Collects an estate's CloudTrail events for a few seconds (a window), and then starts one drift
//! check for all of them.
//!
//! An estate has at most one open window and one check. Each window has an execution that polls
//! [`Windows::handle`] until the check can start. The estate's [`Marks`] record lists the instances
//! that events have named, and what has to be started. It is always written first, so a later call
//! can finish the work of an interrupted one.

use engine_model::environment::clock::moment;
use engine_model::environment::identifiers::RunId;
use run_model::board::Task;
use run_model::deployment::Deployment;
use run_model::ids::derived_id;
use run_model::reference::EstateReference;
use run_model::status::Status;
use run_model::trigger::DriftTrigger;
use run_step::error::StepError;
use run_store::board::BoardStore;
use run_store::events::directory::Directory;
use run_store::events::marks::Marks;
use run_store::events::pacing::{StartedCheck, Targets, Window};
use run_store::events::{MAX_WAIT, ResourceIndex};
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use serde_json::json;
use state_machine::executions::{ExecutionError, Executions};
use std::collections::BTreeSet;

/// The shortest and longest time, in seconds, between two polls while a new drift check waits for
/// the estate's current check or apply to end.
const POLLS: (i64, i64) = (3, 60);
/// If the execution that waits to start a drift check is this many seconds late with its poll, it
/// is assumed dead and is replaced.
const OVERDUE: i64 = 15 * 60;

/// Identifies, in the state machine, one period in which an estate's CloudTrail events are
/// collected for a drift check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WindowReference {
    /// The ID of this collection period, which is also the name of the state machine execution that
    /// waits for its end.
    pub id: RunId,
    pub estate: EstateReference,
}

/// The payload with which the state machine asks `report` whether the drift check for some
/// collected events can start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WindowInvocation {
    pub window: WindowReference,
    /// The ARN of the state machine.
    pub machine: String,
}

/// The response that the state machine branches on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum WindowAnswer {
    /// The collection of events has ended, and the execution has nothing more to do.
    Success,
    /// The check cannot start yet.
    Waiting {
        /// When to invoke the function again, in RFC 3339.
        until: String,
    },
}

/// Collects each estate's CloudTrail events for a short period (a window), and then starts one
/// drift check for them.
pub struct Windows<'a> {
    pub states: &'a RunStates,
    pub deployment: &'a Deployment,
    executions: &'a dyn Executions,
}

impl<'a> Windows<'a> {
    /// Creates the collector of CloudTrail events from a store of runs that is already open.
    pub fn new(
        states: &'a RunStates,
        deployment: &'a Deployment,
        executions: &'a dyn Executions,
    ) -> Windows<'a> {
        Windows { states, deployment, executions }
    }

    /// Starts the drift check for the collected CloudTrail events, or says how long to wait.
    ///
    /// # Errors
    /// If a service fails. Repeating the call finishes the work.
    pub async fn handle(&self, reference: &WindowReference) -> Result<WindowAnswer, StepError> {
        let estate = &reference.estate;
        let now = self.now();
        let marks = self.advance(estate).await?;
        let Some(window) = marks.pacing.window.as_ref().filter(|window| window.id == reference.id)
        else {
            return Ok(WindowAnswer::Success);
        };
        let mut until = marks.pacing.earliest_start(window);
        if until <= now && (marks.pacing.running().is_some() || self.is_applying(estate).await?) {
            until = now + ((now - window.opened) / 8).clamp(POLLS.0, POLLS.1);
        }
        if until <= now {
            self.close(reference).await?;
            self.advance(estate).await?;
            return Ok(WindowAnswer::Success);
        }
        self.change(estate, |marks| {
            if let Some(window) =
                marks.pacing.window.as_mut().filter(|window| window.id == reference.id)
            {
                window.next_poll = until;
            }
        })
        .await?;
        Ok(WindowAnswer::Waiting { until: moment(until) })
    }

    /// After a run, copies the AWS identifiers of the estate's resources to the shared index that
    /// maps CloudTrail events to estates. Also schedules a drift check if events for the estate are
    /// waiting for one.
    pub(crate) async fn after_run(&self, estate: &EstateReference) -> Result<(), StepError> {
        let updating = Directory::update(self.states, self.deployment, estate);
        let (updated, marks) = futures::join!(updating, self.advance(estate));
        updated?;
        if marks?.pending.is_some() {
            self.change_marks::<StepError>(estate, |_| {}).await?;
        }
        Ok(())
    }

    /// Changes the record of the instances that CloudTrail events have named. If any instance waits
    /// for a drift check, makes sure that an execution exists to start it.
    pub async fn change_marks<E: From<RunStateError> + From<ExecutionError>>(
        &self,
        estate: &EstateReference,
        change: impl Fn(&mut Marks) + Send + Sync,
    ) -> Result<(), E> {
        let id = RunId::new(self.states.random());
        let now = self.now();
        let settings = self.deployment.estate(&estate.0);
        let has_branch = settings.is_ok_and(|settings| settings.repository.is_some());
        let open = |marks: &mut Marks| {
            change(marks);
            if !has_branch {
                marks.pending = None;
            }
            let window = &mut marks.pacing.window;
            window.take_if(|window| marks.pending.is_none() || now - window.next_poll > OVERDUE);
            if marks.pending.is_some() {
                window.get_or_insert(Window { id: id.clone(), opened: now, next_poll: now });
            }
        };
        if let Some(Window { id, .. }) = self.change(estate, open).await?.pacing.window {
            let window = WindowReference { id, estate: estate.clone() };
            self.executions.start(window.id.as_str(), &json!({"window": window})).await?;
        }
        Ok(())
    }

    /// Stops collecting events, and records a drift check of the instances that they named.
    async fn close(
        &self,
        WindowReference { id, estate }: &WindowReference,
    ) -> Result<(), StepError> {
        let index = ResourceIndex::read(self.states, estate).await?;
        let instance_count = index.map_or(0, |index| index.instances);
        let started = self.now();
        let close = |marks: &mut Marks| {
            let Some(window) = marks.pacing.window.take_if(|window| window.id == *id) else {
                return;
            };
            let gap = marks.pacing.next_gap(&window, std::mem::take(&mut marks.pending_events));
            let run = derived_id(&["events", id.as_str()]);
            let targets = marks.pending.take();
            let reads = match &targets {
                Some(Targets::Instances(instances)) => instances.len(),
                Some(Targets::WholeEstate) | None => instance_count,
            };
            marks.pacing.check = Some(StartedCheck { run, started, gap, reads, targets });
        };
        Ok(self.change(estate, close).await.map(drop)?)
    }

    /// Starts the estate's recorded drift check if it has not started, or clears it if it has
    /// ended. Returns the estate's updated record of events.
    async fn advance(&self, estate: &EstateReference) -> Result<Marks, StepError> {
        let marks = Marks::read(self.states, estate).await?;
        let Some((check, targets)) = marks.pacing.running() else { return Ok(marks) };
        let status = self.start(estate, &check.run, targets).await?;
        if status.is_some_and(|status| !status.is_final()) && self.now() - check.started < MAX_WAIT
        {
            return Ok(marks);
        }
        let again = match (status, targets) {
            // The drift check overlapped an apply and was superseded, so check the same instances
            // again.
            (Some(Status::Superseded), _) => Some(targets.clone()),
            // The targeted drift check has failed, so check the whole estate instead. Some
            // configurations cannot be planned with targets, such as one with a `moved` block that
            // is not applied yet.
            (Some(Status::Failed), Targets::Instances(_)) => Some(Targets::WholeEstate),
            _ => None,
        };
        let release = |marks: &mut Marks| {
            if let Some(stored) = &mut marks.pacing.check
                && stored.run == check.run
                && stored.targets.take().is_some()
                && let Some(again) = &again
            {
                marks.enqueue(again.clone());
            }
        };
        self.change_marks::<StepError>(estate, release).await?;
        Ok(Marks::read(self.states, estate).await?)
    }

    /// Starts a check unless it has started. Returns its status, or `None` if the estate no longer
    /// has a repository.
    async fn start(
        &self,
        estate: &EstateReference,
        run: &RunId,
        targets: &Targets,
    ) -> Result<Option<Status>, StepError> {
        let targets = match targets {
            Targets::Instances(instances) => instances.clone(),
            Targets::WholeEstate => BTreeSet::new(),
        };
        let trigger = DriftTrigger::Events;
        let begun =
            self.states.begin_check(self.deployment, estate, run.clone(), trigger, targets, None);
        let Some(state) = begun.await? else { return Ok(None) };
        if state.status() == Status::Requested {
            self.executions.start(run.as_str(), &json!({"run": state.reference()})).await?;
        }
        Ok(Some(state.status()))
    }

    /// Whether a run is applying changes to the estate, in which case a drift check should wait.
    /// Missing an apply here is harmless, because the drift check detects an overlapping apply
    /// itself and is then repeated.
    async fn is_applying(&self, estate: &EstateReference) -> Result<bool, RunStateError> {
        let board = BoardStore::new(self.states).read_or_empty().await?;
        for job in board.jobs() {
            if job.id.estate == *estate && matches!(job.task, Task::Apply { .. }) {
                let run = self.states.stored_run(estate, &job.id.run).await?;
                let silence = self.now() - run.progress.updated;
                return Ok(run.status() == Status::Applying && silence < MAX_WAIT);
            }
        }
        Ok(false)
    }

    async fn change(
        &self,
        estate: &EstateReference,
        change: impl Fn(&mut Marks) + Send + Sync,
    ) -> Result<Marks, RunStateError> {
        let change = |marks: &mut Option<Marks>| change(marks.get_or_insert_default());
        let marks = self.states.change_document(&keys::event_marks(estate)?, change).await?;
        Ok(marks.unwrap_or_default())
    }

    fn now(&self) -> i64 {
        self.states.clock().seconds()
    }
}
