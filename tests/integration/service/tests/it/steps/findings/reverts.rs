//! Automatic reverts: which findings start one, and which plans need no approval.

use super::estate::{Estate, add_drift, changed};
use crate::steps::origin::{admitted, waiting};
use engine_model::plan::actions::{ActionInvocation, Cause};
use engine_model::plan::changes::Action;
use engine_model::saved_plan::SavedPlan;
use run_control::jobs::JobAnswer;
use run_model::author::Author;
use run_model::board::News;
use run_model::reference::{Answer, Mode, Outcome, RunReference};
use run_model::run::StoredRun;
use run_model::status::Status;
use serde_json::json;
use views::findings::{ConfigurationEdit, Finding, FindingKind, classify};

const ENABLED: &str = "auto_revert = true\n";
/// The configuration of the objects that really exist. On the branch, and in the plans' record of
/// `a`, the input is `recorded` instead.
const REAL: &str = r#"
resource "terraform_data" "base" { input = "base" }
resource "terraform_data" "a" {
  input      = "real"
  depends_on = [terraform_data.base]
}
"#;

fn branch() -> String {
    REAL.replace("\"real\"", "\"recorded\"")
}

fn drifted(plan: &mut SavedPlan) {
    add_drift(plan, "a", "recorded");
}

impl Estate {
    /// Renders a run twice, and expects it to wait. Returns its text.
    async fn refusal(&self, run: &RunReference) -> String {
        for _ in 0..2 {
            waiting(self.scene.render(run).await);
        }
        let text = self.scene.current_report(run).await.text;
        let answer = self.scene.apply(run).await;
        assert!(matches!(answer, Answer::Failed { .. }), "{answer:?}");
        text
    }
}

#[tokio::test]
async fn a_plan_that_only_restores_recorded_values_is_applied_without_a_person() {
    let estate = Estate::applied(ENABLED, REAL).await;
    let push = estate.plan(&estate.begin(Mode::Deploy).await, &branch(), |_| {}).await;
    waiting(estate.scene.render(&push).await);

    let revert = estate.finds(&[changed("a")]).await.unwrap();
    assert!(estate.finds(&[changed("a")]).await.is_none(), "the finding is not new any more");
    let finding = &estate.get("/estates/network/drift").await["findings"][0];
    assert_eq!(finding["automatic_revert"], json!({"status": "started", "run": revert.run}));
    let revert = estate.plan(&revert, &branch(), drifted).await;
    admitted(estate.scene.render(&revert).await);
    // After a crash, the repeated step no longer knows that the plan is new.
    assert!(matches!(estate.scene.render(&revert).await, JobAnswer::Validate { .. }));
    let report = estate.apply(&revert).await;
    assert_eq!(report.code, None);
    for says in ["Started automatically", "Approved automatically", "1 changed"] {
        assert_eq!(report.text.matches(says).count(), 1, "{says}: {}", report.text);
    }
    let shown = estate.shown(&revert).await;
    assert_eq!(shown["options"], json!({"targets": ["terraform_data.a"]}));
    assert_eq!([&shown["cause"]["reason"], &shown["trigger"]], ["drift", "auto_revert"]);
    assert!(!report.text.contains("not for routine use"), "{}", report.text);
    let journal = estate.get("/estates/network/journal").await;
    assert_eq!(journal.to_string().matches("automatic-revert").count(), 1, "{journal}");
    assert!(
        estate
            .page("/estates/network")
            .await
            .contains("Automatic revert of drift in terraform_data.a")
    );

    assert_eq!(estate.follow_up(&revert).await.unwrap().mode, Mode::Drift);
    // The revert has made the waiting plan stale, so that run plans again.
    assert_eq!(estate.scene.state(&push).await.superseded_by(), None);
    let JobAnswer::Plan { run } = estate.scene.resume(&push).await else { panic!("it has ended") };
    estate.scene.plan(&run).await;
    let report = estate.scene.report(&run, Outcome::Planned, None).await;
    assert_eq!(report.status, Status::NothingToDo);
}

