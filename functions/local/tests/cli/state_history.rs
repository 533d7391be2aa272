//! The state history: listing, restoring, purging and repairing.

use crate::scene::Scene;
use crate::setup::{git, repository};
use crate::stores::{bucket, cluster};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use test_servers::{BucketServer, ClusterServer};

const MAIN: &str = r#"
variable "secret" {
  default   = "first-secret"
  sensitive = true
}
resource "terraform_data" "db" {
  input = var.secret
}
resource "terraform_data" "web" {
  input = "small"
}
output "web" {
  value = terraform_data.web.output
}
"#;

const RENAMED: &str = r#"
resource "terraform_data" "orders" {
  input = "bad"
}
moved {
  from = terraform_data.db
  to   = terraform_data.orders
}
"#;

const APPLY: &[&str] = &["apply", "-auto-approve"];

fn applied() -> Scene {
    let scene = Scene::new(&[("main.tf", MAIN)]);
    scene.succeed(APPLY);
    scene
}

fn stored(scene: &Scene, key: &str) -> PathBuf {
    scene.path().join(format!(".plumb/records/default/{key}.record"))
}

fn pull(scene: &Scene) -> String {
    scene.succeed(&["state", "pull"]).stdout
}

fn pull_at(scene: &Scene, run: &str) -> String {
    scene.succeed(&["state", "pull", &format!("-at={run}")]).stdout
}

/// A state file without its serial.
fn content(state: &str) -> Value {
    let mut state: Value = serde_json::from_str(state).unwrap();
    state["serial"].take();
    state
}

fn history(scene: &Scene) -> Vec<Value> {
    scene.succeed(&["state", "history", "-json"]).json()["history"].as_array().unwrap().clone()
}

fn last_run(scene: &Scene) -> String {
    history(scene).last().unwrap()["run"].as_str().unwrap().to_owned()
}

fn restore(scene: &Scene, run: &str, addresses: &[&str]) -> String {
    let to = format!("-to={run}");
    scene.succeed(&[&["state", "restore", "-auto-approve", &to], addresses].concat()).stdout
}

fn holds(directory: &Path, text: &str) -> bool {
    std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).any(|path| {
        if path.is_dir() {
            holds(&path, text)
        } else {
            String::from_utf8_lossy(&std::fs::read(path).unwrap()).contains(text)
        }
    })
}

/// Makes 20 random changes, then compares each state in the history with the one that was pulled at
/// the time.
fn every_state_comes_back(project: &str, mut seed: u64) {
    let main = r#"
variable "inputs" { type = list(number) }
resource "terraform_data" "a" {
  count = length(var.inputs)
  input = sensitive(var.inputs[count.index])
}
output "all" { value = toset(var.inputs) }
check "even" {
  assert {
    condition     = length(var.inputs) % 2 == 0
    error_message = "odd"
  }
}
"#;
    let scene = Scene::new(&[("main.tf", main), ("plumb.toml", project)]);
    let mut below = |limit: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(seed >> 33).unwrap() % limit
    };
    let mut states: Vec<String> = Vec::new();
    for step in 0..20 {
        let listed = states.last().map(|_| scene.succeed(&["state", "list"]).stdout);
        let addresses: Vec<&str> = listed.iter().flat_map(|text| text.lines()).collect();
        let address = addresses.get(below(addresses.len().max(1)));
        match (address, below(7)) {
            (Some(address), 0) => {
                scene.succeed(&["state", "rm", address]);
            }
            (Some(address), 1) => {
                scene.succeed(&["state", "mv", address, &format!("terraform_data.moved{step}")]);
            }
            (Some(_), 2) => {
                scene.succeed(&["import", "-var=inputs=[1,1,1,1]", "terraform_data.a[3]", "id"]);
                states.push(pull(&scene));
                scene.succeed(&["state", "rm", "terraform_data.a[3]"]);
            }
            (Some(_), 3) => {
                let mut earlier: Value = serde_json::from_str(&states[0]).unwrap();
                earlier["outputs"]["step"] = json!({ "value": step, "type": "number" });
                scene.write("pushed.tfstate", earlier.to_string().as_bytes());
                scene.succeed(&["state", "push", "-force", "pushed.tfstate"]);
            }
            _ => {
                let mut inputs: Vec<usize> = (0..below(3)).map(|_| below(2)).collect();
                inputs.push(100 + step);
                scene.succeed(&["apply", "-auto-approve", &format!("-var=inputs={inputs:?}")]);
            }
        }
        states.push(pull(&scene));
    }
    let points = history(&scene);
    assert_eq!(points.len(), states.len(), "{points:#?}");
    for (point, state) in points.iter().zip(&states) {
        assert_eq!(&pull_at(&scene, point["run"].as_str().unwrap()), state);
    }
    let middle = points.len() / 2;
    restore(&scene, points[middle]["run"].as_str().unwrap(), &[]);
    assert_eq!(content(&pull(&scene)), content(&states[middle]));
}

