//! Delivers commit statuses, comments and replies to the Git host, in order and with retries. Chat
//! messages get the same retries.
//!
//! The `report` Lambda function retries for a short time itself. If a run's last report still has
//! not arrived, it stores the message and returns a [`Delivery`], and the state machine invokes
//! `report` with it until the git host accepts. The `api` Lambda function holds no repository
//! token, so it stores its replies to comments the same way and starts an execution for each.
//!
//! The runs of one commit share a comment, a chat message and optionally a status. [`progress`]
//! derives them from the commit's tally (the record of how far each estate's run has come),
//! [`pacing`] decides when to send them, and [`lease`] lets one run send each.

mod announcement;
mod carried;
mod carried_notifier;
mod chat;
mod chat_webhook;
mod combined_status;
mod early_plan;
pub(super) mod expecting;
mod lease;
mod message;
mod pacing;
mod pending;
pub(super) mod presented;
pub(super) mod presented_plan;
mod progress;
pub(super) mod pull_request;
mod slot;
mod tally_notifier;
mod timers;
mod upgrade;

use super::Report;
use super::host_update::{StatusKind, StatusUpdate};
use super::notifier::{Notifier, NotifyError};
use super::recipients::{listeners, listeners_of_run, reported_commit};
use super::single_check::SingleCheckNotifier;
use super::sweep_report::SweepReport;
use crate::signature::signature;
use async_trait::async_trait;
use aws_config::SdkConfig;
use carried_notifier::CarriedNotifier;
use chat::ChatNotifier;
use engine_model::environment::clock::moment;
use futures::future::try_join_all;
use message::{Body, HostUpdate, Message};
use pacing::Pace;
use providers::https::Https;
use records::StoreError;
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::kind::RunKind;
use run_model::reference::{Answer, RunReference};
use run_model::run::Run;
use run_model::source::Commit;
use run_model::status::Status;
use run_model::trial::is_trial;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_store::states::{RunStateError, RunStates};
use run_store::tally::{EventKind, TallyId};
use serde::{Deserialize, Serialize};
use serde_json::json;
use slot::Position;
use state_machine::executions::{ExecutionError, Executions};
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tally_notifier::TallyNotifier;
use vcs::host::{RateLimitedHttps, RepositoryHost, RepositoryHosts};
use vcs::markers::Signature;
use vcs::webhook::CommandComment;

/// The total pause between retries in one invocation, in seconds, if the state machine can retry
/// afterwards.
const SHORT_WAIT: i64 = 3;
/// The most attempts to send a message within one Lambda invocation.
const ATTEMPTS: u32 = 5;
/// The shortest and the longest delay, in seconds, before the state machine retries a message. The
/// recipient may ask for a longer one.
const PAUSES: (i64, i64) = (10, 15 * 60);
/// The retry limits for messages to the Git host. `long_wait` is enough to outlast a rate limit
/// that resets after one minute.
const HOST_RETRIES: RetryConfig =
    RetryConfig { long_wait: 65, time_limit: Duration::from_secs(90), give_up_after: 6 * 60 * 60 };
/// The retry limits for chat messages. They are much shorter than those for git hosts, because
/// retries keep a drift check's execution running, and a drift scan cannot finish until all its
/// checks' executions have.
const CHAT_RETRIES: RetryConfig =
    RetryConfig { long_wait: 10, time_limit: Duration::from_secs(15), give_up_after: 15 * 60 };

/// The retry limits for one kind of recipient. The `time_limit` for git hosts and that for chat
/// must together fit into one Lambda invocation.
struct RetryConfig {
    /// The total pause between retries, in seconds, if no execution can retry the message later.
    long_wait: i64,
    /// The time for all attempts of one invocation.
    time_limit: Duration,
    /// Seconds after which the message is given up.
    give_up_after: i64,
}

impl Message {
    fn retries(&self) -> RetryConfig {
        match self.body {
            Body::Chat { .. } | Body::Announcement(_) => CHAT_RETRIES,
            _ => HOST_RETRIES,
        }
    }
}

/// Which execution retries a message if this invocation cannot deliver it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Retry {
    /// The execution that has invoked the `report` Lambda function. It is free to do so only after
    /// its run has ended.
    ThisExecution,
    NewExecution,
    Never,
}

