//! The keys of the index of an estate's runs.

use crate::keys;
use jiff::Timestamp;
use records::{Key, StoreError};
use run_model::kind::RunKind;
use run_model::run::StoredRun;

/// A run's entry in the index. It is written once, and its key holds all its information. The keys
/// sort newest first: a rank counts down the seconds of `created`, and then its milliseconds. A
/// stored rank may lack the milliseconds.
///
/// Event-triggered drift checks have a separate index, which sorts after the other runs. There can
/// be so many checks that they would hide the runs that recovery looks for.
pub(crate) fn recent(state: &StoredRun, created: Timestamp) -> Result<Key, StoreError> {
    let seconds = i64::MAX - created.as_second();
    let milliseconds = 999 - created.subsec_millisecond();
    let rank = format!("{seconds:019}{milliseconds:03}");
    match state.unverified_request().kind() {
        RunKind::EventCheck => keys::recent_event_check(&state.estate, &rank, &state.id),
        _ => keys::recent_run(&state.estate, &rank, &state.id),
    }
}
