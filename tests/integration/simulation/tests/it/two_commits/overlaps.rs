//! Stories of a commit and its successor that the search cannot generate, or reaches too rarely for
//! its few fixed seeds.

use super::cloud::NextCall;
use super::estate::MemoryEstate;
use super::kill::KILL_POINTS;
use super::stories::files;
use engine_model::saved_plan::SavedPlan;
use engine_model::source_commit::SourceCommit;
use engine_model::verdict::{RejectCode, Verdict};
use simulation::dice::Dice;

const DATABASE: &str = "resource PLAIN database {}\n";
const QUEUE: &str = "resource PLAIN queue {}\n";

async fn applied(configuration: &str) -> MemoryEstate {
    let estate = MemoryEstate::new(Dice::new(0));
    assert_eq!(estate.apply(&plan(&estate, 0, configuration).await).await, []);
    estate
}

/// Plans the branch's commit with this number.
async fn plan(estate: &MemoryEstate, number: i64, configuration: &str) -> SavedPlan {
    let hash = number.to_string();
    let commit = SourceCommit { hash, time: Some(number), ..SourceCommit::default() };
    estate.plan_commit(&files(configuration), Some(commit)).await.0
}

fn is_superseded(refusals: &[Verdict]) -> bool {
    refusals.iter().any(|refusal| refusal.message.contains("has applied the later commit"))
}

#[tokio::test]
async fn an_apply_that_ends_during_a_plan_supersedes_it() {
    let estate = applied(DATABASE).await;
    let later = plan(&estate, 2, &[DATABASE, QUEUE].concat()).await;
    estate.change_cloud(|cloud| cloud.next_change = NextCall::WillWait);
    let applying = async {
        assert_eq!(estate.apply(&later).await, []);
        estate.change_cloud(|cloud| cloud.next_read = NextCall::Passes);
    };
    let planning = async {
        estate.wait_until(|cloud| cloud.next_change == NextCall::Waits).await;
        estate.change_cloud(|cloud| cloud.next_read = NextCall::WillWait);
        plan(&estate, 1, "").await
    };
    let releasing = async {
        estate.wait_until(|cloud| cloud.next_read == NextCall::Waits).await;
        estate.change_cloud(|cloud| cloud.next_change = NextCall::Passes);
    };
    let ((), older, ()) = tokio::join!(applying, planning, releasing);
    let refusals = estate.apply(&older).await;
    assert!(is_superseded(&refusals), "{refusals:?}");
}

#[tokio::test]
async fn a_resumed_revert_supersedes_an_older_plan() {
    let mut resumed = 0;
    for point in KILL_POINTS {
        let estate = applied(DATABASE).await;
        let revert = plan(&estate, 2, DATABASE).await;
        estate.apply_and_kill(&revert, point).await;
        let mistake = plan(&estate, 1, "").await;
        if estate.apply(&revert).await.is_empty() {
            resumed += 1;
            assert!(is_superseded(&estate.apply(&mistake).await), "point {point}");
        }
    }
    assert!(resumed > 0);
}

#[tokio::test]
async fn a_killed_apply_counts_once_it_has_passed_its_checks() {
    for point in KILL_POINTS {
        let estate = applied(DATABASE).await;
        let mistake = plan(&estate, 1, "").await;
        let revert = plan(&estate, 2, DATABASE).await;
        let has_passed_checks = estate.apply_and_kill(&mistake, point).await;
        let refusals = estate.apply(&revert).await;
        assert_eq!(refusals.is_empty(), !has_passed_checks, "point {point}: {refusals:?}");
    }
}

#[tokio::test]
async fn a_new_plan_applies_after_any_kill() {
    for point in KILL_POINTS {
        for number in [1, 3] {
            let estate = applied(DATABASE).await;
            let killed = plan(&estate, 2, "").await;
            estate.apply_and_kill(&killed, point).await;
            let new = plan(&estate, number, &[DATABASE, QUEUE].concat()).await;
            assert_eq!(estate.apply(&new).await, [], "point {point}");
            assert_ne!(estate.apply(&killed).await, [], "point {point}");
            assert_eq!(estate.cloud().objects.len(), 2);
        }
    }
}

/// A deployment knows no order, and repeats a stale plan only once.
#[tokio::test]
async fn a_plan_of_unknown_order_waits_for_a_running_apply() {
    let estate = applied("").await;
    let running = plan(&estate, 1, DATABASE).await;
    let commit = SourceCommit { hash: "other".into(), ..SourceCommit::default() };
    let (waiting, _) = estate.plan_commit(&files(QUEUE), Some(commit)).await;
    assert_eq!(estate.apply_during(&running, &waiting).await[0].code, Some(RejectCode::Busy));
    assert_eq!(estate.apply(&waiting).await[0].code, Some(RejectCode::Stale));
}

#[tokio::test]
async fn an_earlier_empty_plan_does_not_contest_an_output() {
    let output =
        |value: &str| format!("resource PLAIN x {{ a = \"1\" }}\noutput o {{ value = {value} }}");
    let estate = applied(&output("\"1\"")).await;
    let empty = plan(&estate, 1, &output("PLAIN.x.a")).await;
    let later = plan(&estate, 2, &output("\"2\"")).await;
    assert!(!empty.plan.changes_anything());
    assert_eq!(estate.apply(&empty).await, []);
    assert_eq!(estate.apply(&later).await, []);
    assert_eq!(estate.state().await.outputs["o"].value.as_str(), Some("2"));
}
