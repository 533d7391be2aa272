//! GitLab keeps a status in one pipeline, and a commit can have many.

use run_model::source::Commit;
use serde_json::{Value, json};
use std::sync::Arc;
use test_runs::fake_host::{FakeHost, GITLAB, response, sha};
use vcs::host::{GitLab, RepositoryHost};
use vcs::repository::CommitState;

/// A host at which the commit `a` has pipelines for these refs, with IDs from 1.
fn with_pipelines(refs: &[&str]) -> Arc<FakeHost> {
    let host = Arc::new(FakeHost::default());
    let pipelines = refs
        .iter()
        .enumerate()
        .rev()
        .map(|(at, reference)| json!({"id": at + 1, "ref": reference, "sha": sha('a')}));
    host.json(&format!("pipelines?sha={}&per_page=100", sha('a')), &pipelines.collect());
    host
}

/// Sets a status, and returns the `pipeline_id` of every status that the host has accepted.
async fn set(host: &Arc<FakeHost>, pull_request: Option<u64>, state: CommitState) -> Value {
    let commit =
        Commit { repository: GITLAB.into(), sha: sha('a'), branch: "main".into(), pull_request };
    let gitlab = GitLab::new(host.clone(), GITLAB, None, None);
    gitlab.set_status(&commit, "plumbline", state, "", None).await.unwrap();
    host.statuses().iter().map(|status| status["pipeline_id"].clone()).collect()
}

#[tokio::test]
async fn a_status_goes_to_the_pipeline_of_its_branch_or_merge_request() {
    for (pull_request, expected) in
        [(None, json!([3])), (Some(7), json!([2])), (Some(8), json!([null]))]
    {
        let host = with_pipelines(&["main", "refs/merge-requests/7/head", "main", "feature"]);
        assert_eq!(set(&host, pull_request, CommitState::Pending).await, expected);
    }
}

#[tokio::test]
async fn a_result_also_ends_the_pending_status_in_an_older_pipeline() {
    let host = with_pipelines(&["main", "main", "main"]);
    let status = |status, pipeline| json!({"status": status, "pipeline_id": pipeline});
    let statuses = json!([status("pending", 1), status("failed", 2), status("success", 3)]);
    host.json("statuses?name=plumbline&per_page=100", &statuses);
    assert_eq!(set(&host, None, CommitState::Success).await, json!([3, 1]));
}

#[tokio::test]
async fn a_status_is_set_although_its_pipeline_is_unknown_or_takes_none() {
    let unlisted = Arc::new(FakeHost::default());
    let archived = with_pipelines(&["main"]);
    archived.once("/statuses/", response(404, &[], &json!({})));
    for host in [unlisted, archived] {
        assert_eq!(set(&host, None, CommitState::Success).await, json!([null]));
        assert_eq!(host.count("statuses?"), 0);
    }
}

/// A pipeline of merge request 7 on the commit `result`, which merges `source` into the branch.
fn merged_result(host: &FakeHost, id: u64, result: char, source: char) -> Value {
    host.json(&format!("commits/{}", sha(result)), &json!({"parent_ids": [sha('0'), sha(source)]}));
    json!({"id": id, "sha": sha(result), "ref": "refs/merge-requests/7/merge"})
}

#[tokio::test]
async fn a_status_goes_to_the_head_pipeline_only_if_that_is_for_its_commit() {
    for (is_merged, source, expected, hash) in [
        (false, 'a', json!([9]), 'a'),
        (false, 'b', json!([null]), 'a'),
        (true, 'a', json!([9]), 'e'),
        (true, 'b', json!([null]), 'a'),
    ] {
        let host = with_pipelines(&["other"]);
        let branch_pipeline = json!({"id": 9, "sha": sha(source), "ref": "feature"});
        let head = if is_merged { merged_result(&host, 9, 'e', source) } else { branch_pipeline };
        host.json("merge_requests/7", &json!({"head_pipeline": head}));
        assert_eq!(set(&host, Some(7), CommitState::Success).await, expected);
        assert_eq!(host.count(&format!("/statuses/{}", sha(hash))), 1);
    }
}

#[tokio::test]
async fn a_merged_result_ends_only_its_own_commits_pending_statuses() {
    let host = with_pipelines(&["feature"]);
    let results = [(9, 'e', 'a'), (8, 'd', 'a'), (7, 'c', 'b')];
    let results = results.map(|(id, result, source)| merged_result(&host, id, result, source));
    host.json("merge_requests/7", &json!({"head_pipeline": results[0]}));
    host.json("merge_requests/7/pipelines", &json!(results));
    for (commit, pipeline) in [('a', 1), ('d', 8), ('c', 7)] {
        let path = format!("{}/statuses?name=plumbline&per_page=100", sha(commit));
        host.json(&path, &json!([{"status": "pending", "pipeline_id": pipeline}]));
    }
    assert_eq!(set(&host, Some(7), CommitState::Success).await, json!([9, 1, 8]));
}

#[tokio::test]
async fn a_status_names_its_ref() {
    for (pipeline, pull_request, merge_base, expected) in [
        ("main", None, 'a', json!("main")),
        ("other", None, 'a', json!("main")),
        ("other", None, '0', Value::Null),
        ("other", Some(7), '0', json!("feature")),
        ("refs/merge-requests/7/head", Some(7), '0', json!("refs/merge-requests/7/head")),
    ] {
        let host = with_pipelines(&[pipeline]);
        host.json("merge_requests/7", &json!({"source_branch": "feature"}));
        host.json("refs%5B%5D=main", &json!({"id": sha(merge_base)}));
        set(&host, pull_request, CommitState::Pending).await;
        assert_eq!(host.statuses()[0]["ref"], expected, "{pipeline} {pull_request:?}");
    }
}
