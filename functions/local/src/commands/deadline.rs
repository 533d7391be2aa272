//! `-deadline=DURATION`: the time limit for one invocation of a resumable apply.

use crate::flags::{Flags, UsageError};
use engine_model::durations::{advice_for_unknown_types, format};
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use handlers::apply::ApplyOutcome;
use jiff::SignedDuration;
use language::diagnostics::Diagnostic;
use std::time::Duration;

pub(super) const FLAG: &str = "deadline";

/// The exit code of an unfinished apply, which the same command resumes.
pub(super) const UNFINISHED_EXIT_CODE: u8 = 8;

/// The maximum number of provider calls that an error lists.
const LISTED: usize = 10;

/// Time for starting providers and for ending the invocation, on top of its longest call.
const OVERHEAD: Duration = Duration::from_secs(2 * 60);

/// Parses `-deadline`, measuring it from now.
///
/// # Errors
/// If the value is not a positive duration.
pub(super) fn parse(flags: &Flags, clock: &dyn Clock) -> Result<Option<Deadline>, UsageError> {
    let Some(text) = flags.value(FLAG) else { return Ok(None) };
    let invalid = || {
        UsageError::other(
            &format!("Invalid deadline {text:?}"),
            "Give -deadline a duration above zero, as in -deadline=90s or -deadline=14m.",
        )
    };
    let length = text.parse::<SignedDuration>().map_err(|_| invalid())?;
    let duration = Duration::try_from(length).ok().filter(|duration| !duration.is_zero());
    let end = clock.now().checked_add(length).map_err(|_| invalid())?;
    let threshold = Deadline::threshold_of(duration.ok_or_else(invalid)?);
    Ok(Some(Deadline { end, threshold }))
}

/// The error for provider calls that are expected to take longer than the whole deadline.
pub(super) fn too_short(outcome: &ApplyOutcome) -> Option<Diagnostic> {
    let calls = &outcome.long_calls;
    let longest = calls.first()?;
    let mut list: String = calls.iter().take(LISTED).map(|call| format!("\n  - {call}")).collect();
    if calls.len() > LISTED {
        list += &format!("\n  - and {} more", calls.len() - LISTED);
    }
    let longer = if longest.has_estimate() {
        format!("-deadline={}", format(longest.needs.saturating_add(OVERHEAD)))
    } else {
        "a longer -deadline".to_owned()
    };
    let so_far = if outcome.progress.is_fresh() {
        "Nothing was changed"
    } else {
        "What was applied so far is recorded"
    };
    let mut detail = format!(
        "These calls cannot finish before the deadline:{list}\n\n{so_far}, and the plan is still usable. Run the same command with {longer}, or without a deadline."
    );
    if let Some(advice) = advice_for_unknown_types(calls, "plumb.toml") {
        detail += &format!("\n\n{advice}");
    } else if longest.has_estimate() {
        let ty = &longest.ty;
        detail += &format!(
            " If you know that a type is faster, set its duration in plumb.toml:\n  [durations]\n  {ty} = \"DURATION\""
        );
    }
    Some(Diagnostic::error("The deadline is too short", detail))
}
