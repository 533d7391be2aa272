//! Authenticates and parses webhooks for pushes, pull requests and comments.

mod comment;
mod github;
mod gitlab;

pub use comment::{Command, CommandComment};
pub use github::GitHubWebhook;
pub use gitlab::GitLabWebhook;

use bytes::Bytes;
use run_model::reference::Mode;
use run_model::source::Commit;
use run_model::title::Title;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// A raw webhook request. Header names are in lower case.
#[derive(Clone, Copy, Debug)]
pub struct Delivery<'a> {
    pub headers: &'a BTreeMap<String, String>,
    /// Its exact body, which the signature covers.
    pub body: &'a Bytes,
}

/// An event that starts runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trigger {
    /// The commit to plan.
    pub commit: Commit,
    /// The changed files. `None` if the host does not list them all.
    pub files: Option<Vec<String>>,
    /// The login of the user who caused the event, or opened the pull request.
    pub login: String,
    /// The authors of the listed commits: their logins, or their email addresses if the host knows
    /// no login.
    pub authors: BTreeSet<String>,
    /// Whether to deploy or only to plan.
    pub mode: Mode,
    /// The previous head of the branch or pull request. With it, a force push back to an earlier
    /// commit is planned again.
    pub before: Option<String>,
    /// The title of the pull request or the commit, if the delivery has it.
    pub title: Option<Title>,
}

/// An authenticated delivery.
#[derive(Clone, Debug)]
pub enum Event {
    Runs(Trigger),
    Command(CommandComment),
    /// The delivery requests no action, for this reason.
    Nothing(&'static str),
}

/// A delivery cannot be authenticated or parsed.
#[derive(Debug, thiserror::Error)]
pub enum WebhookError {
    /// Authentication failed.
    #[error(
        "webhook authentication failed: {0}; the webhook's secret must match the repository's \
         webhook_secret in deployment.toml"
    )]
    Unauthentic(&'static str),
    /// The repository is not configured.
    #[error("the repository is not defined in deployment.toml")]
    Unknown,
    /// A header or the body is malformed.
    #[error("invalid webhook payload: {0}")]
    Malformed(String),
}

impl WebhookError {
    fn malformed(error: &serde_json::Error) -> WebhookError {
        // Only the position: the body is untrusted, so it is never quoted.
        WebhookError::Malformed(format!("line {}, column {}", error.line(), error.column()))
    }
}

/// A commit in a push event. All hosts use this format.
#[derive(Deserialize)]
struct PushedCommit {
    id: Option<String>,
    message: Option<String>,
    #[serde(default)]
    added: Vec<String>,
    #[serde(default)]
    modified: Vec<String>,
    #[serde(default)]
    removed: Vec<String>,
    #[serde(default)]
    author: Option<CommitAuthor>,
}

impl PushedCommit {
    fn file_count(&self) -> usize {
        self.added.len() + self.modified.len() + self.removed.len()
    }
}

#[derive(Deserialize)]
struct CommitAuthor {
    /// The login, if the host recognizes the email address.
    #[serde(default)]
    username: Option<String>,
    #[serde(default)]
    email: Option<String>,
}

fn authors(commits: &[PushedCommit]) -> BTreeSet<String> {
    let authors = commits.iter().filter_map(|commit| commit.author.as_ref());
    let is_named = |name: &&String| !name.is_empty();
    authors
        .filter_map(|author| {
            author.username.as_ref().filter(is_named).or(author.email.as_ref().filter(is_named))
        })
        .cloned()
        .collect()
}

/// The title of the commit `sha`, if it is listed.
fn title(commits: &[PushedCommit], sha: &str) -> Option<Title> {
    Title::from_message(
        commits.iter().find(|commit| commit.id.as_deref() == Some(sha))?.message.as_ref()?,
    )
}

fn files(commits: Vec<PushedCommit>) -> Vec<String> {
    commits
        .into_iter()
        .flat_map(|commit| [commit.added, commit.modified, commit.removed].concat())
        .collect()
}

/// Builds `HOST/PATH`, taking the host from the URL of the repository's web page.
fn repository_name(page: &str, usual_host: &str, path: &str) -> String {
    let address = page.split_once("://").map(|(_, rest)| rest);
    let host = address.and_then(|rest| rest.split('/').next()).unwrap_or(usual_host);
    format!("{host}/{path}")
}

/// The branch name in a full ref. `None` for tags and other refs.
fn branch(reference: &str) -> Option<String> {
    reference.strip_prefix("refs/heads/").map(str::to_owned)
}

/// Whether the hash is all zeros, as for a deleted branch.
fn is_nothing(sha: &str) -> bool {
    sha.bytes().all(|byte| byte == b'0')
}
