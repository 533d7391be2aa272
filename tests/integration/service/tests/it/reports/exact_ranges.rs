//! Ranges and files at hosts that cut comparisons short, fail or lag.

use super::rig::{Rig, rig};
use crate::reports::hosts::served_by;
use http::Response;
use run_model::host_error::HostErrorKind::{self, Absent, Permanent, Transient};
use serde_json::{Value, json};
use std::sync::Arc;
use test_runs::fake_host::{GITHUB, GITLAB, response, sha};
use vcs::commits::RangeCommit;
use vcs::host::RepositoryHost;
use vcs::range::{CommitOrder, CommitRange};
use vcs::repository::read_file;

const CHANGED: [&str; 4] = ["app/edited", "new", "old", "script"];

async fn host(rig: &Rig) -> Arc<dyn RepositoryHost> {
    served_by(&rig.host, &rig.scene.environment).await.for_repository(rig.repository).await.unwrap()
}

/// The range from `a` to `b`, if their comparison has this status. With 200, it is cut short.
async fn range(rig: &Rig, status: u16) -> Result<CommitRange, HostErrorKind> {
    let body = json!({
        "ahead_by": 1, "behind_by": 0, "commits": [commit("ba")],
        "files": vec![json!({"filename": "new"}); 300], "diffs": [], "compare_timeout": true,
    });
    rig.compare('b', 'a', &[]);
    rig.host.once("compare", response(status, &[], &body));
    CommitRange::exact(&*host(rig).await, &sha('a'), &sha('b')).await.map_err(|error| error.kind)
}

/// `digits` names a commit and then its parents.
fn commit(digits: &str) -> Value {
    let hashes: Vec<String> = digits.chars().map(sha).collect();
    let parents: Value = hashes[1..].iter().map(|hash| json!({"sha": hash})).collect();
    json!({"sha": hashes[0], "id": hashes[0], "parents": parents, "parent_ids": hashes[1..]})
}

fn serve_history(rig: &Rig, tip: char, pages: &[&str]) {
    for (commits, page) in pages.iter().zip(1..) {
        let end = format!("={}&per_page=100&page={page}", sha(tip));
        rig.host.json(&end, &commits.split(' ').map(commit).collect());
    }
}

fn serve_trees(rig: &Rig) {
    for (digit, unique_name, mode) in [('a', "old", "100644"), ('b', "new", "100755")] {
        let tree = json!([
            {"path": "app", "mode": "040000", "id": digit},
            {"path": "app/edited", "mode": "100644", "id": digit},
            {"path": "app/same", "mode": "100644", "id": "1"},
            {"path": unique_name, "mode": "100644", "id": "2"},
            {"path": "script", "mode": mode, "id": "3"},
        ]);
        let sha = sha(digit);
        rig.host.json(&format!("{sha}?recursive=1"), &json!({"tree": tree, "truncated": false}));
        rig.host.json(&format!("{sha}&recursive=true&per_page=100&pagination=keyset"), &tree);
    }
}

fn digits(commits: Option<Vec<RangeCommit>>) -> String {
    commits.unwrap().iter().map(|commit| &commit.sha[..1]).collect()
}

#[tokio::test]
async fn trees_complete_a_list_of_files_that_is_cut_short() {
    for repository in [GITHUB, GITLAB] {
        let rig = rig(repository).await;
        assert_eq!(range(&rig, 200).await.unwrap().paths, None);
        serve_trees(&rig);
        rig.host.once("tree", response(502, &[], &json!({})));
        assert_eq!(range(&rig, 200).await, Err(Transient));
        let range = range(&rig, 200).await.unwrap();
        assert_eq!(range.paths.unwrap(), CHANGED);
        assert_eq!(range.added.unwrap()[0].parent, Some(sha('a')));
    }
}

#[tokio::test]
async fn histories_replace_a_comparison_that_fails() {
    for repository in [GITHUB, GITLAB] {
        let rig = rig(repository).await;
        serve_trees(&rig);
        for (head_history, base_history, expected) in [
            (&["bac a2", "c1 21 10"][..], "a2", (CommitOrder::Ahead, "cb", "")),
            (&["bc c1 10"], "a2 21", (CommitOrder::Diverged, "cb", "2a")),
            (&["b1 10"], "ab b1", (CommitOrder::Behind, "", "a")),
            (&["b"], "a", (CommitOrder::Diverged, "b", "a")),
        ] {
            serve_history(&rig, 'b', head_history);
            serve_history(&rig, 'a', &[base_history]);
            for status in [502, 422] {
                let CommitRange { order, added, removed, paths } =
                    range(&rig, status).await.unwrap();
                assert_eq!((order, &*digits(added), &*digits(removed)), expected);
                assert_eq!(paths.unwrap(), CHANGED);
            }
        }
    }
}

#[tokio::test]
async fn neither_an_outage_nor_lag_is_final() {
    for repository in [GITHUB, GITLAB] {
        let rig = rig(repository).await;
        for (status, kind) in [(502, Transient), (422, Permanent), (404, Absent)] {
            assert_eq!(range(&rig, status).await, Err(kind));
        }
        for (comparison, history) in [(422, 502), (401, 401)] {
            rig.host.once("commits?", response(history, &[], &json!({})));
            assert_eq!(range(&rig, comparison).await, Err(Transient));
        }
        rig.host.json(&format!("commits/{}", sha('a')), &json!({}));
        assert_eq!(range(&rig, 404).await, Err(Transient), "the host lacks only the head");
        serve_history(&rig, 'b', &["ba"]);
        assert_eq!(range(&rig, 502).await, Err(Transient), "the paths would be unknown");
    }
}

#[tokio::test]
async fn a_file_comes_from_the_archive_only_if_the_host_does_not_serve_it() {
    for (repository, file, link) in [
        (GITHUB, r#"{"content": "b3duCg=="}"#, r#"{"type": "symlink"}"#),
        (GITLAB, "own\n", "other.toml"),
    ] {
        let rig = rig(repository).await;
        let host = host(&rig).await;
        let commit = sha('a');
        rig.archive('a', &[("plumb.toml", "archived")]);
        serve_trees(&rig);
        for body in [file, link] {
            rig.host.once("plumb.toml", Response::new(body.into()));
        }
        for text in ["own\n", "archived", "archived"] {
            assert_eq!(
                read_file(&*host, &commit, "plumb.toml", u64::MAX).await.unwrap().unwrap(),
                text
            );
        }
        assert_eq!(read_file(&*host, &commit, "new", u64::MAX).await.unwrap(), None);
        assert!(
            read_file(&*host, &commit, "old", u64::MAX).await.is_err(),
            "only the archive lacks it"
        );
    }
}
