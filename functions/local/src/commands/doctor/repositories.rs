//! Checks that each repository can be read, and what its token may do.

use super::findings::{Area, Findings};
use super::target::Target;
use crate::session::Session;
use backends::git;
use run_model::deployment::{HostKind, RepositoryTable};
use run_model::host_error::{HostErrorKind, RepositoryError};
use run_model::source::Commit;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use vcs::host::{AccessGap, RepositoryHost, RepositoryHosts};
use vcs::repository::{CommitState, RefKind};

/// The same as in `plumb serve`. Archives can be slow.
const TIMEOUT: Duration = Duration::from_secs(60);
const AREA: Area = Area::Repositories;
/// A hash that names no commit.
const NO_COMMIT: &str = "0000000000000000000000000000000000000000";

/// The head of each branch that can be read.
pub(super) type Heads = Vec<Commit>;

pub(super) fn hosts(session: &Session, target: &Target) -> RepositoryHosts {
    RepositoryHosts {
        app_tokens: vcs::host::AppTokens::default(),
        deployment: target.deployment.clone().into(),
        secrets: target.secrets.clone(),
        https: Arc::new(session.https(TIMEOUT)),
        clock: session.clock.clone(),
    }
}

pub(super) async fn check(
    hosts: &RepositoryHosts,
    target: &Target,
    findings: &mut Findings,
) -> Heads {
    let mut branches = BTreeMap::<&str, BTreeSet<&str>>::new();
    for estate in target.deployment.estates.values() {
        if let Some(repository) = &estate.repository {
            branches.entry(repository).or_default().insert(&estate.branch);
        }
    }
    let mut heads = Heads::new();
    for (name, branches) in branches {
        let Some(table) = target.deployment.repositories.get(name) else { continue };
        match (table.api.as_deref().and_then(|api| api.strip_prefix("file://")), &target.bucket) {
            (Some(folder), None) => {
                heads.extend(check_clone((name, Path::new(folder)), &branches, findings));
            }
            (Some(_), Some(_)) => findings.fail(
                AREA,
                format!("{name} is a local clone, which a stack cannot read."),
                "Name the repository on its host in deployment.toml, and remove api.",
            ),
            (None, _) => heads.extend(check_host(hosts, (name, table), &branches, findings).await),
        }
    }
    heads
}

fn head(repository: &str, branch: &str, sha: String) -> Commit {
    Commit { repository: repository.to_owned(), sha, branch: branch.to_owned(), pull_request: None }
}

fn check_clone(
    (name, folder): (&str, &Path),
    branches: &BTreeSet<&str>,
    findings: &mut Findings,
) -> Heads {
    let mut heads = Heads::new();
    for branch in branches {
        let subject = format!("The branch {branch} of {}", folder.display());
        let reference = format!("refs/heads/{branch}");
        match git::run(folder, &["show-ref", "--verify", "--hash", &reference]) {
            Ok(sha) => {
                findings.pass(AREA, format!("{subject} can be read."));
                heads.push(head(name, branch, sha));
            }
            Err(error) => {
                let fix = "Correct api or branch in deployment.toml, or make a first commit.";
                findings.fail(AREA, format!("{subject} cannot be read: {error}"), fix);
            }
        }
    }
    heads
}

