//! The requests that clients send to their hosts, and what they make of the responses.

use providers::https::HttpsClient;
use run_model::deployment::HostKind;
use run_model::source::Commit;
use run_model::status::Status;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use test_runs::fake_host::{FakeHost, GITHUB};
use test_servers::{Page, Site};
use vcs::host::{GitHub, GitLab, RepositoryHost};
use vcs::repository::{CommitState, RefKind, Repository};

#[test]
fn ends_are_told_as_what_they_are() {
    assert_eq!(CommitState::of(Status::WaitingForApproval), CommitState::Pending);
    assert_eq!(CommitState::of(Status::Told), CommitState::Success);
    assert_eq!(CommitState::of(Status::Superseded), CommitState::Failure);
}

#[tokio::test]
async fn a_commit_belongs_to_the_request_that_was_merged_into_its_branch() {
    let pushed = |repository: &str| Commit {
        repository: repository.into(),
        sha: "1a2b3c".into(),
        branch: "main".into(),
        pull_request: None,
    };
    let host = Arc::new(FakeHost::default());
    let github = GitHub::new(host.clone(), GITHUB, None, None);
    let merged = json!([
        {"number": 5, "merged_at": null, "base": {"ref": "main"}},
        {"number": 6, "merged_at": "2026-01-20T09:14:00Z", "base": {"ref": "next"}},
        {"number": 8, "merged_at": "2026-01-20T09:14:00Z", "base": {"ref": "main"}},
    ]);
    for (requests, expected) in [(merged, Some(8)), (json!([]), None)] {
        host.json("https://api.github.com/repos/acme/infra/commits/1a2b3c/pulls", &requests);
        assert_eq!(github.pull_request_of(&pushed(GITHUB)).await.unwrap(), expected);
    }
    let requests = json!([
        {"iid": 3, "state": "opened", "target_branch": "main"},
        {"iid": 9, "state": "merged", "target_branch": "main"},
    ]);
    let root = "https://gitlab.com/api/v4/projects/acme%2Finfra";
    host.json(&format!("{root}/repository/commits/1a2b3c/merge_requests"), &requests);
    let gitlab = GitLab::new(host, "gitlab.com/acme/infra", None, None);
    assert_eq!(gitlab.pull_request_of(&pushed("gitlab.com/acme/infra")).await.unwrap(), Some(9));
}

#[tokio::test]
async fn gitlab_is_asked_in_its_own_words() {
    let host = Arc::new(FakeHost::default());
    host.json("archive.tar.gz?sha=1a2b3c", &json!({}));
    let gitlab = GitLab::new(host.clone(), "gitlab.com/acme/platform/infra", None, None);
    gitlab.archive("1a2b3c", 1 << 20).await.unwrap();
    let existing = gitlab.find_comment(7, "marker").await.unwrap();
    gitlab.put_comment(7, existing, "text").await.unwrap();
    let root = "https://gitlab.com/api/v4/projects/acme%2Fplatform%2Finfra";
    assert_eq!(
        host.requests(),
        [
            format!("GET {root}/repository/archive.tar.gz?sha=1a2b3c"),
            format!("GET {root}/merge_requests/7/notes?per_page=100&page=1"),
            format!("POST {root}/merge_requests/7/notes"),
        ]
    );
    assert_eq!(HostKind::for_repository("gitlab.example.com/a/b"), HostKind::GitLab);
    assert_eq!(HostKind::for_repository("github.example.com/gitlab/b"), HostKind::GitHub);
    assert_eq!(HostKind::for_repository("gitea.example.com/a/b"), HostKind::Gitea);
}

#[tokio::test]
async fn gitlab_finds_a_branch_whose_name_has_a_slash() {
    let site = Site::start_plain();
    let https = Arc::new(HttpsClient::new(Duration::from_secs(60)));
    let gitlab = GitLab::new(https, "gitlab.com/acme/infra", Some(&site.url("")), None);
    let branch = Page::json(json!({"commit": {"id": "b"}}).to_string());
    site.put("/projects/acme%2Finfra/repository/branches/feature%2Fa", branch);
    assert_eq!(gitlab.commit_at(RefKind::Branch, "feature/a").await.unwrap(), "b");
}
