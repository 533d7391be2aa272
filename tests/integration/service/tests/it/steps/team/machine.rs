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
    Fetch,
    Check,
    Wait,
    WaitingForRun,
    PlanEarly,
    /// With the response of `plan`.
    RenderEarly(Value),
    Preview,
    Plan,
    /// With the response of `plan` or `preview`.
    Render(Value),
    WaitingForApproval,
    Validate,
    Apply,
    Report(Outcome, Option<String>),
    FollowUp,
}

/// The executions by name. The name is also the task token.
#[derive(Default)]
pub(super) struct Machine(Mutex<BTreeMap<String, Next>>);

impl Machine {
    pub(super) fn set(&self, name: &str, next: Next) {
        self.0.lock().unwrap().insert(name.to_owned(), next);
    }

    /// The outcome that a run is about to report, if it has one.
    pub(super) fn outcome(&self, name: &str) -> Option<Outcome> {
        match self.0.lock().unwrap().get(name) {
            Some(Next::Run(_, Stage::Report(outcome, _))) => Some(*outcome),
            _ => None,
        }
    }

    /// The executions that neither wait nor have ended.
    pub(super) fn ready(&self) -> Vec<(String, Next)> {
        let is_ready = |next: &Next| {
            !matches!(
                next,
                Next::Nothing | Next::Run(_, Stage::WaitingForRun | Stage::WaitingForApproval)
            )
        };
        let executions = self.0.lock().unwrap();
        executions
            .iter()
            .filter(|(_, next)| is_ready(next))
            .map(|(name, next)| (name.clone(), next.clone()))
            .collect()
    }

    /// The executions that have yet to fetch their commit, or to start the runs that will.
    pub(super) fn unfetched(&self) -> BTreeSet<String> {
        let is_unfetched = |next: &Next| {
            matches!(next, Next::Reconcile(_) | Next::StartRuns(_) | Next::Run(_, Stage::Fetch))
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
        let run = |next: &Next| match next {
            Next::Run(run, run_stage) if run_stage == stage => Some((**run).clone()),
            _ => None,
        };
        self.0.lock().unwrap().values().filter_map(run).collect()
    }

    fn wake(&self, token: &str, error: Option<&str>) -> Result<(), ExecutionError> {
        let mut executions = self.0.lock().unwrap();
        let Some(Next::Run(_, stage)) = executions.get_mut(token) else {
            return Err(ExecutionError::NotWaiting);
        };
        *stage = match (&*stage, error) {
            (Stage::WaitingForRun, None) => Stage::Check,
            (Stage::WaitingForApproval, None) => Stage::Validate,
            (
                Stage::WaitingForRun
                | Stage::WaitingForApproval
                | Stage::Report(Outcome::Waiting, _),
                Some(error),
            ) => Stage::Report(serde_json::from_value(error.to_lowercase().into()).unwrap(), None),
            _ => return Err(ExecutionError::NotWaiting),
        };
        Ok(())
    }
}

#[async_trait]
impl Executions for Machine {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        let first = if let Some(run) = input.get("run") {
            let stage = if run["mode"] == "apply" { Stage::Validate } else { Stage::Fetch };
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
