//! The cost of a change does not depend on the number of estates that it does not affect.

use super::service::{NAME, SECRET, Service};
use crate::api::board::plan;
use crate::steps::jobs::Started;
use run_api::ApiRequest;
use run_control::order::BoardClient;
use run_model::board::{News, PlanResult};
use run_model::reference::EstateReference;
use run_store::keys;
use serde_json::json;

const MAIN: &str = "app/main.tf";

fn configuration(input: &str) -> String {
    format!("resource \"terraform_data\" \"a\" {{ input = {input:?} }}\n")
}

/// The estates `app`, `other1`, `other2` and so on. `table` has the settings of their repository.
fn settings(count: usize, repository: &str, table: &str) -> String {
    let estate = |name: &str, path: &str| {
        format!("[estates.{name}]\nrepository = '{repository}'\npaths = ['{path}']\n")
    };
    let others: String =
        (1..count).map(|index| estate(&format!("other{index}"), "other")).collect();
    format!(
        "[repositories.'{repository}']\nwebhook_secret = 's'\n{table}\n[approvals]\nrequired = false\n\
         [principals.ada]\nestates = ['*']\nactions = ['plan']\ngit_logins = ['ada']\n{}{others}",
        estate("app", "app")
    )
}

/// A deployment that knows what each estate uses. Only two are really planned: the others share a
/// directory with the second.
async fn service(count: usize, is_combined: bool) -> Service {
    let table = format!("token = 't'\ncombined_status = {is_combined}");
    let others = (1..count).map(|index| format!("[estates.other{index}]\ndirectory = 'other'\n"));
    let project = format!("[estates.app]\ndirectory = 'app'\n{}", others.collect::<String>());
    let mut service = Service::new(&settings(2, NAME, &table), &[("plumb.toml", &project)]).await;
    let first = configuration("first");
    service.push(&[(MAIN, &first), ("other/main.tf", &first)]).await;
    let key = |number: usize| {
        keys::estate_record(&EstateReference::try_from(format!("other{number}")).unwrap()).unwrap()
    };
    let store = service.scene.runs_store().await;
    let learnt = store.get(&key(1)).await.unwrap().unwrap().body;
    for number in 2..count {
        store.put_if_absent(&key(number), learnt.clone()).await.unwrap();
    }
    service.configure(&settings(count, NAME, &table)).await;
    service.settle_new_estates().await;
    service
}

impl Service {
    /// Tells the board that the first plan of each added estate is empty.
    async fn settle_new_estates(&self) {
        let environment = &self.scene.environment;
        let states = environment.run_states().await.unwrap();
        let deployment = environment.deployment().await.unwrap();
        let never_run = Started::default();
        let client =
            BoardClient::new(environment, &states, &deployment, &never_run, "test".to_owned());
        let mut news = Vec::new();
        for job in client.open().await.unwrap().jobs() {
            let plan = plan(PlanResult::Empty);
            news.push(News::Planned { job: job.id, plan, concerns: Vec::new(), continues: true });
        }
        let board = client.submit(&news).await.unwrap();
        let reports = board.jobs().into_iter().map(|job| News::Reported { run: job.id.run });
        let board = client.submit(&Vec::from_iter(reports)).await.unwrap();
        assert_eq!(board.open_runs().count(), 0);
    }

    /// The states of the statuses on the pull request's head.
    pub(super) fn statuses(&self) -> Vec<String> {
        let content = self.repository.lock();
        content
            .statuses
            .iter()
            .filter(|((commit, _), _)| *commit == content.proposed)
            .map(|(_, state)| state.clone())
            .collect()
    }

    pub(super) fn comment(&self) -> String {
        self.repository.lock().comment.clone().unwrap_or_default()
    }
}

#[tokio::test]
async fn a_push_to_a_pull_request_costs_the_same_with_100_and_with_1000_estates() {
    let mut costs = Vec::new();
    for count in [100, 1_000] {
        let mut service = service(count, true).await;
        service.deliver_proposal(&[(MAIN, &configuration("second"))]).await;
        assert_eq!(service.pending().len(), 1, "the webhook has started more than one execution");
        let work = service.work().await.unwrap();
        assert_eq!(work.started, ["app"]);
        assert!(work.executions <= 3 && work.requests.len() <= 15, "{work:?}");
        assert_eq!(service.statuses(), ["success"]);
        let comment = service.comment();
        let others = count - 1;
        assert!(comment.contains("second"), "{comment}");
        assert!(comment.contains(&format!("Not affected: {others} estates")), "{comment}");
        costs.push((work.executions, work.requests.len()));
    }
    assert_eq!(costs[0], costs[1]);
}

