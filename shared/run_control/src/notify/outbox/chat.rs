//! Sends the chat messages of a run that belongs to no rollout, such as a drift check or a destroy.

use super::message::{Body, Message};
use super::{Outbox, combined};
use crate::notify::Report;
use crate::notify::chat::{ChatMessage, event_of};
use crate::notify::notifier::{Notifier, NotifyError};
use crate::notify::sweep_report::SweepReport;
use async_trait::async_trait;
use futures::future::join_all;
use run_model::deployment::ChatTable;
use run_model::run::Run;
use std::collections::BTreeMap;

/// Sends the chat message about one run to every channel that subscribes to its estate and kind of
/// event.
pub(super) struct ChatNotifier {
    outbox: Outbox,
    state: Run,
    /// The channels, keyed by the name of the secret with their webhook URL. A channel that is
    /// configured several times thus gets one message.
    channels: BTreeMap<String, ChatTable>,
}

impl ChatNotifier {
    /// `None` if no channel receives anything about this run.
    pub(super) fn for_run(outbox: &Outbox, state: &Run) -> Option<ChatNotifier> {
        let event = event_of(state)?;
        let channels: BTreeMap<_, _> = outbox
            .hosts
            .deployment
            .notifications
            .chat
            .iter()
            .filter(|chat| chat.receives(state.estate.0.as_str(), event))
            .map(|chat| (chat.url_secret.clone(), chat.clone()))
            .collect();
        let outbox = outbox.clone();
        let state = state.clone();
        (!channels.is_empty()).then_some(ChatNotifier { outbox, state, channels })
    }

    async fn message(&self, report: &Report) -> Result<Option<ChatMessage>, NotifyError> {
        if !self.state.kind().is_check() {
            return Ok(Some(ChatMessage::for_run(report, &self.state)));
        }
        let transitions = self
            .outbox
            .states
            .drift_transitions(&self.state.estate, &self.state.id)
            .await
            .map_err(|error| NotifyError {
                to: "the chat channels".to_owned(),
                problem: error.to_string(),
            })?;
        Ok(ChatMessage::for_drift(report, &transitions.new, &transitions.resolved))
    }
}

#[async_trait]
impl Notifier for ChatNotifier {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        let Some(text) = self.message(report).await? else { return Ok(()) };
        let message = |chat: &ChatTable| Message {
            destination: chat.url_secret.clone(),
            created: self.outbox.hosts.clock.seconds(),
            body: Body::Chat { run: self.state.id.clone(), payload: text.payload(chat.service) },
        };
        let messages: Vec<Message> = self.channels.values().map(message).collect();
        let retry = self.outbox.retry_for(report.status);
        let sends = messages.iter().map(|message| self.outbox.send(message, retry));
        combined(join_all(sends).await).map_or(Ok(()), Err)
    }

    /// Sends nothing, because each drift check of a scan has reported its own findings.
    async fn notify_of_sweep(&self, _report: &SweepReport) -> Result<(), NotifyError> {
        Ok(())
    }
}
