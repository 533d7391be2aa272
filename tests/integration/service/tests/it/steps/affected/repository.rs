//! A repository behind GitHub's API, which counts its requests.

use async_trait::async_trait;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Request, Response};
use modules::bundle::BundleFiles;
use providers::https::{Https, HttpsError};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard};
use test_runs::fake_host::response;

/// A file with this prefix is a symbolic link to the rest of its text.
pub(super) const LINK: &str = "-> ";
/// A commit deletes a file that is given this text.
pub(super) const DELETED: &str = "<deleted>";

#[derive(Default)]
pub(super) struct Repository(Mutex<Content>);

#[derive(Default)]
pub(super) struct Content {
    /// Each commit's parent and files. A commit is named by its position.
    commits: Vec<(Option<usize>, BTreeMap<String, String>)>,
    pub(super) main: usize,
    /// The head of the one pull request.
    pub(super) proposed: usize,
    pub(super) requests: Vec<String>,
    /// The state of each status, by commit and context.
    pub(super) statuses: BTreeMap<(usize, String), String>,
    pub(super) comment: Option<String>,
    /// Responses by path, which replace the usual ones.
    pub(super) pages: BTreeMap<String, Value>,
    /// Whether comparisons fail with a 502.
    pub(super) is_failing: bool,
}

pub(super) fn sha(commit: usize) -> String {
    format!("{commit:08x}{}", "c".repeat(32))
}

fn position(sha: &str) -> usize {
    usize::from_str_radix(&sha[..8], 16).unwrap()
}

impl Repository {
    pub(super) fn lock(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap()
    }
}

impl Content {
    /// Adds a commit on top of the branch, without moving the branch.
    pub(super) fn commit(&mut self, changes: &[(&str, &str)]) -> usize {
        let (parent, mut files) = self
            .commits
            .get(self.main)
            .map_or_else(Default::default, |(_, files)| (Some(self.main), files.clone()));
        files.extend(changes.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())));
        self.commits.push((parent, files));
        self.commits.len() - 1
    }

    fn history(&self, commit: usize) -> BTreeSet<usize> {
        std::iter::successors(Some(commit), |child| self.commits[*child].0).collect()
    }

    fn comparison(&self, base: usize, head: usize) -> Value {
        let base_history = self.history(base);
        let head_history = self.history(head);
        let common = &self.commits[*base_history.intersection(&head_history).last().unwrap()].1;
        let changed = self.commits[head]
            .1
            .iter()
            .filter(|(path, content)| common.get(*path) != Some(content));
        let added = &head_history - &base_history;
        json!({
            "ahead_by": added.len(), "behind_by": (&base_history - &head_history).len(),
            "commits": added.iter().map(|commit| json!({"sha": sha(*commit)})).collect::<Value>(),
            "files": changed.map(|(path, _)| json!({"filename": path})).collect::<Value>(),
        })
    }

    /// The archive lacks the links, so they are read from the tree.
    fn archive(&self, commit: usize) -> Bytes {
        let files = self.commits[commit]
            .1
            .iter()
            .filter(|(_, text)| !text.starts_with(LINK) && *text != DELETED)
            .map(|(path, text)| (format!("top/{path}"), text.clone()));
        files.collect::<BundleFiles>().to_archive().unwrap()
    }

    fn read(&self, path: &[&str]) -> Value {
        if let Some(page) = self.pages.get(&path.join("/")) {
            return page.clone();
        }
        match *path {
            ["git", "ref", "heads", "main"] => {
                json!({"object": {"type": "commit", "sha": sha(self.main)}})
            }
            ["git", "commits", _] => json!({"message": "Edit"}),
            ["git", "trees", commit] => {
                let links = self.commits[position(commit)].1.iter().filter_map(|(path, text)| {
                    let id = hex::encode(text.strip_prefix(LINK)?);
                    Some(json!({"path": path, "mode": "120000", "sha": id}))
                });
                json!({"tree": links.collect::<Value>(), "truncated": false})
            }
            ["git", "blobs", id] => {
                json!({"encoding": "base64", "content": STANDARD.encode(hex::decode(id).unwrap())})
            }
            ["compare", range] => {
                let (base, head) = range.split_once("...").unwrap();
                self.comparison(position(base), position(head))
            }
            ["commits", _, "pulls"] => json!([]),
            ["pulls", _] => self.pull_request(),
            ["issues", _, "comments"] => {
                self.comment.iter().map(|body| json!({"id": 1, "body": body})).collect()
            }
            _ => panic!("GET {path:?}"),
        }
    }

    pub(super) fn pull_request(&self) -> Value {
        let repository = json!({"full_name": "acme/infra"});
        json!({
            "number": 1, "title": "Edit", "state": "open", "user": {"login": "ada"},
            "head": {"ref": "topic", "sha": sha(self.proposed), "repo": repository},
            "base": {"ref": "main", "sha": sha(self.main), "repo": repository},
        })
    }

    fn write(&mut self, path: &[&str], sent: &Value) {
        let text = |name: &str| sent[name].as_str().unwrap().to_owned();
        match *path {
            ["statuses", commit] => {
                self.statuses.insert((position(commit), text("context")), text("state"));
            }
            ["issues", ..] => self.comment = Some(text("body")),
            _ => panic!("cannot write {path:?}"),
        }
    }
}

#[async_trait]
impl Https for Repository {
    async fn send(&self, request: Request<Bytes>, _: u64) -> Result<Response<Bytes>, HttpsError> {
        let mut content = self.lock();
        let path = request.uri().path().strip_prefix("/repos/acme/infra/").unwrap();
        content.requests.push(format!("{} {path}", request.method()));
        let path: Vec<&str> = path.split('/').collect();
        Ok(match (request.method().as_str(), &*path) {
            ("GET", ["compare", _]) if content.is_failing => response(502, &[], &json!({})),
            ("GET", ["contents", ..] | ["commits"]) => response(404, &[], &json!({})),
            ("GET", ["tarball", commit]) => Response::new(content.archive(position(commit))),
            ("GET", path) => response(200, &[], &content.read(path)),
            (_, path) => {
                content.write(path, &serde_json::from_slice(request.body()).unwrap());
                response(201, &[], &json!({}))
            }
        })
    }
}
