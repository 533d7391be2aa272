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
    let repeated = checkout.run("apply -verdict-exitcode mistake");
    assert_eq!(repeated.code, 3);
    assert!(flat(&repeated.stderr).contains(&format!("later commit {revert}")));
}

/// A checkout of the first commit, after the second has added a database. Also returns the words
/// that name the second.
fn behind_the_estate() -> (Checkout, String) {
    let checkout = Checkout::new(BASE);
    let later = checkout.commit(&[BASE, DATABASE].concat());
    checkout.succeed("apply -auto-approve");
    checkout.git(&["checkout", "-q", "HEAD~"]);
    (checkout, format!("later commit {later}"))
}

#[test]
fn an_unattended_rollback_needs_its_flag() {
    let (checkout, later) = behind_the_estate();
    let refused = checkout.run("apply -auto-approve");
    refused.assert_refused(&later);
    refused.assert_refused("run the command again with -rollback");
    assert_eq!(refused.stdout.matches("Plan: ").count(), 1);

    // Neither an empty nor a targeted apply of the old commit clears the way.
    checkout.succeed("apply -auto-approve -target=terraform_data.base");
    checkout.succeed(
        "apply -auto-approve -rollback -target=terraform_data.base -replace=terraform_data.base",
    );
    checkout.run("apply -auto-approve").assert_refused(&later);
    assert_eq!(checkout.resources(), "base database");

    checkout.succeed("apply -auto-approve -rollback");
    assert_eq!(checkout.resources(), "base");
    checkout.succeed("apply -auto-approve -replace=terraform_data.base");
}

#[test]
fn a_confirmed_rollback_applies() {
    let (checkout, later) = behind_the_estate();
    let output = checkout.scene.run_with(&["apply"], &[("PATH", search_path())], "yes\n");
    assert!(output.code == 0 && flat(&output.stdout).contains(&later), "{}", output.stderr);
    assert_eq!(checkout.resources(), "base");
}

#[test]
fn an_old_commit_can_destroy_and_create_everything() {
    let (checkout, _) = behind_the_estate();
    checkout.succeed("destroy -auto-approve");
    let other = "resource \"terraform_data\" \"other\" {}\n";
    checkout.scene.write("main.tf", [BASE, other].concat().as_bytes());
    checkout.succeed("apply -auto-approve -target=terraform_data.base");
    checkout.succeed("apply -auto-approve");
}

#[test]
fn a_failed_destroy_does_not_clear_the_way() {
    let stubborn = "resource \"terraform_data\" \"database\" {\n\
        provisioner \"local-exec\" {\n when = destroy\n command = \"false\"\n}\n}\n";
    let checkout = Checkout::new(BASE);
    let later = checkout.commit(&[BASE, stubborn].concat());
    checkout.succeed("apply -auto-approve");
    assert_eq!(checkout.run("destroy -auto-approve").code, 1);
    checkout.git(&["checkout", "-q", "HEAD~"]);
    checkout.run("apply -auto-approve").assert_refused(&format!("later commit {later}"));
}

#[test]
fn a_laptop_that_is_behind_a_job_does_not_undo_it() {
    let checkout = Checkout::new(BASE);
    checkout.scene.write("main.tf", [BASE, DATABASE].concat().as_bytes());
    let job = [
        ("PATH", "/nowhere"),
        ("CI_COMMIT_SHA", "2222222"),
        ("CI_COMMIT_BRANCH", "main"),
        ("CI_COMMIT_TIMESTAMP", "2026-01-02T00:00:00Z"),
    ];
    assert_eq!(checkout.scene.run_with(&["apply", "-auto-approve"], &job, "").code, 0);
    checkout.git(&["checkout", "-q", "main.tf"]);
    checkout.run("apply -auto-approve").assert_refused("later commit 2222222");
}

