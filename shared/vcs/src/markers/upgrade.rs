//! Recognises the comments of earlier releases.
//!
//! The first releases wrote one comment for each estate. Later ones wrote one comment for all
//! estates, with a bare marker. Both search only for their own markers, so they never edit a signed
//! comment.

use super::{PLANS, Signature, has_marker, opening};

/// The prefix of every estate's [`estate_marker`].
const ANY_ESTATE: &str = "<!-- plumbline estate=";
/// The most comments about single estates that are read from one pull request.
const MAX_ESTATES: usize = 200;

/// The first line of a comment about one estate.
pub fn estate_marker(estate: &str) -> String {
    // Two hyphens would end the HTML comment.
    format!("{ANY_ESTATE}{} -->", estate.replace("--", "- -"))
}

/// The first comment that starts with a marker, or all of them for [`ANY_ESTATE`]. The comment of
/// all estates takes the place of an estate's own. If a deployment has no comment of all estates
/// with its [prefix](Signature::prefix), the comments of earlier releases take that one's place.
pub(crate) fn select<T>(marker: &str, mut comments: Vec<T>, body: fn(&T) -> &str) -> Vec<T> {
    let is_signed = has_marker(marker, PLANS) && marker != PLANS;
    if is_signed && !comments.iter().any(|comment| body(comment).starts_with(marker)) {
        comments.retain(|comment| Signature::from_comment(body(comment)).is_none());
        return select(ANY_ESTATE, comments, body);
    }
    let is_replaced = marker.starts_with(ANY_ESTATE)
        && comments.iter().any(|comment| has_marker(body(comment), PLANS));
    let marker = if is_replaced { opening(PLANS) } else { marker };
    let most = if marker == ANY_ESTATE { MAX_ESTATES } else { 1 };
    comments.into_iter().filter(|comment| body(comment).starts_with(marker)).take(most).collect()
}
