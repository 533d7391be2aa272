//! The client of AWS Step Functions.

use super::{ExecutionError, Executions};
use async_trait::async_trait;
use aws_sdk_sfn::Client;
use aws_sdk_sfn::error::{DisplayErrorContext, ProvideErrorMetadata, SdkError};
use aws_sdk_sfn::operation::RequestId;
use retries::AwsFailure;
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

    fn failed<E>(&self, operation: &'static str, error: SdkError<E>) -> ExecutionError
    where
        E: ProvideErrorMetadata + StdError + Send + Sync + 'static,
    {
        let code = error.code();
        if let Some("TaskTimedOut" | "TaskDoesNotExist" | "InvalidToken") = code {
            return ExecutionError::NotWaiting;
        }
        let resource = Some(self.state_machine.as_str());
        AwsFailure { action: operation, resource, code, request_id: error.request_id() }.log();
        ExecutionError::Service { operation, problem: DisplayErrorContext(&error).to_string() }
    }
}

#[async_trait]
impl Executions for StepFunctions {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        let request = self.client.start_execution().state_machine_arn(&self.state_machine);
        match request.name(name).input(input.to_string()).send().await {
            Err(error) if error.code() == Some("ExecutionAlreadyExists") => Ok(()),
            answer => answer.map(drop).map_err(|error| self.failed("states:StartExecution", error)),
        }
    }

    async fn succeed(&self, task_token: &str) -> Result<(), ExecutionError> {
        let request = self.client.send_task_success().task_token(task_token).output("{}");
        let answer = request.send().await;
        answer.map(drop).map_err(|error| self.failed("states:SendTaskSuccess", error))
    }

    async fn fail(&self, task_token: &str, error: &str) -> Result<(), ExecutionError> {
        let request = self.client.send_task_failure().task_token(task_token).error(error);
        let answer = request.send().await;
        answer.map(drop).map_err(|error| self.failed("states:SendTaskFailure", error))
    }
}
