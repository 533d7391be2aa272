//! The messages that are shown while an apply waits for unanswered calls or for another apply.

use engine_model::environment::clock::moment;
use jiff::Timestamp;
use values::address::{ResourceInstance, shown};

/// Names the instances, and the time at which the wait ends.
pub(crate) fn waiting(addresses: &[ResourceInstance], until: Timestamp) -> String {
    let names: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    // Round up to a whole second.
    let until = moment(until.as_second() + i64::from(until.subsec_nanosecond() > 0));
    format!(
        "{}: An earlier change was interrupted and may still take effect. Waiting until {until}...",
        names.join(", ")
    )
}

/// The line for a change, or a whole apply, that waits for another apply.
pub(crate) fn waiting_for_turn(address: Option<&ResourceInstance>, reason: &str) -> String {
    let subject = address.map(|address| format!("{}: ", shown(address))).unwrap_or_default();
    format!("{subject}Waiting, because {reason}...")
}
