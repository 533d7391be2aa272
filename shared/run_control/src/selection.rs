//! Selects the set of workers that continues a run.

use run_model::reference::RunReference;
use run_step::environment::function::FunctionEnvironment;
use serde::Serialize;

/// How much longer a state waits than its worker can run. A state that timed out first would invoke
/// the worker again while that still runs.
const MARGIN_SECONDS: u32 = 60;

/// A trusted step's response, with the fields that tell the state machine how to call the workers.
#[derive(Debug, Serialize)]
pub struct WithWorkers<T> {
    #[serde(flatten)]
    response: T,
    /// Sends the state machine to its protected states.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    protected: bool,
    /// The timeout of each state that calls a worker, in seconds. CloudFormation cannot add, and
    /// substitutes only text into the definition.
    #[serde(skip_serializing_if = "Option::is_none")]
    worker_timeout: Option<u32>,
}

impl<T> WithWorkers<T> {
    pub fn for_run(response: T, run: &RunReference, environment: &FunctionEnvironment) -> Self {
        let protected = environment.protected_estates().contains(&run.estate.0);
        let seconds = environment.worker_timeout_seconds();
        let worker_timeout = seconds.map(|seconds| u32::from(seconds) + MARGIN_SECONDS);
        WithWorkers { response, protected, worker_timeout }
    }

    /// For a response after which the state machine selects no workers.
    pub fn unselected(response: T) -> Self {
        WithWorkers { response, protected: false, worker_timeout: None }
    }
}