#[test]
fn the_empty_plan_of_an_independent_pull_request_makes_no_rollback() {
    let checkout = Checkout::new(BASE);
    checkout.git(&["switch", "-qc", "docs"]);
    checkout.commit(BASE);
    checkout.succeed("plan -out=docs.plan");
    checkout.git(&["switch", "-q", "main"]);
    checkout.commit(&[BASE, DATABASE].concat());
    checkout.git(&["merge", "-q", "--no-ff", "--no-edit", "docs"]);
    checkout.succeed("apply docs.plan");
    checkout.git(&["reset", "-q", "--hard", "HEAD~"]);
    checkout.succeed("apply -auto-approve");
}

#[test]
fn a_saved_plan_stores_that_it_is_a_rollback() {
    let (checkout, later) = behind_the_estate();
    for command in ["plan -out=old", "show old", "show -summary old", "show -html old"] {
        assert!(checkout.succeed(command).contains(&later), "{command}");
    }
    let validated = checkout.run("validate -verdict-exitcode -plan=old");
    assert!(validated.code == 3 && flat(&validated.stdout).contains(&later));
    for command in ["apply old", "apply -rollback old"] {
        let refused = checkout.run(command);
        refused.assert_refused(&later);
        refused.assert_refused("`plumb plan -rollback -out=old`");
    }

    checkout.succeed("plan -rollback -out=old");
    assert!(checkout.succeed("validate -plan=old").contains(&later));
    checkout.succeed("apply old");
    assert_eq!(checkout.resources(), "base");
}

#[test]
fn another_users_checkout_is_read_without_its_programs() {
    let (checkout, later) = behind_the_estate();
    let marker = checkout.scene.path().join("ran");
    let program = format!("touch {}", marker.display());
    // The clone is a partial one, and has lost the commit that the estate has recorded last.
    let lost = checkout.git(&["rev-parse", "main"]);
    let object = format!(".git/objects/{}/{}", &lost[..2], &lost[2..]);
    for (name, value) in [
        ("remote.origin.url", format!("ext::{program}")),
        ("remote.origin.promisor", "true".to_owned()),
        ("protocol.ext.allow", "always".to_owned()),
        ("core.fsmonitor", program),
    ] {
        checkout.git(&["config", name, &value]);
    }
    std::fs::remove_file(checkout.scene.path().join(object)).unwrap();

    let environment = [("PATH", search_path()), ("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")];
    checkout.scene.run_with(&["apply", "-auto-approve"], &environment, "").assert_refused(&later);
    assert!(!marker.exists());
}

#[test]
fn a_job_without_git_has_the_time_of_its_push() {
    let scene = Scene::new(&[]);
    let job = |minute: u32, configuration: &str, event: &str| {
        let hash = format!("{minute}").repeat(40);
        let time = format!("2026-01-01T10:0{minute}:00+02:00");
        let push = serde_json::json!({"head_commit": {"id": hash, "timestamp": time}});
        scene.write("push.json", push.to_string().as_bytes());
        scene.write("main.tf", configuration.as_bytes());
        let environment = [
            ("PATH", "/nowhere"),
            ("GITHUB_SHA", &hash),
            ("GITHUB_REF", "refs/heads/main"),
            ("GITHUB_EVENT_PATH", event),
        ];
        scene.run_with(&["apply", "-auto-approve"], &environment, "")
    };
    assert_eq!(job(2, &[BASE, DATABASE].concat(), "push.json").code, 0);
    job(1, BASE, "push.json").assert_refused("later commit 2222222");

    let unordered = job(1, BASE, "missing.json");
    assert_eq!(unordered.code, 0);
    assert!(unordered.stdout.contains("Warning: The order of commits is unknown"));
}

#[test]
fn an_empty_plan_is_made_again_with_its_variables() {
    let checkout = Checkout::new(
        "variable \"image\" { default = 1 }\nresource \"terraform_data\" \"web\" { input = var.image }\n",
    );
    checkout.succeed("apply -auto-approve -var image=good");
    for plan in ["first", "second"] {
        checkout.succeed(&format!("plan -var image=good -out={plan}"));
    }
    checkout.succeed("apply -auto-approve -var image=bad");
    assert!(checkout.succeed("validate -plan=first").contains("Its apply plans again"));
    checkout.run("apply first").assert_refused("would change terraform_data.web");

    checkout.succeed("apply -auto-approve -var image=good");
    checkout.succeed("apply second");
}