/// Refers to a stored notification that has yet to be delivered, and says when to try.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delivery {
    /// The message's ID.
    pub id: String,
    /// When to send it (RFC 3339).
    pub at: String,
    /// The IDs of other undelivered messages of the same run, which are sent at the same time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<String>,
}

/// The payload that makes `report` send a stored message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeliveryInvocation {
    /// The message.
    pub delivery: Delivery,
    /// The ARN of the state machine. Without it, the request cannot start or wake executions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
}

impl DeliveryInvocation {
    fn new(id: String, at: i64) -> DeliveryInvocation {
        let delivery = Delivery { id, at: moment(at), others: Vec::new() };
        DeliveryInvocation { delivery, machine: None }
    }

    /// Starts the execution that sends the message. Repeating this starts nothing.
    pub async fn start(&self, executions: &dyn Executions) -> Result<(), ExecutionError> {
        executions.start(&self.delivery.id, &json!(self)).await
    }
}

/// The response of the `report` Lambda function to the state machine, including any notification
/// that has to be retried.
#[derive(Debug, Serialize)]
pub struct OutboxResponse {
    /// The response for the run, if the invocation was for one.
    #[serde(flatten)]
    pub answer: Option<Answer>,
    /// The message that is still to be sent. The state machine waits until it is due, then invokes
    /// `report` with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delivery: Option<Delivery>,
}

/// A message did not arrive.
#[derive(Debug, thiserror::Error)]
enum DeliveryError {
    #[error(transparent)]
    Repository(#[from] RepositoryError),
    #[error(transparent)]
    State(#[from] RunStateError),
    #[error("{problem}")]
    Chat { problem: String, is_transient: bool },
    #[error("it did not respond in time")]
    TimedOut,
}

impl From<HostError> for DeliveryError {
    fn from(error: HostError) -> DeliveryError {
        DeliveryError::Repository(error.into())
    }
}

impl From<StoreError> for DeliveryError {
    fn from(error: StoreError) -> DeliveryError {
        DeliveryError::State(error.into())
    }
}

impl DeliveryError {
    fn is_transient(&self) -> bool {
        match self {
            DeliveryError::Repository(error) => error.is_retryable(),
            DeliveryError::Chat { is_transient, .. } => *is_transient,
            DeliveryError::State(_) | DeliveryError::TimedOut => true,
        }
    }
}

/// Sends the notifications of one invocation of the `report` Lambda function, and collects those
/// that have to be retried later.
#[derive(Clone)]
pub struct Outbox {
    hosts: Arc<RepositoryHosts>,
    states: RunStates,
    /// The stored messages that the current execution will retry: the time when each is due, by
    /// message ID.
    deferred: Arc<Mutex<BTreeMap<String, i64>>>,
    /// The stored messages that a new execution has to retry, because the current one is still busy
    /// with its run: the time when each is due, by message ID.
    detached: Arc<Mutex<BTreeMap<String, i64>>>,
    /// The timers to start at the end of this invocation. Each makes sure that the notifications
    /// held back for one commit's runs are sent eventually.
    timers: Arc<Mutex<BTreeMap<TallyId, Message>>>,
    pace: Pace,
    /// The address that links to pages start with.
    pages: Option<String>,
}

/// The clients and settings for one attempt to send a message.
#[derive(Clone, Copy)]
struct Sender<'a> {
    outbox: &'a Outbox,
    https: &'a Arc<dyn Https>,
    pace: Pace,
    /// The repository of the run that has caused the message.
    repository: Option<&'a str>,
}

impl<'a> Sender<'a> {
    fn states(self) -> &'a RunStates {
        &self.outbox.states
    }

    async fn host(self, repository: &str) -> Result<Arc<dyn RepositoryHost>, RepositoryError> {
        self.outbox.hosts.through(self.https.clone(), repository).await
    }

    async fn signature(self) -> Result<Signature, RunStateError> {
        signature(self.states(), &self.outbox.hosts.deployment).await
    }
}