#[tokio::test]
async fn only_new_outside_changes_of_an_estate_that_opted_in_start_a_revert() {
    let estate = Estate::applied("", REAL).await;
    let muted = format!("{ENABLED}[[drift.mute]]\naddress = 'terraform_data.a'");
    let finding_with = |kind| Finding { kind, ..changed("a") };
    let advice =
        ConfigurationEdit { instruction: "Undo it.".to_owned(), hcl: None, sensitive: false };
    let unconfigured =
        Finding { action: Action::NoOp, configuration: Some(advice), ..changed("a") };
    for (settings, finding) in [
        (ENABLED, unconfigured),
        ("", changed("a")),
        ("auto_revert = true\nread_only = true", changed("a")),
        (&muted, changed("a")),
        (ENABLED, finding_with(FindingKind::Deleted)),
        (ENABLED, finding_with(FindingKind::Pending)),
        (ENABLED, finding_with(FindingKind::Unmanaged)),
        (ENABLED, changed("a[")),
    ] {
        estate.configure(settings).await;
        let findings = [finding];
        assert!(estate.finds(&findings).await.is_none(), "{settings}: {findings:?}");
        estate.finds(&[]).await;
    }
    let many: Vec<_> = (0..2_000).map(|index| changed(&format!("a[{index}]"))).collect();
    let revert = estate.shown(&estate.finds(&many).await.unwrap()).await;
    assert!((100..2_000).contains(&revert["options"]["targets"].as_array().unwrap().len()));
}

#[tokio::test]
async fn anything_but_a_revert_waits_and_says_why() {
    let depending_on = |name: &str, rest: &str| {
        branch().replace("[terraform_data.base]", &format!("[terraform_data.{name}]")) + rest
    };
    let counted = REAL.replace("input = \"base\"", "count = 1");
    let new = "resource \"terraform_data\" \"new\" {\n  provisioner \"local-exec\" { command = \"true\" }\n}\n";
    let import = "resource \"terraform_data\" \"new\" {}\nimport {\n  to = terraform_data.new\n  id = \"x\"\n}\n";
    let moved = "moved {\n  from = terraform_data.base\n  to = terraform_data.other\n}\n";
    let forgotten = "resource \"terraform_data\" \"base\" { input = \"base\" }\nremoved {\n  from = terraform_data.a\n  lifecycle { destroy = false }\n}\n";
    let cases = [
        (
            REAL,
            branch().replace("recorded", "third"),
            "sets input of terraform_data.a to something other",
        ),
        (
            REAL,
            branch().replace("\"base\" }", "\"new\" }"),
            "updates terraform_data.base, which has not drifted",
        ),
        (
            REAL,
            branch().replace("depends_on", "triggers_replace = 1\n  depends_on"),
            "replaces terraform_data.a",
        ),
        (REAL, depending_on("new", new), "creates terraform_data.new"),
        (REAL, depending_on("new", import), "imports terraform_data.new"),
        (
            REAL,
            depending_on("other", moved).replacen("\"base\"", "\"other\"", 1),
            "moves terraform_data.other",
        ),
        (REAL, forgotten.to_owned(), "forgets terraform_data.a"),
        (
            &counted,
            branch().replace("input = \"base\"", "count = 0"),
            "destroys terraform_data.base[0]",
        ),
        (REAL, branch() + "output \"a\" { value = terraform_data.a.input }\n", "changes output.a"),
    ];
    for (applied, main, reason) in cases {
        // A revert waits for approval here, even though the estate's pushes need none.
        let estate =
            Estate::applied("auto_revert = true\napprovals = { required = false }", applied).await;
        let findings = [changed("a"), changed("base"), changed("other")];
        let revert = estate.finds(&findings).await.unwrap();
        let text = estate.refusal(&estate.plan(&revert, &main, drifted).await).await;
        assert!(text.contains(&format!("- It {reason}")), "{reason}: {text}");
    }
}

#[tokio::test]
async fn the_plan_decides_and_not_the_findings() {
    let unknown: fn(&mut SavedPlan) = |plan| {
        drifted(plan);
        let change = plan
            .plan
            .changes
            .resources
            .iter_mut()
            .find(|change| &*change.address.resource.name == "a")
            .unwrap();
        let members = change.after.as_map().unwrap().iter().map(|(name, value)| match &**name {
            "triggers_replace" => (name.clone(), values::Value::unknown(values::Type::Dynamic)),
            _ => (name.clone(), value.clone()),
        });
        change.after = values::Value::object(members);
    };
    let invoking: fn(&mut SavedPlan) = |plan| {
        drifted(plan);
        plan.plan.changes.actions.all.push(ActionInvocation {
            address: "action.terraform_ping.a".parse().unwrap(),
            provider: plan.plan.changes.resources[0].provider.clone(),
            cause: Cause::Command { caller: None },
            config: values::Value::null(values::Type::Dynamic),
        });
    };
    let main = branch().replace("depends_on", "triggers_replace = null\n  depends_on");
    for (change, reason) in [
        (unknown, "sets triggers_replace of terraform_data.a to a value that is not known"),
        (invoking, "invokes action.terraform_ping.a"),
        (|_| {}, "updates terraform_data.a, which has not drifted"),
    ] {
        let estate = Estate::applied(ENABLED, REAL).await;
        let revert = estate.finds(&[changed("a")]).await.unwrap();
        let text = estate.refusal(&estate.plan(&revert, &main, change).await).await;
        assert!(text.contains(reason), "{reason}: {text}");
    }
}

