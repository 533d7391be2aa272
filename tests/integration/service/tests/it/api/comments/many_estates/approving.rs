//! A `plumb approve` comment for many plans.

use super::{Fleet, GITHUB, fleet};
use crate::api::comments::comment;
use crate::api::{DIGEST, reference};
use engine_model::environment::clock::{Clock, moment};
use records::{Method, StoreError};
use run_model::artifact::digest;
use run_model::board::PlanResult;
use run_model::status::Status;
use run_store::early_plan::EarlyPlan;
use run_store::keys;
use run_store::states::RunStates;
use serde_json::{Value, json};
use std::sync::Arc;
use test_environment::SetClock;
use test_kit::{HookedStore, StoreCall};
use test_runs::forge_status;
use vcs::markers::MERGED;

/// A compare-and-swap takes a second, and simultaneous ones take the same second.
async fn delay_swap(clock: Arc<SetClock>, call: StoreCall) -> Result<(), StoreError> {
    if call.method == Method::PutIfVersion {
        let end = clock.seconds() + 1;
        tokio::task::yield_now().await;
        clock.advance((end - clock.seconds()).max(0));
    }
    Ok(())
}

impl Fleet {
    /// Gives each estate a run with an early plan. Returns the plans as a comment's record has
    /// them.
    async fn plan_early(&self) -> Value {
        let plan = EarlyPlan { digest: Some(DIGEST.to_owned()), ..EarlyPlan::default() };
        let mut waiting = json!({});
        for run in self.push("a").await {
            self.board().plan(&run, PlanResult::Changes).await;
            self.set_status(&run, Status::Fetched).await;
            self.states.record_early_plan(&run.estate, &run.id, &plan).await.unwrap();
            waiting[run.estate.0.as_str()] =
                json!({"run": run.id, "plan_digest": DIGEST, "is_early": true, "shown": 0});
        }
        waiting
    }

    /// The reply to `plumb approve`, if the pull request's comment presents these plans.
    async fn approve_by_comment(&self, waiting: Value) -> String {
        let subject = digest(format!("{GITHUB} #7 comment").as_bytes());
        let key = keys::shared_comment(&subject, &digest(MERGED.as_bytes())).unwrap();
        let sent = json!({"inputs": "", "text": "", "is_signed": true, "waiting": waiting});
        let record = json!({"sent": sent}).to_string();
        self.states.store().put_if_absent(&key, record.into()).await.unwrap();
        self.reply_to_approve(1).await
    }

    async fn reply_to_approve(&self, comment_id: u64) -> String {
        let mut command = comment(comment_id, "grace", "plumb approve");
        command["comment"]["created_at"] = json!(moment(self.scene.clock.seconds() + 1));
        self.deliver("issue_comment", command).await;
        self.wait(0).await;
        self.host.comments().pop().unwrap()
    }
}

#[tokio::test]
async fn early_plans_do_not_use_up_the_time_of_a_comment() {
    let mut fleet = fleet(GITHUB, 30).await;
    let waiting = fleet.plan_early().await;
    let clock = fleet.scene.clock.clone();
    let store = HookedStore::new(fleet.store.clone()).before({
        let clock = clock.clone();
        move |call| delay_swap(clock.clone(), call)
    });
    fleet.states = RunStates::new(Arc::new(store), clock, fleet.scene.environment.random.clone());
    let reply = fleet.approve_by_comment(waiting).await;
    assert!(reply.contains("Approved: 30 of 30 plans"), "{reply}");
}

#[tokio::test]
async fn a_long_reply_shows_the_plan_that_was_not_approved() {
    let fleet = fleet(GITHUB, 100).await;
    let mut waiting = fleet.plan_early().await;
    waiting["last"] = json!({"run": waiting["e000"]["run"], "plan_digest": DIGEST, "shown": null});
    let reply = fleet.approve_by_comment(waiting).await;
    assert!(reply.contains("Approved: 100 of 101 plans"), "{reply}");
    assert!(reply.contains("`last`: not approved"), "{reply}");
}

#[tokio::test]
async fn many_equal_refusals_do_not_hide_an_approval() {
    let fleet = fleet(GITHUB, 1).await;
    let mut waiting = fleet.plan_early().await;
    for number in 0..150 {
        waiting[format!("a{number}")] =
            json!({"run": waiting["e000"]["run"], "plan_digest": DIGEST, "shown": null});
    }
    let reply = fleet.approve_by_comment(waiting).await;
    for text in ["`e000`: approved", "and 130 more: not approved", "1 of 151 plans"] {
        assert!(reply.contains(text), "{reply}");
    }
}

#[tokio::test]
async fn a_repeated_command_reports_earlier_approvals_unless_another_plan_waits() {
    let fleet = fleet(GITHUB, 2).await;
    let waiting = fleet.plan_early().await;
    fleet.approve_by_comment(waiting.clone()).await;
    for (estate, status) in [("e000", Status::Applied), ("e001", Status::WaitingForApproval)] {
        let run = serde_json::from_value(waiting[estate]["run"].clone()).unwrap();
        fleet
            .states
            .change_run(&reference(estate), &run, |state| forge_status(state, status))
            .await
            .unwrap();
    }
    let reply = fleet.reply_to_approve(2).await;
    for text in ["`e000`: already approved", "`e001`: not approved", "1 of 2 plans"] {
        assert!(reply.contains(text), "{reply}");
    }
}