#[tokio::test]
async fn unaffected_estates_get_their_own_statuses_without_a_run() {
    let mut service = service(12, false).await;
    assert_eq!(service.propose(&[(MAIN, &configuration("second"))]).await.started, ["app"]);
    assert_eq!(service.statuses(), ["success"; 12]);
}

#[tokio::test]
async fn a_pull_request_that_no_longer_affects_an_estate_passes_and_loses_its_plan() {
    for (is_combined, statuses) in [(true, 1), (false, 12)] {
        let mut service = service(12, is_combined).await;
        service.propose(&[(MAIN, &configuration("second"))]).await;
        let work = service.propose(&[("README.md", "Words")]).await;
        assert!(work.planned.is_empty() && work.executions <= 3, "{work:?}");
        assert_eq!(service.statuses(), vec!["success"; statuses]);
        assert!(!service.comment().contains("second"), "{}", service.comment());
    }
}

#[tokio::test]
async fn a_comparison_that_fails_is_repeated_and_starts_nothing_meanwhile() {
    let mut service = service(12, true).await;
    service.deliver_proposal(&[(MAIN, &configuration("second"))]).await;
    service.repository.lock().is_failing = true;
    assert!(service.work().await.unwrap_err().is_retryable());
    assert_eq!(service.pending().len(), 1);
    service.repository.lock().is_failing = false;
    assert_eq!(service.work().await.unwrap().started, ["app"]);
}

async fn lose_push_and_comment(service: &Service) {
    {
        // The webhook of this commit is lost.
        let mut content = service.repository.lock();
        content.proposed = content.commit(&[(MAIN, &configuration("second"))]);
    }
    let event = json!({
        "action": "created", "issue": {"number": 1, "state": "open", "pull_request": {}},
        "comment": {"id": 5, "body": "plumb plan", "user": {"login": "ada"}},
    });
    service.deliver("issue_comment", event).await;
}

#[tokio::test]
async fn a_plan_comment_starts_only_the_estates_that_the_latest_commit_affects() {
    let mut service = service(12, true).await;
    service.propose(&[("README.md", "Words")]).await;
    Box::pin(lose_push_and_comment(&service)).await;
    assert_eq!(service.work().await.unwrap().started, ["app"]);
    assert_eq!(service.statuses(), ["success"]);
}

#[tokio::test]
async fn a_plan_comment_leaves_no_outdated_commit_pending() {
    for is_combined in [true, false] {
        let mut service = service(2, is_combined).await;
        service.propose(&[("README.md", "Words")]).await;
        let before = service.statuses();
        Box::pin(lose_push_and_comment(&service)).await;
        service.work().await.unwrap();
        assert_eq!(service.statuses(), before);
        let statuses = service.repository.lock().statuses.clone();
        assert!(statuses.values().all(|state| state == "success"), "{statuses:?}");
    }
}

#[tokio::test]
async fn a_push_on_gitlab_starts_only_the_affected_estates() {
    let mut service = service(12, true).await;
    service.configure(&settings(12, "gitlab.com/acme/infra", "")).await;
    service.check().await;
    let (before, after) = service.advance(&[(MAIN, &configuration("second"))]);
    let event = json!({
        "ref": "refs/heads/main", "before": before, "after": after, "user_username": "ada",
        "project": {"path_with_namespace": "acme/infra", "web_url": "https://gitlab.com/acme/infra"},
    });
    let headers = [("x-gitlab-event", "Push Hook"), ("x-gitlab-token", SECRET)];
    let request = ApiRequest {
        method: "POST".into(),
        path: "/webhooks/gitlab".into(),
        headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        body: event.to_string().into(),
        ..ApiRequest::default()
    };
    service.send(&request).await;
    assert_eq!(service.work().await.unwrap().started, ["app"]);
}

#[tokio::test]
async fn a_check_compares_a_new_head_once_for_all_estates() {
    let mut service = service(100, true).await;
    service.check().await;
    for is_delivered in [true, false] {
        let change = [("README.md", if is_delivered { "One" } else { "Two" })];
        if is_delivered {
            drop(service.push(&change).await);
        } else {
            drop(service.advance(&change));
        }
        for requests in [2, 1] {
            let work = service.check().await;
            assert_eq!(work.executions, 1, "{work:?}");
            assert_eq!(work.requests.len(), requests, "{work:?}");
        }
    }
}
