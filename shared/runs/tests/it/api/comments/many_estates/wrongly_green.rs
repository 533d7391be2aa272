//! The combined status hides no failure, of this deployment or of another with the same name.

use super::{GITHUB, fleet, plan};
use crate::reports::fake_host::response;
use futures::future::join;
use run_model::status::Status;
use serde_json::json;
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
            (0..failures).for_each(|_| host.once(LISTING, response(502, &[], &json!({}))));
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
    let ((arrive, arrived), (respond, responded)) = (oneshot::channel(), oneshot::channel());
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

#[tokio::test]
async fn a_failure_is_written_while_comments_are_unavailable_and_once_more_after_its_comment() {
    let fleet = fleet(GITHUB, 1).await;
    let run = &fleet.propose("a").await[0];
    (0..3).for_each(|_| fleet.host.once(LISTING, response(502, &[], &json!({}))));
    let host = fleet.host.clone();
    fleet.host.during("/statuses/", async move { assert!(host.comments().is_empty()) });
    fleet.report(run, Status::Failed, Some(1)).await;
    assert_eq!(fleet.states(), ["failure", "failure"]);
    assert!(fleet.comment().contains("e000"));
}

#[tokio::test]
async fn a_refused_comment_is_not_tried_again_for_each_estate() {
    let fleet = fleet(GITHUB, 5).await;
    let (runs, posting) = (fleet.propose("a").await, LISTING.replace("GET", "POST"));
    (0..5).for_each(|_| fleet.host.once(&posting, response(403, &[], &json!({}))));
    for run in &runs[..4] {
        fleet.try_to_report(run, Status::Failed, Some(plan("e", 1))).await;
    }
    assert_eq!(fleet.host.count(&posting), 1);
    assert_eq!(fleet.states(), ["failure"]);
}