#[tokio::test]
async fn a_muted_or_acknowledged_change_does_not_ride_along() {
    let main = branch().replace("\"base\" }", "\"recorded\" }");
    let muted = format!("{ENABLED}[[drift.mute]]\naddress = 'terraform_data.base'");
    for (settings, reason) in [
        (&*muted, "terraform_data.base: input, which is muted"),
        (ENABLED, "terraform_data.base: input, which is acknowledged"),
        ("", "no longer reverts drift automatically"),
    ] {
        let estate = Estate::applied("", REAL).await;
        estate.finds(&[changed("base")]).await;
        estate.acknowledge(&changed("base")).await;
        estate.configure(ENABLED).await;
        let revert = estate.finds(&[changed("a"), changed("base")]).await.unwrap();
        estate.configure(settings).await;
        let drift_both = |plan: &mut SavedPlan| {
            for name in ["a", "base"] {
                add_drift(plan, name, "recorded");
            }
        };
        let text = estate.refusal(&estate.plan(&revert, &main, drift_both).await).await;
        assert!(text.contains(reason), "{reason}: {text}");
    }
}

#[tokio::test]
async fn a_hold_does_not_hide_what_a_revert_would_also_undo() {
    let muted = format!("{ENABLED}[[drift.mute]]\naddress = 'terraform_data.base'");
    let estate = Estate::applied(&muted, REAL).await;
    let microseconds = u64::try_from(estate.scene.environment.clock.seconds()).unwrap() * 1_000_000;
    estate.scene.submit(News::Restored { microseconds }).await;
    estate.started();

    let revert = estate.finds(&[changed("a")]).await.unwrap();
    let main = branch().replace("\"base\" }", "\"recorded\" }");
    let drift_both = |plan: &mut SavedPlan| {
        drifted(plan);
        add_drift(plan, "base", "recorded");
    };
    let text = estate.refusal(&estate.plan(&revert, &main, drift_both).await).await;
    for reason in ["The board was restored", "terraform_data.base: input, which is muted"] {
        assert_eq!(text.matches(reason).count(), 1, "{reason}: {text}");
    }
}

#[tokio::test]
async fn a_run_state_cannot_make_a_run_automatic() {
    let estate = Estate::applied(ENABLED, REAL).await;
    let revert = estate.scene.state(&estate.finds(&[changed("a")]).await.unwrap()).await;
    let push = estate.plan(&estate.begin(Mode::Deploy).await, &branch(), drifted).await;
    let forge = |state: &mut StoredRun| {
        *state.request_copy_mut() = revert.unverified_request().clone();
    };
    estate.scene.change(&push, forge).await;
    assert!(!estate.refusal(&push).await.contains("automatic"));
    assert!(matches!(revert.unverified_request().author, Author::Principal(_)));
}

#[tokio::test]
async fn a_policy_can_reject_a_revert() {
    let estate = Estate::applied("", REAL).await;
    estate.configure("auto_revert = true\npolicy = { command = ['/usr/bin/false'] }").await;
    let revert = estate.finds(&[changed("a")]).await.unwrap();
    let answer = estate.try_to_plan(&revert, &branch()).await;
    assert!(matches!(answer, Answer::Rejected { .. }), "{answer:?}");
}

#[tokio::test]
async fn a_revert_that_another_apply_overtook_is_planned_and_judged_again() {
    let estate = Estate::applied(ENABLED, REAL).await;
    let revert = estate.finds(&[changed("a")]).await.unwrap();
    let revert = estate.plan(&revert, &branch(), drifted).await;
    let push =
        estate.plan(&estate.begin(Mode::Deploy).await, &REAL.replace("real", "new"), |_| {}).await;
    estate.approve_and_apply(&push).await;

    let answer = estate.scene.render(&revert).await;
    let JobAnswer::Plan { run } = answer else { panic!("{answer:?}") };
    let text = estate.refusal(&estate.scene.sign(&run).await).await;
    assert!(!text.contains("Approved automatically"), "{text}");
    assert!(text.contains("updates terraform_data.a, which has not drifted"), "{text}");
}

