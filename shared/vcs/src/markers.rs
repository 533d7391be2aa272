//! The first lines by which our comments are recognised.
//!
//! A deployment adds its [`Signature`] to each marker.

pub mod upgrade;

/// The prefix of all our comments.
pub(crate) const OURS: &str = "<!-- plumbline ";
const END: &str = "-->";
const DEPLOYMENT: &str = "deployment=";
const NAME: &str = "name=";

/// The first line of the comment with the plans of all estates.
pub const PLANS: &str = "<!-- plumbline plans -->";
/// The first line of the second comment, for the runs after the merge.
pub const MERGED: &str = "<!-- plumbline merged -->";

/// A comment that starts with a marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MarkedComment {
    pub id: u64,
    pub body: String,
}

/// Identifies the deployment that has written a comment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    pub id: String,
    /// The name in its statuses, at the time of writing.
    pub name: Option<String>,
}

impl Signature {
    /// `None` for an unsigned comment.
    pub fn from_comment(comment: &str) -> Option<Signature> {
        let (fields, _) = comment.strip_prefix(OURS)?.split_once(END)?;
        let field = |key: &str| {
            fields.split(' ').find_map(|field| field.strip_prefix(key)).map(str::to_owned)
        };
        Some(Signature { id: field(DEPLOYMENT)?, name: field(NAME) })
    }

    /// The start of this deployment's comments with a marker. It does not depend on the name.
    pub fn prefix(&self, marker: &str) -> String {
        format!("{}{DEPLOYMENT}{} ", opening(marker), self.id)
    }

    /// The signed marker, and a line that shows readers the deployment's name if it has one.
    pub fn header(&self, marker: &str) -> String {
        let prefix = self.prefix(marker);
        match &self.name {
            Some(name) => format!("{prefix}{NAME}{name} {END}\nDeployment `{name}`\n"),
            None => format!("{prefix}{END}"),
        }
    }
}

fn opening(marker: &str) -> &str {
    marker.strip_suffix(END).unwrap_or(marker)
}

/// Whether a comment starts with this marker, with any signature or none.
pub fn has_marker(comment: &str, marker: &str) -> bool {
    comment.starts_with(opening(marker))
}

/// The first line of the reply to a comment.
pub fn reply_marker(comment: u64) -> String {
    format!("{OURS}reply={comment} -->")
}

/// Whether a comment is one of ours.
pub(crate) fn is_ours(comment: &str) -> bool {
    comment.starts_with(OURS)
}
