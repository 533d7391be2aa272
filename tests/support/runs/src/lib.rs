//! What the tests of the service's crates share: a Git host in memory, and shortcuts through the
//! life of a run.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

pub mod fake_host;

use run_model::run::StoredRun;
use run_model::run::lifecycle::{self, Event};
use run_model::state::RunState;
use run_model::status::Status;

/// Changes a run as the event does. Its effect is not carried out.
pub fn apply_event(run: &mut StoredRun, event: &Event) {
    *run = lifecycle::handle(run.clone(), event).state;
}

/// Overwrites a run's status without the events that lead to it, as a worker could.
pub fn forge_status(run: &mut StoredRun, status: Status) {
    let mut stored = RunState::from(&*run);
    stored.status = status;
    *run = stored.into();
}
