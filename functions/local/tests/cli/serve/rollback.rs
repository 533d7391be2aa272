//! `plumb status`, `plumb rollback`, and the advice of `approve` and a local `apply`.

use super::rollouts::plumb;
use super::team::{Team, assert_says};
use serde_json::Value;

const ONE: &str = "resource \"terraform_data\" \"a\" {}\n";
const TWO: &str = "resource \"terraform_data\" \"a\" {}\nresource \"terraform_data\" \"b\" {}\n";

fn status(team: &Team, estate: &str) -> Value {
    let arguments = [&format!("-estate={estate}"), "status", "-json"];
    plumb(team, "grace", &arguments, "").json()["estates"][0]["status"].clone()
}

#[test]
fn one_command_rolls_back_the_changed_estates() {
    let estates = [("network", "", ""), ("app", "depends_on = [\"network\"]", ""), ("new", "", "")];
    let team = Team::new(&estates);
    let project = std::fs::read_to_string(team.laptop.scene.path().join("plumb.toml")).unwrap();
    let (without_new, _) = project.split_once("[estates.new]").unwrap();
    team.laptop.scene.write("plumb.toml", without_new.as_bytes());
    team.commit(&[]);
    team.push(&[("network", ONE), ("app", ONE)]);
    let good = team.git(&["rev-parse", "HEAD"]);
    let waiting = team.waiting("network");
    let shown = status(&team, "network");
    assert_eq!(shown["state"], "waiting_for_approval");
    assert_eq!(shown["waiting"][0]["run"], waiting["run"]);
    team.apply("network");
    team.apply("app");
    assert_eq!(status(&team, "app")["state"], "up_to_date");
    team.laptop.scene.write("plumb.toml", project.as_bytes());
    team.push(&[("network", TWO), ("app", TWO), ("new", ONE)]);
    for estate in ["network", "app", "new"] {
        team.apply(estate);
    }

    let rollback = ["rollback", "-to=HEAD~1"];
    plumb(&team, "olga", &rollback, "no\n").assert_refused("Nothing was submitted");
    plumb(&team, "olga", &["rollback", "-to=HEAD"], "").assert_refused("Nothing to roll back");
    plumb(&team, "olga", &["rollback", "-to=HEAD~1", "nope"], "").assert_refused("Unknown estate");
    let submitted = plumb(&team, "olga", &rollback, "yes\n");
    assert_eq!(submitted.code, 0, "{}", submitted.stderr);
    let text = submitted.stdout;
    assert!(text.find("  network\n").unwrap() < text.find("  app\n").unwrap(), "{text}");
    assert!(text.contains(" Change, by ada") && text.contains("new is left out"), "{text}");
    for estate in ["network", "app"] {
        assert_eq!(team.apply(estate)["commit"]["sha"], good);
    }

    let table = plumb(&team, "grace", &["status"], "").stdout;
    assert!(table.contains(&format!("on hold (rolled back to {good:.7})")), "{table}");
    assert!(table.contains("-estate=app submit -apply main"), "{table}");

    // The branch differs from what is applied, and people know why.
    team.succeed("olga", "network", &["submit", "-drift", "-follow"]);
    assert_eq!(team.run_where("network", |run| run["mode"] == "drift")["has_changes"], false);
}

#[test]
fn a_rollback_that_destroys_names_the_estates_downstream() {
    let team = Team::new(&[("network", "", ""), ("app", "depends_on = [\"network\"]", "")]);
    for configuration in [ONE, TWO] {
        team.push(&[("network", configuration), ("app", configuration)]);
        team.apply("network");
        team.apply("app");
    }
    let roll_back = |estates: &[&str]| {
        let arguments = [&["rollback", "-to=HEAD~1"], estates].concat();
        let submitted = plumb(&team, "olga", &arguments, "yes\n");
        assert_eq!(submitted.code, 0, "{}", submitted.stderr);
    };
    roll_back(&[]);
    let upstream = team.waiting("network");
    assert_says(&upstream, "downstream of this one: app. They may still use");

    // The warning's advice works.
    team.succeed("grace", "network", &["cancel", upstream["run"].as_str().unwrap()]);
    // A run is not blocked by an end in the second of its own request.
    team.run_where("app", |run| {
        run["code"] == "blocked" || run["status"] == "waiting_for_approval"
    });
    for estate in ["app", "network"] {
        roll_back(&[estate]);
        assert_eq!(team.apply(estate)["changes"]["destroy"], 1);
    }
}

#[test]
fn approve_waits_for_the_plan() {
    let team = Team::new(&[("network", "", "")]);
    team.commit(&[("network", ONE)]);
    let started = team.succeed("olga", "network", &["submit", "-apply", "-json", "main"]).json();
    let approved = plumb(&team, "grace", &["approve", started["run"].as_str().unwrap()], "yes\n");
    assert_eq!(approved.code, 0, "{}", approved.stderr);
    assert!(approved.stdout.contains("terraform_data.a will be created"), "{}", approved.stdout);
}

#[test]
fn a_local_apply_says_that_it_bypasses_the_deployment() {
    let team = Team::new(&[("network", "", "")]);
    let arguments = ["-chdir=network", "apply", "-auto-approve"];
    assert!(!plumb(&team, "olga", &arguments, "").stderr.contains("bypasses"));
    assert!(team.plumb("olga", "network", &arguments[1..]).stderr.contains("bypasses"));
    let destroyed = team.plumb("olga", "network", &["destroy", "-auto-approve"]);
    assert!(destroyed.stderr.contains("submit -apply -destroy"), "{}", destroyed.stderr);
}
