//! Attributing a drift finding to the API call that caused it.

use super::{ALICE, Fixture, group, group_id};
use engine_model::environment::clock::Clock;
use run_model::reference::Mode;
use serde_json::{Value, json};
use views::findings::{Attribution, Finding, FindingKind};

const BOB: &str = "arn:aws:iam::111122223333:user/bob";

fn by(principal: &str, mut event: Value) -> Value {
    event["detail"]["userIdentity"]["arn"] = json!(principal);
    event
}

fn changed(attribute: &str, value: &str) -> Finding {
    let finding = Finding::new(FindingKind::Changed, &group(1).0, Some(attribute), 0);
    Finding { fingerprint: value.to_owned(), ..finding }
}

impl Fixture {
    /// The attributions of the findings of the check that these events start.
    async fn attributed(&self, events: &[Value], findings: &[Finding]) -> Vec<Option<Attribution>> {
        self.send(events).await;
        let findings = self.finds(&self.next_check().await.unwrap(), findings).await;
        findings.into_iter().map(|finding| finding.attribution).collect()
    }

    async fn scheduled_check(&self, findings: &[Finding]) -> Vec<Option<Attribution>> {
        self.clock.advance(60);
        let check = self.scene.state(&self.begin("network", Mode::Drift).await).await;
        self.finds(&check, findings).await.into_iter().map(|finding| finding.attribution).collect()
    }
}

#[tokio::test]
async fn a_finding_names_the_call_that_acted_on_its_attribute() {
    let fixture = Fixture::new(&[group(1)]).await;
    let opened = fixture.opened_port(1);
    let time = fixture.clock.seconds();
    fixture.clock.advance(1);
    let resources = json!({"resourcesSet": {"items": [{"resourceId": group_id(1)}]}});
    let source = json!({"items": [{"groups": {"items": [{"groupId": group_id(1)}]}}]});
    let mention = json!({"groupId": group_id(9), "ipPermissions": source});
    let events = [
        by("carol", fixture.event("ec2:AuthorizeSecurityGroupIngress", mention)),
        by(BOB, fixture.event("ec2:CreateTags", resources)),
        opened.clone(),
    ];
    let attributions =
        fixture.attributed(&events, &[changed("ingress", "1"), changed("tags.A", "1")]).await;
    let expected = Attribution {
        principal: ALICE.to_owned(),
        call: "ec2:AuthorizeSecurityGroupIngress".to_owned(),
        time,
        event: opened["detail"]["eventID"].as_str().map(str::to_owned),
        ..Attribution::default()
    };
    assert_eq!(attributions[0], Some(expected));
    let tag = attributions[1].as_ref().unwrap();
    assert_eq!(&*tag.principal, BOB);
    assert_eq!(&*tag.call, "ec2:CreateTags");
    assert_eq!(tag.other_calls, 0);
}

#[tokio::test]
async fn a_later_call_on_another_part_of_the_same_object_is_not_named_first() {
    let bucket = json!({"bucketName": "main"});
    let policy = |name: &str| json!({"roleName": "main", "policyName": name});
    for (address, record, attribute, cause, later) in [
        (
            "aws_s3_bucket_versioning.main",
            json!({"id": "main", "bucket": "main"}),
            "versioning_configuration",
            ("s3:PutBucketVersioning", bucket.clone()),
            ("s3:PutBucketCors", bucket),
        ),
        (
            "aws_iam_role_policy.main",
            json!({"id": "main:inline", "role": "main", "name": "inline"}),
            "policy",
            ("iam:PutRolePolicy", policy("inline")),
            ("iam:PutRolePolicy", policy("other")),
        ),
    ] {
        let fixture = Fixture::new(&[(address.to_owned(), record)]).await;
        let cause = by(BOB, fixture.event(cause.0, cause.1));
        fixture.clock.advance(2);
        let events = [cause, fixture.event(later.0, later.1)];
        let finding = Finding::new(FindingKind::Changed, address, Some(attribute), 0);
        let attribution = fixture.attributed(&events, &[finding]).await.remove(0).unwrap();
        assert_eq!(&*attribution.principal, BOB);
        assert_eq!(attribution.other_principals, vec![ALICE.to_owned()]);
    }
}

