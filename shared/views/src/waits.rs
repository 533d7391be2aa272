//! The message that is shown while a run waits for provider calls that have not returned.

use engine_model::environment::clock::moment;
use jiff::Timestamp;
use values::address::ResourceInstance;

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
