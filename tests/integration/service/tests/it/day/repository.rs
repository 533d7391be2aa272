//! A repository with many pull requests, as GitHub's API and webhooks show it.

use crate::api::webhooks::{delivery, signature};
use bytes::Bytes;
use http::Response;
use modules::bundle::BundleFiles;
use run_api::ApiRequest;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use test_runs::fake_host::response;

pub(super) const SECRET: &str = "secret";

/// Contents by path.
pub(super) type Files = BTreeMap<String, String>;

/// A commit is named by its position.
#[derive(Default)]
struct Commit {
    parents: Vec<usize>,
    /// The files that differ from the first parent's.
    changes: Files,
}

/// A pull request's number is its position.
#[derive(Default)]
struct PullRequest {
    commits: Vec<usize>,
    test_merge: usize,
    merge: Option<usize>,
}

#[derive(Default)]
pub(super) struct Repository {
    commits: Vec<Commit>,
    main: usize,
    pull_requests: Vec<PullRequest>,
    /// The pull request and the text of each comment. Its ID is its position.
    comments: Vec<(usize, Value)>,
    /// The states that each commit's combined status has had.
    statuses: BTreeMap<usize, Vec<String>>,
}

fn sha(commit: usize) -> String {
    format!("{commit:08x}{}", "c".repeat(32))
}

fn position(sha: &str) -> usize {
    usize::from_str_radix(&sha[..8], 16).unwrap()
}

fn number(text: &str) -> usize {
    text.parse().unwrap()
}

fn webhook(event: &str, mut payload: Value) -> ApiRequest {
    payload["repository"] = json!({"full_name": "acme/infra"});
    payload["sender"] = json!({"login": "ada"});
    let text = payload.to_string();
    delivery(event, &text, Some(signature(SECRET, &text)))
}

impl Repository {
    pub(super) fn new(changes: Files) -> Repository {
        Repository { commits: vec![Commit { parents: vec![], changes }], ..Repository::default() }
    }

    pub(super) fn head(&self) -> String {
        sha(self.main)
    }

    /// Pushes a commit to the branch, and returns the webhook.
    pub(super) fn push(&mut self, changes: Files) -> ApiRequest {
        let before = self.head();
        let files = Vec::from_iter(changes.keys().cloned());
        self.main = self.commit(vec![self.main], changes);
        let payload = json!({
            "ref": "refs/heads/main", "before": before, "after": self.head(),
            "commits": [{"id": self.head(), "message": "Edit", "modified": files}],
        });
        webhook("push", payload)
    }

    /// Returns the number of a new pull request, which has no commit yet.
    pub(super) fn open(&mut self) -> usize {
        self.pull_requests.push(PullRequest::default());
        self.pull_requests.len() - 1
    }

    /// Pushes a commit to a pull request. All its commits must change the same files.
    pub(super) fn propose(&mut self, number: usize, changes: Files) -> ApiRequest {
        let before = self.pull_requests[number].commits.last().copied();
        let head = self.commit(vec![before.unwrap_or(self.main)], changes.clone());
        self.pull_requests[number].test_merge = self.commit(vec![self.main, head], changes);
        self.pull_requests[number].commits.push(head);
        let payload = json!({
            "action": if before.is_some() { "synchronize" } else { "opened" },
            "before": before.map(sha), "number": number, "pull_request": self.pull_request(number),
        });
        webhook("pull_request", payload)
    }

    pub(super) fn squash(&mut self, number: usize) -> ApiRequest {
        let changes = self.commits[self.pull_requests[number].test_merge].changes.clone();
        let webhook = self.push(changes);
        self.pull_requests[number].merge = Some(self.main);
        webhook
    }

    pub(super) fn has_been_green(&self, commit: &str) -> bool {
        self.states(position(commit)).contains(&"success")
    }

    /// Describes each wrong status and comment. A status goes from pending to its result, and stays
    /// there. It is red only for the `skipped` merges, of which a later one has superseded a run.
    pub(super) fn wrong_reports(&self, skipped: &BTreeSet<String>) -> Vec<String> {
        let mut problems = Vec::new();
        for (number, PullRequest { commits, merge, .. }) in self.pull_requests.iter().enumerate() {
            for &commit in commits.iter().chain(merge) {
                let is_skipped = *merge == Some(commit) && skipped.contains(&sha(commit));
                let mut states = self.states(commit);
                // It may be red until the run of a later commit has applied it.
                if is_skipped && states.last() == Some(&"success") {
                    states.retain(|state| *state != "failure");
                    states.dedup();
                }
                if states != ["pending", "success"] && states != ["success"] {
                    problems.push(format!("commit {commit} has had {states:?}, not a success"));
                }
            }
            let comments = self.comments.iter().filter(|(on, _)| *on == number).count();
            if comments != 1 {
                problems.push(format!("pull request {number} has {comments} comments"));
            }
        }
        problems
    }