#[tokio::test]
async fn many_calls_by_one_principal_do_not_hide_another() {
    let fixture = Fixture::new(&[group(1)]).await;
    let mut events = vec![by(BOB, fixture.opened_port(1))];
    fixture.clock.advance(1);
    events.extend((0..50).map(|_| fixture.opened_port(1)));
    let attribution =
        fixture.attributed(&events, &[changed("ingress", "1")]).await.remove(0).unwrap();
    assert_eq!(&*attribution.principal, ALICE);
    assert_eq!(attribution.other_principals, vec![BOB.to_owned()]);
}

#[tokio::test]
async fn a_call_is_not_blamed_for_a_change_after_a_check_or_before_the_call() {
    let fixture = Fixture::new(&[group(1)]).await;
    assert_eq!(fixture.attributed(&[fixture.opened_port(1)], &[]).await, []);
    // The event of this change was lost.
    let port = [changed("ingress", "1")];
    for _ in 0..6 {
        assert_eq!(fixture.scheduled_check(&port).await, [None]);
    }
    assert_eq!(fixture.attributed(&[by(BOB, fixture.opened_port(1))], &port).await, [None]);

    let attributions =
        fixture.attributed(&[fixture.opened_port(1)], &[changed("ingress", "2")]).await;
    let attribution = attributions[0].as_ref().unwrap();
    assert_eq!(&*attribution.principal, ALICE);
    assert_eq!(attribution.other_calls, 0);
}

#[tokio::test]
async fn a_scheduled_check_and_a_late_event_attribute_too() {
    let fixture = Fixture::new(&[group(1)]).await;
    let late = by(BOB, fixture.opened_port(1));
    let port = [changed("ingress", "1")];
    assert_eq!(fixture.scheduled_check(&port).await, [None]);
    assert_eq!(fixture.attributed(&[late], &port).await[0].as_ref().unwrap().principal, BOB);

    fixture.send(&[fixture.opened_port(1)]).await;
    let attributions = fixture.scheduled_check(&[changed("ingress", "2")]).await;
    assert_eq!(attributions[0].as_ref().unwrap().principal, ALICE);
}

#[tokio::test]
async fn parameters_are_not_stored_and_hostile_names_are_tamed() {
    let fixture = Fixture::new(&[group(1)]).await;
    let event =
        fixture.event("ec2:Modify\n\u{1b}[2J", json!({"groupId": group_id(1), "key": "canary"}));
    let event = by(&format!("eve\u{202e}\r\n{}", "x".repeat(10_000)), event);
    let attribution =
        fixture.attributed(&[event], &[changed("ingress", "1")]).await.remove(0).unwrap();
    assert_eq!(attribution.call, "ec2:Modify??[2J");
    assert_eq!(attribution.principal, format!("eve???{}", "x".repeat(250)));
    let stored = fixture.stored().await;
    assert!(!stored.contains("canary") && !stored.contains(&group_id(1)), "{stored}");
}

#[tokio::test]
async fn only_real_tagging_calls_and_tags_are_treated_as_such() {
    let address = "aws_ecr_repository.main";
    let fixture =
        Fixture::new(&[(address.to_owned(), json!({"id": "main", "name": "main"}))]).await;
    let event = fixture.event("ecr:PutImageTagMutability", json!({"repositoryName": "main"}));
    let finding = Finding::new(FindingKind::Changed, address, Some("image_tag_mutability"), 0);
    assert!(fixture.attributed(&[event], &[finding]).await[0].is_some());

    let address = "module.cost_tag.aws_security_group.g1";
    let fixture = Fixture::new(&[(address.to_owned(), group(1).1)]).await;
    let resources = json!({"resourcesSet": {"items": [{"resourceId": group_id(1)}]}});
    let events = [by(BOB, fixture.event("ec2:CreateTags", resources)), fixture.opened_port(1)];
    let finding = Finding::new(FindingKind::Changed, address, Some("ingress"), 0);
    assert_eq!(fixture.attributed(&events, &[finding]).await.remove(0).unwrap().principal, ALICE);
}
