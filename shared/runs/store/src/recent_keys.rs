//! The keys of the index of an estate's runs.

use engine::record::key::encode;
use records::{Key, StoreError};
use run_model::kind::RunKind;
use run_model::state::RunState;

/// The index folder. Its keys sort newest first.
pub(crate) const RECENT: &str = "recent";
/// A separate index for event-triggered drift checks, which sorts after the other runs. There can
/// be so many checks that they would hide the runs that recovery looks for.
pub(crate) const EVENT_CHECKS: &str = "recent/events";

/// A run's entry in the index. It is written once, and its key holds all its information.
pub(crate) fn recent(state: &RunState) -> Result<Key, StoreError> {
    let folder = if state.kind() == RunKind::EventCheck { EVENT_CHECKS } else { RECENT };
    let (estate, run) = (encode(state.estate.0.as_str()), encode(state.run.as_str()));
    Key::new(format!("{estate}/{folder}/{:019}-{run}", i64::MAX - state.requested))
}
