//! Selects the set of workers that continues a run.

use run_model::reference::RunReference;
use run_step::environment::function::FunctionEnvironment;
use serde::Serialize;

/// A trusted step's response, with the field that sends the state machine to its protected states.
#[derive(Debug, Serialize)]
pub struct WithWorkers<T> {
    #[serde(flatten)]
    response: T,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    protected: bool,
}

impl<T> WithWorkers<T> {
    pub fn for_run(response: T, run: &RunReference, environment: &FunctionEnvironment) -> Self {
        WithWorkers { response, protected: environment.protected_estates().contains(&run.estate.0) }
    }

    /// For a response after which the state machine selects no workers.
    pub fn unselected(response: T) -> Self {
        WithWorkers { response, protected: false }
    }
}
