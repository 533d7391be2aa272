//! Day-two operations through `plumb submit` and `plumb inspect`.

use super::team::{Team, assert_says};
use crate::advice::printed_command;
use serde_json::{Value, json};

const CONFIGURATION: &str = r#"
variable "size" { default = "small" }
variable "other" { default = "" }
variable "password" {
  default   = "canary-4711"
  sensitive = true
}
resource "terraform_data" "a" { input = var.size }
resource "terraform_data" "b" { input = var.password }
output "size" { value = terraform_data.a.output }
output "password" {
  value     = var.password
  sensitive = true
}
"#;

/// An applied estate whose pushes need no approval.
fn applied() -> Team {
    let settings = "run_variables = [\"size\", \"password\"]\napprovals = { required = false }";
    let team = Team::new(&[("app", "", settings)]);
    team.push(&[("app", CONFIGURATION)]);
    team.run_where("app", |run| run["status"] == "applied");
    team
}

fn inspect(team: &Team, topic: &str) -> String {
    team.succeed("olga", "app", &["inspect", topic]).stdout
}

/// Submits a run, and checks that the approver sees its options before it is applied.
#[track_caller]
fn operate(team: &Team, options: &[&str]) -> Value {
    team.succeed("olga", "app", &[&["submit", "-apply"], options].concat());
    assert_says(&team.waiting("app"), &options.join(" "));
    team.apply("app")
}

#[test]
fn each_operation_is_approved_applied_and_journalled() {
    let team = applied();
    assert_eq!(inspect(&team, "outputs"), "password = <sensitive>\nsize = \"small\"\n");
    let resized = operate(&team, &["-target=terraform_data.a", "-var=size=large"]);
    assert_eq!(
        resized["options"],
        json!({"targets": ["terraform_data.a"], "variables": {"size": "large"}})
    );
    assert_eq!(inspect(&team, "outputs"), "password = <sensitive>\nsize = \"large\"\n");
    let replaced = operate(&team, &["-replace=terraform_data.b", "-var=size=large"]);
    assert_eq!(replaced["changes"], json!({"add": 1, "change": 0, "destroy": 1, "import": 0}));
    // The drift check finds that the size on the branch differs from the one that was applied.
    for (options, ending) in [
        (&["-refresh-only", "-apply"][..], ": no changes\n"),
        (&["-drift"], ": planned only (drift found)\n"),
    ] {
        let followed = team.succeed("olga", "app", &[&["submit", "-follow"], options].concat());
        assert!(followed.stdout.ends_with(ending), "{}", followed.stdout);
    }
    let previewed = team.succeed("olga", "app", &["submit", "-follow", "-destroy"]).stdout;
    assert!(previewed.contains("2 to destroy"), "{previewed}");
    operate(&team, &["-destroy", "-target=terraform_data.b"]);
    assert_eq!(inspect(&team, "resources"), "terraform_data.a\n");
    let search = |text| team.succeed("olga", "app", &["search", text]).stdout;
    let found = search("terraform_data");
    let lines: Vec<Vec<&str>> = found.lines().map(|line| line.split("  ").collect()).collect();
    assert_eq!(lines[0][..2], ["app", "terraform_data.a"], "{found}");
    assert_eq!(lines[1][1], "terraform_data.b", "{found}");
    assert_eq!(lines[1][3], "(removed)", "{found}");
    assert_eq!(search(lines[0][2]).lines().count(), 1);
    assert_eq!(search("a b&c=d"), "No resource matches.\n");

    operate(&team, &["-destroy"]);
    assert_eq!(inspect(&team, "resources"), "");

    let journal = inspect(&team, "journal");
    let mut actions: Vec<&str> =
        journal.lines().map(|line| line.split("  ").nth(2).unwrap()).collect();
    let expected = "outputs target,variables replace,variables refresh drift destroy destroy,target resources destroy";
    // Ignore repeated reads, which the journal lists again if the test runs past midnight.
    let mut read = std::collections::BTreeSet::new();
    actions.retain(|action| !["outputs", "resources"].contains(action) || read.insert(*action));
    assert_eq!(actions.join(" "), expected, "{journal}");
}

