//! A repository host in memory, with pull requests, reviews, comments and statuses. [`github`] and
//! [`gitlab`] are its APIs.

mod github;
mod gitlab;
mod objects;
mod query;

use super::git::{Git, Person, position, sha};
use async_trait::async_trait;
use bytes::Bytes;
use engine_model::environment::clock::Clock;
use http::{Request, Response};
use objects::Blobs;
use providers::https::{Https, HttpsError};
use run_api::ApiRequest;
use run_model::deployment::HostKind;
use run_model::source::Commit;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};
use test_runs::fake_host::response;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Verdict {
    Approved,
    ChangesRequested,
    Dismissed,
}

pub(super) struct Review {
    pub(super) by: Person,
    pub(super) verdict: Verdict,
    pub(super) commit: usize,
    pub(super) submitted: i64,
}

#[derive(Clone, Copy)]
pub(super) struct Merge {
    /// The commit that the branch has moved to.
    pub(super) commit: usize,
    pub(super) time: i64,
    /// Until this time, the host lists no pull request for the merged commits.
    pub(super) linked: i64,
}

/// A pull request. Its number is its index in the host's list.
pub(super) struct PullRequest {
    pub(super) opener: Person,
    /// Oldest first.
    pub(super) commits: Vec<usize>,
    pub(super) reviews: Vec<Review>,
    pub(super) merge: Option<Merge>,
}

/// A comment by Plumbline. Its ID is its position.
pub(super) struct Comment {
    pub(super) pull_request: usize,
    pub(super) body: String,
    pub(super) updated: i64,
    /// The newest commit of the pull request that it has ever named.
    pub(super) newest_shown: Option<usize>,
}

/// A person's comment on a pull request.
#[derive(Clone, Debug)]
pub(super) struct Command {
    pub(super) pull_request: usize,
    pub(super) by: Person,
    pub(super) text: String,
    pub(super) written: i64,
}

/// The subject of a webhook.
#[derive(Clone, Debug)]
pub(super) enum Event {
    Push {
        pusher: Person,
        before: usize,
        after: usize,
    },
    /// A pull request was opened, or has got a commit.
    PullRequest(usize),
    /// GitHub's merge queue asks for the checks of a commit that is not on the branch yet.
    MergeGroup(usize),
    Comment(Command),
}

/// How the host responds to every request during a long outage.
#[derive(Clone, Copy, Debug)]
pub(super) enum Downtime {
    ServerError,
    RateLimit,
    /// The token has expired.
    BadCredentials,
    /// The token may no longer see the repository.
    NoAccess,
}

pub(super) struct Hosted {
    kind: HostKind,
    pub(super) git: Git,
    blobs: Blobs,
    pub(super) pull_requests: Vec<PullRequest>,
    pub(super) comments: Vec<Comment>,
    /// The commit and the context of each successful status that has not been checked yet.
    pub(super) green: Vec<(usize, String)>,
    /// Whether the latest state of each status is a success, by its hash and context.
    pub(super) statuses: BTreeMap<(String, String), bool>,
    /// Every status that was written, for the report of a failed seed.
    pub(super) status_log: Vec<String>,
    /// The commits that the merge queue has checked.
    pub(super) queued: BTreeSet<usize>,
    /// The times of the last minute's writes, if GitHub enforces its limit on them.
    pub(super) recent_writes: Option<Vec<i64>>,
    /// Whether GitHub redirects writes to the repository's ID.
    pub(super) is_renamed: bool,
    pub(super) requests: usize,
    /// The numbers of the requests that fail.
    pub(super) outage: Range<usize>,
    /// Requests fail if their path contains this.
    pub(super) failing: Option<&'static str>,
    pub(super) downtime: Option<Downtime>,
    /// The earlier head that the API reports while it lags behind the branch.
    pub(super) lagging_head: Option<usize>,
}

pub(super) struct Host {
    hosted: Mutex<Hosted>,
    clock: Arc<dyn Clock>,
}

pub(super) fn address(person: Person) -> String {
    format!("{person}@example.com")
}

/// The first line of a commit's message. No title is a part of another.
pub(super) fn title(commit: usize) -> String {
    format!("Edit {commit}.")
}

pub(super) fn repository(kind: HostKind) -> &'static str {
    match kind {
        HostKind::GitHub => "github.com/acme/infra",
        HostKind::GitLab => "gitlab.com/acme/infra",
        HostKind::Gitea => no_mock(),
    }
}

fn no_mock() -> ! {
    panic!("tests use the real server of this host")
}

fn number(text: &str) -> usize {
    text.parse().unwrap()
}

fn found(body: &Value) -> Response<Bytes> {
    response(200, &[], body)
}

fn status(code: u16) -> Response<Bytes> {
    response(code, &[], &json!({}))
}

impl Comment {
    /// Whether it is the one that shows the pull request's plans.
    pub(super) fn has_plans(&self) -> bool {
        ["plans", "estate="]
            .iter()
            .any(|kind| self.body.starts_with(&format!("<!-- plumbline {kind}")))
    }
}

impl PullRequest {
    pub(super) fn head(&self) -> usize {
        *self.commits.last().unwrap()
    }

    fn previous_head(&self) -> Option<usize> {
        self.commits.iter().rev().nth(1).copied()
    }
}