fn locked<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Outbox {
    /// Creates an outbox that sends notifications to the git hosts and chat channels in the
    /// deployment's settings.
    ///
    /// # Errors
    /// If the store of runs cannot be opened.
    pub async fn open(
        environment: &FunctionEnvironment,
        hosts: &RepositoryHosts,
    ) -> Result<Outbox, StepError> {
        Ok(Outbox::new(hosts.clone(), environment.run_states().await?))
    }

    /// Like [`Outbox::open`], with a store of runs that is already open.
    pub fn new(hosts: RepositoryHosts, states: RunStates) -> Outbox {
        Outbox {
            pages: hosts.deployment.page_address().map(str::to_owned),
            hosts: Arc::new(hosts),
            states,
            deferred: Arc::default(),
            detached: Arc::default(),
            timers: Arc::default(),
            pace: Pace::Immediate,
        }
    }

    /// Sets the base address for links to run pages to `api`, unless the deployment's settings
    /// already name an address for the pages.
    #[must_use]
    pub fn linking_to(self, api: Option<&str>) -> Outbox {
        Outbox { pages: self.pages.or(api.map(str::to_owned)), ..self }
    }

    /// Turns on batching, so that the runs of all estates for one commit share a few notifications.
    /// The caller must then call [`Outbox::record_order`] whenever a run is held or allowed to
    /// plan, and [`Outbox::start_executions`] at the end of each invocation.
    #[must_use]
    pub fn batching(self) -> Outbox {
        Outbox { pace: Pace::Batched, ..self }
    }

    /// Records that a run has to wait for other estates or may plan,
    /// and updates its commit's statuses and comments accordingly. Returns the notifications
    /// that failed.
    pub async fn record_order(
        &self,
        run: &RunReference,
        kind: EventKind,
    ) -> Result<Option<NotifyError>, StepError> {
        let state = self.states.recall_run(&run.estate, &run.run).await?;
        let progress = tally_notifier::progress(&state, kind);
        if progress.tallies.is_empty() {
            return Ok(None);
        }
        let pending = self.pending_status(&state).await?;
        Ok(tally_notifier::publish(self, progress, pending, Retry::NewExecution).await.err())
    }

    /// Starts a state machine execution for each timer that this invocation has requested, and for
    /// each failed message that the current execution cannot retry because its run is still in
    /// progress.
    pub async fn start_executions(&self, executions: &dyn Executions) -> Option<NotifyError> {
        let unscheduled = |error: StepError| NotifyError {
            to: "the repository or the chat channels".to_owned(),
            problem: format!("cannot schedule a later message: {error}"),
        };
        let mut results = Vec::new();
        let next_timer = || locked(&self.timers).pop_first();
        while let Some((_, timer)) = next_timer() {
            if let Err(error) = self.start_timer(&timer, executions).await {
                results.push(Err(unscheduled(error)));
                results.push(Box::pin(self.refresh_now(&timer)).await);
            }
        }
        let detached = take(&mut *locked(&self.detached));
        for (id, at) in detached {
            let started = DeliveryInvocation::new(id, at).start(executions).await;
            results.push(started.map_err(|error| unscheduled(error.into())));
        }
        combined(results)
    }

    /// All recipients of a run's report. Unlike [`recipients`](super::recipients), this includes
    /// the chat channels, and notifies the git host through this outbox, with retries.
    pub async fn recipients(
        &self,
        sdk: &SdkConfig,
        state: &Run,
    ) -> Vec<Result<Box<dyn Notifier>, NotifyError>> {
        let mut recipients: Vec<Result<Box<dyn Notifier>, NotifyError>> = Vec::new();
        if is_trial(&state.estate.0) {
            return recipients;
        }
        if TallyId::all_of(&state.request).is_empty() {
            if reported_commit(&self.hosts, state).is_some() {
                let kind = StatusKind::for_run(state);
                let outbox = self.clone();
                let position = Position::from_run(state);
                recipients.push(Ok(Box::new(StatusNotifier { outbox, position, kind })));
            }
            if let Some(chats) = ChatNotifier::for_run(self, state) {
                recipients.push(Ok(Box::new(chats)));
            }
        } else {
            recipients
                .push(Ok(Box::new(TallyNotifier { outbox: self.clone(), state: state.clone() })));
        }
        if let Some(carried) = CarriedNotifier::for_run(self, state) {
            recipients.push(Ok(Box::new(carried)));
        }
        let https = self.hosts.https.clone();
        // A drift check outside a scheduled scan reports its findings to SNS and the webhook
        // itself. The next scan would not report them, because by then they are no longer new.
        if state.kind().is_check() && state.kind() != RunKind::ScheduledCheck {
            let wrap = |listener| SingleCheckNotifier::boxed(listener, &self.states, state);
            let listeners = listeners(&self.hosts, https, sdk).await;
            recipients.extend(listeners.into_iter().map(|listener| listener.map(wrap)));
        } else {
            recipients.extend(listeners_of_run(&self.hosts, https, sdk, state).await);
        }
        recipients
    }

    /// Sends stored messages. Returns their failures for the log, if there were any.
    ///
    /// # Errors
    /// If a message cannot be read, or a repository's host has been failing for too long.
    pub async fn deliver(&self, delivery: &Delivery) -> Result<Option<NotifyError>, StepError> {
        let ids = std::iter::once(&delivery.id).chain(&delivery.others);
        Ok(combined(try_join_all(ids.map(|id| self.send_stored(id))).await?))
    }

    /// The response of the invocation, with the messages that still have to be retried. If there
    /// are several, all are retried when the last one is due.
    pub fn response(&self, answer: Option<Answer>) -> OutboxResponse {
        let deferred = locked(&self.deferred);
        let mut ids = deferred.keys().cloned();
        let due = ids.next().zip(deferred.values().max());
        let delivery = due.map(|(id, at)| Delivery { id, at: moment(*at), others: ids.collect() });
        OutboxResponse { answer, delivery }
    }

    fn has_combined_status(&self, repository: &str) -> bool {
        self.hosts
            .deployment
            .repositories
            .get(repository)
            .is_some_and(|table| table.combined_status)
    }

    /// The address of the page with all runs of a commit.
    fn rollout_link(&self, commit: &Commit) -> Option<String> {
        Some(format!("{}/rollouts/{}", self.pages.as_ref()?.trim_end_matches('/'), commit.sha))
    }

    /// Chooses who retries a message that cannot be delivered now. The run's own execution can do
    /// so only if the run has ended. Otherwise a new execution does, if this outbox can start one.
    fn retry_for(&self, status: Status) -> Retry {
        match self.pace {
            _ if status.is_final() => Retry::ThisExecution,
            Pace::Immediate => Retry::Never,
            Pace::Batched | Pace::Overdue => Retry::NewExecution,
        }
    }

    async fn send(&self, message: &Message, retry: Retry) -> Result<(), NotifyError> {
        let wait = if retry == Retry::Never { message.retries().long_wait } else { SHORT_WAIT };
        let Err((error, pause)) = self.try_to_send(message, wait).await else { return Ok(()) };
        Err(match retry {
            Retry::ThisExecution => self.defer(&self.deferred, message, error, pause).await,
            Retry::NewExecution => self.defer(&self.detached, message, error, pause).await,
            Retry::Never => failure(message, error.to_string()),
        })
    }

    async fn send_stored(&self, id: &str) -> Result<Result<(), NotifyError>, StepError> {
        let message = Message::load(&self.states, id).await?;
        if let Some(sent) = self.fire_timer(id, &message).await? {
            return Ok(sent);
        }
        let Err((error, pause)) = self.try_to_send(&message, SHORT_WAIT).await else {
            return Ok(Ok(()));
        };
        if self.hosts.clock.seconds() - message.created <= message.retries().give_up_after {
            return Ok(Err(self.defer(&self.deferred, &message, error, pause).await));
        }
        let problem = format!("{error}; giving up");
        if matches!(message.body, Body::Chat { .. } | Body::Announcement(_)) {
            return Ok(Err(failure(&message, problem)));
        }
        // Fail the execution, because a required status check may stay pending without this
        // message.
        let host = message.destination;
        let problem = format!("was not updated: {problem}");
        Err(RepositoryError::from(HostError { host, problem, kind: HostErrorKind::Permanent })
            .into())
    }

    /// Sends a message, retrying transient failures with pauses of at most `wait` seconds in total.
    /// An error comes with the number of seconds that the recipient has asked to wait because of
    /// its rate limit.
    async fn try_to_send(
        &self,
        message: &Message,
        mut wait: i64,
    ) -> Result<(), (DeliveryError, i64)> {
        let hosts = &*self.hosts;
        let https = Arc::new(RateLimitedHttps::new(hosts.https.clone(), hosts.clock.clone(), 0));
        let client: Arc<dyn Https> = https.clone();
        let progress = match &message.body {
            Body::Progress { progress, .. } | Body::Announcement(progress) => Some(progress),
            _ => None,
        };
        let sender = Sender {
            outbox: self,
            https: &client,
            pace: if progress.is_some_and(|progress| progress.is_overdue) {
                Pace::Overdue
            } else {
                self.pace
            },
            repository: progress.and_then(|progress| progress.repository.as_deref()),
        };
        let attempts = async {
            let mut attempt = 0;
            loop {
                let sent = Box::pin(message.send(sender)).await;
                let Err(error) = sent else { return Ok(()) };
                let pause = https.pause().max(1 << attempt);
                attempt += 1;
                if !error.is_transient() || attempt == ATTEMPTS || pause > wait {
                    return Err(error);
                }
                wait -= pause;
                hosts.clock.sleep(Duration::from_secs(pause.unsigned_abs())).await;
            }
        };
        let sent = tokio::time::timeout(message.retries().time_limit, attempts).await;
        sent.unwrap_or(Err(DeliveryError::TimedOut)).map_err(|error| (error, https.pause()))
    }

    /// Hands a message to the state machine for a later retry, if its failure is transient. The
    /// pauses grow with the message's age.
    async fn defer(
        &self,
        queue: &Mutex<BTreeMap<String, i64>>,
        message: &Message,
        error: DeliveryError,
        pause: i64,
    ) -> NotifyError {
        if !error.is_transient() {
            return failure(message, error.to_string());
        }
        let now = self.hosts.clock.seconds();
        let at = now + (now - message.created).clamp(PAUSES.0, PAUSES.1).max(pause);
        match message.store(&self.states).await {
            Ok(id) => {
                locked(queue).insert(id, at);
                failure(message, format!("{error}; retrying at {}", moment(at)))
            }
            Err(store) => {
                failure(message, format!("{error}; cannot store it for a retry: {store}"))
            }
        }
    }
}

