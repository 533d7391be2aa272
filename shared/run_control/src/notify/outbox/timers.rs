//! The executions that update a commit's status, comments and chat messages at a later time.
//!
//! A timer limits how long notifications are held back for slower estates. A refresh reads a large
//! tally once for all the runs that have reported within a period, because the requests would grow
//! with the square of the estates if each run read it.

use super::message::{Body, Message};
use super::pacing::{self, Pace};
use super::progress::Progress;
use super::{DeliveryInvocation, Outbox, Retry, Sender, locked, tally_notifier};
use crate::notify::notifier::NotifyError;
use engine_model::environment::identifiers::RunId;
use run_model::ids::derived_id;
use run_step::error::StepError;
use run_store::states::RunStateError;
use run_store::tally::{Note, Tally, TallyId};
use state_machine::executions::Executions;

/// How often, in seconds, a timer checks whether all runs have ended, so that it can fire early.
const TIMER_POLL: i64 = 60;
/// The seconds between two refreshes.
const REFRESH_PERIOD: i64 = 30;
/// Seconds by which the clocks of two functions may differ.
const SKEW: i64 = 2;

impl Sender<'_> {
    /// Requests a timer, so that the tally is checked again even if no other run reports.
    pub(super) fn want_timer(self, tally: &Tally) {
        if self.pace == Pace::Immediate || tally.has_timer() {
            return;
        }
        let number = tally.ended_timers();
        let repository = self.repository.map(str::to_owned);
        let due = self.outbox.hosts.clock.seconds() + pacing::batch_delay(tally);
        self.schedule(&tally.id, due, Body::Timer { tally: tally.id.clone(), number, repository });
    }

    /// Reads a tally, unless it is left to a refresh. The event of `progress` must be recorded.
    pub(super) async fn tally_for(
        self,
        progress: &Progress,
        id: &TallyId,
    ) -> Result<Option<Tally>, RunStateError> {
        if !progress.is_of_run || self.pace == Pace::Immediate {
            return self.states().tally(id).await.map(Some);
        }
        let tally = self.states().small_tally(id).await?;
        let period = (self.outbox.hosts.clock.seconds() + SKEW) / REFRESH_PERIOD;
        let due = (period + 1) * REFRESH_PERIOD;
        if tally.is_none() && !self.states().has_note(id, Note::RefreshStarted(due)).await? {
            let repository = self.repository.map(str::to_owned);
            self.schedule(id, due, Body::Refresh { tally: id.clone(), repository });
        }
        Ok(tally)
    }

    /// A refresh may replace a timer, because it requests that timer again.
    fn schedule(self, id: &TallyId, due: i64, body: Body) {
        let message = Message { destination: "the repository".to_owned(), created: due, body };
        locked(&self.outbox.timers).insert(id.clone(), message);
    }
}

impl Outbox {
    /// Starts the execution of a timer or a refresh. Repeating this starts nothing.
    pub(super) async fn start_timer(
        &self,
        timer: &Message,
        executions: &dyn Executions,
    ) -> Result<(), StepError> {
        let id = timer.store(&self.states).await.map_err(RunStateError::from)?;
        DeliveryInvocation::new(id, timer.created).start(executions).await?;
        let (tally, note) = match &timer.body {
            Body::Timer { tally, number, .. } => (tally, Note::TimerStarted(*number)),
            Body::Refresh { tally, .. } => (tally, Note::RefreshStarted(timer.created)),
            _ => return Ok(()),
        };
        Ok(self.states.add_note(tally, note).await?)
    }

    /// Does the work of a refresh that could not be started, because no other run may report again.
    pub(super) async fn refresh_now(&self, message: &Message) -> Result<(), NotifyError> {
        let Body::Refresh { tally, repository } = &message.body else { return Ok(()) };
        let progress = Progress::without_event(RunId::new(self.states.random()), tally.clone());
        let progress = Progress { repository: repository.clone(), ..progress };
        tally_notifier::publish(self, progress, None, Retry::NewExecution).await
    }

    /// Sends a commit's updates if a timer or a refresh is due. `None` for any other message.
    pub(super) async fn fire_timer(
        &self,
        id: &str,
        message: &Message,
    ) -> Result<Option<Result<(), NotifyError>>, StepError> {
        let (Body::Timer { tally, repository, .. } | Body::Refresh { tally, repository }) =
            &message.body
        else {
            return Ok(None);
        };
        let now = self.hosts.clock.seconds();
        let is_timer = matches!(message.body, Body::Timer { .. });
        // A refresh never fires early, because runs rely on it until its period ends.
        if now < message.created && !(is_timer && self.states.tally(tally).await?.has_ended()) {
            locked(&self.deferred).insert(id.to_owned(), message.created.min(now + TIMER_POLL));
            return Ok(Some(Ok(())));
        }
        if let Body::Timer { number, .. } = &message.body {
            // This comes before sending, so that a run that reports from now on starts a new timer.
            self.states.add_note(tally, Note::TimerEnded(*number)).await?;
        }
        let progress = Progress::without_event(derived_id(&[id]), tally.clone());
        let progress =
            Progress { repository: repository.clone(), is_overdue: is_timer, ..progress };
        Ok(Some(tally_notifier::publish(self, progress, None, Retry::ThisExecution).await))
    }
}
