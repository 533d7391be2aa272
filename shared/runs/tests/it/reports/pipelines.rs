//! GitLab keeps a status in one pipeline, and a commit can have many.

use super::fake_host::{FakeHost, response};
use super::rig::{GITLAB, sha};
use run_model::source::Commit;
use serde_json::{Value, json};
use std::sync::Arc;
use vcs::host::{GitLab, RepositoryHost};
use vcs::repository::CommitState;

/// A host at which the commit `a` has pipelines for these refs, with IDs from 1.
fn with_pipelines(refs: &[&str]) -> Arc<FakeHost> {
    let host = Arc::new(FakeHost::default());
    let pipelines = refs.iter().enumerate().rev().map(|(at, it)| json!({"id": at + 1, "ref": it}));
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
    let (unlisted, archived) = (Arc::new(FakeHost::default()), with_pipelines(&["main"]));
    archived.once("/statuses/", response(404, &[], &json!({})));
    for host in [unlisted, archived] {
        assert_eq!(set(&host, None, CommitState::Success).await, json!([null]));
        assert_eq!(host.count("statuses?"), 0);
    }
}
