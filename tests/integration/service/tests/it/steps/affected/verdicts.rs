//! A pull request is judged by what it changes, and is pending until then.

use super::service::{NAME, Service};
use serde_json::json;

const PROJECT: &str = "[estates.app]\ndirectory = 'app'\n[estates.db]\ndirectory = 'db'\n";
const APP: (&str, &str) = ("app/main.tf", "output \"a\" { value = 1 }");
const READS: &str = "output \"a\" { value = jsondecode(file(\"../data/a.json\")) }";
const CALLS: &str = "module \"m\" { source = \"../module\" }";

/// Neither estate has had a run.
async fn service(db: &str, is_combined: bool) -> Service {
    let mut settings = format!(
        "[repositories.'{NAME}']\nwebhook_secret = 's'\ntoken = 't'\ncombined_status = {is_combined}\n"
    );
    for name in ["app", "db"] {
        settings += &format!("[estates.{name}]\nrepository = '{NAME}'\npaths = ['{name}']\n");
    }
    let files = [
        ("plumb.toml", PROJECT),
        ("app/main.tf", ""),
        ("db/main.tf", db),
        ("data/a.json", "1"),
        ("module/main.tf", ""),
    ];
    Service::new(&settings, &files).await
}

async fn passes(service: &mut Service, changes: &[(&str, &str)]) -> bool {
    Box::pin(service.propose(changes)).await;
    service.statuses().iter().all(|state| state == "success")
}

#[tokio::test]
async fn a_broken_estate_fails_only_the_pull_requests_that_change_it() {
    let broken =
        ["resource {", "variable \"unset\" {}", "output \"a\" { value = file(\"absent\") }"];
    let added = format!("{PROJECT}[estates.new]\ndirectory = 'new'\n");
    let edited = format!("{PROJECT}take_turns = true\n");
    for (db, is_combined) in broken.into_iter().zip([true, false, true]) {
        let service = &mut service(db, is_combined).await;
        for change in [APP, ("plumb.toml", &*added)] {
            assert!(passes(service, &[change]).await, "{db}: {}", service.comment());
            assert!(service.comment().contains("by this pull request: `db`"), "{db}");
        }
        for change in [("db/other.tf", ""), ("plumb.toml", &*edited)] {
            assert!(!passes(service, &[change]).await, "{db}: {change:?}");
        }
    }
}

#[tokio::test]
async fn a_pull_request_that_breaks_an_estate_from_outside_its_paths_fails() {
    for (db, file) in [(READS, "data/a.json"), (CALLS, "module/main.tf"), ("", "plumb.toml")] {
        assert!(!passes(&mut service(db, true).await, &[(file, "{")]).await, "{file}");
    }
}

#[tokio::test]
async fn a_file_that_a_refused_resource_names_counts_as_used() {
    let db = "resource \"terraform_data\" \"a\" {\n input = \"../data/a.json\"\n output = 1\n}";
    let service = &mut service(db, true).await;
    assert!(passes(service, &[APP]).await, "{}", service.comment());
    assert!(!passes(service, &[("data/a.json", "2")]).await, "{}", service.comment());
}

#[tokio::test]
async fn a_failure_before_the_configuration_is_loaded_needs_a_failed_run_of_the_branch() {
    let service = &mut service("", true).await;
    service.advance(&[("db/.terraform.lock.hcl", "{")]);
    assert!(!passes(service, &[APP]).await);
    service.push(&[("db/other.tf", "")]).await;
    assert!(passes(service, &[APP]).await, "{}", service.comment());
}

#[tokio::test]
async fn a_commit_is_pending_before_it_is_fetched_and_not_after_its_runs() {
    for (is_combined, count) in [(true, 1), (false, 2)] {
        let mut service = service("", is_combined).await;
        service.deliver_proposal(&[APP]).await;
        let executions = service.pending();
        for state in ["pending", "success"] {
            for input in &executions {
                service.dispatch(json!({"announce": input["run"]})).await.unwrap();
            }
            assert_eq!(service.statuses(), vec![state; count]);
            service.work().await.unwrap();
        }
    }
}
