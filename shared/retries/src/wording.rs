//! The parts of a message about a failed request.

use crate::transient::is_transient;
use std::error::Error;

/// Follows the description of a transient failure.
pub const ADVICE: &str = " (this may be temporary; try again later)";

/// [`ADVICE`] if the status is transient, and otherwise nothing.
pub fn advice(status: u16) -> &'static str {
    if is_transient(status) { ADVICE } else { "" }
}

/// Formats an error with its causes, because a client's outermost error says only that the request
/// failed.
pub fn causes(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    for cause in std::iter::successors(error.source(), |&cause| cause.source()) {
        let cause = cause.to_string();
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// The host and port of a URL. Its other parts may hold secrets.
pub fn server_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}
