//! The combined status hides no failure, of this deployment or of another with the same name.

use super::{Fleet, GITHUB, fleet, plan};
use futures::future::join;
use run_model::artifact::digest;
use run_model::status::Status;
use run_store::keys;
use run_store::tally::EventKind;
use serde_json::{Value, json};
use test_runs::fake_host::response;
use tokio::sync::oneshot;

const LISTING: &str = "GET https://api.github.com/repos/acme/infra/issues/7/comments";
const OF_ANOTHER: &str = "<!-- plumbline plans deployment=another -->";

#[tokio::test]
async fn a_deployment_that_comments_during_the_write_is_found_even_if_a_listing_fails() {
    for failures in 0..2 {
        let fleet = fleet(GITHUB, 1).await;
        let run = &fleet.propose("a").await[0];
        let host = fleet.host.clone();
        fleet.host.during("/statuses/", async move {
            host.add_comment(OF_ANOTHER);
            for _ in 0..failures {
                host.once(LISTING, response(502, &[], &json!({})));
            }
        });
        fleet.report(run, Status::Told, Some(1)).await;
        assert_eq!(fleet.states(), ["success", "failure"], "{failures} failures");
    }
}

#[tokio::test]
async fn later_runs_do_not_rewrite_the_failure_that_names_another_deployment() {
    let fleet = fleet(GITHUB, 5).await;
    fleet.host.add_comment(OF_ANOTHER);
    let runs = fleet.propose("a").await;
    fleet.report(&runs[0], Status::Failed, Some(1)).await;
    let statuses = fleet.host.statuses();
    assert!(statuses.last().unwrap().to_string().contains("Another deployment"), "{statuses:?}");
    for run in &runs[1..] {
        fleet.report(run, Status::Told, Some(1)).await;
    }
    assert_eq!(fleet.host.statuses(), statuses);
}

#[tokio::test]
async fn the_first_failure_is_commented_at_once_so_that_another_deployment_finds_it() {
    let fleet = fleet(GITHUB, 3).await;
    let runs = fleet.propose("a").await;
    fleet.report(&runs[0], Status::Failed, Some(1)).await;
    assert!(fleet.comment().contains("**No result yet:** `e001`, `e002`"));
    let writes = fleet.writes();
    fleet.report(&runs[1], Status::Failed, Some(1)).await;
    assert_eq!(fleet.writes(), writes);
}

#[tokio::test]
async fn a_success_is_not_written_if_a_newer_run_has_failed_during_the_listing() {
    let fleet = fleet(GITHUB, 1).await;
    let run = &fleet.propose("a").await[0];
    let (arrive, arrived) = oneshot::channel();
    let (respond, responded) = oneshot::channel();
    fleet.host.during(LISTING, async move {
        arrive.send(()).unwrap();
        responded.await.unwrap()
    });
    let replan = async {
        arrived.await.unwrap();
        let command = super::comment(1, "grace", "plumb plan");
        let newer = &fleet.deliver("issue_comment", command).await[0];
        fleet.report(newer, Status::Failed, Some(1)).await;
        respond.send(()).unwrap();
    };
    join(fleet.report(run, Status::Told, Some(1)), replan).await;
    assert_eq!(fleet.states(), ["failure"]);
}

/// Another deployment may overwrite the failure at any time before the comment exists.
#[tokio::test]
async fn a_failure_is_written_while_comments_are_unavailable_and_once_more_after_its_comment() {
    let posting = LISTING.replace("GET", "POST");
    let mut wrong = Vec::new();
    for (request, failures) in [(LISTING, 3), (&posting, 1)] {
        for (estates, has_namesake) in [(1, false), (1, true), (2, false), (2, true)] {
            let fleet = fleet(GITHUB, estates).await;
            if has_namesake {
                fleet.host.add_comment(OF_ANOTHER);
            }
            let run = &fleet.propose("a").await[0];
            for _ in 0..failures {
                fleet.host.once(request, response(502, &[], &json!({})));
            }
            fleet.report(run, Status::Failed, Some(1)).await;
            if !fails_around_its_comment(&fleet) {
                wrong.push((request, estates, has_namesake));
            }
        }
    }
    assert_eq!(wrong, []);
}

#[tokio::test]
async fn a_failure_is_written_once_more_if_its_pull_request_is_found_late() {
    let fleet = fleet(GITHUB, 2).await;
    let run = &fleet.push("a").await[0];
    fleet.board().advance(run, Status::Failed).await;
    fleet.order(run, EventKind::Failed).await;
    fleet.report(run, Status::Failed, Some(1)).await;
    assert!(fails_around_its_comment(&fleet), "{:#?}", fleet.host.requests());
}

fn fails_around_its_comment(fleet: &Fleet) -> bool {
    let mut writes = fleet.host.requests();
    writes.retain(|write| write.starts_with("POST https://api.github.com"));
    let Some(comment) = writes.iter().rposition(|write| write.ends_with("/comments")) else {
        return false;
    };
    let has_status = |writes: &[String]| writes.iter().any(|write| write.contains("/statuses/"));
    fleet.host.comments().iter().any(|body| body.contains("e000"))
        && fleet.states().iter().all(|state| state == "failure")
        && has_status(&writes[..comment])
        && has_status(&writes[comment..])
}

#[tokio::test]
async fn a_refused_comment_is_not_tried_again_for_each_estate() {
    let fleet = fleet(GITHUB, 5).await;
    let runs = fleet.propose("a").await;
    let posting = LISTING.replace("GET", "POST");
    for _ in 0..5 {
        fleet.host.once(&posting, response(403, &[], &json!({})));
    }
    for run in &runs[..4] {
        fleet.try_to_report(run, Status::Failed, Some(plan("e", 1))).await;
    }
    assert_eq!(fleet.host.count(&posting), 1);
    assert_eq!(fleet.states(), ["failure"]);
}

#[tokio::test]
async fn a_failure_replaces_a_success_that_an_earlier_release_has_recorded() {
    const RECORD: &str = r#"{"sent": {"context": "plumbline", "state": "success",
        "description": "1 estate planned", "link": null}, "lease": null}"#;
    let fleet = fleet(GITHUB, 1).await;
    let run = &fleet.propose("a").await[0];
    let subject = digest(format!("{GITHUB} {}", "a".repeat(40)).as_bytes());
    let store = fleet.states.store();
    let key = keys::combined_status(&subject).unwrap();
    store.put_if_absent(&key, RECORD.into()).await.unwrap();
    fleet.report(run, Status::Failed, Some(1)).await;
    assert_eq!(fleet.states(), ["failure"]);
    let (record, _): (Value, _) = fleet.states.read_json(&key).await.unwrap().unwrap();
    assert_eq!(record["sent"]["state"], "failure");
}
