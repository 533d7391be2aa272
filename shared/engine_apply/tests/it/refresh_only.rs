//! The outputs of refresh-only plans whose configuration has not been applied.

use crate::cloud::Cloud;
use crate::harness::{TestEstate, block};
use engine_model::plan::PlanMode;
use engine_model::plan::changes::Action;
use engine_model::plan::options::{AbsentInstances, PlanOptions};
use providers::limits::CallLimits;
use values::Value;

#[test]
fn a_data_source_that_cannot_be_read_is_absent() {
    let text = r#"
        data "aws_lookup" "later" {
          count = 2
          name  = timestamp()
        }
        output "found" { value = length(data.aws_lookup.later) }
    "#;
    for (absent, count) in [(AbsentInstances::LeftOut, 0_i64), (AbsentInstances::Unknown, 2)] {
        let cloud = Cloud::default();
        let estate = cloud.estate(CallLimits::default());
        let options = PlanOptions { mode: PlanMode::RefreshOnly, absent, ..PlanOptions::default() };
        let (_, plan, _) = cloud.run(estate.plan_with(&[("main.tf", text)], &[], options));
        assert_eq!(plan.changes.outputs["found"].after, Value::number(count));
    }
}

#[tokio::test]
async fn a_destroy_shows_the_removal_of_an_output_that_was_recorded_as_null() {
    let text = r#"
        resource "terraform_data" "a" {}
        output "id" { value = terraform_data.a.id }
        output "constant" { value = 1 }
        output "none" { value = null }
    "#;
    let estate = TestEstate::new();
    let files = [("main.tf", text)];
    estate.apply_in(&files, &[], PlanMode::RefreshOnly).await;
    assert!(estate.state().outputs["id"].value.is_null());
    let (_, plan, _) = estate.plan_in(&files, &[], PlanMode::Destroy).await;
    let changes =
        Vec::from_iter(plan.changes.outputs.iter().map(|(name, output)| (&**name, output.action)));
    assert_eq!(changes, [("constant", Action::Delete), ("id", Action::Delete)]);
}

#[tokio::test]
async fn a_targeted_apply_keeps_an_output_that_was_recorded_as_null() {
    let outputs = "output \"id\" { value = terraform_data.a.id }\noutput \"one\" { value = 1 }";
    let text = block("a", "") + &block("b", "") + outputs;
    let estate = TestEstate::new();
    let files = [("main.tf", &*text)];
    estate.apply_in(&files, &[], PlanMode::RefreshOnly).await;
    let targets = vec!["terraform_data.b".parse().unwrap()];
    estate.apply_with(&files, &[], PlanOptions { targets, ..PlanOptions::default() }).await;
    assert!(estate.state().outputs["id"].value.is_null());
}

#[tokio::test]
async fn a_refresh_only_apply_records_create_before_destroy() {
    let estate = TestEstate::new();
    estate.apply(&block("a", "")).await;
    let text = block("a", "lifecycle { create_before_destroy = true }");
    estate.apply_in(&[("main.tf", &text)], &[], PlanMode::RefreshOnly).await;
    let instance = estate.state().instances.into_values().next().unwrap();
    assert!(instance.current.as_ref().unwrap().create_before_destroy);
}