    /// The states of a commit's status, without repetitions.
    fn states(&self, commit: usize) -> Vec<&str> {
        let mut states: Vec<&str> =
            self.statuses.get(&commit).into_iter().flatten().map(String::as_str).collect();
        states.dedup();
        states
    }

    fn commit(&mut self, parents: Vec<usize>, changes: Files) -> usize {
        self.commits.push(Commit { parents, changes });
        self.commits.len() - 1
    }

    fn history(&self, commit: usize) -> BTreeSet<usize> {
        let parent = |commit: &usize| self.commits[*commit].parents.first().copied();
        std::iter::successors(Some(commit), parent).collect()
    }

    fn changes(&self, commits: &BTreeSet<usize>) -> BTreeMap<&String, &String> {
        let mut files = BTreeMap::new();
        files.extend(commits.iter().flat_map(|commit| &self.commits[*commit].changes));
        files
    }

    fn pull_request(&self, number: usize) -> Value {
        let PullRequest { commits, merge, .. } = &self.pull_requests[number];
        let repository = json!({"full_name": "acme/infra"});
        json!({
            "number": number, "title": "Edit", "user": {"login": "ada"}, "commits": commits.len(),
            "state": if merge.is_some() { "closed" } else { "open" }, "mergeable": true,
            "head": {"ref": "topic", "sha": commits.last().copied().map(sha), "repo": repository},
            "base": {"ref": "main", "sha": self.head(), "repo": repository},
            "merged_at": merge.map(|_| "2026-01-01T00:00:00Z"), "merge_commit_sha": merge.map(sha),
        })
    }

    /// The fields of a commit, both by itself and in a list.
    fn describe(&self, commit: usize) -> Value {
        let author = json!({"login": "ada", "email": "ada@example.com"});
        let parents =
            self.commits[commit].parents.iter().map(|parent| json!({"sha": sha(*parent)}));
        json!({
            "sha": sha(commit), "author": author, "message": "Edit", "tree": {"sha": sha(commit)},
            "commit": {"author": author, "message": "Edit"}, "parents": parents.collect::<Value>(),
        })
    }

    fn comparison(&self, range: &str) -> Value {
        let (base, head) = range.split_once("...").unwrap();
        let base = self.history(position(base));
        let head = self.history(position(head));
        let added = &head - &base;
        let files = self.changes(&added).into_keys().map(|path| json!({"filename": path}));
        json!({
            "ahead_by": added.len(), "behind_by": base.difference(&head).count(),
            "commits": added.iter().map(|commit| self.describe(*commit)).collect::<Value>(),
            "files": files.collect::<Value>(),
        })
    }

    pub(super) fn read(&self, path: &[&str]) -> Response<Bytes> {
        let pointer = |commit| json!({"object": {"type": "commit", "sha": sha(commit)}});
        let body = match *path {
            ["tarball", commit] => {
                let files = self
                    .changes(&self.history(position(commit)))
                    .into_iter()
                    .map(|(path, text)| (format!("top/{path}"), text.clone()));
                return Response::new(files.collect::<BundleFiles>().to_archive().unwrap());
            }
            ["git", "ref", "heads", "main"] => pointer(self.main),
            ["git", "ref", "pull", id, "merge"] => {
                pointer(self.pull_requests[number(id)].test_merge)
            }
            ["git", "commits", commit] => self.describe(position(commit)),
            // The tree is read only for the files that an archive lacks.
            ["git", "trees", _] => json!({"tree": [], "truncated": false}),
            ["compare", range] => self.comparison(range),
            ["commits", commit, "pulls"] => {
                let merge = Some(position(commit));
                self.pull_requests
                    .iter()
                    .position(|request| request.merge == merge)
                    .into_iter()
                    .map(|number| self.pull_request(number))
                    .collect()
            }
            ["pulls", id] => self.pull_request(number(id)),
            ["pulls", id, "commits"] => {
                let commits = &self.pull_requests[number(id)].commits;
                commits.iter().map(|commit| self.describe(*commit)).collect()
            }
            ["pulls", _, "reviews"] => json!([]),
            ["issues", issue, "comments"] => (self.comments.iter().enumerate())
                .filter(|(_, (on, _))| *on == number(issue))
                .map(|(id, (_, body))| json!({"id": id, "body": body}))
                .collect(),
            _ => return response(404, &[], &json!({})),
        };
        response(200, &[], &body)
    }

    pub(super) fn write(&mut self, path: &[&str], sent: &Value) -> Response<Bytes> {
        match *path {
            ["statuses", commit] => {
                let state = sent["state"].as_str().unwrap().to_owned();
                self.statuses.entry(position(commit)).or_default().push(state);
            }
            ["issues", "comments", id] => self.comments[number(id)].1 = sent["body"].clone(),
            ["issues", id, "comments"] => self.comments.push((number(id), sent["body"].clone())),
            _ => panic!("GitHub does not write {path:?}"),
        }
        response(201, &[], &json!({}))
    }
}
