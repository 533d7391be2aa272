//! The outputs of refresh-only plans whose configuration has not been applied.

use crate::cloud::Cloud;
use crate::harness::TestEstate;
use engine_model::plan::PlanMode;
use engine_model::plan::changes::Action;
use engine_plan::planner::{AbsentInstances, PlanOptions};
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
    let (estate, files) = (TestEstate::new(), [("main.tf", text)]);
    estate.apply_in(&files, &[], PlanMode::RefreshOnly).await;
    assert!(estate.state().outputs["id"].value.is_null());
    let (_, plan, _) = estate.plan_in(&files, &[], PlanMode::Destroy).await;
    let changes =
        Vec::from_iter(plan.changes.outputs.iter().map(|(name, it)| (&**name, it.action)));
    assert_eq!(changes, [("constant", Action::Delete), ("id", Action::Delete)]);
}
