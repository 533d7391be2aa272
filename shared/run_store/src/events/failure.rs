//! Remembers that an estate's event-triggered drift checks are failing, so that this is announced
//! once and their instances are still checked.
//!
//! The instances of a failed check are not added to later checks, because an instance that always
//! fails would hide the drift of all others. They get a separate check after the next successful
//! one.

use super::marks::{Failure, Marks};
use super::pacing::Targets;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::kind::RunKind;
use run_model::run::Run;
use run_model::status::Status;
use std::collections::BTreeSet;

/// The least time between two attempts to check the instances of failed drift checks again, in
/// seconds.
const RETRY_GAP: i64 = 60 * 60;

impl Marks {
    /// Called after a successful drift check. Clears the recorded failure if every affected
    /// instance has been read since. Otherwise queues a check of the unread ones, at most once an
    /// hour.
    pub fn recover(&mut self, now: i64) {
        let Some(failure) = &mut self.failure else { return };
        let unread: BTreeSet<String> = self
            .instances
            .iter()
            .filter(|(_, mark)| {
                mark.received <= failure.last && !mark.history.was_read_after(mark.received)
            })
            .map(|(address, _)| address.clone())
            .collect();
        if unread.is_empty() {
            self.failure = None;
        } else if failure.retried.is_none_or(|retried| now - retried >= RETRY_GAP) {
            failure.retried = Some(now);
            self.enqueue(Targets::Instances(unread));
        }
    }
}

/// Whether a run is a failed event-triggered check that is not followed by a check of the whole
/// estate.
fn is_final_failure(state: &Run) -> bool {
    state.kind() == RunKind::EventCheck
        && match state.status() {
            Status::Failed => state.request.options.targets.is_empty(),
            Status::Rejected | Status::TimedOut => true,
            _ => false,
        }
}

/// Records the run if it is a failed event-triggered check. Repeating it changes nothing.
pub async fn record_failure(states: &RunStates, state: &Run) -> Result<(), RunStateError> {
    if !is_final_failure(state) {
        return Ok(());
    }
    let note = |marks: &mut Option<Marks>| {
        let failure = marks.get_or_insert_default().failure.get_or_insert_with(|| Failure {
            first: state.id.clone(),
            last: state.progress.updated,
            retried: None,
        });
        failure.last = failure.last.max(state.progress.updated);
    };
    states.change_document(&keys::event_marks(&state.estate)?, note).await.map(drop)
}

/// Whether the estate's event-triggered checks started to fail with this run.
pub async fn is_first_failure(states: &RunStates, state: &Run) -> Result<bool, RunStateError> {
    if !is_final_failure(state) {
        return Ok(false);
    }
    let failure = Marks::read(states, &state.estate).await?.failure;
    Ok(failure.is_some_and(|failure| failure.first == state.id))
}
