//! Run IDs that are derived from their cause, so that a repeated event starts no second run.

use crate::reference::{EstateReference, Mode};
use crate::source::Commit;
use engine_model::environment::identifiers::RunId;
use sha2::{Digest, Sha256};

const RUN_ID_DIGITS: usize = 32;
/// As in Git. A shorter text is more likely a mistake, such as the estate `db` or pull request 42.
const MIN_PREFIX_LENGTH: usize = 4;

fn is_hexadecimal(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Whether a text has the form of a run's whole ID.
pub fn is_run_id(text: &str) -> bool {
    text.len() == RUN_ID_DIGITS && is_hexadecimal(text)
}

/// Whether a text can be the start of a run's ID, but not all of it.
pub fn is_run_prefix(text: &str) -> bool {
    (MIN_PREFIX_LENGTH..RUN_ID_DIGITS).contains(&text.len()) && is_hexadecimal(text)
}

/// Whether a text can be an abbreviated commit hash.
pub fn is_commit_prefix(text: &str) -> bool {
    (MIN_PREFIX_LENGTH..40).contains(&text.len()) && is_hexadecimal(text)
}

/// A deterministic ID, so that a repeated request or step does not start a second run.
pub fn derived_id(parts: &[&str]) -> RunId {
    let mut hash = Sha256::new();
    for part in parts {
        // Hash each part's length first, so that different lists never give the same bytes.
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    RunId::from_stored(hex::encode(&hash.finalize()[..16]))
}

/// The ID of the run that the deployment starts in the place of one that has ended.
pub fn repetition_of(run: &RunId) -> RunId {
    derived_id(&["again", run.as_str()])
}

/// The run ID for a commit. A repeated or replayed delivery gets the same one.
pub fn run_of(
    commit: &Commit,
    estate: &EstateReference,
    mode: Mode,
    before: Option<&str>,
) -> RunId {
    let mode = mode.to_string();
    let parts = [&*commit.repository, &*commit.sha, estate.0.as_str(), &*mode];
    let request = commit.pull_request.map(|number| number.to_string());
    derived_id(&parts.into_iter().chain(request.as_deref()).chain(before).collect::<Vec<_>>())
}
