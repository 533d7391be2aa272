//! Webhooks, whose only released command is to plan a pull request again.

use operations::aws::secrets::Secret;
use run_model::reference::Mode;
use run_model::source::Commit;
use std::collections::BTreeSet;
use vcs::webhook::{self as working, Command, CommandComment, Delivery, Event, WebhookError};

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
}

/// A comment that asks to plan a pull or merge request again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanAgain {
    /// The repository, with its host.
    pub repository: String,
    /// The pull or merge request.
    pub pull_request: u64,
    /// The comment's ID at its host.
    pub comment: u64,
    /// The login of its author.
    pub login: String,
}

/// The action that a delivery requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WebhookAction {
    /// Start runs.
    Runs(Trigger),
    /// Plan a pull request again.
    Again(PlanAgain),
    /// Do nothing, for this reason.
    Nothing(&'static str),
}

fn action(event: Event) -> WebhookAction {
    match event {
        Event::Runs(working::Trigger { commit, files, login, authors, mode, before, .. }) => {
            WebhookAction::Runs(Trigger { commit, files, login, authors, mode, before })
        }
        Event::Command(comment)
            if comment.is_open && comment.command == Command::Plan(Vec::new()) =>
        {
            let CommandComment { repository, pull_request, id: comment, login, .. } = comment;
            WebhookAction::Again(PlanAgain { repository, pull_request, comment, login })
        }
        Event::Command(_) => WebhookAction::Nothing("the comment does not ask for all plans"),
        Event::Nothing(reason) => WebhookAction::Nothing(reason),
    }
}

/// A GitHub delivery that has not been authenticated yet.
#[derive(Debug)]
pub struct GitHubWebhook<'a>(working::GitHubWebhook<'a>);

impl<'a> GitHubWebhook<'a> {
    /// Reads which repository a delivery claims to be from.
    pub fn read(delivery: Delivery<'a>) -> Result<GitHubWebhook<'a>, WebhookError> {
        working::GitHubWebhook::read(delivery).map(GitHubWebhook)
    }

    /// The repository, with its host.
    pub fn repository(&self) -> &str {
        self.0.repository()
    }

    /// Verifies the signature in constant time, and returns the requested action.
    pub fn verify(&self, secret: &Secret) -> Result<WebhookAction, WebhookError> {
        self.0.verify(secret).map(action)
    }
}

/// A GitLab delivery that has not been authenticated yet.
#[derive(Debug)]
pub struct GitLabWebhook<'a>(working::GitLabWebhook<'a>);

impl<'a> GitLabWebhook<'a> {
    /// Reads which repository a delivery claims to be from.
    pub fn read(delivery: Delivery<'a>) -> Result<GitLabWebhook<'a>, WebhookError> {
        working::GitLabWebhook::read(delivery).map(GitLabWebhook)
    }

    /// The repository, with its host.
    pub fn repository(&self) -> &str {
        self.0.repository()
    }

    /// Verifies the token in constant time, and returns the requested action.
    pub fn verify(&self, secret: &Secret) -> Result<WebhookAction, WebhookError> {
        self.0.verify(secret).map(action)
    }
}
