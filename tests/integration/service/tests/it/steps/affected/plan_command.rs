//! The comment `plumb plan` on a pull request whose own webhooks are lost.

use super::repository::sha;
use super::service::{NAME, Service};
use serde_json::{Value, json};

const PROJECT: &str = "[estates.app]\ndirectory = 'app'\n";
const CHANGE: (&str, &str) = ("app/main.tf", "resource \"terraform_data\" \"a\" {}\n");

/// A deployment with a pull request that it has not heard of.
async fn service() -> Service {
    let settings = format!(
        "[repositories.'{NAME}']\nwebhook_secret = 's'\ntoken = 't'\n\
         [principals.ada]\nestates = ['*']\nactions = ['plan']\ngit_logins = ['ada']\n\
         [principals.rob]\nestates = ['*']\nactions = ['read']\ngit_logins = ['rob']\n\
         [estates.app]\nrepository = '{NAME}'\n"
    );
    let service = Service::new(&settings, &[("plumb.toml", PROJECT), ("app/main.tf", "")]).await;
    {
        let mut content = service.repository.lock();
        content.proposed = content.commit(&[CHANGE]);
    }
    service
}

/// Returns the estates that get a run.
async fn comment(service: &mut Service, login: &str) -> Vec<String> {
    let event = json!({
        "action": "created", "issue": {"number": 1, "state": "open", "pull_request": {}},
        "comment": {"id": 5, "body": "plumb plan", "user": {"login": login}},
    });
    service.deliver("issue_comment", event).await;
    service.work().await.unwrap().started
}

#[tokio::test]
async fn an_unknown_pull_request_is_planned() {
    let mut service = service().await;
    assert!(comment(&mut service, "rob").await.is_empty());
    assert_eq!(comment(&mut service, "ada").await, ["app"]);
    assert_eq!(service.statuses(), ["success"]);
}

#[tokio::test]
async fn a_retargeted_pull_request_is_planned() {
    let mut service = service().await;
    let mut stacked = service.repository.lock().pull_request();
    stacked["base"]["ref"] = json!("earlier-topic");
    let opened = json!({"action": "opened", "number": 1, "pull_request": stacked});
    service.deliver("pull_request", opened).await;
    assert!(service.work().await.unwrap().started.is_empty());
    assert_eq!(comment(&mut service, "ada").await, ["app"]);
    assert_eq!(service.statuses(), ["success"]);
}

#[tokio::test]
async fn a_refused_comment_gets_the_reason() {
    let fork = json!({"full_name": "eve/infra"});
    for (end, change, reason) in [
        ("head", json!({"sha": sha(1), "repo": fork}), "forks"),
        ("head", json!({"sha": sha(1), "repo": null}), "forks"),
        ("head", json!({"sha": sha(1), "repo": {"full_name": "acme/infra"}, "label": ""}), "forks"),
        ("base", json!({"sha": sha(0), "repo": {"full_name": "acme/infra"}, "ref": "x"}), "target"),
        ("head", Value::Null, "cannot read"),
    ] {
        let mut service = service().await;
        {
            let mut content = service.repository.lock();
            let mut request = content.pull_request();
            request[end] = change;
            content.pages.insert("pulls/1".to_owned(), request);
        }
        assert!(comment(&mut service, "ada").await.is_empty());
        let reply = service.repository.lock().comment.clone().unwrap();
        assert!(reply.contains(reason), "{reply}");
        assert!(service.statuses().is_empty());
    }
}
