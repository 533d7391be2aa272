//! The token of a GitHub Actions job is renewed when it expires.

use crate::scene::{CommandOutput, Scene};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use test_servers::{Page, Site};

const GITHUB: &str = "https://token.actions.githubusercontent.com";
const FAR: i64 = 4_000_000_000;

fn token(issuer: &str, expires: i64) -> String {
    let claims =
        json!({"iss": issuer, "sub": "repo:acme/infra", "aud": "plumbline", "exp": expires});
    format!("e30.{}.canary", URL_SAFE_NO_PAD.encode(claims.to_string()))
}

fn issued() -> Page {
    Page::json(json!({"value": token(GITHUB, FAR)}).to_string())
}

/// Follows a run. Returns the tokens that the deployment saw, and the number of requests to GitHub.
fn follow(initial_token: &str, github_responds: Page) -> (CommandOutput, Vec<String>, usize) {
    let api = Site::start_plain();
    let github = Site::start_plain();
    let run = json!({
        "run": "r1", "estate": "app", "mode": "deploy", "kind": "push", "status": "applied",
        "has_changes": true, "requested": 0, "author": "ada", "text": "Applied.\n",
    });
    api.put("/runs/r1", Page::json(run.to_string()));
    github.put("/token", github_responds);
    let environment = [
        ("PLUMB_REMOTE", &*api.url("")),
        ("PLUMB_TOKEN", initial_token),
        ("ACTIONS_ID_TOKEN_REQUEST_URL", &*github.url("/token?api-version=2.0")),
        ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "canary-job"),
    ];
    let output = Scene::new(&[]).run_with(&["logs", "-follow", "r1"], &environment, "");
    assert!(
        !output.stdout.contains("canary") && !output.stderr.contains("canary"),
        "{}",
        output.stderr
    );
    let visits = github.take_visits();
    assert!(
        visits.iter().all(|request| request.authorization.as_deref() == Some("Bearer canary-job"))
    );
    let mut seen: Vec<_> = api
        .take_visits()
        .into_iter()
        .map(|visit| visit.authorization.unwrap())
        .map(|header| header.replace("Bearer ", ""))
        .collect();
    seen.dedup();
    (output, seen, visits.len())
}

#[test]
fn only_an_expiring_token_of_the_job_is_replaced() {
    let foreign = token("https://login.example.com", 0);
    for (initial_token, sent, requests) in [
        (token(GITHUB, 0), token(GITHUB, FAR), 1),
        (token(GITHUB, FAR - 1), token(GITHUB, FAR - 1), 0),
        (foreign.clone(), foreign, 1),
        ("opaque".to_owned(), "opaque".to_owned(), 0),
    ] {
        let (output, seen, token_requests) = follow(&initial_token, issued());
        assert_eq!(
            (output.code, seen, token_requests),
            (0, vec![sent], requests),
            "{}",
            output.stderr
        );
    }
}

#[test]
fn a_failed_renewal_is_named() {
    let (output, seen, _) = follow(&token(GITHUB, 0), Page::status(403));
    output.assert_refused("GitHub Actions did not renew it");
    assert!(seen.is_empty());
}
