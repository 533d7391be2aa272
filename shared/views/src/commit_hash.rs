//! Abbreviates the hash of a commit for display.

/// The first seven characters, which is what Git and its hosts show.
pub fn short_hash(hash: &str) -> String {
    format!("{hash:.7}")
}
