//! The state machine's executions, as a list from which the simulation chooses the next step.

use async_trait::async_trait;
use project_settings::secrets::{Secret, SecretError, Secrets};
use run_control::notify::Delivery;
use run_model::reference::{Outcome, RunReference};
use serde_json::Value;
use state_machine::executions::{ExecutionError, Executions};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

pub(super) const SECRET: &str = "secret";

/// The next step of an execution.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Next {
    Reconcile(Value),
    StartRuns(Value),
    Deliver(Delivery),
    Run(Box<RunReference>, Stage),
    Nothing,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Stage {
    Begin,
    Fetch,
    PlanEarly,
    Plan,
    /// With the response of `plan`.
    Planned(Value),
    Validate,
    Apply,
    Report(Outcome, Option<String>),

    // Only previews have these.
    Announce,
    Check,
    Wait,
    WaitingForRun,
    Preview,
    /// With the response of `preview`.
    Render(Value),

    // The execution has ended at these.
    AwaitsApproval,
    /// The run waits for another, or another execution has it.
    Left,
    Reported,
}

impl Stage {
    fn is_ready(&self) -> bool {
        !matches!(
            self,
            Stage::WaitingForRun | Stage::AwaitsApproval | Stage::Left | Stage::Reported
        )
    }
}

/// The executions by name. The name is also the task token.
#[derive(Default)]
pub(super) struct Machine(Mutex<BTreeMap<String, Next>>);

impl Machine {
    pub(super) fn set(&self, name: &str, next: Next) {
        self.0.lock().unwrap().insert(name.to_owned(), next);
    }

    /// Sets the next step of the execution that a reference names.
    pub(super) fn move_to(&self, run: &RunReference, stage: Stage) {
        self.set(run.execution(), Next::Run(Box::new(run.clone()), stage));
    }

    /// Removes an execution, as if it had never been started.
    pub(super) fn forget(&self, name: &str) {
        self.0.lock().unwrap().remove(name);
    }

    /// The executions that neither wait nor have ended.
    pub(super) fn ready(&self) -> Vec<(String, Next)> {
        let is_ready = |next: &Next| match next {
            Next::Run(_, stage) => stage.is_ready(),
            _ => *next != Next::Nothing,
        };
        let executions = self.0.lock().unwrap();
        executions
            .iter()
            .filter(|(_, next)| is_ready(next))
            .map(|(name, next)| (name.clone(), next.clone()))
            .collect()
    }

    /// The executions that have yet to look at their branch, or to start the runs that will.
    pub(super) fn unfetched(&self) -> BTreeSet<String> {
        let is_unfetched = |next: &Next| {
            matches!(next, Next::Reconcile(_) | Next::StartRuns(_) | Next::Run(_, Stage::Begin))
        };
        self.ready()
            .into_iter()
            .filter(|(_, next)| is_unfetched(next))
            .map(|(name, _)| name)
            .collect()
    }

    /// The names of all executions that were started.
    pub(super) fn names(&self) -> Vec<String> {
        self.0.lock().unwrap().keys().cloned().collect()
    }

    /// The runs that are at a stage.
    pub(super) fn at(&self, stage: &Stage) -> Vec<RunReference> {
        self.at_any(|other| other == stage)
    }

    /// The runs whose plan is about to be rendered.
    pub(super) fn planned(&self) -> Vec<RunReference> {
        self.at_any(|stage| matches!(stage, Stage::Planned(_)))
    }

    pub(super) fn is_at(&self, run: &RunReference, stage: &Stage) -> bool {
        self.at(stage).iter().any(|other| other.run == run.run)
    }

    fn at_any(&self, is_wanted: impl Fn(&Stage) -> bool) -> Vec<RunReference> {
        let run = |next: &Next| match next {
            Next::Run(run, stage) if is_wanted(stage) => Some((**run).clone()),
            _ => None,
        };
        self.0.lock().unwrap().values().filter_map(run).collect()
    }

    fn wake(&self, token: &str, error: Option<&str>) -> Result<(), ExecutionError> {
        let mut executions = self.0.lock().unwrap();
        let Some(Next::Run(_, stage @ Stage::WaitingForRun)) = executions.get_mut(token) else {
            return Err(ExecutionError::NotWaiting);
        };
        *stage = match error {
            None => Stage::Check,
            Some(error) => {
                Stage::Report(serde_json::from_value(error.to_lowercase().into()).unwrap(), None)
            }
        };
        Ok(())
    }
}

#[async_trait]
impl Executions for Machine {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        let first = if let Some(run) = input.get("run") {
            let stage = match run["mode"].as_str() {
                Some("plan") => Stage::Announce,
                Some("drift") => Stage::Fetch,
                _ => Stage::Begin,
            };
            Next::Run(serde_json::from_value(run.clone()).unwrap(), stage)
        } else if let Some(delivery) = input.get("delivery") {
            Next::Deliver(serde_json::from_value(delivery.clone()).unwrap())
        } else if let Some(id) = input.get("start_runs") {
            Next::StartRuns(id.clone())
        } else if let Some(request) = input.get("reconcile") {
            Next::Reconcile(request.clone())
        } else {
            panic!("the simulation has no execution for {input}")
        };
        self.0.lock().unwrap().entry(name.to_owned()).or_insert(first);
        Ok(())
    }
    async fn succeed(&self, token: &str) -> Result<(), ExecutionError> {
        self.wake(token, None)
    }
    async fn fail(&self, token: &str, error: &str) -> Result<(), ExecutionError> {
        self.wake(token, Some(error))
    }
}

#[async_trait]
impl Secrets for Machine {
    async fn read(&self, _name: &str) -> Result<Secret, SecretError> {
        Ok(Secret::new(SECRET))
    }
}
