//! An estate's policy in `plumb.toml`.

use crate::scene::{CommandOutput, Scene};
use serde_json::Value;

const CONFIGURATION: &str = "resource \"terraform_data\" \"a\" {\n  input = \"x\"\n}\n";

/// A policy that rejects every plan unless the file `agreed` exists.
const SCRIPT: &str =
    "cat >seen; [ -e agreed ] && exit 0; echo 'terraform_data.a has no owner'; exit 1\n";

fn scene(extra_settings: &str) -> Scene {
    let plumb = format!(
        "[estates.network]\ndirectory = \"network\"\n[estates.network.policy]\ncommand = [\"sh\", \"policies/check.sh\"]\n{extra_settings}"
    );
    let files = [
        ("plumb.toml", &*plumb),
        ("policies/check.sh", SCRIPT),
        ("network/main.tf", CONFIGURATION),
    ];
    Scene::new(&files)
}

fn run(scene: &Scene, arguments: &[&str]) -> CommandOutput {
    let arguments = [&["-chdir=network"][..], arguments].concat();
    scene.run_with(&arguments, &[("PATH", "/usr/bin:/bin")], "")
}

#[test]
fn a_mandatory_policy_keeps_a_plan_from_being_saved_and_applied() {
    let scene = scene("");
    let planned = run(&scene, &["plan", "-out=p"]);
    planned.assert_refused("Plan rejected by the policy check");
    assert!(planned.stderr.contains("terraform_data.a has no owner"), "{}", planned.stderr);
    assert!(
        planned.stdout.contains("1 to add"),
        "the plan is shown all the same: {}",
        planned.stdout
    );
    assert!(!scene.path().join("network/p").exists());
    let plan: Value = serde_json::from_slice(&scene.read("seen")).unwrap();
    assert_eq!(plan["resource_changes"][0]["address"], "terraform_data.a");
    assert_eq!(run(&scene, &["plan", "-verdict-exitcode"]).code, 9);
    run(&scene, &["apply", "-auto-approve"]).assert_refused("rejected by the policy check");
    assert_eq!(run(&scene, &["state", "list"]).stdout, "");

    let planned_json = run(&scene, &["plan", "-json"]);
    let messages = planned_json.messages();
    let verdicts_message =
        messages.iter().find(|message| message["type"] == "plan_verdicts").unwrap();
    assert_eq!(
        (&verdicts_message["code"], &verdicts_message["@level"]),
        (&"policy".into(), &"error".into())
    );
    let verdict = &verdicts_message["verdicts"]["verdicts"][0];
    assert_eq!((&verdict["stage"], &verdict["outcome"]), (&"policy".into(), &"reject".into()));

    scene.write("agreed", b"");
    let replanned = run(&scene, &["plan", "-out=p"]);
    assert_eq!(replanned.code, 0, "{}", replanned.stderr);
    assert!(replanned.stdout.contains("policy: pass"), "{}", replanned.stdout);
    let validated = run(&scene, &["validate", "-plan=p"]);
    assert_eq!(validated.code, 0, "{}", validated.stdout);
    assert!(validated.stdout.contains("policy"), "{}", validated.stdout);

    // Validation evaluates the current policy, not its result at planning time.
    std::fs::remove_file(scene.path().join("agreed")).unwrap();
    let output = run(&scene, &["validate", "-plan=p", "-json", "-verdict-exitcode"]);
    assert_eq!((output.code, &output.json()["code"]), (9, &"policy".into()), "{}", output.stdout);
    assert_eq!(run(&scene, &["apply", "p"]).code, 0, "what was let through is applied");
    // A plan without changes is not checked against the policy.
    assert_eq!(run(&scene, &["plan", "-detailed-exitcode"]).code, 0);
}

#[test]
fn nobody_is_asked_about_a_plan_that_only_refreshes() {
    let scene = scene("");
    let outputs = |value: &str| format!("output \"a\" {{\n  value = \"{value}\"\n}}\n");
    scene.write("network/main.tf", outputs("before").as_bytes());
    scene.write("agreed", b"");
    assert_eq!(run(&scene, &["apply", "-auto-approve"]).code, 0);
    std::fs::remove_file(scene.path().join("agreed")).unwrap();
    scene.write("network/main.tf", outputs("after").as_bytes());
    let refreshed = run(&scene, &["plan", "-refresh-only", "-detailed-exitcode", "-out=p"]);
    assert_eq!(refreshed.code, 2, "{}{}", refreshed.stdout, refreshed.stderr);
    let output = run(&scene, &["validate", "-plan=p"]);
    assert_eq!(output.code, 0, "{}{}", output.stdout, output.stderr);
}

#[test]
fn an_advisory_policy_warns() {
    let scene = scene("enforcement = \"advisory\"\n");
    let output = run(&scene, &["plan", "-out=p"]);
    assert_eq!(output.code, 0, "{}", output.stderr);
    assert!(output.stdout.contains("Policy check failed"), "{}", output.stdout);
    assert!(scene.path().join("network/p").exists());
    let messages = run(&scene, &["plan", "-json"]).messages();
    let verdicts_message =
        messages.iter().find(|message| message["type"] == "plan_verdicts").unwrap();
    assert_eq!(verdicts_message["verdicts"]["result"], "warn");
}

#[test]
fn what_plumb_toml_may_not_say_of_a_policy_is_refused() {
    for (extra_settings, says) in [
        ("mandatory = true\n", "unknown field `mandatory`"),
        ("enforcement = \"soft\"\n", "unknown variant `soft`"),
        ("time_out = \"1h\"\n", "at most 300s"),
        ("opa = { program = \"opa\", bundle = \"policies\" }\n", "either command"),
    ] {
        run(&scene(extra_settings), &["plan"]).assert_refused(says);
    }
}

#[test]
fn a_secret_in_an_objection_is_hidden_although_the_objection_is_shortened() {
    let scene = scene("");
    let secret = format!("canary{}", "x".repeat(1_200));
    let configuration =
        format!("resource \"terraform_data\" \"a\" {{\n  input = sensitive(\"{secret}\")\n}}\n");
    scene.write("network/main.tf", configuration.as_bytes());
    scene
        .write("policies/check.sh", format!("cat >seen; echo 'weak: {secret}'; exit 1").as_bytes());
    let planned = run(&scene, &["plan"]);
    let output = planned.stdout + &planned.stderr;
    assert!(output.contains("weak: ") && !output.contains("canary"), "{output}");
}