async fn check_host(
    hosts: &RepositoryHosts,
    (name, table): (&str, &RepositoryTable),
    branches: &BTreeSet<&str>,
    findings: &mut Findings,
) -> Heads {
    if table.webhook_secret.is_none() {
        let message = format!("{name} has no webhook_secret, so its pushes start no runs.");
        findings.warn(AREA, message, "Set webhook_secret in deployment.toml and in the webhook.");
    }
    let host = match hosts.for_repository(name).await {
        Ok(host) => host,
        Err(RepositoryError::Secret(error)) => {
            let message = format!("{name} was not checked without the secret {}.", error.name);
            findings.skip(AREA, message, "See the result for that secret.");
            return Heads::new();
        }
        Err(error) => {
            findings.fail_with(AREA, &error, "Correct app in deployment.toml.");
            return Heads::new();
        }
    };
    let kind = table.host_kind(name);
    let mut heads = Heads::new();
    for branch in branches {
        match host.commit_at(RefKind::Branch, branch).await {
            Ok(sha) => {
                findings.pass(AREA, format!("The branch {branch} of {name} can be read."));
                heads.push(head(name, branch, sha));
            }
            Err(error) => findings.fail(
                AREA,
                format!("The branch {branch} of {name} cannot be read: {error}."),
                format!(
                    "Check the names and the kind of host in deployment.toml. {}",
                    permissions(kind)
                ),
            ),
        }
    }
    match heads.last().cloned() {
        Some(head) if table.token.is_some() || table.app.is_some() => {
            check_token(&*host, kind, head, findings).await;
            // Errors are ignored: these checks are only hints, and those above have already
            // reported an unreachable host.
            for branch in branches {
                let gaps = host.access_gaps(branch).await.unwrap_or_default();
                report_gaps(&format!("the branch {branch} of {name}"), gaps, findings);
            }
            report_gaps(name, hosts.app_gaps(name).await.unwrap_or_default(), findings);
        }
        Some(_) => findings.warn(
            AREA,
            format!("{name} has no token, so it gets no statuses or comments."),
            format!("Set token in deployment.toml. {}", permissions(kind)),
        ),
        None => {}
    }
    heads
}

async fn check_token(
    host: &dyn RepositoryHost,
    kind: HostKind,
    head: Commit,
    findings: &mut Findings,
) {
    let token = format!("The token of {}", head.repository);
    match host.pull_request_of(&head).await {
        Ok(_) => findings.pass(AREA, format!("{token} can read pull requests.")),
        Err(error) => {
            findings.fail(
                AREA,
                format!("{token} cannot read pull requests: {error}."),
                permissions(kind),
            );
        }
    }
    // Hosts check the permission before they look for the commit, so this request changes nothing.
    // For a commit that does not exist, GitHub returns 422, and the other hosts report it as
    // absent. GitHub's 404 means that the token's user may not push.
    let missing = Commit { sha: NO_COMMIT.to_owned(), ..head };
    let sent = host.set_status(&missing, "plumbline/doctor", CommitState::Success, "Check", None);
    match sent.await.as_ref().map_err(|error| (error, error.kind, kind)) {
        Ok(())
        | Err((_, HostErrorKind::Permanent, HostKind::GitHub))
        | Err((_, HostErrorKind::Absent, HostKind::GitLab | HostKind::Gitea)) => {
            findings.pass(AREA, format!("{token} can write commit statuses."));
        }
        Err((error, HostErrorKind::Forbidden | HostErrorKind::Absent, _)) => {
            findings.fail(
                AREA,
                format!("{token} cannot write commit statuses: {error}."),
                permissions(kind),
            );
        }
        Err((error, ..)) => {
            let message = format!("{token} was not checked for commit statuses: {error}.");
            findings.skip(AREA, message, "Run this command again later.");
        }
    }
}

fn report_gaps(subject: &str, gaps: Vec<AccessGap>, findings: &mut Findings) {
    for gap in gaps {
        match gap {
            AccessGap::ProtectedBranch => findings.warn(
                AREA,
                format!("The token's role may not merge to {subject}, so GitLab refuses its statuses there."),
                "Give the token the Maintainer role, or allow its user to merge to the branch.",
            ),
            AccessGap::IssueScope => findings.fail(
                AREA,
                format!("The token cannot comment on pull requests to {subject}."),
                permissions(HostKind::Gitea),
            ),
            AccessGap::AppEvent { event, permission, feature } => findings.warn(
                AREA,
                format!("The GitHub App of {subject} does not deliver the event {event}."),
                format!("For {feature}, let the app read {permission}, and subscribe to the event."),
            ),
        }
    }
}

fn permissions(kind: HostKind) -> &'static str {
    match kind {
        HostKind::GitHub => {
            "The token needs to read Contents, and to write Commit statuses and Pull requests."
        }
        HostKind::GitLab => {
            "The token needs the scope api and a role that may merge to the branch: by default, Maintainer."
        }
        HostKind::Gitea => {
            "The token needs the scopes write:repository and write:issue, and its user needs write access."
        }
    }
}
