//! Recognizes the failures that may end by themselves.

use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use std::time::Duration;

/// A failure after which the same request may succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transient {
    /// What happened.
    pub cause: Cause,
    /// How long the server asks the client to wait.
    pub retry_after: Option<Duration>,
}

/// The kinds of transient failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The server refused the request because of its rate, so the request had no effect.
    Throttled,
    /// The server or a gateway failed. A write may have had its effect.
    ServerError,
    /// No complete response arrived. A write may have had its effect.
    NoResponse,
}

impl Transient {
    /// The connection failed, timed out or was interrupted.
    pub const NO_RESPONSE: Transient = Transient { cause: Cause::NoResponse, retry_after: None };

    /// The transient failure that a response reports, if any. `code` is the error code of an AWS
    /// service, some of which throttle with the status 400 or 503. `header` looks up a header by
    /// its lower-case name.
    pub fn from_response<'h>(
        status: u16,
        code: Option<&str>,
        header: impl Fn(&str) -> Option<&'h str>,
    ) -> Option<Transient> {
        let cause = if status == 429 || code.is_some_and(is_throttling) {
            Cause::Throttled
        } else if is_transient(status) {
            Cause::ServerError
        } else {
            return None;
        };
        // A date is compared with the server's own clock, because this machine's may differ.
        let now = || header("date").and_then(date).unwrap_or_else(|| Timestamp::now().as_second());
        let retry_after = header("retry-after").and_then(|value| retry_after(value, now()));
        Some(Transient { cause, retry_after })
    }
}

/// Whether the same request may succeed after a response with this status.
pub fn is_transient(status: u16) -> bool {
    matches!(status, 408 | 429 | 500 | 502..=599)
}

fn is_throttling(code: &str) -> bool {
    code.starts_with("Throttling")
        || matches!(
            code,
            "SlowDown" | "RequestLimitExceeded" | "ProvisionedThroughputExceededException"
        )
}

/// The pause that a `Retry-After` header asks for, as seconds or as a date. `now` is in seconds
/// since the epoch.
pub fn retry_after(value: &str, now: i64) -> Option<Duration> {
    let until_date = || Some(date(value)?.saturating_sub(now).max(0).unsigned_abs());
    value.trim().parse().ok().or_else(until_date).map(Duration::from_secs)
}

fn date(value: &str) -> Option<i64> {
    Some(DateTimeParser::new().parse_timestamp(value.trim()).ok()?.as_second())
}
