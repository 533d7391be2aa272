//! `removed` blocks, which delete or forget objects that are no longer declared.

use crate::cloud::Cloud;
use crate::harness::{TestEstate, actions};
use engine_model::plan::PlanMode;
use providers::limits::CallLimits;

const BEFORE: &str = r#"
    resource "terraform_data" "a" {}
    resource "terraform_data" "b" {}
"#;

fn removed(destroy: bool) -> String {
    format!(
        r#"
        resource "terraform_data" "b" {{}}
        removed {{
          from = terraform_data.a
          lifecycle {{ destroy = {destroy} }}
        }}
    "#
    )
}

#[tokio::test]
async fn an_object_is_forgotten_and_named() {
    let estate = TestEstate::new();
    estate.apply(BEFORE).await;
    let text = removed(false);
    let (_, plan, diagnostics) = estate.plan_in(&[("main.tf", &text)], &[], PlanMode::Normal).await;
    assert_eq!(actions(&plan), ["terraform_data.a Forget (delete_because_no_resource_config)"]);
    let warning = diagnostics.iter().next().unwrap();
    assert_eq!(warning.summary, "Some objects will no longer be managed by Plumbline");
    assert!(warning.detail.contains("\n - terraform_data.a\n"), "{}", warning.detail);
    let applied = estate.apply(&text).await;
    assert_eq!(applied.summary.destroy, 0);
    assert_eq!(applied.summary.forget, 1);
    assert_eq!(estate.state().instances.len(), 1);
}

#[tokio::test]
async fn an_object_is_destroyed_where_the_block_says_so() {
    let estate = TestEstate::new();
    estate.apply(BEFORE).await;
    let applied = estate.apply(&removed(true)).await;
    assert_eq!(applied.summary.destroy, 1);
    assert_eq!(applied.summary.forget, 0);
}

#[tokio::test]
async fn a_module_is_forgotten_with_all_that_it_holds() {
    let estate = TestEstate::new();
    let inner = r#"resource "terraform_data" "r" { count = 2 }"#;
    let outer = r#"module "inner" { source = "../inner" }"#;
    let before = [
        ("main.tf", r#"module "m" { source = "./m" }"#),
        ("m/main.tf", outer),
        ("inner/main.tf", inner),
    ];
    estate.apply_in(&before, &[], PlanMode::Normal).await;
    let after = r#"
        removed {
          from = module.m
          lifecycle { destroy = false }
        }
    "#;
    let applied = estate.apply(after).await;
    assert_eq!(applied.summary.destroy, 0);
    assert_eq!(applied.summary.forget, 2);
    assert!(estate.state().is_empty());
}

#[tokio::test]
async fn what_is_still_declared_is_not_removed() {
    let estate = TestEstate::new();
    let text = BEFORE.to_owned() + &removed(false).replace("\"b\"", "\"c\"");
    assert_eq!(estate.errors(&text).await, ["Removed resource still exists"]);
}

const UNDELETABLE: &str = r#"provisioner "local-exec" {
  when    = destroy
  command = "exit 1"
}"#;

#[tokio::test]
async fn an_output_of_a_whole_module_does_not_wait_for_its_deletions() {
    let root = "module \"m\" {\n source = \"./m\"\n count = 2\n}\noutput \"size\" { value = \"${length(module.m)}${substr(uuid(), 0, 0)}\" }";
    let module = format!("resource \"terraform_data\" \"x\" {{\n{UNDELETABLE}\n}}");
    let estate = TestEstate::new();
    for root in [root, &root.replace('2', "1")] {
        estate.apply_in(&[("main.tf", root), ("m/main.tf", &module)], &[], PlanMode::Normal).await;
    }
    assert_eq!(estate.state().instances.len(), 2);
    assert_eq!(estate.state().outputs["size"].value.as_str(), Some("1"));
}

#[tokio::test]
async fn an_obsolete_dependency_holds_back_a_destroy_only_for_a_changed_object() {
    let text = |argument: &str| {
        format!(
            "resource \"terraform_data\" \"a\" {{}}\nresource \"terraform_data\" \"b\" {{\n{argument}\n{UNDELETABLE}\n}}"
        )
    };
    for (argument, remaining) in [("", 1), ("input = 1", 2)] {
        let estate = TestEstate::new();
        estate.apply(&text("depends_on = [terraform_data.a]")).await;
        estate.apply_in(&[("main.tf", &text(argument))], &[], PlanMode::Destroy).await;
        assert_eq!(estate.state().instances.len(), remaining, "{argument}");
    }
}

#[tokio::test]
async fn a_change_waits_for_the_deletion_behind_a_deleted_dependency() {
    let first = |count| {
        format!("resource \"terraform_data\" \"a\" {{\ncount = {count}\n{UNDELETABLE}\n}}\n")
    };
    let chain = r#"
        resource "terraform_data" "b" { input = terraform_data.a[0].id }
        resource "terraform_data" "c" { input = terraform_data.b.id }
    "#;
    let estate = TestEstate::new();
    estate.apply(&(first(1) + chain)).await;
    let text = first(0) + r#"resource "terraform_data" "c" {}"#;
    let (_, applied, _) = estate.apply_in(&[("main.tf", &text)], &[], PlanMode::Normal).await;
    assert_eq!(applied.summary.change, 0);
    assert_eq!(applied.summary.destroy, 1);
}

#[tokio::test]
async fn a_destroy_deletes_a_modules_dependent_before_a_resource_removed_from_it() {
    let root = format!(
        "module \"m\" {{ source = \"./m\" }}\nresource \"terraform_data\" \"user\" {{\ndepends_on = [module.m]\n{UNDELETABLE}\n}}"
    );
    let estate = TestEstate::new();
    for (module, mode) in [(BEFORE, PlanMode::Normal), ("", PlanMode::Destroy)] {
        estate.apply_in(&[("main.tf", &root), ("m/main.tf", module)], &[], mode).await;
    }
    assert_eq!(estate.state().instances.len(), 3);
}

#[test]
fn a_failed_destroy_provisioner_leaves_the_refreshed_object() {
    let text = format!("resource \"aws_s3_thing\" \"a\" {{\nname = \"a\"\n{UNDELETABLE}\n}}");
    let cloud = Cloud::default();
    let estate = cloud.estate(CallLimits::default());
    cloud.run(estate.apply(&text));
    cloud.state().drifted.insert("a".into());
    cloud.run(estate.apply_in(&[("main.tf", &text)], &[], PlanMode::Destroy));
    let state = estate.state();
    let kept = state.instances.values().next().unwrap().current.as_ref().unwrap();
    assert!(kept.attributes.contains("drifted"), "{}", kept.attributes);
}

#[test]
fn a_destroy_deletes_an_object_that_would_be_forgotten_even_if_it_has_vanished() {
    let cloud = Cloud::default();
    let estate = cloud.estate(CallLimits::default());
    cloud.run(estate.apply(r#"resource "aws_s3_thing" "a" { name = "a" }"#));
    cloud.state().gone.insert("a".into());
    let text = "removed {\nfrom = aws_s3_thing.a\nlifecycle { destroy = false }\n}";
    let (_, applied, _) = cloud.run(estate.apply_in(&[("main.tf", text)], &[], PlanMode::Destroy));
    assert_eq!(applied.summary.destroy, 1);
}
