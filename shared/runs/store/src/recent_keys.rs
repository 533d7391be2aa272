//! The keys of the index of an estate's runs.

use crate::keys;
use records::{Key, StoreError};
use run_model::kind::RunKind;
use run_model::run::StoredRun;

/// A run's entry in the index. It is written once, and its key holds all its information. The keys
/// sort newest first.
///
/// Event-triggered drift checks have a separate index, which sorts after the other runs. There can
/// be so many checks that they would hide the runs that recovery looks for.
pub(crate) fn recent(state: &StoredRun) -> Result<Key, StoreError> {
    let request = state.unverified_request();
    let rank = format!("{:019}", i64::MAX - request.requested);
    match request.kind() {
        RunKind::EventCheck => keys::recent_event_check(&state.estate, &rank, &state.id),
        _ => keys::recent_run(&state.estate, &rank, &state.id),
    }
}
