//! Sends notifications to an SNS topic.

use super::Report;
use super::comment::subject;
use super::notifier::{Notifier, NotifyError};
use super::sweep_report::SweepReport;
use async_trait::async_trait;
use aws_sdk_sns::Client;
use aws_sdk_sns::error::DisplayErrorContext;
use backends::aws::retrying::log_failure;
use serde::Serialize;

/// SNS's limit for a subject.
const MAX_SUBJECT_LENGTH: usize = 99;

/// A topic that receives every run's report.
#[derive(Clone, Debug)]
pub struct Topic {
    client: Client,
    arn: String,
}

impl Topic {
    /// The topic with this ARN.
    pub fn of(sdk: &aws_config::SdkConfig, arn: impl Into<String>) -> Topic {
        Topic { client: Client::new(sdk), arn: arn.into() }
    }

    pub(super) async fn publish(
        &self,
        subject: &str,
        report: &impl Serialize,
    ) -> Result<(), NotifyError> {
        let failed = |problem: String| NotifyError { to: self.arn.clone(), problem };
        // SNS accepts only printable ASCII in a subject.
        let subject = subject.chars().filter(|c| matches!(c, ' '..='~')).take(MAX_SUBJECT_LENGTH);
        let message = serde_json::to_string(report).map_err(|error| failed(error.to_string()))?;
        let sent = self.client.publish().topic_arn(&self.arn).subject(subject.collect::<String>());
        let sent = sent.message(message).send().await;
        let sent = sent.inspect_err(|error| log_failure("sns:Publish", &self.arn, error));
        sent.map(drop).map_err(|error| failed(DisplayErrorContext(&error).to_string()))
    }
}

#[async_trait]
impl Notifier for Topic {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        self.publish(&subject(report, None), report).await
    }

    async fn notify_of_sweep(&self, report: &SweepReport) -> Result<(), NotifyError> {
        self.publish(&report.line(), report).await
    }
}
