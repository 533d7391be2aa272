//! The first lines by which our comments are recognised.

/// The prefix of all our comments.
const OURS: &str = "<!-- plumbline ";

/// The first line of the comment with the plans of all estates.
pub const PLANS: &str = "<!-- plumbline plans -->";
/// The first line of the second comment, for the runs after the merge.
pub const MERGED: &str = "<!-- plumbline merged -->";

/// The prefix of every estate's [`marker`].
pub const ANY_ESTATE: &str = "<!-- plumbline estate=";
/// The most comments about single estates that are read from one pull request.
const MOST_ESTATES: usize = 200;

/// The first line of a comment about one estate, as earlier releases wrote them.
pub fn marker(estate: &str) -> String {
    // Two hyphens would end the HTML comment.
    format!("{ANY_ESTATE}{} -->", estate.replace("--", "- -"))
}

/// The first line of the reply to a comment.
pub fn reply_marker(comment: u64) -> String {
    format!("{OURS}reply={comment} -->")
}

/// Whether a comment is one of ours.
pub(crate) fn is_ours(comment: &str) -> bool {
    comment.starts_with(OURS)
}

/// The first comment that starts with a marker, or all of them for [`ANY_ESTATE`]. The comment of
/// all estates takes the place of an estate's own.
pub(crate) fn select<T>(marker: &str, comments: Vec<T>, body: fn(&T) -> &str) -> Vec<T> {
    let is_replaced =
        marker.starts_with(ANY_ESTATE) && comments.iter().any(|it| body(it).starts_with(PLANS));
    let marker = if is_replaced { PLANS } else { marker };
    let most = if marker == ANY_ESTATE { MOST_ESTATES } else { 1 };
    comments.into_iter().filter(|it| body(it).starts_with(marker)).take(most).collect()
}