#[tokio::test]
async fn a_finding_that_keeps_coming_back_is_reverted_three_times_a_day() {
    let estate = Estate::applied(ENABLED, REAL).await;
    for _ in 0..3 {
        assert!(estate.finds(&[changed("base")]).await.is_some());
        estate.finds(&[]).await;
    }
    assert!(estate.finds(&[changed("base")]).await.is_none());
    let finding = &estate.get("/estates/network/drift").await["findings"][0];
    assert_eq!(finding["automatic_revert"], json!({"status": "limit_reached", "limit": 3}));

    let revert = estate.finds(&[changed("a"), changed("base")]).await.unwrap();
    let main = branch().replace("\"base\" }", "\"recorded\" }");
    let drift_both = |plan: &mut SavedPlan| {
        for name in ["a", "base"] {
            add_drift(plan, name, "recorded");
        }
    };
    let text = estate.refusal(&estate.plan(&revert, &main, drift_both).await).await;
    assert!(text.contains("base: input, which was already reverted 3 times"), "{text}");

    estate.finds(&[]).await;
    estate.clock.advance(24 * 60 * 60);
    assert!(estate.finds(&[changed("base")]).await.is_some());
}

#[tokio::test]
async fn a_value_that_is_back_before_the_confirming_check_is_a_new_finding() {
    let estate = Estate::applied("", REAL).await;
    let mut found = Vec::new();
    let classified = |plan: &mut SavedPlan| {
        drifted(plan);
        found = classify(plan);
    };
    estate.plan(&estate.begin(Mode::Deploy).await, &branch(), classified).await;
    estate.configure(ENABLED).await;
    let revert = estate.plan(&estate.finds(&found).await.unwrap(), &branch(), drifted).await;
    admitted(estate.scene.render(&revert).await);
    assert!(estate.finds(&found).await.is_none(), "it has not been reverted yet");
    estate.apply(&revert).await;
    estate.follow_up(&revert).await.unwrap();

    let again = estate.finds(&found).await.unwrap();
    let finding = &estate.get("/estates/network/drift").await["findings"][0];
    assert_eq!(finding["automatic_revert"]["run"], json!(again.run));
    assert!(estate.follow_up(&revert).await.is_none() && estate.finds(&found).await.is_none());
}

#[tokio::test]
async fn a_sensitive_value_is_restored_only_with_an_approval() {
    let secret = |main: &str, value: &str| main.replace(value, &format!("sensitive({value})"));
    let estate = Estate::applied(ENABLED, &secret(REAL, "\"real\"")).await;
    let revert = estate.finds(&[changed("a")]).await.unwrap();
    let revert = estate.plan(&revert, &secret(&branch(), "\"recorded\""), drifted).await;
    let text = estate.refusal(&revert).await;
    assert!(text.contains("terraform_data.a: input, which is sensitive"), "{text}");
}

#[tokio::test]
async fn a_stale_revert_passes_its_trigger_to_the_run_that_plans_it_again() {
    let estate = Estate::applied(ENABLED, REAL).await;
    let revert =
        estate.plan(&estate.finds(&[changed("a")]).await.unwrap(), &branch(), drifted).await;
    admitted(estate.scene.render(&revert).await);
    estate.scene.report(&revert, Outcome::Rejected, Some("stale")).await;
    let again = estate.follow_up(&revert).await.unwrap();
    let shown = estate.shown(&again).await;
    assert_eq!([&shown["cause"]["reason"], &shown["trigger"]], ["stale", "auto_revert"]);

    admitted(estate.scene.render(&estate.plan(&again, &branch(), drifted).await).await);
    estate.scene.report(&again, Outcome::Rejected, Some("stale")).await;
    assert_eq!(estate.follow_up(&again).await, None, "it is repeated only once");
}

#[tokio::test]
async fn an_incomplete_check_reverts_all_but_replacements() {
    let estate = Estate::applied(ENABLED, REAL).await;
    let replaced = Finding { action: Action::DeleteThenCreate, ..changed("base") };
    let revert = estate.ends_check(Outcome::Failed, &[changed("a"), replaced]).await.unwrap();
    let findings = &estate.get("/estates/network/drift").await["findings"];
    assert_eq!(findings[0]["automatic_revert"]["run"], json!(revert.run));
    assert_eq!(findings[1]["address"], "terraform_data.base");
    assert!(findings[1]["automatic_revert"].is_null());
}