#[test]
fn every_state_comes_back_from_a_directory() {
    every_state_comes_back("", 1);
}

#[test]
fn every_state_comes_back_from_a_bucket() {
    let server = BucketServer::start();
    every_state_comes_back(&bucket(&server, ""), 2);
}

#[test]
fn every_state_comes_back_from_a_cluster() {
    let server = ClusterServer::start();
    every_state_comes_back(&cluster(&server), 3);
}

#[test]
fn the_history_names_attributes_and_shows_no_values() {
    let scene = applied();
    scene.succeed(&["apply", "-auto-approve", "-var=secret=second-secret"]);
    let shown = scene.succeed(&["state", "history", "terraform_data.db"]).stdout;
    assert!(shown.contains("~ terraform_data.db: input, output"), "{shown}");
    assert!(!shown.contains("web") && !shown.contains("secret"), "{shown}");
    assert!(!json!(history(&scene)).to_string().contains("secret"));
    scene.run(&["state", "pull", "-at=nothing"]).assert_refused("has no state for");
}

#[test]
fn a_restore_asks_first_follows_a_move_and_can_be_undone() {
    for addresses in [&[][..], &["terraform_data.db"], &["terraform_data.orders"]] {
        let scene = applied();
        let good = pull(&scene);
        let run = last_run(&scene);
        scene.write("main.tf", RENAMED.as_bytes());
        scene.succeed(APPLY);
        let bad = pull(&scene);
        let refused = scene.run_with(&["state", "restore", &format!("-to={run}")], &[], "no\n");
        assert!(refused.stdout.contains("(moves back from terraform_data.orders)"));
        assert_eq!(refused.code, 1);
        assert_eq!(pull(&scene), bad.clone());

        let printed = restore(&scene, &run[..8], addresses);
        let now = content(&pull(&scene));
        let good = content(&good);
        if addresses.is_empty() {
            assert_eq!(now, good);
        } else {
            assert_eq!(now["resources"], json!([good["resources"][0]]));
        }
        let undo = printed.lines().find_map(|line| line.strip_prefix("To undo: plumb ")).unwrap();
        let mut undo: Vec<&str> = undo.split(' ').map(|word| word.trim_matches('\'')).collect();
        undo.insert(2, "-auto-approve");
        scene.succeed(&undo);
        assert_eq!(content(&pull(&scene)), content(&bad));
    }
}

#[test]
fn a_restore_that_is_killed_anywhere_keeps_the_object_in_one_record() {
    for last in 1.. {
        let scene = applied();
        let good = pull(&scene);
        let to = format!("-to={}", last_run(&scene));
        scene.succeed(&["state", "mv", "terraform_data.db", "terraform_data.orders"]);
        let command = ["state", "restore", "-auto-approve", &to];
        let output =
            scene.run_with(&command, &[("PLUMB_TEST_KILL_AFTER_WRITE", &last.to_string())], "");
        assert_eq!(scene.succeed(&["state", "list"]).stdout.lines().count(), 2, "{last}");
        scene.succeed(&command);
        assert_eq!(content(&pull(&scene)), content(&good), "{last}");
        if output.code == 0 {
            break;
        }
    }
}

