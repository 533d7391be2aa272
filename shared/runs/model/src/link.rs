//! The address of a run.

use url::form_urlencoded::byte_serialize;

/// The address of a run: its page for a browser.
pub fn link(api: &str, estate: &str, run: &str) -> String {
    let estate: String = byte_serialize(estate.as_bytes()).collect();
    format!("{}/runs/{run}?estate={estate}", api.trim_end_matches('/'))
}
