//! Plans that are limited to some resources.

use crate::harness::{TestEstate, actions};
use engine_model::plan::options::PlanOptions;
use engine_model::plan::{Plan, PlanMode};
use engine_model::target::Target;
use language::diagnostics::Diagnostics;
use values::Value;

async fn targeted(
    estate: &TestEstate,
    text: &str,
    targets: &[&str],
    mode: PlanMode,
) -> (Plan, Diagnostics) {
    let targets = targets.iter().map(|target| target.parse().unwrap()).collect();
    let options = PlanOptions { mode, targets, ..PlanOptions::default() };
    let (_, plan, diagnostics) = estate.plan_with(&[("main.tf", text)], &[], options).await;
    (plan, diagnostics)
}

const CHAIN: &str = r#"
    resource "terraform_data" "a" { input = "a" }
    resource "terraform_data" "b" { input = terraform_data.a.output }
    resource "terraform_data" "c" { input = terraform_data.b.output }
    resource "terraform_data" "other" { count = 2 }
    output "of_b" { value = terraform_data.b.input }
    output "of_c" { value = terraform_data.c.input }
    output "of_none" { value = 1 }
"#;

#[tokio::test]
async fn a_target_is_planned_with_what_it_depends_on() {
    let estate = TestEstate::new();
    let (plan, diagnostics) =
        targeted(&estate, CHAIN, &["terraform_data.b"], PlanMode::Normal).await;
    let summaries: Vec<_> =
        diagnostics.iter().map(|diagnostic| diagnostic.summary.as_str()).collect();
    assert_eq!(summaries, ["Resource targeting is in effect"]);
    assert_eq!(actions(&plan), ["terraform_data.a Create", "terraform_data.b Create"]);
    assert_eq!(plan.changes.outputs.keys().map(|k| &**k).collect::<Vec<_>>(), ["of_b"]);
    let (plan, _) = targeted(&estate, CHAIN, &["terraform_data.other[1]"], PlanMode::Normal).await;
    assert_eq!(actions(&plan), ["terraform_data.other[1] Create"]);
}

#[tokio::test]
async fn what_is_not_planned_stays_recorded() {
    let estate = TestEstate::new();
    estate.apply(CHAIN).await;
    let text = r#"
        resource "terraform_data" "other" {
          count = 2
          input = "new"
        }
        output "of_c" { value = terraform_data.other[0].input }
    "#;
    let targets = ["terraform_data.other[0]".parse().unwrap()].to_vec();
    let options = PlanOptions { targets, ..PlanOptions::default() };
    let applied = estate.apply_with(&[("main.tf", text)], &[], options).await;
    assert_eq!(applied.summary.change, 1);
    assert_eq!(applied.summary.destroy, 0);
    let state = estate.state();
    assert_eq!(state.instances.len(), 5);
    assert_eq!(state.outputs["of_b"].value, Value::string("a"));
    assert_eq!(state.outputs["of_c"].value, Value::string("new"));
}

#[tokio::test]
async fn what_depends_on_a_deleted_target_is_deleted_too() {
    let estate = TestEstate::new();
    estate.apply(CHAIN).await;
    let (plan, _) = targeted(&estate, CHAIN, &["terraform_data.b"], PlanMode::Destroy).await;
    assert_eq!(actions(&plan), ["terraform_data.b Delete", "terraform_data.c Delete"]);
}

#[tokio::test]
async fn what_another_instance_of_the_module_has_is_not_deleted_with_a_target() {
    let estate = TestEstate::new();
    let files = [
        ("main.tf", "module \"m\" {\n  source = \"./m\"\n  for_each = toset([\"a\", \"b\"])\n}"),
        (
            "m/main.tf",
            "resource \"terraform_data\" \"x\" {}\nresource \"terraform_data\" \"y\" { input = terraform_data.x.id }",
        ),
    ];
    estate.apply_in(&files, &[], PlanMode::Normal).await;
    let targets = vec!["module.m[\"a\"].terraform_data.x".parse().unwrap()];
    let options = PlanOptions { mode: PlanMode::Destroy, targets, ..PlanOptions::default() };
    let (_, plan, _) = estate.plan_with(&files, &[], options).await;
    assert_eq!(
        actions(&plan),
        ["module.m[\"a\"].terraform_data.x Delete", "module.m[\"a\"].terraform_data.y Delete"]
    );
}

