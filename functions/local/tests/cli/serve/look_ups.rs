//! Commands find the estate, the run and the server by themselves.

use super::team::Team;
use crate::scene::CommandOutput;
use serde_json::{Value, json};

const TWO: &str = "resource \"terraform_data\" \"a\" {}\nresource \"terraform_data\" \"b\" {}\n";

/// Runs `plumb` at the top of the repository, without naming the server.
fn plumb(team: &Team, user: &str, arguments: &[&str]) -> CommandOutput {
    team.laptop.scene.run_with(
        arguments,
        &[("USER", user), ("PATH", crate::search_path())],
        "yes\n",
    )
}

#[track_caller]
fn succeed(team: &Team, arguments: &[&str]) -> CommandOutput {
    let output = plumb(team, "grace", arguments);
    assert_eq!(output.code, 0, "{arguments:?}: {}{}", output.stdout, output.stderr);
    output
}

fn id(run: &Value) -> &str {
    run["run"].as_str().unwrap()
}

fn short_hash(run: &Value) -> &str {
    &run["commit"]["sha"].as_str().unwrap()[..7]
}

/// The only row of a list of runs that contains `text`, without its first column and its time.
#[track_caller]
fn row(listed: &str, text: &str) -> String {
    let rows: Vec<_> = listed.lines().filter(|line| line.contains(text)).collect();
    assert_eq!(rows.len(), 1, "{text}: {listed}");
    rows[0]
        .split_whitespace()
        .skip(1)
        .filter(|word| !word.contains(':'))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn an_id_is_enough_and_one_list_has_all_runs() {
    let team = Team::new(&[("network", "", ""), ("app", "", "")]);
    team.push(&[("network", TWO)]);
    let first = team.waiting("network");
    let refused = plumb(&team, "ada", &["approve", id(&first)]);
    refused.assert_refused("is an author of this change");
    assert!(!refused.stdout.contains("Do you want"), "{}", refused.stdout);
    assert!(succeed(&team, &["runs", "show", id(&first)]).stdout.contains("2 to add"));
    let approved = succeed(&team, &["-chdir=app", "approve", &id(&first)[..8]]);
    assert!(approved.stdout.contains("estate network"), "{}", approved.stdout);
    succeed(&team, &["logs", "-follow", id(&first)]);
    plumb(&team, "grace", &["-estate=app", "logs", id(&first)]).assert_refused("not found");
    succeed(&team, &["-estate=network", "apply", "-auto-approve", "-replace=terraform_data.a"]);

    let renamed = r#"
resource "terraform_data" "c" {}
moved {
  from = terraform_data.a
  to   = terraform_data.c
}
removed {
  from = terraform_data.b
  lifecycle { destroy = false }
}"#;
    team.push(&[("network", renamed)]);
    let second = team.waiting("network");
    assert_eq!(second["record_changes"], json!({"forget": 1, "move": 1}));
    let listed = succeed(&team, &["-estate=network", "runs", "list"]).stdout;
    let old = short_hash(&first);
    let new = short_hash(&second);
    assert_eq!(row(&listed, id(&first)), format!("Change ada applied {old} 2 to add"));
    assert_eq!(row(&listed, " recorded"), format!("- grace applied {old} 2 recorded"));
    let waiting = format!("Change ada waiting_for_approval {new} 1 to forget, 1 to move");
    assert_eq!(row(&listed, id(&second)), waiting);
    for (name, run) in [("HEAD", &second), ("HEAD~1", &first), (old, &first)] {
        let details = succeed(&team, &["-estate=network", "logs", "-json", name]).json();
        assert_eq!(details["run"], run["run"], "{name}");
    }
    // The first push has planned both estates.
    plumb(&team, "grace", &["logs", "HEAD~1"]).assert_refused("Add -estate=NAME");
    let submit = ["-estate=network", "submit", "-json", "-apply", "-destroy"];
    let destroy = plumb(&team, "olga", &submit).json();
    team.run_where("network", |run| run["run"] == destroy["run"] && run["commit"].is_object());
    plumb(&team, "grace", &["-estate=network", "cancel", "HEAD"]).assert_refused(id(&destroy));
    succeed(&team, &["cancel", id(&destroy)]);
    let prefix = &id(&second)[..8];
    plumb(&team, "grace", &["cancel", &prefix[..3]]).assert_refused("404");
    plumb(&team, "grace", &["-estate=app", "cancel", prefix]).assert_refused("not found");
    assert!(succeed(&team, &["-estate=network", "cancel", prefix]).stdout.contains(id(&second)));
    let twin = format!("{prefix:0<32}");
    index_copy(&team, id(&second), &twin);
    plumb(&team, "grace", &["retry", prefix]).assert_refused(&twin);
    assert_commits_are_found(&team, first["commit"]["sha"].as_str().unwrap());
}

/// Enters a run into the index under another ID, because a request cannot choose one.
fn index_copy(team: &Team, run: &str, twin: &str) {
    let index = team.serving.root.join(".plumb/serve/runs/records/~summaries/runs");
    let mut paths =
        index.read_dir().unwrap().map(|entry| entry.unwrap().path().display().to_string());
    let path = paths.find(|path| path.contains(run)).unwrap();
    std::fs::copy(&path, path.replace(run, twin)).unwrap();
}

fn assert_commits_are_found(team: &Team, parent: &str) {
    let without_git = |arguments: &[&str]| {
        team.laptop.scene.run_with(arguments, &[("USER", "grace"), ("PATH", "/absent")], "")
    };
    assert_eq!(without_git(&["rollout", "-json", &parent[..7]]).json()["commit"], parent);
    without_git(&["rollout", "HEAD"]).assert_refused("Unknown commit");
    let submit = |name| ["-estate=network", "submit", "-json", "-follow", name];
    assert_eq!(planned_commit(&succeed(team, &submit("HEAD~1"))), parent);
    assert_eq!(planned_commit(&without_git(&submit(&parent[..7]))), parent);
}

fn planned_commit(followed: &CommandOutput) -> Value {
    followed.messages().pop().unwrap()["commit"]["sha"].clone()
}

#[test]
fn all_estates_are_submitted_in_their_order() {
    let estates = [("app", "depends_on = [\"network\"]", ""), ("network", "", "")];
    let team = Team::new(&estates);
    team.commit(&[("network", "invalid {"), ("app", TWO)]);
    let failed = plumb(&team, "grace", &["submit", "-all", "-apply", "-json"]);
    assert_eq!(failed.code, 1);
    assert_eq!(&failed.json()["not_started"], &json!(["app"]));
    assert!(team.runs("app").iter().all(|run| run["kind"] != "submitted"));

    // After the failed run, that deployment would start its own runs for the next commit.
    let team = Team::new(&estates);
    team.commit(&[("network", TWO), ("app", TWO)]);
    let runs = succeed(&team, &["submit", "-all", "-apply", "-json"]).json()["runs"].clone();
    let app = team.run_where("app", |run| {
        run["kind"] == "submitted" && run["waiting_for"]["run"] == runs[0]["run"]
    });
    assert_eq!(runs[1], json!({"estate": "app", "run": app["run"]}));

    plumb(&team, "olga", &["submit", "-all", "-destroy"]).assert_refused("is for one estate");
    plumb(&team, "grace", &["-estate=app", "submit", "-all"]).assert_refused("names one estate");
}

#[test]
fn all_means_the_estates_of_the_project_and_those_left_out_are_named() {
    let team = Team::new(&[("app", "", ""), ("network", "", "")]);
    let project = std::fs::read_to_string(team.laptop.scene.path().join("plumb.toml")).unwrap();
    team.laptop
        .scene
        .write("plumb.toml", format!("{project}[estates.new]\ndirectory = \"new\"\n").as_bytes());
    let checked = plumb(&team, "olga", &["submit", "-all", "-drift", "-follow"]);
    assert!(checked.stdout.contains("Estate network:"), "{}{}", checked.stdout, checked.stderr);
    assert!(checked.stderr.contains("not submitted: new."), "{}", checked.stderr);

    team.laptop.scene.write("plumb.toml", b"[store.dir]\npath = \".plumb\"\n");
    plumb(&team, "grace", &["submit", "-all", "-apply"]).assert_refused("No estates to submit");
}
