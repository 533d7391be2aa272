//! Plans of commits in one line of history, and `-lock-timeout`.

use crate::scene::{CommandOutput, Scene, flat};
use crate::search_path;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command};

const BASE: &str = "resource \"terraform_data\" \"base\" {}\n";
const DATABASE: &str = "resource \"terraform_data\" \"database\" {}\n";

/// An object whose create lasts until the test writes to the named pipe `gate`.
const SLOW: &str = r#"resource "terraform_data" "slow" {
  provisioner "local-exec" { command = "cat gate" }
}
"#;

struct Checkout {
    scene: Scene,
}

impl Checkout {
    /// A repository whose first commit is applied.
    fn new(configuration: &str) -> Checkout {
        let checkout = Checkout { scene: Scene::new(&[(".gitignore", "*\n!main.tf\n")]) };
        checkout.git(&["init", "-q", "-b", "main"]);
        assert!(
            Command::new("mkfifo")
                .arg(checkout.scene.path().join("gate"))
                .status()
                .unwrap()
                .success()
        );
        checkout.commit(configuration);
        checkout.succeed("apply -auto-approve");
        checkout
    }

    fn git(&self, arguments: &[&str]) -> String {
        let output = Command::new("git")
            .current_dir(self.scene.path())
            .args(["-c", "user.name=Ada", "-c", "user.email=ada@example.com"])
            .args(["-c", "commit.gpgsign=false"])
            .env("GIT_COMMITTER_DATE", "2026-01-01T00:00:00Z")
            .args(arguments)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Returns the short hash.
    fn commit(&self, configuration: &str) -> String {
        self.scene.write("main.tf", configuration.as_bytes());
        self.git(&["add", "main.tf"]);
        self.git(&["commit", "-q", "--allow-empty", "-m", "Change"]);
        self.git(&["rev-parse", "--short=7", "HEAD"])
    }

    fn run(&self, command: &str) -> CommandOutput {
        self.scene.run_with(&Vec::from_iter(command.split(' ')), &[("PATH", search_path())], "")
    }

    #[track_caller]
    fn succeed(&self, command: &str) -> String {
        let output = self.run(command);
        assert_eq!(output.code, 0, "{command}\n{}\n{}", output.stdout, output.stderr);
        flat(&output.stdout)
    }

    /// Starts a command, and returns once it has printed `text`.
    fn start_until(&self, command: &str, text: &str) -> Child {
        let mut command = self.scene.command(&Vec::from_iter(command.split(' ')));
        let mut child = command.env("PATH", search_path()).spawn().unwrap();
        read_until(&mut child, text);
        child
    }

    fn open_gate(&self) {
        std::fs::write(self.scene.path().join("gate"), "").unwrap();
    }

    fn resources(&self) -> String {
        self.succeed("state list").replace("terraform_data.", "")
    }
}

fn read_until(child: &mut Child, text: &str) {
    let mut printed = String::new();
    let mut output = BufReader::with_capacity(1, child.stdout.as_mut().unwrap());
    while !printed.contains(text) {
        assert_ne!(output.read_line(&mut printed).unwrap(), 0, "no {text:?} in {printed}");
    }
}

/// The exit code, and the rest of the output.
fn finish(mut child: Child) -> (i32, String) {
    let mut text = String::new();
    child.stdout.take().unwrap().read_to_string(&mut text).unwrap();
    child.stderr.take().unwrap().read_to_string(&mut text).unwrap();
    (child.wait().unwrap().code().unwrap(), flat(&text))
}

#[test]
fn an_empty_direct_apply_makes_an_older_plan_stale() {
    let checkout = Checkout::new(&[BASE, DATABASE].concat());
    let mistake = checkout.commit(BASE);
    checkout.succeed("plan -out=mistake");
    let revert = checkout.commit(&[BASE, DATABASE].concat());
    checkout.succeed("apply -auto-approve");

    let refused = checkout.run("apply -verdict-exitcode mistake");
    let error = flat(&refused.stderr);
    assert_eq!(refused.code, 3, "{error}");
    assert!(
        error.contains(&mistake) && error.contains(&format!("later commit {revert}")),
        "{error}"
    );
    assert_eq!(checkout.resources(), "base database");

    checkout.git(&["checkout", "-q", &mistake]);
    assert!(checkout.succeed("apply -auto-approve").contains("Warning: This plan is a rollback"));
    assert_eq!(checkout.resources(), "base");
}

#[test]
fn a_refresh_makes_no_plan_stale() {
    let checkout = Checkout::new(BASE);
    checkout.commit(&[BASE, DATABASE].concat());
    checkout.succeed("plan -out=older");
    checkout.commit(BASE);
    checkout.succeed("apply -refresh-only -auto-approve");
    assert!(checkout.succeed("apply older").contains("since the plan was made"));
}

#[test]
fn an_overtaken_direct_apply_does_not_plan_again() {
    let checkout = Checkout::new(&[BASE, DATABASE].concat());
    checkout.commit(BASE);
    let mut older = checkout.start_until("apply", "Only 'yes'");
    checkout.commit(&[BASE, DATABASE].concat());
    checkout.succeed("apply -auto-approve");
    checkout.git(&["checkout", "-q", "HEAD~"]);

    older.stdin.take().unwrap().write_all(b"yes\nyes\n").unwrap();
    let (code, text) = finish(older);
    assert!(code == 1 && text.contains("later commit"), "{text}");
    assert_eq!(checkout.resources(), "base database");
}

#[test]
fn a_killed_apply_cannot_resume_after_a_later_commit() {
    let many = "resource \"terraform_data\" \"many\" { count = 20 }\n";
    let checkout = Checkout::new(&[BASE, many].concat());
    checkout.commit(BASE);
    checkout.succeed("plan -out=older");
    let kill = [("PLUMB_TEST_KILL_AFTER_WRITE", "3")];
    assert_eq!(checkout.scene.run_with(&["apply", "older"], &kill, "").code, -1);

    checkout.commit(&[BASE, many].concat());
    checkout.succeed("apply -auto-approve");
    let refused = checkout.run("apply -verdict-exitcode older");
    assert!(
        refused.code == 3 && flat(&refused.stderr).contains("later commit"),
        "{}",
        refused.stderr
    );
    assert_eq!(checkout.run("plan -detailed-exitcode").code, 0);
}

#[test]
fn a_revert_waits_for_the_running_apply() {
    let checkout = Checkout::new(BASE);
    let mistake = checkout.commit(&[BASE, SLOW].concat());
    let running = checkout.start_until("apply -auto-approve", "Executing");
    checkout.commit(BASE);

    let busy = checkout.run("apply -auto-approve -verdict-exitcode -lock-timeout=1ms");
    assert_eq!(busy.code, 6, "{}", busy.stderr);
    assert!(flat(&busy.stdout).contains("Another apply is under way"), "{}", busy.stdout);
    assert!(flat(&busy.stderr).contains(&format!("earlier commit {mistake}")), "{}", busy.stderr);

    let revert = checkout.start_until("apply -auto-approve -lock-timeout=10m", "Waiting for");
    checkout.open_gate();
    assert_eq!([running, revert].map(|child| finish(child).0), [0, 0]);
    assert_eq!(checkout.resources(), "base");
}

#[test]
fn a_busy_saved_plan_is_checked_again_after_the_wait() {
    let checkout = Checkout::new(BASE);
    checkout.commit(&[BASE, SLOW].concat());
    checkout.succeed("plan -out=first");
    checkout.succeed("plan -out=second");
    let running = checkout.start_until("apply first", "Executing");
    let waiting =
        checkout.start_until("apply -verdict-exitcode -lock-timeout=10m second", "Waiting for");
    checkout.open_gate();
    assert_eq!([running, waiting].map(|child| finish(child).0), [0, 3]);
}

/// Starts the apply of a revert, and a job of the reverted commit that waits for it.
fn waiting_for_a_later_commit() -> (Checkout, Child, Child) {
    let checkout = Checkout::new(&[BASE, DATABASE].concat());
    checkout.commit(BASE);
    checkout.commit(&[BASE, DATABASE, SLOW].concat());
    let later = checkout.start_until("apply -auto-approve", "Executing");
    checkout.git(&["checkout", "-q", "HEAD~"]);
    let older = checkout.start_until("apply -auto-approve -lock-timeout=10m", "Waiting for");
    (checkout, later, older)
}

#[test]
fn a_waiting_job_does_not_undo_a_killed_later_commit() {
    let (checkout, mut later, older) = waiting_for_a_later_commit();
    // The provisioner outlives the kill, and ends when this closes the pipe.
    let _gate = File::create(checkout.scene.path().join("gate")).unwrap();
    later.kill().unwrap();
    later.wait().unwrap();
    let (code, text) = finish(older);
    assert!(code == 1 && text.contains("later commit"), "{text}");
    assert!(checkout.resources().contains("database"));
}

#[test]
fn a_job_that_waits_for_a_later_commit_does_not_undo_it() {
    let (checkout, later, older) = waiting_for_a_later_commit();
    checkout.open_gate();
    assert_eq!([later, older].map(|child| finish(child).0), [0, 1]);
    assert_eq!(checkout.resources(), "base database slow");
}

#[test]
fn a_revert_of_an_outputs_sensitivity_is_stale() {
    let output =
        |sensitive: bool| format!("output \"o\" {{\nvalue = 1\nsensitive = {sensitive}\n}}\n");
    let checkout = Checkout::new(&output(true));
    for (sensitive, plan) in [(false, "mistake"), (true, "revert")] {
        checkout.commit(&output(sensitive));
        checkout.succeed(&format!("plan -out={plan}"));
    }
    checkout.succeed("apply mistake");
    assert_eq!(checkout.run("apply -verdict-exitcode revert").code, 3);
}

#[test]
fn an_unordered_direct_apply_is_not_told_to_repeat() {
    let checkout = Checkout::new(BASE);
    let first = checkout.git(&["rev-parse", "HEAD"]);
    checkout.scene.write("main.tf", [BASE, SLOW].concat().as_bytes());
    checkout.git(&["commit", "-q", "--all", "--amend", "--no-edit"]);
    let running = checkout.start_until("apply -auto-approve", "Executing");
    checkout.git(&["reset", "-q", "--hard", &first]);

    let refused = checkout.run("apply -auto-approve -verdict-exitcode");
    checkout.open_gate();
    assert_eq!(finish(running).0, 0);
    assert_eq!(refused.code, 3, "{}", refused.stderr);
}

#[test]
fn a_direct_apply_that_is_overtaken_while_busy_is_stale() {
    let checkout = Checkout::new(BASE);
    let command = "apply -replace=terraform_data.base -verdict-exitcode -lock-timeout=10m";
    let mut waiting = checkout.start_until(command, "Only 'yes'");
    // The two commits have the same time and no ancestor, so their order is unknown.
    checkout.scene.write("main.tf", [BASE, SLOW].concat().as_bytes());
    checkout.git(&["commit", "-q", "--all", "--amend", "--no-edit"]);
    let running = checkout.start_until("apply -auto-approve", "Executing");

    waiting.stdin.take().unwrap().write_all(b"yes\n").unwrap();
    read_until(&mut waiting, "Waiting for");
    checkout.open_gate();
    assert_eq!([running, waiting].map(|child| finish(child).0), [0, 3]);
}
