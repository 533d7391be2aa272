//! Other estates' settings and variable files do not affect an estate.

use super::service::{NAME, Service};

const MAIN: &str = r#"
variable "size" {}
resource "terraform_data" "a" { input = [var.size, timestamp()] }
"#;

fn table(name: &str) -> String {
    format!(
        "[estates.{name}]\ndirectory = 'app'\nworkspace = '{name}'\nvar_files = ['{name}.tfvars']\n"
    )
}

/// The estate `live` with these `paths`, in a directory that it shares with `test`.
async fn deployed(paths: &str, extra_settings: &str) -> Service {
    let settings = format!(
        "[repositories.'{NAME}']\nwebhook_secret = 's'\ntoken = 't'\n[approvals]\nrequired = false\n\
         [estates.live]\nrepository = '{NAME}'\npaths = {paths}\n"
    );
    let project = table("live") + &table("test");
    let files = [
        ("plumb.toml", &*project),
        ("app/live.tfvars", "size = 1"),
        ("app/test.tfvars", "size = 1"),
    ];
    let mut service = Service::new(&settings, &files).await;
    service.push(&[("app/main.tf", &format!("{MAIN}{extra_settings}"))]).await;
    assert!(service.applied_commit("live").await.is_some());
    service
}

#[tokio::test]
async fn another_estate_s_variable_file_counts_only_if_it_is_read_or_named() {
    for (paths, extra_settings, counts) in [
        ("['app']", "", false),
        ("['app', 'app/test.tfvars']", "", true),
        ("['app']", r#"output "a" { value = file("test.tfvars") }"#, true),
        (
            "['app']",
            r#"resource "terraform_data" "b" { input = "${path.module}/test.tfvars" }"#,
            true,
        ),
        ("['app']", r#"resource "terraform_data" "b" { input = path.module }"#, true),
    ] {
        let mut service = deployed(paths, extra_settings).await;
        let work = service.push(&[("app/test.tfvars", "size = 2")]).await;
        assert_eq!(!work.started.is_empty(), counts, "{paths} {extra_settings}");
        assert!(service.check().await.started.is_empty());
        assert_eq!(service.push(&[("app/live.tfvars", "size = 2")]).await.planned, ["live"]);
    }
}

#[tokio::test]
async fn only_the_estate_s_effective_settings_count() {
    let mut service = deployed("['app']", "").await;
    let live = table("live");
    let test = table("test");
    for (project, counts) in [
        (format!("# A comment\n{test}{live}"), false),
        (format!("{live}{test}depends_on = ['live']\n"), false),
        (format!("{test}{live}refresh = 'changed'\n"), true),
    ] {
        let work = service.push(&[("plumb.toml", &project)]).await;
        assert_eq!(!work.planned.is_empty(), counts, "{project}");
    }
}

#[tokio::test]
async fn adding_an_environment_to_a_shared_directory_applies_no_other() {
    let mut service = deployed("['app']", "").await;
    let before = service.shown("live").await.standing;
    let project = ["live", "test", "new"].map(table).concat();
    service.push(&[("plumb.toml", &project), ("app/new.tfvars", "size = 1")]).await;
    assert_eq!(service.shown("live").await.standing.applied_run, before.applied_run);
}

#[tokio::test]
async fn a_linked_estate_is_affected_by_a_variable_file_that_it_shares() {
    let settings = format!(
        "[repositories.'{NAME}']\nwebhook_secret = 's'\ntoken = 't'\n[approvals]\nrequired = false\n\
         [estates.live]\nrepository = '{NAME}'\npaths = ['app', 'stacks/web']\n"
    );
    let project = "[estates.live]\ndirectory = 'app'\nvar_files = ['../common.tfvars']\n\
                   [estates.db]\ndirectory = 'stacks/db'\nvar_files = ['../common.tfvars']\n";
    let files = [
        ("plumb.toml", project),
        ("app", "-> stacks/web"),
        ("stacks/db/main.tf", MAIN),
        ("stacks/common.tfvars", "size = 1"),
    ];
    let mut service = Service::new(&settings, &files).await;
    service.push(&[("stacks/web/main.tf", MAIN)]).await;
    assert!(service.applied_commit("live").await.is_some());
    assert_eq!(service.push(&[("stacks/common.tfvars", "size = 2")]).await.planned, ["live"]);
}
