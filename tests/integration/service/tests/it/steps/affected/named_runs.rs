//! A webhook names its runs even if an execution starts them.

use super::reader::{configuration, request};
use super::service::Service;
use engine_model::environment::identifiers::Principal;
use run_api::ApiRequest;

async fn propose(service: &Service, input: &str) -> Vec<String> {
    let response = service.deliver_proposal(&[("e0/main.tf", &configuration(input))]).await;
    serde_json::from_value(response["runs"].clone()).unwrap()
}

async fn statuses(service: &Service, runs: &[String]) -> Vec<String> {
    let mut statuses = Vec::new();
    for (number, run) in runs.iter().enumerate() {
        let run_json = service.json_at(&format!("/runs/{run}")).await;
        assert_eq!(run_json, service.json_at(&format!("/runs/{run}?estate=e{number}")).await);
        let words = ["status", "code"].iter().filter_map(|key| run_json[key].as_str());
        statuses.push(Vec::from_iter(words).join(" "));
    }
    statuses
}

#[tokio::test]
async fn each_named_run_can_be_followed_to_its_end() {
    let mut service = Service::with_applied_estates(6).await;
    let listed = service.json_at("/runs?estate=e1").await;
    let runs = propose(&service, "second").await;
    assert_eq!(statuses(&service, &runs).await, ["requested"; 6]);
    assert_eq!(service.pending().len(), 1, "reading a run has started it");
    assert_eq!(service.work().await.unwrap().started, ["e0"]);

    let never_started = propose(&service, "third").await;
    service.pass_days(1);
    assert_eq!(statuses(&service, &never_started).await, ["failed abandoned"; 6]);

    let ended = statuses(&service, &runs).await;
    assert_eq!(ended[0], "told");
    assert_eq!(ended[1..], ["nothing_to_do untouched"; 5]);
    let unaffected = format!("/runs/{}", runs[1]);
    assert!(service.page_at(&unaffected).await.contains("not affected"));
    assert_eq!(service.json_at("/runs?estate=e1").await, listed);

    for address in [format!("{unaffected}?estate=e0"), unaffected] {
        let principal = Some(Principal::from_stored("guest"));
        let request = ApiRequest { principal, ..request("GET", &address) };
        assert_eq!(service.response_to(&request).await.status, 404);
    }
}
