//! Recognizes the rate limits of Git hosts.

use bytes::Bytes;
use http::header::RETRY_AFTER;
use http::{Response, StatusCode};

/// Whether a response reports a rate limit. GitHub also uses 403, and only the message identifies
/// some secondary limits.
pub fn is_rate_limited(response: &Response<Bytes>) -> bool {
    match response.status() {
        StatusCode::TOO_MANY_REQUESTS => true,
        StatusCode::FORBIDDEN => {
            response.headers().contains_key(RETRY_AFTER)
                || is_used_up(response)
                || String::from_utf8_lossy(response.body()).contains("rate limit")
        }
        _ => false,
    }
}

/// Whether GitHub's hourly limit has no requests left.
pub fn is_used_up(response: &Response<Bytes>) -> bool {
    response.headers().get("x-ratelimit-remaining").is_some_and(|left| left == "0")
}
