//! `-accept-drift=ADDRESS[.attr]`: drift that the user accepts when applying a saved plan.

use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::session::Session;
use engine_model::waiver::Waiver;
use language::diagnostics::Diagnostic;
use values::remedy::PLUMB;

const FLAG: &str = "accept-drift";

/// Parses each `-accept-drift` into a waiver by the current user.
///
/// # Errors
/// If a value is not a valid address.
pub(super) fn parse(session: &Session, flags: &Flags) -> Result<Vec<Waiver>, Failure> {
    let mut waivers = Vec::new();
    for (_, text) in flags.all(&[FLAG]) {
        let waiver: Waiver = text.parse().map_err(|error| {
            Diagnostic::error(
                "Invalid -accept-drift address",
                format!("{error}. Give -accept-drift the address of a resource instance, optionally followed by the attribute path from the error message."),
            )
        })?;
        waivers.push(waiver.by(session.principal()));
    }
    Ok(waivers)
}

/// Refuses `-accept-drift` in a command that was not given a saved plan.
///
/// # Errors
/// If the flag is present.
pub(super) fn need_a_plan(flags: &Flags) -> Result<(), UsageError> {
    match flags.value(FLAG) {
        None => Ok(()),
        Some(_) => Err(UsageError::other(
            "The -accept-drift option requires a saved plan",
            format!(
                "The -accept-drift option accepts changes made after a plan was saved. A new plan already includes them. Remove the option, or give a plan saved with \"{PLUMB} plan -out=FILE\"."
            ),
        )),
    }
}
