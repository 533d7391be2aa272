//! The interface for starting executions and sending callbacks.

#[cfg(feature = "step-functions")]
mod step_functions;

use async_trait::async_trait;
use serde_json::Value;

#[cfg(feature = "step-functions")]
pub use step_functions::StepFunctions;

/// A request to the state machine failed.
#[derive(Debug, thiserror::Error)]
pub enum ExecutionError {
    /// The execution is not waiting for this callback.
    #[error(
        "the run is not waiting for a decision right now: it was already decided, timed out, or \
         is being retried; check its status, and repeat the command if it is still waiting"
    )]
    NotWaiting,
    /// The service failed or refused.
    #[error("{operation} failed: {problem}")]
    Service {
        /// The name of the failed operation.
        operation: &'static str,
        /// The service's error.
        problem: String,
    },
}

/// Starts executions, and sends callbacks to those that wait.
#[async_trait]
pub trait Executions: Send + Sync {
    /// Starts an execution. If the name was used before, nothing starts, so a repeated request is
    /// harmless.
    ///
    /// # Errors
    /// If the service fails.
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError>;

    /// Resumes the execution that waits for this task token.
    ///
    /// # Errors
    /// If it is not waiting, or the service fails.
    async fn succeed(&self, task_token: &str) -> Result<(), ExecutionError>;

    /// Fails the task that waits for this token, with an error name from the definition.
    ///
    /// # Errors
    /// As [`Executions::succeed`].
    async fn fail(&self, task_token: &str, error: &str) -> Result<(), ExecutionError>;
}
