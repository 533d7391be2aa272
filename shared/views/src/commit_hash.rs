//! Abbreviates the hash of a commit for display.

/// The first seven characters, which is what Git and its hosts show.
pub fn short_hash(hash: &str) -> String {
    format!("{hash:.7}")
}

/// A longer start of a commit's hash, for comments and chat messages, which outlive many commits.
pub fn lasting_hash(hash: &str) -> String {
    format!("{hash:.12}")
}
