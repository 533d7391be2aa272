//! `-verdict-exitcode`: exit codes that say why a plan is refused.

use crate::failure::Failure;
use crate::flags::Flags;
use crate::session::Session;
use engine_model::verdict::RejectCode;

const NAME: &str = "verdict-exitcode";

/// The exit code for a rejected plan: the reason's own code if the flag was given, and 1 otherwise.
pub(super) fn for_rejection(flags: &Flags, code: Option<RejectCode>) -> u8 {
    if !flags.switch(NAME, false) {
        return 1;
    }
    match code {
        None => 1,
        Some(RejectCode::Stale) => 3,
        Some(RejectCode::Drifted) => 4,
        Some(RejectCode::Unauthentic) => 5,
        Some(RejectCode::Busy) => 6,
        Some(RejectCode::InDoubt) => 7,
        // 8 is taken: it means that an apply is unfinished.
        Some(RejectCode::Policy) => 9,
    }
}

/// Reports a command's result and returns its exit code, taking `-verdict-exitcode` into account.
pub(super) fn conclude(
    session: &Session,
    flags: &Flags,
    result: Result<u8, Failure>,
    command: &str,
) -> u8 {
    let refused = match &result {
        Err(Failure::Refused(code, _)) => Some(*code),
        _ => None,
    };
    let code = session.conclude(result, command);
    refused.map_or(code, |refused| for_rejection(flags, Some(refused)))
}
