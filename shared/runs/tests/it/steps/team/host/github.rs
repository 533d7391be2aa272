//! GitHub's API and webhooks.

use super::super::git::{position, sha};
use super::super::machine::SECRET;
use super::{Event, Hosted, Review, Verdict, address, found, number, status};
use crate::api::webhooks::{delivery, signature};
use bytes::Bytes;
use engine_model::environment::clock::moment;
use http::{Request, Response};
use run_api::ApiRequest;
use serde_json::{Value, json};

pub(super) fn respond(hosted: &mut Hosted, request: &Request<Bytes>, now: i64) -> Response<Bytes> {
    let path = request.uri().path().strip_prefix("/repos/acme/infra/").unwrap();
    let path: Vec<&str> = path.split('/').collect();
    let sent: Value = serde_json::from_slice(request.body()).unwrap_or_default();
    match (request.method().as_str(), &*path) {
        ("GET", ["tarball", commit]) => Response::new(hosted.git.archive(position(commit))),
        ("GET", ["git", "trees", _]) => status(404),
        ("GET", path) => found(&read(hosted, path, now)),
        ("POST", ["statuses", it]) => hosted.set_status(it, &sent["context"], &sent["state"]),
        ("POST", ["issues", it, "comments"]) => hosted.add_comment(number(it), &sent, now),
        ("PATCH", ["issues", "comments", id]) => hosted.edit_comment(number(id), &sent, now),
        other => panic!("GitHub does not serve {other:?}"),
    }
}

fn read(hosted: &Hosted, path: &[&str], now: i64) -> Value {
    match *path {
        ["git", "ref", "heads", "main"] => {
            json!({"object": {"type": "commit", "sha": hosted.reported_head()}})
        }
        ["git", "commits", _] => json!({"message": "Edit"}),
        ["compare", range] => comparison(hosted, range),
        ["commits", commit, "pulls"] => {
            let request = hosted.pull_request_of(commit, now);
            request.into_iter().map(|it| pull_request(hosted, it)).collect()
        }
        ["pulls", it] => pull_request(hosted, number(it)),
        ["pulls", it, "commits"] => commits(hosted, &hosted.pull_requests[number(it)].commits),
        ["pulls", it, "reviews"] => {
            hosted.pull_requests[number(it)].reviews.iter().map(review).collect()
        }
        ["issues", it, "comments"] => (hosted.comments_on(number(it)))
            .map(|(id, it)| json!({"id": id, "body": it.body, "updated_at": moment(it.updated)}))
            .collect(),
        _ => panic!("GitHub does not serve GET {path:?}"),
    }
}

fn state(hosted: &Hosted, number: usize) -> &'static str {
    if hosted.pull_requests[number].merge.is_none() { "open" } else { "closed" }
}

fn pull_request(hosted: &Hosted, number: usize) -> Value {
    let request = &hosted.pull_requests[number];
    let repository = json!({"full_name": "acme/infra"});
    json!({
        "number": number, "state": state(hosted, number), "user": {"login": request.opener},
        "commits": request.commits.len(),
        "head": {"ref": "topic", "sha": sha(request.head()), "repo": repository},
        "base": {"ref": "main", "sha": hosted.reported_head(), "repo": repository},
        "merged_at": request.merge.map(|merge| moment(merge.time)),
        "merge_commit_sha": request.merge.map(|merge| sha(merge.commit)),
    })
}

fn commits(hosted: &Hosted, commits: &[usize]) -> Value {
    let describe = |commit: &usize| {
        let (author, parent) = (hosted.git.commits[*commit].author, hosted.git.parent(*commit));
        json!({
            "sha": sha(*commit), "author": {"login": author}, "parents": [{"sha": sha(parent)}],
            "commit": {"author": {"email": address(author)}, "message": hosted.message(*commit)},
        })
    };
    commits.iter().map(describe).collect()
}

fn comparison(hosted: &Hosted, range: &str) -> Value {
    let (git, (base, head)) = (&hosted.git, range.split_once("...").unwrap());
    let (base, head) = (position(base), position(head));
    let (added, removed) = (git.added(base, head), git.added(head, base));
    let files = git.diff(base, head).paths().into_iter().map(|name| json!({"filename": name}));
    json!({
        "ahead_by": added.len(), "behind_by": removed.len(),
        "merge_base_commit": {"sha": sha(git.merge_base(base, head))},
        "commits": commits(hosted, &added), "files": files.collect::<Value>(),
    })
}

fn review(review: &Review) -> Value {
    let state = match review.verdict {
        Verdict::Approved => "APPROVED",
        Verdict::ChangesRequested => "CHANGES_REQUESTED",
        Verdict::Dismissed => "DISMISSED",
    };
    json!({
        "user": {"login": review.by}, "state": state, "commit_id": sha(review.commit),
        "submitted_at": moment(review.submitted), "html_url": "https://github.com/review",
    })
}

pub(super) fn webhook(hosted: &Hosted, event: &Event, id: usize) -> ApiRequest {
    let git = &hosted.git;
    let (name, mut payload) = match event {
        Event::Push { pusher, before, after } => {
            let describe = |commit: usize| {
                let diff = git.diff(git.parent(commit), commit);
                json!({
                    "id": sha(commit), "author": {"username": git.commits[commit].author},
                    "added": diff.added, "modified": diff.modified, "removed": diff.removed,
                })
            };
            let payload = json!({
                "ref": "refs/heads/main", "before": sha(*before), "after": sha(*after),
                "forced": !git.added(*after, *before).is_empty(), "sender": {"login": pusher},
                "commits": git.added(*before, *after).into_iter().map(describe).collect::<Value>(),
            });
            ("push", payload)
        }
        Event::PullRequest(number) => {
            let before = hosted.pull_requests[*number].previous_head().map(sha);
            let payload = json!({
                "action": if before.is_some() { "synchronize" } else { "opened" }, "before": before,
                "number": number, "pull_request": pull_request(hosted, *number),
            });
            ("pull_request", payload)
        }
        Event::Comment(command) => {
            let number = command.pull_request;
            let payload = json!({
                "action": "created",
                "issue": {"number": number, "state": state(hosted, number), "pull_request": {}},
                "comment": {
                    "id": id, "body": command.text, "user": {"login": command.by},
                    "created_at": moment(command.written),
                },
            });
            ("issue_comment", payload)
        }
    };
    payload["repository"] = json!({"full_name": "acme/infra"});
    let text = payload.to_string();
    delivery(name, &text, Some(signature(SECRET, &text)))
}
