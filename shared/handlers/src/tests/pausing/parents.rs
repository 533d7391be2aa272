//! The effects of an apply on parents are its own, even if it pauses.

use super::{Fixture, PAST_THE_FIRST_THIRD, chain, errors};
use crate::drift::suspects;
use engine_model::environment::stop::Stop;
use engine_model::saved_plan::UnverifiedPlan;

#[tokio::test]
async fn a_parent_has_no_drift_after_a_pause() {
    let mut fixture = Fixture::new(10);
    fixture.apply(&chain(1, "")).await;
    let plan = fixture.plan(&chain(3, "")).await;
    assert!(fixture.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    assert_eq!(errors(&fixture.invoke(&plan, 1).await), "");

    let check = UnverifiedPlan::parse(&fixture.plan(&chain(3, "")).await).unwrap();
    let check = check.contents_for_showing();
    assert!(check.plan.drift.is_empty(), "{:?}", check.plan.drift);
    assert!(suspects(&fixture.context, check).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_call_waits_for_the_next_invocation_if_reading_its_parent_has_used_its_time() {
    let mut fixture = Fixture { estimate: 300, ..Fixture::new(10) };
    fixture.apply(&chain(1, "")).await;
    let added = r#"
        resource "cloud_thing" "first" { name = "first" }
        resource "cloud_thing" "child" {
          name       = "child"
          parent     = cloud_thing.t0.id
          depends_on = [cloud_thing.first]
        }
    "#;
    let plan = fixture.plan(&(chain(1, "") + added)).await;
    fixture.world().slow_read = Some((2, 620));
    assert!(fixture.invoke(&plan, 1).await.is_to_be_continued());
    assert_eq!(fixture.world().changed, ["t0/", "first/"]);

    fixture.context.stop = Stop::new();
    assert_eq!(errors(&fixture.invoke(&plan, 1).await), "");
    assert_eq!(fixture.world().changed, ["t0/", "first/", "child/"]);
}