impl Host {
    pub(super) fn new(kind: HostKind, clock: Arc<dyn Clock>) -> Host {
        let (pull_requests, comments, green) = Default::default();
        let hosted = Hosted {
            kind,
            git: Git::new(),
            blobs: Blobs::default(),
            pull_requests,
            comments,
            green,
            statuses: BTreeMap::new(),
            status_log: Vec::new(),
            queued: BTreeSet::new(),
            recent_writes: None,
            is_renamed: false,
            requests: 0,
            outage: 0..0,
            failing: None,
            downtime: None,
            lagging_head: None,
        };
        Host { hosted: Mutex::new(hosted), clock }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Hosted> {
        self.hosted.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

impl Hosted {
    /// The webhook of an event that has just happened. `id` is unique to it.
    pub(super) fn webhook(&self, event: &Event, id: usize) -> ApiRequest {
        match self.kind {
            HostKind::GitHub => github::webhook(self, event, id),
            HostKind::GitLab => gitlab::webhook(self, event, id),
            HostKind::Gitea => no_mock(),
        }
    }

    /// The newest commit of its pull request that a comment names.
    pub(super) fn shown_in(&self, comment: &Comment) -> Option<usize> {
        self.pull_requests[comment.pull_request]
            .commits
            .iter()
            .copied()
            .filter(|commit| comment.body.contains(&sha(*commit)[..12]))
            .max()
    }

    /// The successful statuses on the page of a commit, or of its pull request.
    pub(super) fn shown_as_green(&self, commit: &Commit) -> Vec<String> {
        let sha = match (self.kind, commit.pull_request) {
            (HostKind::GitLab, Some(_)) => gitlab::merged_result(position(&commit.sha)),
            _ => commit.sha.clone(),
        };
        self.statuses
            .iter()
            .filter(|((commit, _), is_green)| *commit == sha && **is_green)
            .map(|((_, context), _)| context.clone())
            .collect()
    }

    fn lacks_commit_in(&self, url: &str) -> bool {
        let mut commits = url
            .split(|character: char| !character.is_ascii_hexdigit())
            .filter(|word| word.len() == 40 && *word == sha(position(word)));
        commits.any(|commit| position(commit) >= self.git.commits.len())
    }

    fn reported_head(&self) -> String {
        sha(self.lagging_head.unwrap_or(self.git.head))
    }

    fn message(&self, commit: usize) -> String {
        let co_author = self.git.commits[commit].co_author;
        let trailer =
            co_author.map(|person| format!("Co-authored-by: {person} <{}>", address(person)));
        format!("{}\n\n{}", title(commit), trailer.unwrap_or_default())
    }

    /// The pull request whose merge has created a commit, once the host has linked the two.
    fn pull_request_of(&self, commit: &str, now: i64) -> Option<usize> {
        let is_linked = |number: &usize| self.pull_requests[*number].merge.unwrap().linked <= now;
        self.git.commits[position(commit)].pull_request.filter(is_linked)
    }

    /// Plumbline's comments on a pull request, with their IDs.
    fn comments_on(&self, pull_request: usize) -> impl Iterator<Item = (usize, &Comment)> {
        self.comments
            .iter()
            .enumerate()
            .filter(move |(_, comment)| comment.pull_request == pull_request)
    }

    fn set_status(&mut self, commit: &str, context: &Value, sent: &Value) -> Response<Bytes> {
        let state = &sent["state"];
        let short = commit.trim_start_matches('0');
        self.status_log.push(format!("{short} {context} {state} {}", sent["description"]));
        let key = (commit.to_owned(), context.as_str().unwrap().to_owned());
        if state == "success" {
            self.green.push((position(commit), key.1.clone()));
        }
        self.statuses.insert(key, state == "success");
        status(201)
    }

    fn add_comment(&mut self, pull_request: usize, sent: &Value, now: i64) -> Response<Bytes> {
        let body = String::new();
        self.comments.push(Comment { pull_request, body, updated: now, newest_shown: None });
        self.edit_comment(self.comments.len() - 1, sent, now)
    }

    fn edit_comment(&mut self, id: usize, sent: &Value, now: i64) -> Response<Bytes> {
        let comment = &mut self.comments[id];
        comment.body = sent["body"].as_str().unwrap().to_owned();
        comment.updated = now;
        let shown = self.shown_in(&self.comments[id]);
        self.comments[id].newest_shown = self.comments[id].newest_shown.max(shown);
        found(&json!({"id": id}))
    }
}

#[async_trait]
impl Https for Host {
    async fn send(&self, request: Request<Bytes>, _: u64) -> Result<Response<Bytes>, HttpsError> {
        let mut hosted = self.lock();
        let now = self.clock.seconds();
        hosted.requests += 1;
        let fails = hosted.outage.contains(&hosted.requests)
            || hosted.failing.is_some_and(|part| request.uri().path().contains(part));
        Ok(match (hosted.downtime, hosted.kind) {
            (Some(Downtime::RateLimit), _) => response(429, &[("retry-after", "120")], &json!({})),
            (Some(Downtime::ServerError), _) => status(502),
            (Some(Downtime::BadCredentials), _) => status(401),
            (Some(Downtime::NoAccess), _) => status(404),
            _ if fails => status(502),
            _ if hosted.lacks_commit_in(&request.uri().to_string()) => status(404),
            (None, HostKind::GitHub) => github::respond(&mut hosted, &request, now),
            (None, HostKind::GitLab) => gitlab::respond(&mut hosted, &request, now),
            (None, HostKind::Gitea) => no_mock(),
        })
    }
}