#[test]
fn an_estate_without_history_keeps_what_its_first_change_replaces() {
    let scene = applied();
    // Remove the history entry and the header's field, which earlier releases did not write.
    std::fs::remove_file(stored(&scene, "h/000000000001")).unwrap();
    let path = stored(&scene, "estate");
    let mut header: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    header.as_object_mut().unwrap().remove("history").unwrap();
    std::fs::write(path, header.to_string()).unwrap();
    let before = pull(&scene);
    assert!(history(&scene).is_empty());
    scene.succeed(&["state", "rm", "terraform_data.db"]);
    assert_eq!(pull_at(&scene, &format!("before-{}", last_run(&scene))), before);
}

#[test]
fn a_vanished_record_stops_plans_until_it_is_restored_or_removed() {
    let scene = applied();
    let record = stored(&scene, "r/i/terraform_5fdata.db");
    std::fs::remove_file(&record).unwrap();
    scene.run(APPLY).assert_refused("no record of terraform_data.db");
    // An unrelated change does not make the loss count as accepted.
    scene.succeed(&["taint", "terraform_data.web"]);
    scene.succeed(&["untaint", "terraform_data.web"]);
    scene.run(&["plan"]).assert_refused("plumb state restore -to=latest 'terraform_data.db'");
    restore(&scene, "latest", &["terraform_data.db"]);
    scene.succeed(&["plan", "-detailed-exitcode"]);

    std::fs::remove_file(&record).unwrap();
    scene.succeed(&["state", "rm", "terraform_data.db"]);
    assert!(scene.succeed(&["plan"]).stdout.contains("1 to add"));
}

#[test]
fn no_command_accepts_a_vanished_record_in_passing() {
    let scene = applied();
    scene.succeed(&["taint", "terraform_data.web"]);
    std::fs::remove_file(stored(&scene, "r/i/terraform_5fdata.db")).unwrap();
    let pulled = scene.succeed(&["state", "pull"]);
    assert!(pulled.stderr.contains("lacks terraform_data.db"), "{}", pulled.stderr);
    scene.write("pulled.tfstate", pulled.stdout.as_bytes());
    let message = "no record of terraform_data.db";
    scene.run(&["state", "push", "pulled.tfstate"]).assert_refused(message);
    scene.run(&["state", "mv", "terraform_data.web", "terraform_data.db"]).assert_refused(message);
    std::fs::remove_file(stored(&scene, "h/000000000002")).unwrap();
    scene.run(&["plan"]).assert_refused(message);
}

#[test]
fn a_restore_follows_a_move_to_a_record_that_is_lost() {
    for (selected, damaged) in [("terraform_data.db", false), ("terraform_data.orders", true)] {
        let scene = applied();
        let good = pull(&scene);
        let run = last_run(&scene);
        scene.succeed(&["state", "mv", "terraform_data.db", "terraform_data.orders"]);
        let record = stored(&scene, "r/i/terraform_5fdata.orders");
        if damaged {
            std::fs::write(record, "{").unwrap();
        } else {
            std::fs::remove_file(record).unwrap();
        }
        restore(&scene, &run, &[selected]);
        assert_eq!(content(&pull(&scene)), content(&good));
        scene.succeed(&["plan", "-detailed-exitcode"]);
    }
}

#[test]
fn a_restore_shows_the_object_that_a_move_back_displaces() {
    let scene = applied();
    let run = last_run(&scene);
    scene.succeed(&["state", "mv", "terraform_data.db", "terraform_data.old"]);
    scene.succeed(&["apply", "-auto-approve", "-target=terraform_data.db"]);
    let printed = restore(&scene, &run, &["terraform_data.old"]);
    assert!(
        printed.contains("- terraform_data.db") && printed.contains("no longer managed"),
        "{printed}"
    );
}

#[test]
fn a_placeholder_id_does_not_make_two_objects_one() {
    let scene = applied();
    let mut state: Value = serde_json::from_str(&pull(&scene)).unwrap();
    let mut push_only = |kept: usize| {
        for resource in state["resources"].as_array_mut().unwrap() {
            resource["instances"][0]["attributes"]["id"] = json!("none");
        }
        let mut state = state.clone();
        state["resources"] = json!([state["resources"][kept]]);
        scene.write("pushed.tfstate", state.to_string().as_bytes());
        scene.succeed(&["state", "push", "-force", "pushed.tfstate"]);
        last_run(&scene)
    };
    let run = push_only(0);
    push_only(1);
    restore(&scene, &run, &["terraform_data.db"]);
    assert_eq!(scene.succeed(&["state", "list"]).stdout, "terraform_data.db\nterraform_data.web\n");
}

