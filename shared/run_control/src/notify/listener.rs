//! Sends reports as JSON to the deployment's SNS topic and notification webhook.

use super::Report;
use super::comment::subject;
use super::notifier::{Notifier, NotifyError};
use super::sns::Topic;
use super::sweep_report::SweepReport;
use super::webhook::{SignedWebhook, host};
use async_trait::async_trait;
use aws_config::SdkConfig;
use providers::https::Https;
use run_model::headline::headline;
use run_model::origin::Origin;
use run_model::trigger::DriftTrigger;
use serde::Serialize;
use std::sync::Arc;
use vcs::host::RepositoryHosts;

enum Destination {
    Topic(Topic),
    Webhook(SignedWebhook),
}

/// Sends reports to the topic or the webhook.
pub(super) struct Listener {
    destination: Destination,
    /// The trigger of the reported run, if that run is a drift check or an automatic revert of
    /// drift.
    trigger: Option<DriftTrigger>,
    /// The caution of its headline.
    caution: Option<String>,
}

/// The JSON that is sent about a run: its report, plus what triggered a drift-related run. The
/// trigger is not a field of [`Report`], because adding one would break outside code that
/// constructs that public struct.
#[derive(Serialize)]
struct RunMessage<'a> {
    #[serde(flatten)]
    report: &'a Report,
    #[serde(skip_serializing_if = "Option::is_none")]
    trigger: Option<DriftTrigger>,
}

impl Listener {
    /// Notifiers for the deployment's SNS topic and notification webhook, as far as they are
    /// configured. The webhook's item is an error if its signing secret cannot be read.
    pub(super) async fn all(
        hosts: &RepositoryHosts,
        https: Arc<dyn Https>,
        sdk: &SdkConfig,
        origin: Option<&Origin>,
    ) -> Vec<Result<Box<dyn Notifier>, NotifyError>> {
        let trigger = origin.and_then(|origin| origin.kind().drift_trigger());
        let caution = origin.and_then(|origin| headline(origin).caution);
        let boxed = |destination| {
            Box::new(Listener { destination, trigger, caution: caution.clone() })
                as Box<dyn Notifier>
        };
        let mut listeners = Vec::new();
        let notifications = &hosts.deployment.notifications;
        if let Some(arn) = &notifications.sns_topic {
            listeners.push(Ok(boxed(Destination::Topic(Topic::of(sdk, arn)))));
        }
        if let Some(webhook) = &notifications.webhook {
            let url = webhook.url.clone();
            listeners.push(match hosts.secrets.read(&webhook.secret).await {
                Ok(secret) => Ok(boxed(Destination::Webhook(SignedWebhook { https, url, secret }))),
                Err(error) => Err(NotifyError { to: host(&url), problem: error.to_string() }),
            });
        }
        listeners
    }
}

#[async_trait]
impl Notifier for Listener {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        let message = RunMessage { report, trigger: self.trigger };
        match &self.destination {
            Destination::Topic(topic) => {
                topic.publish(&subject(report, self.caution.as_deref()), &message).await
            }
            Destination::Webhook(webhook) => webhook.post(&message).await,
        }
    }

    async fn notify_of_sweep(&self, report: &SweepReport) -> Result<(), NotifyError> {
        match &self.destination {
            Destination::Topic(topic) => topic.notify_of_sweep(report).await,
            Destination::Webhook(webhook) => webhook.notify_of_sweep(report).await,
        }
    }
}
