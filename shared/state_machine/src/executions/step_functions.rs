//! The client of AWS Step Functions.

use super::{ExecutionError, Executions};
use async_trait::async_trait;
use aws_sdk_sfn::Client;
use aws_sdk_sfn::error::{DisplayErrorContext, ProvideErrorMetadata, SdkError};
use serde_json::Value;
use std::error::Error as StdError;

/// AWS Step Functions.
#[derive(Clone, Debug)]
pub struct StepFunctions {
    client: Client,
    state_machine: String,
}

impl StepFunctions {
    /// A client for the state machine with this ARN.
    pub fn of(sdk: &aws_config::SdkConfig, state_machine: impl Into<String>) -> StepFunctions {
        StepFunctions { client: Client::new(sdk), state_machine: state_machine.into() }
    }
}

fn failed<E, R>(operation: &'static str, error: SdkError<E, R>) -> ExecutionError
where
    E: ProvideErrorMetadata + StdError + Send + Sync + 'static,
    R: std::fmt::Debug + Send + Sync + 'static,
{
    match error.code() {
        Some("TaskTimedOut" | "TaskDoesNotExist" | "InvalidToken") => ExecutionError::NotWaiting,
        _ => {
            let problem = DisplayErrorContext(&error).to_string();
            ExecutionError::Service { operation, problem }
        }
    }
}

#[async_trait]
impl Executions for StepFunctions {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        let request = self.client.start_execution().state_machine_arn(&self.state_machine);
        match request.name(name).input(input.to_string()).send().await {
            Err(error) if error.code() == Some("ExecutionAlreadyExists") => Ok(()),
            answer => answer.map(drop).map_err(|error| failed("states:StartExecution", error)),
        }
    }

    async fn succeed(&self, task_token: &str) -> Result<(), ExecutionError> {
        let request = self.client.send_task_success().task_token(task_token).output("{}");
        let answer = request.send().await;
        answer.map(drop).map_err(|error| failed("states:SendTaskSuccess", error))
    }

    async fn fail(&self, task_token: &str, error: &str) -> Result<(), ExecutionError> {
        let request = self.client.send_task_failure().task_token(task_token).error(error);
        let answer = request.send().await;
        answer.map(drop).map_err(|error| failed("states:SendTaskFailure", error))
    }
}
