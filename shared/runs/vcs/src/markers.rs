//! The first lines by which our comments are recognised.

/// The prefix of all our comments.
const OURS: &str = "<!-- plumbline ";

/// The first line of the comment with the plans of all estates.
pub const PLANS: &str = "<!-- plumbline plans -->";
/// The first line of the second comment, for the runs after the merge.
pub const MERGED: &str = "<!-- plumbline merged -->";

/// The first line of a comment about one estate, as earlier releases wrote them.
pub fn marker(estate: &str) -> String {
    // Two hyphens would end the HTML comment.
    format!("{OURS}estate={} -->", estate.replace("--", "- -"))
}

/// The first line of the reply to a comment.
pub fn reply_marker(comment: u64) -> String {
    format!("{OURS}reply={comment} -->")
}

/// Whether a comment is one of ours.
pub(crate) fn is_ours(comment: &str) -> bool {
    comment.starts_with(OURS)
}

/// The marker to look for among these comments. The comment of all estates takes the place of an estate's own.
pub(crate) fn current<'m, 'c>(
    marker: &'m str,
    mut comments: impl Iterator<Item = &'c str>,
) -> &'m str {
    let is_of_estate = marker.strip_prefix(OURS).is_some_and(|rest| rest.starts_with("estate="));
    if is_of_estate && comments.any(|comment| comment.starts_with(PLANS)) { PLANS } else { marker }
}
