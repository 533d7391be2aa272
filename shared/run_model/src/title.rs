//! The line that describes a commit or a pull request to people.

use serde::{Deserialize, Serialize};
use std::fmt;
use views::product::plain_line;

/// The most characters that are kept.
const MAX_TITLE_LENGTH: usize = 120;
/// The prefixes of the messages that GitHub and GitLab give to merge commits. The next line of such
/// a message is the pull request's title.
const MERGE_SUBJECTS: [&str; 2] = ["Merge pull request #", "Merge branch '"];

/// A commit's subject or a pull request's title: one short line without invisible characters. Its
/// author chose the text, so it must still be escaped wherever it is shown.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "String")]
pub struct Title(String);

impl Title {
    /// The title in a commit's message, or in a pull request's title. `None` if there is no text.
    pub fn from_message(message: &str) -> Option<Title> {
        let mut lines = message.lines().map(str::trim).filter(|line| !line.is_empty());
        let subject = lines.next()?;
        // Gitea quotes the title in the subject: `Merge pull request 'TITLE' (#1) from A into B`.
        let quoted =
            subject.strip_prefix("Merge pull request '").and_then(|rest| rest.rsplit_once("' (#"));
        if let Some((title, _)) = quoted {
            return Some(title.to_owned().into());
        }
        let is_merge = MERGE_SUBJECTS.iter().any(|start| subject.starts_with(start));
        let title = if is_merge { lines.next().unwrap_or(subject) } else { subject };
        Some(title.to_owned().into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<String> for Title {
    fn from(text: String) -> Title {
        Title(plain_line(&text, MAX_TITLE_LENGTH))
    }
}

impl fmt::Display for Title {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
