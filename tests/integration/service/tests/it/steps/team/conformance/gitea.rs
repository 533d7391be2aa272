//! The suite on a real Gitea, and the cases that the mocks cannot express.

use super::gitea_server::{GiteaServer, OWNER, READER, SCOPES};
use super::merged_with;
use super::{FORK, RENAME, ROOT, Server, conforms, event, trigger};
use run_model::host_error::HostErrorKind::{Absent, Forbidden};
use serde_json::json;
use vcs::host::{AccessGap, ReviewVerdict};
use vcs::markers::PLANS;
use vcs::repository::{CommitState, Comparison};
use vcs::webhook::Event;

#[tokio::test]
#[ignore = "needs a real Gitea"]
async fn gitea_conforms() {
    let server = GiteaServer::new().await;
    conforms(&server).await;
    a_pull_request_without_push_access_is_not_planned(&server).await;
    missing_permissions_are_found(&server).await;

    let [unrelated, first, updated] = push_branches(&server);
    let host = server.client();
    let base = server.sha(RENAME);
    assert_eq!(host.compare(&base, &unrelated).await.unwrap(), Comparison::Ahead { files: None });
    let files = Some(wide_paths().collect());
    assert_eq!(host.compare(&base, &updated).await.unwrap(), Comparison::Ahead { files });
    a_merge_commit_has_only_official_approvals(&server, &first).await;
    super::gitea_merges::check(&server).await;
}

fn wide_paths() -> impl Iterator<Item = String> {
    (0..10).map(|directory| format!("wide{directory}/é/a b"))
}

/// Pushes a commit without ancestors, one that adds many directories, and its merge with `FORK`.
fn push_branches(server: &GiteaServer) -> [String; 3] {
    let root = server.sha(ROOT);
    let fork = server.sha(FORK);
    let blob = server.git("hash-object -w --stdin", "");
    let commit = |content: &str, parents: &str| {
        server.git(&format!("read-tree {content}"), "");
        let added: Vec<_> = wide_paths().map(|path| format!("100644 {blob}\t{path}\n")).collect();
        server.git("update-index --index-info", &added.concat());
        server.git(&format!("commit-tree {}{parents}", server.git("write-tree", "")), "Edit")
    };
    let unrelated = commit(&root, "");
    let first = commit(&root, &format!(" -p {root}"));
    let updated = commit(&fork, &format!(" -p {first} -p {fork}"));
    let refs = [(&unrelated, "unrelated"), (&updated, "wide/one"), (&fork, "next")];
    server.push_refs("ada", &refs.map(|(sha, name)| format!("{sha}:refs/heads/{name}")).join(" "));
    [unrelated, first, updated]
}

async fn a_pull_request_without_push_access_is_not_planned(server: &GiteaServer) {
    server.push_refs(READER, &format!("{}:refs/for/main/idea", server.sha(RENAME)));
    let opened = server.webhook(|event| event["number"] == 2 && event["action"] == "opened");
    assert!(matches!(event(&opened), Event::Nothing(reason) if reason.contains("forks")));
    assert_eq!(server.client().pull_request_head(2).await.unwrap(), None);
}

/// These are the requests of `plumb doctor`.
async fn missing_permissions_are_found(server: &GiteaServer) {
    let missing = server.commit(&"0".repeat(40), None);
    for (user, scopes, status, gap) in [
        ("bob", &SCOPES[..], Absent, None),
        ("bob", &SCOPES[..1], Absent, Some(AccessGap::IssueScope)),
        (READER, &SCOPES[..], Forbidden, None),
    ] {
        let host = server.client_with(&server.new_token(user, scopes).await);
        let refused = host.set_status(&missing, "doctor", CommitState::Success, "", None).await;
        assert_eq!(refused.unwrap_err().kind, status, "{user} {scopes:?}");
        assert_eq!(host.access_gaps("main").await.unwrap(), gap.as_slice());
    }
}

async fn a_merge_commit_has_only_official_approvals(server: &GiteaServer, first: &str) {
    let request = json!({"head": "wide/one", "base": "next", "title": "Add 'wide'"});
    server.call("ada", "POST ~/pulls", request).await;
    server.call("ada", "PATCH ~/pulls/3", json!({"base": "main"})).await;
    let retargeted = server.webhook(|event| event["number"] == 3 && event["action"] == "edited");
    assert_eq!(trigger(&retargeted).commit.branch, "main");
    for (by, event) in [
        ("carol", "PENDING"),
        (READER, "APPROVED"),
        ("bob", "APPROVED"),
        ("grace", "APPROVED"),
        ("grace", "COMMENT"),
    ] {
        server.call(by, "POST ~/pulls/3/reviews", json!({"event": event, "body": "Text"})).await;
    }
    server.call("ada", "POST ~/pulls/3/requested_reviewers", json!({"reviewers": ["bob"]})).await;
    server.call("grace", "POST ~/pulls/3/merge", json!({"Do": "merge"})).await;
    let push = trigger(&server.webhook(|event| event["ref"] == "refs/heads/main"));
    assert_eq!(push.title.unwrap().as_str(), "Add 'wide'");

    let host = server.client();
    assert_eq!(host.pull_request_of(&server.commit(first, None)).await.unwrap(), Some(3));
    let merged = merged_with(&*host, &push.commit, PLANS).await.unwrap();
    let approvals =
        merged.reviews.iter().filter(|review| review.verdict == ReviewVerdict::Approved);
    assert_eq!(Vec::from_iter(approvals.map(|review| &review.login)), ["grace"]);
    assert!(!merged.authors.contains("grace"));
    let settings = json!({"has_pull_requests": true, "allow_manual_merge": true});
    server.call(OWNER, "PATCH ~", settings).await;
    assert!(host.merge(3).await.unwrap().authors.contains("grace"));
}