#[tokio::test]
async fn the_old_object_of_a_replaced_dependency_stays_deposed() {
    let text = r#"
        resource "terraform_data" "key" { triggers_replace = "old" }
        resource "terraform_data" "certificate" {
          triggers_replace = terraform_data.key.id
          lifecycle { create_before_destroy = true }
        }
        resource "terraform_data" "listener" {
          count = 2
          input = terraform_data.certificate.id
        }
    "#;
    let changed = text.replace("old", "new");
    // The old key can only be deleted after the old certificate.
    for (also, deleted) in [("listener[0]", 0), ("certificate", 1), ("key", 2)] {
        let estate = TestEstate::new();
        estate.apply(text).await;
        let target = |name| format!("terraform_data.{name}").parse().unwrap();
        let targets = vec![target("listener[0]"), target(also)];
        let options = PlanOptions { targets, ..PlanOptions::default() };
        let applied = estate.apply_with(&[("main.tf", &changed)], &[], options).await;
        assert_eq!(applied.summary.add, 2, "{also}");
        assert_eq!(applied.summary.destroy, deleted, "{also}");
        assert_eq!(estate.apply(&changed).await.summary.destroy, 2 - deleted, "{also}");
    }
}

#[tokio::test]
async fn both_ends_of_a_move_are_planned_or_none() {
    let estate = TestEstate::new();
    estate.apply(CHAIN).await;
    let text = CHAIN.replace("\"other\" { count = 2 }", "\"new\" { count = 2 }")
        + "moved {\n from = terraform_data.other\n to = terraform_data.new\n}";
    let (_, diagnostics) =
        targeted(&estate, &text, &["terraform_data.new"], PlanMode::Normal).await;
    let error = diagnostics.iter().find(|diagnostic| diagnostic.is_error()).unwrap();
    assert_eq!(error.summary, "Moved resource instances excluded by targeting");
    assert!(error.detail.contains("\n  -target=\"terraform_data.other\"\n"), "{}", error.detail);
    let both_addresses = ["terraform_data.new", "terraform_data.other"];
    let (plan, diagnostics) = targeted(&estate, &text, &both_addresses, PlanMode::Normal).await;
    assert!(!diagnostics.has_errors(), "{diagnostics:#?}");
    assert_eq!(plan.moves.len(), 2);
}

#[tokio::test]
async fn the_last_step_of_a_module_needs_no_key() {
    let estate = TestEstate::new();
    let files = [
        ("main.tf", "module \"a\" {\n  source = \"./a\"\n  count = 2\n}"),
        ("a/main.tf", "module \"b\" {\n  source = \"./b\"\n  count = 2\n}"),
        ("a/b/main.tf", "resource \"terraform_data\" \"x\" {}"),
    ];
    let planned = async |target: &str| {
        let targets = vec![target.parse().unwrap()];
        let options = PlanOptions { targets, ..PlanOptions::default() };
        let (_, plan, diagnostics) = estate.plan_with(&files, &[], options).await;
        assert!(!diagnostics.has_errors(), "{diagnostics:#?}");
        plan.changes
            .resources
            .iter()
            .map(|change| change.address.module.to_string())
            .collect::<Vec<_>>()
    };
    assert_eq!(
        planned("module.a[1].module.b").await,
        ["module.a[1].module.b[0]", "module.a[1].module.b[1]"]
    );
    assert_eq!(planned("module.a").await.len(), 4);
    assert_eq!(planned("module.a.module.b").await, Vec::<String>::new());
}

#[test]
fn a_reserved_word_is_no_type_of_a_target() {
    assert!("var.x".parse::<Target>().is_err());
    assert!("module.a.local.x".parse::<Target>().is_err());
    assert!("module.a[\"resource.local.\"].local.x".parse::<Target>().is_err());
    assert!("resource.var.x".parse::<Target>().is_ok());
    assert!("module.a.resource.var.x".parse::<Target>().is_ok());
    assert!("data.var.x".parse::<Target>().is_ok());
}
