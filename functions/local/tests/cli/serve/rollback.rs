//! `plumb status`, `plumb rollback`, and the advice of `approve` and a local `apply`.

use super::in_order::{network, reader};
use super::rollouts::plumb;
use super::team::{Team, assert_says, waits_for};
use serde_json::Value;

const ONE: &str = "resource \"terraform_data\" \"a\" {}\n";
const TWO: &str = "resource \"terraform_data\" \"a\" {}\nresource \"terraform_data\" \"b\" {}\n";
const LAYERS: [&str; 3] = ["network", "data", "app"];
const WARNING: &str = "downstream of this one";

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
    for estate in ["app", "network"] {
        assert_eq!(team.apply(estate)["commit"]["sha"], good);
    }

    let table = plumb(&team, "grace", &["status"], "").stdout;
    assert!(table.contains(&format!("on hold (rolled back to {good:.7})")), "{table}");
    assert!(table.contains("-estate=app submit -apply main"), "{table}");

    // The branch differs from what is applied, and people know why.
    team.succeed("olga", "network", &["submit", "-drift", "-follow"]);
    assert_eq!(team.run_where("network", |run| run["mode"] == "drift")["has_changes"], false);
}

/// Three applied layers. The last commit gives each one an object and an output `id`, and the
/// objects of `data` and `app` hold the ID of the layer before.
fn layers_with_new_objects() -> Team {
    let team = Team::new(&[
        ("network", "", ""),
        ("data", "depends_on = [\"network\"]", ""),
        ("app", "depends_on = [\"data\"]", ""),
    ]);
    let before = LAYERS.map(|estate| (estate, ONE.to_owned()));
    let after = [
        ("network", ONE.to_owned() + &network("subnet", "")),
        ("data", ONE.to_owned() + &reader("replica", "network")),
        ("app", ONE.to_owned() + &reader("worker", "data")),
    ];
    for files in [before, after] {
        team.push(&files.each_ref().map(|(estate, text)| (*estate, text.as_str())));
        for estate in LAYERS {
            team.apply(estate);
        }
    }
    team
}

fn roll_back(team: &Team, estates: &[&str]) {
    let arguments = [&["rollback", "-to=HEAD~1"], estates].concat();
    let submitted = plumb(team, "olga", &arguments, "yes\n");
    assert_eq!(submitted.code, 0, "{}", submitted.stderr);
}

fn assert_no_warning(run: &Value) {
    assert!(!run["text"].as_str().unwrap().contains(WARNING), "{run:#}");
}

#[test]
fn a_rollback_removes_objects_downstream_first() {
    let team = layers_with_new_objects();
    roll_back(&team, &[]);
    team.waiting("app");
    let [network, _] = ["network", "data"].map(|estate| {
        team.run_where(estate, |run| waits_for("app")(run) && run["preparing_to_wait"] != true)
    });
    let approved_early = team.decide(&network, "approve", "planned");
    assert_says(&approved_early, "of app, which may still use what this run removes");

    let approved = plumb(&team, "grace", &["rollout", "-approve", "HEAD~1"], "yes\n");
    assert_eq!(approved.code, 0, "{}", approved.stderr);
    assert!(!approved.stdout.contains(WARNING), "{}", approved.stdout);
    for estate in LAYERS {
        assert_no_warning(
            &team.run_where(estate, |run| {
                run["status"] == "applied" && run["changes"]["destroy"] == 1
            }),
        );
    }

    // The reverse change needs the outputs first.
    for estate in LAYERS {
        team.succeed("olga", estate, &["submit", "-apply", "main"]);
        assert_eq!(team.apply(estate)["changes"]["add"], 1);
    }
    // A push removes them in the same order as a rollback.
    team.push(&LAYERS.map(|estate| (estate, ONE)));
    for estate in LAYERS.into_iter().rev() {
        team.apply(estate);
    }
    roll_back(&team, &[]);
    for estate in LAYERS {
        assert_eq!(team.apply(estate)["changes"]["add"], 1);
    }
}

#[test]
fn a_rollback_that_is_rejected_downstream_removes_nothing() {
    let team = layers_with_new_objects();
    roll_back(&team, &[]);
    team.decide(&team.waiting("app"), "reject", "declined");
    for estate in ["data", "network"] {
        team.run_where(estate, |run| run["status"] == "superseded");
        team.run_where(estate, |_| status(&team, estate)["state"] == "up_to_date");
        assert!(
            team.runs(estate)
                .iter()
                .all(|run| run["changes"]["destroy"] != 1 || run["status"] == "superseded")
        );
    }

    roll_back(&team, &["app"]);
    team.apply("app");
    roll_back(&team, &["network"]);
    assert_says(&team.waiting("network"), "downstream of this one: data. They may still use");
}

#[test]
fn a_refresh_that_would_publish_a_rolled_back_output_is_held() {
    let team = Team::new(&[("network", "", "")]);
    for note in ["good", "bad"] {
        team.push(&[("network", &network("vpc", note))]);
        team.apply("network");
    }
    roll_back(&team, &["network"]);
    team.apply("network");
    team.succeed("olga", "network", &["submit", "-apply", "-follow", "-refresh-only"]);
    assert_eq!(
        plumb(&team, "grace", &["-chdir=network", "output", "-raw", "note"], "").stdout,
        "good"
    );
    team.succeed("olga", "network", &["submit", "-apply", "-refresh-only", "main"]);
    assert_says(&team.waiting("network"), "It was rolled back to commit");
}

#[test]
fn a_retry_does_not_replace_a_rollback() {
    let team = Team::new(&[("app", "", "")]);
    team.push(&[("app", ONE)]);
    team.apply("app");
    let fails = "resource \"terraform_data\" \"c\" {\n lifecycle {\n postcondition {\n\
                 condition = self.id == \"\"\n error_message = \"Bad.\"\n }\n }\n}\n";
    team.push(&[("app", &format!("{TWO}{fails}"))]);
    let failed = team.decide(&team.waiting("app"), "approve", "failed");
    roll_back(&team, &["app"]);
    team.waiting("app");
    let shown = plumb(&team, "grace", &["status"], "").stdout;
    assert!(!shown.contains("rolled back to"), "{shown}");
    team.plumb("grace", "app", &["retry", failed["run"].as_str().unwrap()])
        .assert_refused("rolled back");
    assert_eq!(team.apply("app")["changes"]["destroy"], 2);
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

#[test]
fn a_run_that_undoes_the_clis_later_commit_needs_an_approval() {
    let team = Team::new(&[("app", "", "approvals = { required = false }")]);
    team.push(&[("app", ONE)]);
    team.run_where("app", |run| run["status"] == "applied");
    team.git(&["switch", "-qc", "hotfix"]);
    let hotfix = team.commit(&[("app", TWO)]);
    let apply = ["-chdir=app", "apply", "-auto-approve"];
    let applied = team.laptop.scene.run_with(&apply, &[("PATH", crate::search_path())], "");
    assert_eq!(applied.code, 0, "{}", applied.stderr);

    team.succeed("olga", "app", &["submit", "-apply", "main"]);
    let waiting = team.waiting("app");
    assert_says(&waiting, &hotfix[..7]);
    assert_eq!(team.apply("app")["changes"]["destroy"], 1);
}
