//! GitHub's API for one repository in memory, with pull requests, reviews, comments and statuses.

use super::git::{Git, Person, position, sha};
use crate::reports::fake_host::response;
use async_trait::async_trait;
use bytes::Bytes;
use engine_model::environment::clock::{Clock, moment};
use http::{Request, Response};
use providers::https::{Https, HttpsError};
use serde_json::{Value, json};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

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
}

pub(super) struct Hosted {
    pub(super) git: Git,
    pub(super) pull_requests: Vec<PullRequest>,
    pub(super) comments: Vec<Comment>,
    /// The commit and the context of each successful status that has not been checked yet.
    pub(super) green: Vec<(usize, String)>,
    pub(super) requests: usize,
    /// The numbers of the requests that fail.
    pub(super) outage: Range<usize>,
    /// Requests fail if their path contains this.
    pub(super) failing: Option<&'static str>,
}

pub(super) struct Host {
    hosted: Mutex<Hosted>,
    clock: Arc<dyn Clock>,
}

pub(super) fn address(person: Person) -> String {
    format!("{person}@example.com")
}

impl PullRequest {
    pub(super) fn head(&self) -> usize {
        *self.commits.last().unwrap()
    }
}

impl Host {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Host {
        let (pull_requests, comments, green) = Default::default();
        let hosted = Hosted {
            git: Git::new(),
            pull_requests,
            comments,
            green,
            requests: 0,
            outage: 0..0,
            failing: None,
        };
        Host { hosted: Mutex::new(hosted), clock }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Hosted> {
        self.hosted.lock().unwrap()
    }
}

impl Hosted {
    pub(super) fn pull_request_json(&self, number: usize) -> Value {
        let request = &self.pull_requests[number];
        let repository = json!({"full_name": "acme/infra"});
        json!({
            "number": number, "user": {"login": request.opener}, "commits": request.commits.len(),
            "head": {"ref": "topic", "sha": sha(request.head()), "repo": repository},
            "base": {"ref": "main", "sha": sha(self.git.head), "repo": repository},
            "merged_at": request.merge.map(|merge| moment(merge.time)),
            "merge_commit_sha": request.merge.map(|merge| sha(merge.commit)),
        })
    }

    fn commits_json(&self, commits: &[usize]) -> Value {
        let describe = |position: &usize| {
            let commit = &self.git.commits[*position];
            let trailer =
                commit.co_author.map(|it| format!("Co-authored-by: {it} <{}>", address(it)));
            let message = format!("Edit\n\n{}", trailer.unwrap_or_default());
            json!({
                "sha": sha(*position), "author": {"login": commit.author}, "parents": [{}],
                "commit": {"author": {"email": address(commit.author)}, "message": message},
            })
        };
        commits.iter().map(describe).collect()
    }

    fn comparison(&self, range: &str) -> Value {
        let (base, head) = range.split_once("...").unwrap();
        let (base, head) = (position(base), position(head));
        let (added, removed) = (self.git.added(base, head), self.git.added(head, base));
        let files: Value =
            self.git.files(base, head).iter().map(|name| json!({"filename": name})).collect();
        json!({
            "ahead_by": added.len(), "behind_by": removed.len(),
            "commits": self.commits_json(&added), "files": files,
        })
    }

    fn reviews_json(&self, number: usize) -> Value {
        let describe = |review: &Review| {
            let state = match review.verdict {
                Verdict::Approved => "APPROVED",
                Verdict::ChangesRequested => "CHANGES_REQUESTED",
                Verdict::Dismissed => "DISMISSED",
            };
            json!({
                "user": {"login": review.by}, "state": state, "commit_id": sha(review.commit),
                "submitted_at": moment(review.submitted), "html_url": "https://github.com/review",
            })
        };
        self.pull_requests[number].reviews.iter().map(describe).collect()
    }

    fn read(&self, path: &[&str], now: i64) -> Value {
        let number = |text: &str| text.parse::<usize>().unwrap();
        match *path {
            ["git", "ref", "heads", "main"] => {
                json!({"object": {"type": "commit", "sha": sha(self.git.head)}})
            }
            ["git", "commits", _] => json!({"message": "Edit"}),
            ["compare", range] => self.comparison(range),
            ["commits", commit, "pulls"] => {
                let is_linked = |it: &usize| self.pull_requests[*it].merge.unwrap().linked <= now;
                let request = self.git.commits[position(commit)].pull_request.filter(is_linked);
                request.into_iter().map(|it| self.pull_request_json(it)).collect()
            }
            ["pulls", it] => self.pull_request_json(number(it)),
            ["pulls", it, "commits"] => self.commits_json(&self.pull_requests[number(it)].commits),
            ["pulls", it, "reviews"] => self.reviews_json(number(it)),
            ["issues", it, "comments"] => (self.comments.iter().enumerate())
                .filter(|(_, comment)| comment.pull_request == number(it))
                .map(
                    |(id, it)| json!({"id": id, "body": it.body, "updated_at": moment(it.updated)}),
                )
                .collect(),
            _ => panic!("GET {path:?}"),
        }
    }

    fn write(&mut self, path: &[&str], sent: &Value, updated: i64) {
        let text = |name: &str| sent[name].as_str().unwrap().to_owned();
        match *path {
            ["statuses", commit] => {
                let is_green = sent["state"] == "success";
                self.green.extend(is_green.then(|| (position(commit), text("context"))));
            }
            ["issues", "comments", id] => {
                let comment = &mut self.comments[id.parse::<usize>().unwrap()];
                (comment.body, comment.updated) = (text("body"), updated);
            }
            ["issues", number, "comments"] => {
                let pull_request = number.parse().unwrap();
                self.comments.push(Comment { pull_request, body: text("body"), updated });
            }
            _ => panic!("cannot write {path:?}"),
        }
    }
}

#[async_trait]
impl Https for Host {
    async fn send(&self, request: Request<Bytes>, _: u64) -> Result<Response<Bytes>, HttpsError> {
        let (mut hosted, now) = (self.lock(), self.clock.seconds());
        hosted.requests += 1;
        if hosted.outage.contains(&hosted.requests)
            || hosted.failing.is_some_and(|it| request.uri().path().contains(it))
        {
            return Ok(response(502, &[], &json!({})));
        }
        let path = request.uri().path().strip_prefix("/repos/acme/infra/").unwrap();
        let path: Vec<&str> = path.split('/').collect();
        Ok(match (request.method().as_str(), &*path) {
            ("GET", ["tarball", commit]) => Response::new(hosted.git.archive(position(commit))),
            ("GET", ["git", "trees", _]) => response(404, &[], &json!({})),
            ("GET", path) => response(200, &[], &hosted.read(path, now)),
            (_, path) => {
                hosted.write(path, &serde_json::from_slice(request.body()).unwrap(), now);
                response(201, &[], &json!({}))
            }
        })
    }
}
