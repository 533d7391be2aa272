//! `-deadline=DURATION`: how long one part of an apply may take.

use crate::flags::{Flags, UsageError};
use engine::Deadline;
use engine::durations::format;
use engine::environment::clock::Clock;
use jiff::SignedDuration;
use language::diagnostics::Diagnostic;
use operations::apply::ApplyOutcome;
use std::time::Duration;

pub(super) const FLAG: &str = "deadline";

/// The exit code that says: run the same command again.
pub(super) const TO_BE_CONTINUED: u8 = 8;

/// How many calls an error names.
const LISTED: usize = 10;

/// Time for starting providers and for ending the invocation, on top of its longest call.
const OVERHEAD: Duration = Duration::from_secs(2 * 60);

/// # Errors
/// Where the value is no duration, or none at all.
pub(super) fn parse(flags: &Flags, clock: &dyn Clock) -> Result<Option<Deadline>, UsageError> {
    let Some(text) = flags.value(FLAG) else { return Ok(None) };
    let invalid = || {
        UsageError::other(
            &format!("Invalid deadline {text:?}"),
            "Give -deadline a duration above zero, as in -deadline=90s or -deadline=14m.",
        )
    };
    let length = text.parse::<SignedDuration>().map_err(|_| invalid())?;
    let whole = Duration::try_from(length).ok().filter(|whole| !whole.is_zero());
    let end = clock.now().checked_add(length).map_err(|_| invalid())?;
    let threshold = Deadline::threshold_of(whole.ok_or_else(invalid)?);
    Ok(Some(Deadline { end, threshold }))
}

/// The error for calls that no invocation with this deadline can hold.
pub(super) fn too_short(outcome: &ApplyOutcome) -> Option<Diagnostic> {
    let calls = &outcome.long_calls;
    let longest = calls.first()?;
    let mut list: String = calls.iter().take(LISTED).map(|call| format!("\n  - {call}")).collect();
    if calls.len() > LISTED {
        list += &format!("\n  - and {} more", calls.len() - LISTED);
    }
    let (enough, ty) = (format(longest.needs.saturating_add(OVERHEAD)), &longest.ty);
    let so_far = match outcome.progress.is_fresh() {
        true => "Nothing was changed",
        false => "What was applied so far is recorded",
    };
    let detail = format!(
        "These calls cannot finish before the deadline, so they were not started:{list}\n\n{so_far}, and the plan is still usable. Run the same command with -deadline={enough}, or without a deadline. If you know that a type is faster, set its duration in plumb.toml:\n  [durations]\n  {ty} = \"DURATION\""
    );
    Some(Diagnostic::error("The deadline is too short", detail))
}
