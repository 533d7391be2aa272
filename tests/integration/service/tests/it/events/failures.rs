//! Failed drift checks that CloudTrail events started: who is notified, and what happens to the
//! events.

use super::notifications::messages;
use super::{ALICE, Fixture, group};
use run_model::reference::{Mode, Outcome};
use run_model::run::StoredRun;
use serde_json::{Value, json};
use views::findings::{Finding, FindingKind};

impl Fixture {
    /// Fails the next check, and returns the messages about it. It is reported twice, as after a
    /// crash.
    async fn fail_next(&self) -> Vec<Value> {
        let check = self.next_check().await.unwrap();
        for _ in 0..2 {
            self.end(&check.reference(), Outcome::Failed, Some("credentials")).await;
        }
        messages(self, &check).await
    }

    /// Fails a targeted drift check, which is not announced, and then the check of the whole
    /// estate. Returns the messages about the latter.
    async fn fail_both(&self) -> Vec<Value> {
        assert_eq!(self.fail_next().await, [] as [Value; 0]);
        self.fail_next().await
    }

    async fn fail_for(&self, number: usize) -> Vec<Value> {
        self.send(&[self.opened_port(number)]).await;
        self.fail_both().await
    }
}

fn targets(check: &StoredRun) -> Vec<String> {
    check.unverified_request().options.targets.iter().cloned().collect()
}

#[tokio::test]
async fn failing_checks_are_announced_once_until_they_have_recovered() {
    let fixture = Fixture::with_webhook().await;
    let sent = fixture.fail_for(1).await;
    let fields = sent.iter().map(|message| {
        json!([message["checked_estate"], message["not_checked"], message["looks"][0]["code"]])
    });
    assert_eq!(Value::from_iter(fields), json!([["network", 1, "credentials"]]));
    for number in [1, 2] {
        assert!(fixture.fail_for(number).await.is_empty());
    }

    let scheduled = fixture.scene.state(&fixture.begin("network", Mode::Drift).await).await;
    fixture.finds(&scheduled, &[]).await;
    assert_eq!(fixture.next_check().await, None, "the scheduled check has read everything");
    assert_eq!(fixture.fail_for(1).await.len(), 1);
}

#[tokio::test]
async fn the_instances_of_a_failed_check_are_checked_and_attributed_once_checks_work_again() {
    let fixture = Fixture::with_webhook().await;
    fixture.fail_for(1).await;
    assert_eq!(fixture.targets_of(fixture.opened_port(2)).await, [group(2).0]);
    let retry = fixture.next_check().await.unwrap();
    assert_eq!(targets(&retry), [group(1).0]);
    let deleted = Finding::new(FindingKind::Deleted, &group(1).0, None, 0);
    let found = fixture.finds(&retry, &[deleted]).await;
    assert_eq!(found[0].attribution.as_ref().unwrap().principal, ALICE);
    assert_eq!(fixture.next_check().await, None);
}

#[tokio::test]
async fn an_instance_that_always_fails_is_retried_hourly_at_most_and_hides_no_other() {
    let fixture = Fixture::with_webhook().await;
    fixture.fail_for(1).await;
    for _ in 0..2 {
        assert_eq!(fixture.targets_of(fixture.opened_port(2)).await, [group(2).0]);
        assert!(fixture.fail_both().await.is_empty());
        assert_eq!(fixture.targets_of(fixture.opened_port(2)).await, [group(2).0]);
        assert_eq!(fixture.next_check().await, None);
        fixture.clock.advance(3_600);
    }
}
