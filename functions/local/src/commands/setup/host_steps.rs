//! The steps that connect a repository's host to a stack.

use super::files::{TOKEN_SECRET, WEBHOOK_SECRET};
use super::step::Step;
use run_model::deployment::HostKind;

/// The settings that one kind of host needs.
struct Host {
    name: &'static str,
    route: &'static str,
    token: &'static str,
    /// The end of the sentence about the webhook.
    webhook: &'static str,
}

impl Host {
    fn for_repository(repository: &str) -> Host {
        match HostKind::for_repository(repository) {
            HostKind::GitHub => Host {
                name: "GitHub",
                route: "github",
                token: "can read Contents, and write Commit statuses and Pull requests",
                webhook: "the content type application/json, and the events pushes, pull requests and issue comments (with a merge queue, also merge groups)",
            },
            HostKind::GitLab => Host {
                name: "GitLab",
                route: "gitlab",
                token: "has the scope api and a role that may merge to the branch",
                webhook: "and push, merge request and comment events",
            },
            HostKind::Gitea => Host {
                name: "Gitea",
                route: "gitea",
                token: "has the scopes write:repository and write:issue",
                webhook: "the content type application/json, and the events Push, Pull Request, Pull Request Synchronized and Pull Request Comment",
            },
        }
    }
}

/// The step that doctor's check of the repository needs.
pub(super) fn secrets(repository: &str) -> Step {
    let Host { name, token, .. } = Host::for_repository(repository);
    let title = format!(
        "Unless that is done, create a {name} token that {token}. In Secrets Manager, store it as {TOKEN_SECRET}, and a random text as {WEBHOOK_SECRET}. List their ARNs in the stack's TokenSecretArns and WebhookSecretArns."
    );
    Step::new(title, [])
}

pub(super) fn webhook(repository: &str) -> Step {
    let Host { name, route, webhook, .. } = Host::for_repository(repository);
    let title = format!(
        "In {name}, add a webhook to {repository} with the URL API/webhooks/{route}, where API is the stack's output Api. Give it the secret in {WEBHOOK_SECRET}, {webhook}."
    );
    Step::new(title, [])
}
