//! Slack and Teams: which channel gets which event, in which form, and what happens if it refuses.

use super::rig::{Rig, rig_with};
use crate::as_run;
use aws_config::SdkConfig;
use engine_model::environment::clock::{Clock, moment};
use run_control::notify::{Delivery, NotifyError, Report};
use run_model::author::Author;
use run_model::deployment::Deployment;
use run_model::kind::RunKind;
use run_model::reference::{Mode, Outcome, ReportInvocation};
use run_model::run::StoredRun;
use run_model::status::Status;
use run_store::artifact::put_by_digest;
use serde_json::{Value, json};
use test_runs::fake_host::{GITHUB, response};
use test_runs::{forge_kind, forge_status};
use views::findings::{Attribution, Finding, FindingKind};
use views::run_report::DiffRow;

const CHANNELS: &str = "
[[notifications.chat]]
service = 'slack'
url_secret = 'chat/everything'
[[notifications.chat]]
service = 'slack'
url_secret = 'chat/everything'
estates = ['network']
[[notifications.chat]]
service = 'teams'
url_secret = 'chat/network-failures'
estates = ['net*']
events = ['failed']
";
const HOSTILE: &str =
    "<!channel> <https://evil.example|click> [click](https://evil.example) *x* &\nRun";

impl Rig {
    /// Reports a run by this author. Returns the failures, and the messages that are left to the
    /// state machine.
    async fn announce(
        &self,
        estate: &str,
        mode: Mode,
        status: Status,
        author: &str,
    ) -> (Vec<NotifyError>, Option<Delivery>) {
        let run = self.begin(estate, mode, self.commit('a', None), None).await;
        let mut state = self.scene.state(&run).await;
        forge_status(&mut state, status);
        state.request_copy_mut().author = Author::Login(author.to_owned());
        let report =
            Report::from_run(&as_run(&state), "canary-text".into(), Some("https://api.example"));
        let outbox = self.outbox().await;
        let mut failures = Vec::new();
        self.host.json("/pulls", &json!([]));
        for notifier in outbox.recipients(&SdkConfig::builder().build(), &as_run(&state)).await {
            failures.extend(notifier.unwrap().notify(&report).await.err());
        }
        (failures, outbox.response(None).delivery)
    }

    /// Reports a drift check with these findings. Returns the texts of the Slack message, if there
    /// is one.
    async fn check_drift(&self, findings: &[Finding]) -> Vec<String> {
        let environment = &self.scene.environment;
        let run = self.begin("network", Mode::Drift, self.commit('a', None), None).await;
        let check = json!({"at": self.clock.seconds(), "findings": findings}).to_string();
        let stores = environment.stores(&run.estate.0).await.unwrap();
        let check = put_by_digest(&*stores.artifacts, "notes", check.into()).await.unwrap();
        let planned = |state: &mut StoredRun| state.progress.findings = Some(check.clone());
        let states = environment.run_states().await.unwrap();
        states.change_run(&run.estate, &run.run, planned).await.unwrap();
        let outbox = self.outbox().await;
        let sdk = SdkConfig::builder().build();
        let recipients = async |state| outbox.recipients(&sdk, &state).await;
        let invocation =
            ReportInvocation { run, outcome: Outcome::Planned, code: None, machine: None };
        assert!(
            crate::report(environment, invocation, None, recipients)
                .await
                .unwrap()
                .failures
                .is_empty()
        );
        let mut chats = self.host.take_chats();
        let message = chats.remove("everything").unwrap_or_default();
        assert!(chats.is_empty() && !message.to_string().contains("canary"), "{chats:?} {message}");
        message["blocks"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|block| block["text"]["text"].as_str().unwrap().to_owned())
            .collect()
    }
}

#[tokio::test]
async fn each_channel_gets_its_estates_and_events_once() {
    let rig = rig_with(GITHUB, CHANNELS).await;
    let both_channels = ["everything", "network-failures"];
    for (estate, mode, status, expected) in [
        ("network", Mode::Deploy, Status::WaitingForApproval, &both_channels[..1]),
        ("network", Mode::Deploy, Status::Failed, &both_channels),
        ("network", Mode::Apply, Status::Rejected, &both_channels),
        ("service", Mode::Deploy, Status::TimedOut, &both_channels[..1]),
        ("network", Mode::Deploy, Status::Applied, &[]),
        ("network", Mode::Deploy, Status::Superseded, &[]),
        ("network", Mode::Plan, Status::Failed, &[]),
        ("network", Mode::Drift, Status::Failed, &[]),
    ] {
        assert!(rig.announce(estate, mode, status, "ada").await.0.is_empty());
        let channels: Vec<String> = rig.host.take_chats().into_keys().collect();
        assert_eq!(channels, expected, "{estate}, {mode}, {status}");
    }
}