#[test]
fn operations_need_their_permission_and_valid_options() {
    let team = applied();
    for (arguments, action) in [
        (&["submit", "-destroy"][..], "destroy"),
        (&["submit", "-refresh-only"], "refresh"),
        (&["submit", "-target=a.b"], "target"),
        (&["submit", "-replace=a.b"], "replace"),
        (&["submit", "-var=size=1"], "variables"),
        (&["submit", "-new-estate", "-apply"], "new_estate"),
        (&["submit", "-adopt=a.b"], "adopt"),
        (&["submit", "-dismiss=a.b"], "dismiss"),
        (&["submit", "-drift"], "drift"),
        (&["inspect", "outputs"], "outputs"),
        (&["inspect", "resources"], "resources"),
    ] {
        team.plumb("grace", "app", arguments)
            .assert_refused(&format!("lack the \"{action}\" action"));
    }
    for (options, says) in [
        (&["-var=other=1"][..], "run_variables"),
        (&["-destroy", "-refresh-only"], "cannot be combined"),
        (&["-destroy", "-dismiss=a.b"], "cannot be combined"),
        (&["-target=a["], "invalid target"),
        (&["-id=1"], "require one of them"),
        (&["-drift", "-destroy"], "no planning options"),
    ] {
        team.plumb("olga", "app", &[&["submit"], options].concat()).assert_refused(says);
    }
    assert_eq!(team.runs("app").len(), 1);
    let refused =
        team.plumb("olga", "app", &["submit", "-follow", "-var=password=canary-new"]).stdout;
    assert!(refused.contains("is sensitive"), "{refused}");
    let shown = format!("{refused}{:?}{}", team.runs("app"), inspect(&team, "journal"));
    assert!(!shown.contains("canary"), "{shown}");
    assert!(refused.contains("rotate"), "{refused}");
    let mut grep = std::process::Command::new("grep");
    grep.args(["-rl", "canary-new", ".plumb"]).current_dir(team.laptop.scene.path());
    assert_eq!(String::from_utf8(grep.output().unwrap().stdout).unwrap(), "");
}

#[test]
fn an_address_that_matches_nothing_is_named() {
    let team = applied();
    let data = "data \"terraform_remote_state\" \"d\" {\n  backend = \"local\"\n  config = { path = \"empty.json\" }\n}\n";
    let empty = r#"{"version": 4, "terraform_version": "1.5.0", "serial": 1, "lineage": "l", "outputs": {}, "resources": []}"#;
    team.laptop.scene.write("app/empty.json", empty.as_bytes());
    team.commit(&[("app", &format!("{CONFIGURATION}{data}"))]);
    let follow = |options: &[&str]| {
        team.succeed("olga", "app", &[&["submit", "-follow"], options].concat()).stdout
    };
    let missed = follow(&["-apply", "-replace=terraform_data.no", "-target=module.no"]);
    for line in ["-replace=terraform_data.no matches nothing", "-target=module.no matches nothing"]
    {
        assert!(missed.contains(line), "{missed}");
    }
    let found = follow(&[
        "-replace=terraform_data.a",
        "-target=terraform_data.a",
        "-target=data.terraform_remote_state.d",
    ]);
    assert!(!found.contains("matches nothing"), "{found}");
    let remote = format!("-remote=http://{}", team.serving.address);
    let listed = team.succeed("olga", "app", &["runs", "list", &remote]).stdout;
    assert!(listed.contains(" planned_only "), "{listed}");
}

/// Marks an instance's create as in doubt, as an interrupted apply would.
fn leave_doubt(team: &Team, name: &str, transaction: &str) {
    let path = format!(".plumb/records/app/r/i/terraform_5fdata.{name}.record");
    let mut body: Value = serde_json::from_slice(&team.laptop.scene.read(&path)).unwrap();
    body.as_object_mut().unwrap().remove("object");
    body["kind"] = json!("shell");
    body["revision"] = json!("");
    body["doubt"] = json!({"transaction": transaction, "object": "current", "since": 1});
    team.laptop.scene.write(&path, body.to_string().as_bytes());
}