fn failure(message: &Message, problem: String) -> NotifyError {
    NotifyError { to: message.destination.clone(), problem }
}

/// Combines all failures into one.
fn combined(results: Vec<Result<(), NotifyError>>) -> Option<NotifyError> {
    results.into_iter().filter_map(Result::err).reduce(|first, next| NotifyError {
        problem: format!("{}; {next}", first.problem),
        ..first
    })
}

/// Stores a reply to a pull request comment, to be posted later. To post it, the caller must start
/// an execution of the state machine with the result as its input.
pub async fn store_reply(
    states: &RunStates,
    repository: &str,
    (pull_request, comment): (u64, u64),
    text: String,
) -> Result<DeliveryInvocation, RunStateError> {
    let created = states.clock().seconds();
    let body = Body::Reply { pull_request, comment, text };
    let id = Message { destination: repository.to_owned(), created, body }.store(states).await?;
    Ok(DeliveryInvocation::new(id, created))
}

/// Like [`store_reply`], for the request to sign the unsigned comments of a command's pull request.
pub async fn store_adoption(
    states: &RunStates,
    command: &CommandComment,
) -> Result<DeliveryInvocation, RunStateError> {
    let body = Body::Adoption { pull_request: command.pull_request, comment: command.id };
    let destination = command.repository.clone();
    let created = states.clock().seconds();
    Ok(DeliveryInvocation::new(
        Message { destination, created, body }.store(states).await?,
        created,
    ))
}

/// Sets the commit status of a standalone run, such as a plan that a person submitted or a destroy.
/// Such a run is not part of the comment or the status that all estates of a commit share.
struct StatusNotifier {
    outbox: Outbox,
    position: Position,
    kind: StatusKind,
}

#[async_trait]
impl Notifier for StatusNotifier {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        let status = StatusUpdate::from_report(report, self.kind);
        let Some((commit, status)) = report.commit.clone().zip(status) else { return Ok(()) };
        let update = HostUpdate { commit, status, comment: None };
        let message = Message {
            destination: update.commit.repository.clone(),
            created: self.outbox.hosts.clock.seconds(),
            body: Body::Run { position: self.position.clone(), update: Box::new(update) },
        };
        self.outbox.send(&message, self.outbox.retry_for(report.status)).await
    }

    async fn notify_of_sweep(&self, _report: &SweepReport) -> Result<(), NotifyError> {
        Ok(())
    }
}