#[tokio::test]
async fn a_finding_is_announced_when_it_is_new_and_when_it_is_resolved() {
    let rig = rig_with(GITHUB, CHANNELS).await;
    let port = [Finding {
        rows: vec![DiffRow::note("canary")],
        // Only CloudTrail events may say who caused a finding. An attribution from the function
        // that planned must be ignored.
        attribution: Some(Attribution { principal: "canary".into(), ..Attribution::default() }),
        ..Finding::new(FindingKind::Changed, "aws_security_group.web", Some("ingress"), 0)
    }];
    let capacity = Finding::new(FindingKind::Unmanaged, "aws_autoscaling_group.web", None, 0);
    assert!(rig.check_drift(&[capacity]).await.is_empty());
    let new =
        "New: aws_security_group.web: ingress, changed outside. Revert it, unless it was intended.";
    assert_eq!(rig.check_drift(&port).await, ["network: 1 new drift finding", new]);
    assert!(rig.check_drift(&port).await.is_empty());

    let pending = |n| Finding::new(FindingKind::Pending, &format!("a.b[{n}]"), None, 0);
    let texts = rig.check_drift(&(0..25).map(pending).collect::<Vec<_>>()).await;
    assert_eq!(texts[0], "network: 25 new and 1 resolved drift findings");
    assert_eq!(texts[11..], ["New: 15 more", "Resolved: aws_security_group.web: ingress"]);
}

#[tokio::test]
async fn an_automatic_revert_is_announced_as_such_and_sets_no_commit_status() {
    let rig = rig_with(GITHUB, CHANNELS).await;
    let run = rig.begin("service", Mode::Deploy, rig.commit('a', None), None).await;
    let mut state = rig.scene.state(&run).await;
    let cause = json!({"reason": "drift", "estate": "service", "run": "r1", "rollout": "r1"});
    forge_status(&mut state, Status::Applied);
    state.request_copy_mut().cause = serde_json::from_value(cause).unwrap();
    forge_kind(&mut state, RunKind::AutomaticRevert);
    let report = Report::from_run(&as_run(&state), String::new(), None);
    for notifier in
        rig.outbox().await.recipients(&SdkConfig::builder().build(), &as_run(&state)).await
    {
        notifier.unwrap().notify(&report).await.unwrap();
    }
    let message = rig.host.take_chats()["everything"].to_string();
    for says in
        ["service (automatic revert): Applied", "Started automatically, because drift check r1"]
    {
        assert!(message.contains(says), "{message}");
    }
    assert_eq!(rig.host.statuses(), [] as [Value; 0]);
}

#[tokio::test]
async fn an_operation_is_announced_under_its_own_name_and_not_under_its_commits_title() {
    let rig = rig_with(GITHUB, CHANNELS).await;
    for (rollback, options, expected) in [
        (None, json!({}), "Add a queue"),
        (Some("b".repeat(40)), json!({}), "Rollback from bbbbbbb to aaaaaaa"),
        (None, json!({"destroy": true}), "Destroy the whole estate"),
        (None, json!({"replace": ["a.b", "a.c"]}), "Replace a.b and 1 more"),
        (None, json!({"variables": {"size": "canary"}}), "Set the variable size"),
    ] {
        let run = rig.begin("service", Mode::Deploy, rig.commit('a', None), None).await;
        let mut state = rig.scene.state(&run).await;
        forge_status(&mut state, Status::Failed);
        state.request_copy_mut().author = Author::Login("ada".into());
        state.request_copy_mut().rollback = rollback;
        state.request_copy_mut().options = serde_json::from_value(options).unwrap();
        state.request_copy_mut().title = Some("Add a queue".to_owned().into());
        rig.host.json("/pulls", &json!([]));
        for notifier in
            rig.outbox().await.recipients(&SdkConfig::builder().build(), &as_run(&state)).await
        {
            notifier
                .unwrap()
                .notify(&Report::from_run(&as_run(&state), String::new(), None))
                .await
                .unwrap();
        }
        let message = rig.host.take_chats().remove("everything").unwrap();
        assert_eq!(message["blocks"][0]["text"]["text"], format!("{expected}, by ada"));
        assert!(!message.to_string().contains("canary"), "{message}");
    }
}

