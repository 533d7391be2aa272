//! The recipients of a run's report.

use super::environment::FunctionEnvironment;
use super::repositories::RepositoryHosts;
use super::run_state::as_run;
use aws_config::SdkConfig;
use providers::https::Https;
use run_control::notify::{self as working, Delivery, Notifier, NotifyError, OutboxResponse};
use run_model::reference::Answer;
use run_model::state::RunState;
use run_step::error::StepError;
use std::sync::Arc;

/// All recipients of a run's report, with an error for each that cannot be reached. A drift check
/// has none.
pub async fn recipients(
    hosts: &RepositoryHosts,
    https: Arc<dyn Https>,
    sdk: &SdkConfig,
    state: &RunState,
) -> Vec<Result<Box<dyn Notifier>, NotifyError>> {
    working::recipients(&hosts.working(), https, sdk, &as_run(state)).await
}

/// The deployment's SNS topic and notification webhook, as far as they are configured.
pub async fn listeners(
    hosts: &RepositoryHosts,
    https: Arc<dyn Https>,
    sdk: &SdkConfig,
) -> Vec<Result<Box<dyn Notifier>, NotifyError>> {
    working::listeners(&hosts.working(), https, sdk).await
}

/// Sends the notifications of one invocation, and collects those that have to be retried later.
#[derive(Clone)]
pub struct Outbox(working::Outbox);

impl Outbox {
    /// Creates an outbox that sends notifications to the git hosts and chat channels in the
    /// deployment's settings.
    pub async fn open(
        environment: &FunctionEnvironment,
        hosts: &RepositoryHosts,
    ) -> Result<Outbox, StepError> {
        let environment = environment.working();
        let mut hosts = hosts.working();
        let states = environment.run_states().await?;
        // The released settings have no `combined_status`, so it comes from the deployment's file.
        for (name, stored) in &environment.deployment().await?.repositories {
            if let Some(repository) =
                Arc::make_mut(&mut hosts.deployment).repositories.get_mut(name)
            {
                repository.combined_status = stored.combined_status;
            }
        }
        Ok(Outbox(working::Outbox::new(hosts, states)))
    }

    /// All recipients of a run's report. Unlike [`recipients`], this includes the chat channels,
    /// and notifies the git host with retries.
    pub async fn recipients(
        &self,
        sdk: &SdkConfig,
        state: &RunState,
    ) -> Vec<Result<Box<dyn Notifier>, NotifyError>> {
        self.0.recipients(sdk, &as_run(state)).await
    }

    /// Sends stored messages. Returns their failures for the log, if there were any.
    pub async fn deliver(&self, delivery: &Delivery) -> Result<Option<NotifyError>, StepError> {
        self.0.deliver(delivery).await
    }

    /// The response of the invocation, with the messages that still have to be retried.
    pub fn response(&self, answer: Option<Answer>) -> OutboxResponse {
        self.0.response(answer)
    }
}