#[test]
fn an_empty_plan_is_made_again_from_its_merge() {
    let web = "variable \"image\" {}\nresource \"terraform_data\" \"web\" { input = var.image }\n";
    let checkout = Checkout::new(BASE);
    let commit_image = |image: &str| {
        checkout.scene.write("terraform.tfvars", format!("image = {image:?}").as_bytes());
        checkout.git(&["add", "-f", "terraform.tfvars"]);
        checkout.commit(web);
    };
    commit_image("v1");
    checkout.succeed("apply -auto-approve");
    checkout.git(&["switch", "-qc", "image", "main"]);
    commit_image("v2");
    checkout.succeed("plan -out=image.plan");
    checkout.git(&["switch", "-qc", "docs", "main"]);
    checkout.commit(web);
    checkout.succeed("plan -out=first.plan");
    checkout.succeed("plan -out=second.plan");

    checkout.git(&["switch", "-q", "main"]);
    for (branch, plan) in [("image", "image.plan"), ("docs", "first.plan")] {
        checkout.git(&["merge", "-q", "--no-ff", "--no-edit", branch]);
        checkout.succeed(&format!("apply {plan}"));
    }
    let by_hand = ["apply", "-auto-approve", "-var=image=v3"];
    assert_eq!(checkout.scene.run_with(&by_hand, &[("PATH", "/nowhere")], "").code, 0);
    checkout.run("apply second.plan").assert_refused("would change terraform_data.web");
}

#[test]
fn an_empty_plan_waits_for_another_plan_of_its_commit() {
    let slow = SLOW.replace("{\n", "{\ncount = var.size\n");
    let checkout = Checkout::new(&format!("variable \"size\" {{ default = 0 }}\n{slow}"));
    checkout.succeed("plan -out=empty");
    let running = checkout.start_until("apply -auto-approve -var size=1", "Executing");
    let waiting =
        checkout.start_until("apply -verdict-exitcode -lock-timeout=10m empty", "Waiting for");
    checkout.open_gate();
    assert_eq!([running, waiting].map(|child| finish(child).0), [0, 3]);
}

#[test]
fn a_second_attempt_waits_for_the_plans_lease() {
    let checkout = Checkout::new(BASE);
    checkout.commit(&[BASE, SLOW].concat());
    checkout.succeed("plan -out=release");
    let mut first = checkout.start_until("apply release", "Executing");
    assert_eq!(checkout.run("apply -verdict-exitcode release").code, 6);

    let second = checkout.start_until("apply -lock-timeout=10m release", "Waiting for");
    let _gate = File::create(checkout.scene.path().join("gate")).unwrap();
    first.kill().unwrap();
    first.wait().unwrap();
    let (_, text) = finish(second);
    assert!(text.contains("provisioners") && !text.contains("lease"), "{text}");
}

#[test]
fn the_command_to_plan_again_repeats_the_arguments() {
    let variables = "variable \"size\" { default = 0 }\nvariable \"token\" { default = 0 }\n";
    let zone = "variable \"zone\" { default = 0 }\n";
    let checkout = Checkout::new(&[variables, zone, BASE].concat());
    checkout.scene.write("my.tfvars", b"size = 1\n");
    let flags = "-target=terraform_data.base -replace=terraform_data.base -refresh=false -var-file=my.tfvars";
    let command = format!("plan {flags} -var token=hunter2 -out=first");
    let environment = [("TF_VAR_zone", "hunter3")];
    assert_eq!(
        checkout.scene.run_with(&Vec::from_iter(command.split(' ')), &environment, "").code,
        0
    );
    checkout.succeed("apply -auto-approve -replace=terraform_data.base");

    let refused = checkout.run("apply first");
    refused.assert_refused(&format!(
        "make a new plan with `plumb plan {flags} -var=token=VALUE -out=first` and the same values \
         of var.token, TF_VAR_zone."
    ));
    assert!(!refused.stderr.contains("hunter"));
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
