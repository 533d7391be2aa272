//! GitLab hides notes after it has divided their list, so any page may be short.

use serde_json::{Value, json};
use std::sync::Arc;
use test_runs::fake_host::{FakeHost, GITLAB, response};
use vcs::host::{GitLab, RepositoryHost};

/// A merge request with one note, which comes after an empty page.
fn with_note(body: &str) -> GitLab {
    let time = "2026-01-01T00:00:00Z";
    let note = json!({
        "id": 5, "body": body, "system": true, "author": {"username": "bob"},
        "created_at": time, "updated_at": time,
    });
    let page = |next, notes: Value| response(200, &[("x-next-page", next)], &notes);
    let host = Arc::new(FakeHost::default());
    host.page("notes?per_page=100&page=1", page("2", json!([])));
    host.page("notes?per_page=100&page=2", page("", json!([note])));
    host.json("commits?per_page=100&page=1", &json!([]));
    let request = json!({"author": {"username": "ada"}, "sha": "a", "web_url": ""});
    host.json("merge_requests/7", &request);
    GitLab::new(host, GITLAB, None, None)
}

#[tokio::test]
async fn a_short_page_hides_no_author() {
    let authors = with_note("added 1 commit").merge(7).await.unwrap().authors;
    assert!(authors.contains("bob"), "{authors:?}");
}

#[tokio::test]
async fn a_short_page_hides_no_comment() {
    assert_eq!(with_note("marker").find_comment(7, "marker").await.unwrap(), Some(5));
}