#[test]
fn damaged_records_block_neither_a_restore_nor_a_forced_push() {
    let scene = applied();
    let good = pull(&scene);
    scene.write("good.tfstate", good.as_bytes());
    let damage = || {
        for key in ["r/i/terraform_5fdata.db", "r/i/terraform_5fdata.web", "r/o/web"] {
            std::fs::write(stored(&scene, key), "{\"format\":1,").unwrap();
        }
    };
    damage();
    scene.run(&["state", "push", "good.tfstate"]).assert_refused("is damaged");
    scene.succeed(&["state", "push", "-force", "good.tfstate"]);
    assert_eq!(content(&pull(&scene)), content(&good));
    damage();
    let run = last_run(&scene);
    restore(&scene, &run, &["terraform_data.db"]);
    scene.run(&["plan"]).assert_refused("is damaged");
    restore(&scene, &run, &[]);
    assert_eq!(content(&pull(&scene)), content(&good));
    scene.succeed(&["plan", "-detailed-exitcode"]);
}

#[test]
fn a_state_that_needs_a_damaged_entry_is_refused() {
    let scene = applied();
    scene.succeed(&["taint", "terraform_data.web"]);
    let run = last_run(&scene);
    std::fs::write(stored(&scene, "h/000000000001"), "{").unwrap();
    scene.run(&["state", "pull", &format!("-at={run}")]).assert_refused("cannot be rebuilt");
    scene.succeed(&["state", "purge", "-auto-approve"]);
    assert_eq!(pull_at(&scene, "latest"), pull(&scene));
}

#[test]
fn a_purged_secret_is_gone_from_the_store() {
    for addresses in [&[][..], &["terraform_data.db"]] {
        let scene = applied();
        let first = last_run(&scene);
        scene.succeed(&["apply", "-auto-approve", "-var=secret=second-secret"]);
        let records = scene.path().join(".plumb/records");
        assert!(holds(&records, "first-secret"));
        scene.succeed(&[&["state", "purge", "-auto-approve"], addresses].concat());
        assert!(!holds(&records, "first-secret"));
        scene.run(&["state", "pull", &format!("-at={first}")]).assert_refused("purged");
        assert_eq!(pull_at(&scene, "latest"), pull(&scene));
    }
}

#[test]
fn the_retention_is_stored_with_the_estate() {
    let scene = applied();
    assert!(scene.succeed(&["state", "retention"]).stdout.contains("for 90d"));
    scene.succeed(&["state", "retention", "36h"]);
    scene.succeed(&["taint", "terraform_data.web"]);
    assert!(scene.succeed(&["state", "retention"]).stdout.contains("for 36h"));
    assert_ne!(scene.run(&["state", "retention", "soon"]).code, 0);
}

#[test]
fn entries_of_format_1_are_read() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/history_format_1");
    let scene = applied();
    for number in 1..=2 {
        let entry = stored(&scene, &format!("h/{number:012}"));
        std::fs::copy(fixtures.join(format!("entry-{number}.json")), entry).unwrap();
    }
    let expected = std::fs::read_to_string(fixtures.join("state.json")).unwrap();
    let pulled_content = content(&pull_at(&scene, "latest"));
    let expected = content(&expected);
    for part in ["resources", "outputs", "check_results"] {
        assert_eq!(pulled_content[part], expected[part]);
    }
}

/// A deployment from a bare repository has no `.git` in its checkout.
#[test]
fn the_history_has_the_commit_of_the_repository_that_git_dir_names() {
    let scene = repository(&[("main.tf", MAIN)]);
    let commit = git(&scene, &["rev-parse", "HEAD"]);
    let elsewhere = tempfile::tempdir().unwrap();
    let git_dir = elsewhere.path().join("repository.git");
    std::fs::rename(scene.path().join(".git"), &git_dir).unwrap();

    let environment = [("GIT_DIR", git_dir.to_str().unwrap())];
    assert_eq!(scene.run_with(&["apply", "-auto-approve"], &environment, "").code, 0);

    let history = scene.succeed(&["state", "history"]).stdout;
    assert!(history.contains(&format!("commit {}", &commit[..12])), "{history}");
}
