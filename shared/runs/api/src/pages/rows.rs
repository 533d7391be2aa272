//! Turns runs into the rows of lists, with links to their repository's host.

use run_model::author::Author;
use run_model::codes::{BLOCKED, STOPPED};
use run_model::deployment::{DeployedEstate, Deployment, HostKind};
use run_model::reference::{EstateReference, Mode};
use run_model::source::Commit;
use run_model::status::Status;
use run_model::trigger::DriftTrigger;
use run_store::summary::{Operation, RunSummary};
use values::quote::percent_encoded;
use views::page::{Link, RunRow};
use views::product::{SHORT_TITLE, plain_line};
use views::run_report::Tone;

/// The characters of a commit hash that are shown.
const SHORT_HASH: usize = 7;

pub(super) fn run_row(
    deployment: &Deployment,
    estate: &EstateReference,
    run: &RunSummary,
) -> RunRow {
    let (status, tone) = status(run);
    let mut counts = run.counts().filter(|_| run.mode != Mode::Drift).unwrap_or_default();
    // The row highlights these separately.
    let destroys = std::mem::take(&mut counts.destroy);
    let is_whole = run.mode == Mode::Deploy && run.operation.is_none() && run.trigger.is_none();
    let is_ordered =
        is_whole && (run.waits_for_upstream || run.status == Status::WaitingForApproval);
    let rollout =
        run.commit.as_ref().filter(|_| is_ordered).map(|it| Link::rollout("Rollout", &it.sha));
    let title = run.title.as_ref().map(|title| plain_line(title.as_str(), SHORT_TITLE));
    RunRow {
        estate: estate.0.to_string(),
        run: run.run.to_string(),
        kind: kind(run),
        status,
        tone,
        changes: counts.line(),
        destroys,
        author: match &run.author {
            Author::Login(login) => login.clone(),
            author => short_name(author.principal().as_str()).to_owned(),
        },
        requested: run.requested,
        drifted_since_plan: false,
        source: run
            .commit
            .iter()
            .flat_map(|it| commit_links(deployment, it, Label::Short))
            .chain(title.map(|title| Link::text(&title)))
            .chain(rollout)
            .collect(),
    }
}

/// A principal without its account or issuer: `user/ada` for `arn:aws:iam::111122223333:user/ada`.
pub(super) fn short_name(principal: &str) -> &str {
    let name = match principal.starts_with("arn:") {
        true => principal.splitn(6, ':').nth(5),
        false => principal.split_once('#').map(|(_, subject)| subject),
    };
    name.unwrap_or(principal)
}

fn kind(run: &RunSummary) -> String {
    let operation = match run.operation {
        _ if run.trigger == Some(DriftTrigger::AutoRevert) => "automatic revert",
        Some(Operation::Target) if run.mode == Mode::Drift => "targeted drift check",
        None => return purpose(run).to_owned(),
        Some(Operation::Destroy) => "destroy",
        Some(Operation::Refresh) => "refresh",
        Some(Operation::Adopt) => "adopt",
        Some(Operation::Dismiss) => "dismiss",
        Some(Operation::Replace) => "replace",
        Some(Operation::Target) => "targeted",
    };
    match run.mode {
        Mode::Plan => format!("{operation}, plan only"),
        _ => operation.to_owned(),
    }
}

fn purpose(run: &RunSummary) -> &'static str {
    match run.mode {
        Mode::Plan if run.commit.as_ref().is_some_and(|it| it.pull_request.is_some()) => {
            "pull request"
        }
        Mode::Plan => "plan only",
        _ if run.is_rollback => "rollback",
        Mode::Deploy => "deploy",
        Mode::Apply => "apply",
        Mode::Drift => "drift check",
    }
}

fn status(run: &RunSummary) -> (String, Tone) {
    let labelled = |label: &str, tone| (label.to_owned(), tone);
    let tone = match run.status {
        Status::Told if run.mode == Mode::Drift => return labelled("drifted", Tone::Bad),
        Status::NothingToDo if run.mode == Mode::Drift => return labelled("no drift", Tone::Good),
        Status::Failed if run.code.as_deref() == Some(BLOCKED) => {
            return labelled("blocked", Tone::Bad);
        }
        Status::Failed if run.code.as_deref() == Some(STOPPED) => {
            return labelled("stopped", Tone::Bad);
        }
        _ if run.waits_for_upstream => return labelled("waiting for upstream", Tone::Neutral),
        Status::WaitingForApproval => Tone::Waiting,
        Status::Rejected | Status::TimedOut | Status::Failed => Tone::Bad,
        Status::Applied | Status::NothingToDo => Tone::Good,
        _ => Tone::Neutral,
    };
    (run.status.to_string(), tone)
}

/// The text of links to a commit and its pull request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Label {
    /// `1a2b3c4` and `#7`.
    Short,
    /// `Commit 1a2b3c4` and `Pull request #7`.
    Long,
}

/// The pages of a repository at its host.
struct RepositoryPages {
    home: String,
    host: HostKind,
}

impl RepositoryPages {
    /// `None` for a repository that exists only on this machine, and for one that the deployment does not list: a run's
    /// state could name any site.
    fn of(deployment: &Deployment, repository: &str) -> Option<RepositoryPages> {
        let table = deployment.repositories.get(repository)?;
        (!repository.starts_with("localhost/")).then(|| RepositoryPages {
            home: format!("https://{repository}"),
            host: table.host_kind(repository),
        })
    }

    fn url(&self, section: &str, name: &str) -> String {
        let separator = if self.host == HostKind::GitLab { "/-/" } else { "/" };
        format!("{}{separator}{section}/{name}", self.home)
    }
}

pub(super) fn commit_links(deployment: &Deployment, commit: &Commit, label: Label) -> Vec<Link> {
    let Some(pages) = RepositoryPages::of(deployment, &commit.repository) else {
        return Vec::new();
    };
    let link = |noun: &str, name: String, url: String| match label {
        Label::Short => Link::external(&name, &url),
        Label::Long => Link::external(&format!("{noun} {name}"), &url),
    };
    let hash = commit.sha.chars().take(SHORT_HASH).collect();
    let mut links = vec![link("Commit", hash, pages.url("commit", &percent_encoded(&commit.sha)))];
    if let Some(number) = commit.pull_request {
        let (noun, sign, section) = match pages.host {
            HostKind::GitHub => ("Pull request", '#', "pull"),
            HostKind::GitLab => ("Merge request", '!', "merge_requests"),
        };
        links.push(link(noun, format!("{sign}{number}"), pages.url(section, &number.to_string())));
    }
    links
}

/// Links to an estate's repository and branch.
pub(super) fn repository_links(deployment: &Deployment, estate: &DeployedEstate) -> Vec<Link> {
    let Some(repository) = &estate.repository else { return Vec::new() };
    let Some(pages) = RepositoryPages::of(deployment, repository) else { return Vec::new() };
    let branch: Vec<_> = estate.branch.split('/').map(percent_encoded).collect();
    vec![
        Link::external(repository, &pages.home),
        Link::external(&format!("Branch {}", estate.branch), &pages.url("tree", &branch.join("/"))),
    ]
}
