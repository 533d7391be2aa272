//! Comparisons of two commits at hosts that fail.

use super::rig::{Rig, rig};
use crate::reports::hosts::served_by;
use run_model::host_error::HostError;
use run_model::reference::Mode;
use serde_json::{Value, json};
use std::sync::Arc;
use test_runs::fake_host::{GITHUB, GITLAB, response, sha};
use vcs::host::RepositoryHost;
use vcs::range::{CommitOrder, CommitRange};

async fn host(rig: &Rig) -> Arc<dyn RepositoryHost> {
    served_by(&rig.host, &rig.scene.environment).await.retrying(rig.repository, 10).await.unwrap()
}

async fn range(rig: &Rig, base: char, head: char) -> Result<CommitRange, HostError> {
    CommitRange::between(&*host(rig).await, &sha(base), &sha(head)).await
}

#[tokio::test]
async fn a_range_has_both_names_of_a_renamed_file_and_the_paths_of_both_sides() {
    for repository in [GITHUB, GITLAB] {
        let rig = rig(repository).await;
        rig.follows('a', 'b', &[("old.tf", "new.tf")]);
        rig.compare('b', 'c', &[("c.tf", "c.tf")]);
        rig.compare('c', 'b', &[("b.tf", "b.tf")]);
        for (base, head, order, paths) in [
            ('a', 'b', CommitOrder::Ahead, "new.tf old.tf"),
            ('b', 'c', CommitOrder::Diverged, "b.tf c.tf"),
        ] {
            let range = range(&rig, base, head).await.unwrap();
            assert_eq!(range.order, order);
            assert_eq!(&*range.paths.unwrap().join(" "), paths);
        }
    }
}

#[tokio::test]
async fn a_commit_names_its_author_and_co_authors_but_not_its_committer() {
    let message = "Squash\n\nCo-Authored-By: Bob <bob@example.com>";
    let ada = json!({"email": "ada@example.com"});
    let merger = json!({"email": "eve@example.com"});
    let commit = json!({
        "sha": sha('b'), "author": null, "parents": [{}, {}],
        "commit": {"author": ada, "committer": merger, "message": message},
        "id": sha('b'), "parent_ids": ["1", "2"], "message": message,
        "author_email": ada["email"], "committer_email": merger["email"],
    });
    let body = json!({
        "ahead_by": 1,
        "behind_by": 0,
        "commits": [commit],
        "diffs": [],
        "compare_timeout": true,
    });
    for (repository, requests) in [(GITHUB, 1), (GITLAB, 2)] {
        let rig = rig(repository).await;
        rig.compare('b', 'a', &[]);
        rig.host.once("compare", response(200, &[], &body));
        let range = range(&rig, 'a', 'b').await.unwrap();
        let [commit] = &range.added.unwrap()[..] else { panic!() };
        assert_eq!(Vec::from_iter(&commit.authors), ["ada@example.com", "bob@example.com"]);
        assert!(commit.is_merge);
        assert_eq!(range.paths, None);
        assert_eq!(rig.host.count("compare"), requests);
    }
}

#[tokio::test]
async fn the_commits_of_a_long_range_are_read_in_pages_or_are_unknown() {
    for (total, listed) in [(260, Some(260)), (5_000, None)] {
        let rig = rig(GITHUB).await;
        for count in [250, 100, 100, 60] {
            let commits: Value = (0..count).map(|n| json!({"sha": n.to_string()})).collect();
            let body = json!({"ahead_by": total, "behind_by": 0, "commits": commits});
            rig.host.once("compare", response(200, &[], &body));
        }
        assert_eq!(range(&rig, 'a', 'b').await.unwrap().added.map(|commits| commits.len()), listed);
    }
}

#[tokio::test]
async fn a_short_outage_is_retried_and_a_long_one_is_an_error() {
    let rig = rig(GITLAB).await;
    rig.follows('a', 'b', &[("a.tf", "a.tf")]);
    let fail = |times| {
        for _ in 0..times {
            rig.host.once("compare", response(502, &[], &json!({})));
        }
    };
    fail(3);
    assert_eq!(range(&rig, 'a', 'b').await.unwrap().order, CommitOrder::Ahead);
    fail(4);
    assert!(range(&rig, 'a', 'b').await.unwrap_err().is_retryable());
    fail(4);
    rig.head('a');
    let preview = rig.begin("service", Mode::Plan, rig.commit('b', Some(1)), None).await;
    assert!(rig.fetch(&preview).await.unwrap_err().is_retryable());
}
