//! A new estate counts as renamed only if it takes the place of one that the deployment has run.

use super::service::{NAME, Service};
use run_model::hold::HoldReason;

const MAIN: &str = "resource \"terraform_data\" \"a\" {}\n";

fn settings(estates: &[&str]) -> String {
    let mut text = format!(
        "[repositories.'{NAME}']\nwebhook_secret = 's'\ntoken = 't'\n[approvals]\nrequired = false\n"
    );
    for name in estates {
        text += &format!("[estates.{name}]\nrepository = '{NAME}'\n");
    }
    text
}

fn project(estates: &[&str]) -> String {
    estates.iter().map(|name| format!("[estates.{name}]\ndirectory = '{name}'\n")).collect()
}

#[tokio::test]
async fn a_new_estate_is_not_taken_for_a_name_without_records() {
    let first = project(&["app", "draft"]);
    let files = [("plumb.toml", &*first), ("qa/main.tf", MAIN)];
    let mut service = Service::new(&settings(&["app"]), &files).await;
    service.push(&[("app/main.tf", MAIN)]).await;
    service.configure(&settings(&["app", "qa"])).await;
    service.push(&[("plumb.toml", &project(&["app", "qa"]))]).await;
    let hold = service.waiting("qa").await.unwrap().request.hold;
    assert!(hold.iter().eq([&HoldReason::OpenChange]), "{hold:?}");
}