#[tokio::test]
async fn text_from_users_stays_text_within_the_limits() {
    let rig = rig_with(GITHUB, CHANNELS).await;
    rig.announce("network", Mode::Deploy, Status::Failed, &HOSTILE.repeat(100)).await;
    let chats = rig.host.take_chats();
    assert!(!format!("{chats:?}").contains("canary"));

    let slack = &chats["everything"];
    let text = slack["text"].as_str().unwrap();
    assert!(text.ends_with("network: Failed") && !text.contains(['<', '\n']), "{text}");
    assert_eq!(slack["mrkdwn"], false);
    let (link, blocks) = slack["blocks"].as_array().unwrap().split_last().unwrap();
    assert!(link["text"]["text"].as_str().unwrap().starts_with("<https://api.example/runs/"));
    for block in blocks {
        let text = block["text"]["text"].as_str().unwrap();
        assert_eq!(block["text"]["type"], "plain_text");
        assert!(text.len() < 3_000 && !text.contains(['<', '>', '\n']), "{text}");
    }
    assert!(blocks[0].to_string().contains("by &lt;!channel&gt;"), "{}", blocks[0]);

    let attachment = &chats["network-failures"]["attachments"][0];
    assert_eq!(attachment["contentType"], "application/vnd.microsoft.card.adaptive");
    let body = attachment["content"]["body"].as_array().unwrap();
    let is_plain = |block: &Value| {
        block["type"] == "RichTextBlock" && block["inlines"][0]["type"] == "TextRun"
    };
    assert!(
        body.iter().all(is_plain) && body[0].to_string().contains("[click](https://evil.example)")
    );
    assert_eq!(attachment["content"]["actions"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn only_the_channels_that_refused_are_tried_again() {
    let rig = rig_with(GITHUB, CHANNELS).await;
    rig.host.once("everything", response(429, &[("retry-after", "30")], &json!("rate_limited")));
    rig.host.once("/statuses/", response(429, &[("retry-after", "20")], &json!({})));
    let throttled = json!("Microsoft Teams endpoint returned HTTP error 429 with ContextId tcid=0");
    rig.host.once("network-failures", response(200, &[], &throttled));
    let start = rig.clock.seconds() + 1;
    let delivery = rig.announce("network", Mode::Deploy, Status::Failed, "ada").await.1.unwrap();
    // The channels are notified concurrently, so the one-second pause for Teams may come before
    // Slack's retry is scheduled.
    assert!([30, 31].map(|wait| moment(start + wait)).contains(&delivery.at), "{}", delivery.at);
    assert_eq!(Vec::from_iter(rig.host.take_chats().into_keys()), ["network-failures"]);
    assert_eq!(rig.deliver(&delivery).await.unwrap(), None);
    assert_eq!(Vec::from_iter(rig.host.take_chats().into_keys()), ["everything"]);
    assert_eq!(rig.host.statuses().len(), 1);
}

#[tokio::test]
async fn a_channel_that_stays_away_fails_no_execution_and_its_url_is_never_shown() {
    let rig = rig_with(GITHUB, CHANNELS).await;
    rig.host.once("everything", response(404, &[], &json!("no_service")));
    let (failures, delivery) = rig.announce("service", Mode::Deploy, Status::Failed, "ada").await;
    let text = failures[0].to_string();
    assert!(text.starts_with("cannot notify chat/everything: the webhook returned 404"), "{text}");
    assert!(!text.contains("chat.example") && delivery.is_none());

    for _ in 0..2 {
        rig.host.once("everything", response(429, &[], &json!("rate_limited")));
    }
    let delivery = rig.announce("service", Mode::Deploy, Status::Failed, "ada").await.1.unwrap();
    rig.clock.advance(16 * 60);
    assert_eq!(rig.deliver(&delivery).await.unwrap(), None);
}

#[test]
fn a_url_in_the_settings_or_an_unknown_estate_is_refused() {
    for (entry, expected) in [
        ("url_secret = 'https://hooks.slack.com/services/canary'", "the name of a secret"),
        ("url_secret = 'a'\nestates = ['netwrok']", "estate \"netwrok\" is not defined"),
    ] {
        let settings = format!("[[notifications.chat]]\nservice = 'slack'\n{entry}");
        let error = Deployment::parse(&settings).unwrap_err().to_string();
        assert!(error.contains(expected) && !error.contains("canary"), "{error}");
    }
}
