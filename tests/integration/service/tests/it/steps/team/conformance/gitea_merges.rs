//! Merges that Gitea's API describes in a misleading way.

use super::gitea_server::{GiteaServer, OWNER};
use super::merged_with;
use super::{ROOT, Server};
use run_model::source::Commit;
use serde_json::json;
use std::time::Duration;
use vcs::markers::PLANS;
use vcs::repository::RefKind;

pub(super) async fn check(server: &GiteaServer) {
    a_later_push_does_not_change_the_merged_head(server).await;
    a_promoted_commit_has_a_pull_request_on_each_branch(server).await;
    a_rebase_may_drop_a_commit(server).await;
    a_review_dates_from_its_submission(server).await;
}

/// Commits an empty file with this name.
fn add_file(server: &GiteaServer, parent: &str, name: &str) -> String {
    let blob = server.git("hash-object -w --stdin", "");
    server.git(&format!("read-tree {parent}"), "");
    server.git("update-index --index-info", &format!("100644 {blob}\t{name}\n"));
    server.git(&format!("commit-tree {} -p {parent}", server.git("write-tree", "")), name)
}

/// Opens a pull request from the new branch `NAME-topic` into the new branch `NAME`.
async fn open(server: &GiteaServer, name: &str, base: &str, head: &str) -> u64 {
    server.push_refs("ada", &format!("{base}:refs/heads/{name} {head}:refs/heads/{name}-topic"));
    let request = json!({"head": format!("{name}-topic"), "base": name, "title": name});
    server.call("ada", "POST ~/pulls", request).await["number"].as_u64().unwrap()
}

fn on(server: &GiteaServer, branch: &str, sha: &str) -> Commit {
    Commit { branch: branch.to_owned(), ..server.commit(sha, None) }
}

async fn merge(server: &GiteaServer, number: u64, style: &str) {
    server.call("grace", &format!("POST ~/pulls/{number}/merge"), json!({"Do": style})).await;
}

async fn a_later_push_does_not_change_the_merged_head(server: &GiteaServer) {
    let root = server.sha(ROOT);
    let head = add_file(server, &root, "squashed");
    let number = open(server, "reused", &root, &head).await;
    merge(server, number, "squash").await;
    let later = add_file(server, &head, "later");
    server.push_refs("ada", &format!("{later}:refs/heads/reused-topic"));
    let host = server.client();
    let result = host.commit_at(RefKind::Branch, "reused").await.unwrap();
    let merged = merged_with(&*host, &on(server, "reused", &result), PLANS).await;
    assert_eq!(merged.unwrap().head, head);
}

async fn a_promoted_commit_has_a_pull_request_on_each_branch(server: &GiteaServer) {
    let settings = json!({"has_pull_requests": true, "allow_fast_forward_only_merge": true});
    server.call(OWNER, "PATCH ~", settings).await;
    let root = server.sha(ROOT);
    let head = add_file(server, &root, "promoted");
    for branch in ["staging", "production"] {
        let number = open(server, branch, &root, &head).await;
        merge(server, number, "fast-forward-only").await;
        let pull_request = server.client().pull_request_of(&on(server, branch, &head)).await;
        assert_eq!(pull_request.unwrap(), Some(number), "{branch}");
    }
}

async fn a_rebase_may_drop_a_commit(server: &GiteaServer) {
    let root = server.sha(ROOT);
    let head = ["first", "urgent", "last"]
        .into_iter()
        .fold(root.clone(), |parent, name| add_file(server, &parent, name));
    let number = open(server, "picked", &add_file(server, &root, "urgent"), &head).await;
    merge(server, number, "rebase").await;
    let host = server.client();
    let mut found = Vec::new();
    let result = host.commit_at(RefKind::Branch, "picked").await.unwrap();
    for commit in host.additions(&root, &result).await.unwrap().commits.unwrap() {
        found.push(host.pull_request_of(&on(server, "picked", &commit.sha)).await.unwrap());
    }
    assert_eq!(found, [None, Some(number), Some(number)]);
}

async fn a_review_dates_from_its_submission(server: &GiteaServer) {
    let host = server.client();
    let root = server.sha(ROOT);
    let number = open(server, "drafted", &root, &add_file(server, &root, "drafted")).await;
    let reviews = format!("POST ~/pulls/{number}/reviews");
    let approval = json!({"event": "APPROVED", "body": "Text"});
    let early = server.call("bob", &reviews, approval.clone()).await;
    let draft = server.call("grace", &reviews, json!({"event": "PENDING", "body": "Text"})).await;
    host.put_comment(number, None, PLANS).await.unwrap();
    // Gitea's times are whole seconds.
    tokio::time::sleep(Duration::from_secs(1)).await;
    server.call("grace", &format!("{reviews}/{}", draft["id"]), approval).await;
    for action in ["dismissals", "undismissals"] {
        let request = format!("{reviews}/{}/{action}", early["id"]);
        server.call(OWNER, &request, json!({"message": "Text"})).await;
    }
    merge(server, number, "merge").await;
    let result = host.commit_at(RefKind::Branch, "drafted").await.unwrap();
    let merged = merged_with(&*host, &on(server, "drafted", &result), PLANS).await.unwrap();
    let shown = merged.comment.unwrap().updated;
    let is_later = merged.reviews.iter().map(|review| (&*review.login, review.submitted > shown));
    assert_eq!(Vec::from_iter(is_later), [("bob", false), ("grace", true)]);
}
