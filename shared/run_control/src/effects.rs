//! Starts or wakes an execution of the state machine when a change of a run's status calls for it.

use run_model::run::lifecycle::{Effect, Stop};
use serde_json::json;
use state_machine::executions::{ExecutionError, Executions};

/// Calls the state machine, if there is an effect. An execution is named after its run, so it
/// starts only once.
pub async fn perform(
    executions: &dyn Executions,
    effect: Option<Effect>,
) -> Result<(), ExecutionError> {
    match effect {
        None => Ok(()),
        Some(Effect::Start(run)) => executions.start(run.run.as_str(), &json!({"run": run})).await,
        Some(Effect::Wake { task_token, stop }) => {
            unless_woken(executions.fail(&task_token, error_name(stop)).await)
        }
    }
}

/// The name by which the state machine's `Catch` rules know a stop.
fn error_name(stop: Stop) -> &'static str {
    match stop {
        Stop::Cancelled => "Cancelled",
        Stop::Superseded => "Superseded",
    }
}

/// Treats "the execution is not waiting" as success when waking an execution: another invocation
/// has already woken it.
pub(crate) fn unless_woken(woken: Result<(), ExecutionError>) -> Result<(), ExecutionError> {
    match woken {
        Err(ExecutionError::NotWaiting) => Ok(()),
        woken => woken,
    }
}