#[test]
fn doubts_are_adopted_and_dismissed_after_an_approval() {
    let team = applied();
    let refused =
        team.plumb("olga", "app", &["submit", "-follow", "-dismiss=terraform_data.a"]).stdout;
    assert!(refused.contains("nothing to resolve"), "{refused}");
    let forms = || {
        let bearer = format!("Bearer {}", team.laptop.token("olga"));
        let headers = [("accept", "text/html"), ("authorization", &*bearer)];
        let page = team.serving.exchange("GET", "/estates/app", &headers, "").1;
        ["Adopt an object", "Dismiss a doubt"].map(|title| page.contains(title))
    };
    assert_eq!(forms(), [false, false]);
    leave_doubt(&team, "a", "first");
    leave_doubt(&team, "b", "first");
    let warned = team.succeed("olga", "app", &["submit", "-follow", "main"]).stdout;
    for advice in ["-adopt='terraform_data.a' -id=ID`", "-dismiss='terraform_data.a'`"] {
        assert!(warned.contains(advice), "{advice} is not in {warned}");
    }
    let adopted = operate(&team, &["-adopt=terraform_data.a", "-id=found"]);
    assert_says(&adopted, "Adopted terraform_data.a.");
    assert_eq!(inspect(&team, "resources"), "terraform_data.b (in doubt)\nterraform_data.a\n");
    assert_eq!(forms(), [true, true]);

    // An approval covers only the in-doubt create that the plan saw.
    team.succeed("olga", "app", &["submit", "-dismiss=terraform_data.b"]);
    let outdated = team.waiting("app");
    leave_doubt(&team, "b", "second");
    assert_eq!(team.decide(&outdated, "approve", "rejected")["code"], "stale");
    team.apply("app");
    assert_eq!(inspect(&team, "resources"), "terraform_data.a\n");
    let history = team.laptop.scene.succeed(&["-chdir=app", "runs", "list", "-json"]).stdout;
    assert!(history.contains("approved by grace"), "{history}");
}

#[test]
fn a_targeted_run_does_not_let_an_author_approve_the_rest_of_their_push() {
    let team = Team::new(&[("app", "", "")]);
    team.push(&[("app", CONFIGURATION)]);
    team.decide(&team.waiting("app"), "reject", "declined");
    operate(&team, &["-target=terraform_data.a"]);
    team.succeed("olga", "app", &["submit", "-apply", "main"]);
    let run = team.waiting("app");
    let digest = format!("-digest={}", run["plan_digest"].as_str().unwrap());
    team.plumb("ada", "app", &["approve", &digest, run["run"].as_str().unwrap()])
        .assert_refused("is an author");
}

#[test]
fn a_new_estate_with_a_backend_is_declared_as_its_run_advises() {
    let team = Team::new(&[("app", "", "")]);
    team.laptop.github.put("/state", crate::new_estates::not_found("404 Project Not Found"));
    let backend = format!(
        "terraform {{\n  backend \"http\" {{ address = {:?} }}\n}}\n",
        team.laptop.github.url("/state")
    );
    team.push(&[("app", &format!("{backend}{CONFIGURATION}"))]);
    let failed = team.run_where("app", |run| run["status"] == "failed");
    let advice = printed_command(failed["text"].as_str().unwrap(), "-new-estate");
    let arguments: Vec<&str> = advice.split(' ').skip(1).collect();
    team.succeed("olga", "app", &arguments);
    assert_says(&team.waiting("app"), "-new-estate");
    team.apply("app");
    team.succeed("grace", "app", &["submit", "-follow", "main"]);
}

#[test]
fn a_new_estate_is_not_applied_over_a_state_that_terraform_wrote_while_it_waited() {
    let team = Team::new(&[("app", "", "")]);
    let state = test_servers::HttpBackend::start();
    let backend =
        format!("terraform {{\n  backend \"http\" {{ address = {:?} }}\n}}\n", state.address());
    team.commit(&[("app", &format!("{backend}{CONFIGURATION}"))]);
    team.succeed("olga", "app", &["submit", "-apply", "-new-estate", "main"]);
    let run = team.waiting("app");
    state.put(
        r#"{"version":4,"serial":1,"lineage":"l","outputs":{"o":{"value":"0","type":"string"}}}"#,
    );
    assert_says(&team.decide(&run, "approve", "failed"), "migrate");
}

#[test]
fn a_partial_backend_is_checked_with_the_key_that_the_migration_recorded() {
    let team = Team::new(&[("app", "", "")]);
    let state = crate::handover::team::Team::s3("default", "");
    team.commit(&[("app", &state.main_tf().replace("key = \"net\"", ""))]);
    let saved = br#"{"backend":{"type":"s3","config":{"key":"net"}}}"#;
    team.laptop.scene.write("app/.terraform/terraform.tfstate", saved);
    team.laptop.scene.succeed(&["-chdir=app", "-estate=app", "migrate"]);
    state.terraform_apply("newer");
    let printed = team.plumb("olga", "app", &["submit", "-follow", "main"]).stdout;
    assert!(printed.contains("state push -force"), "{printed}");
}
