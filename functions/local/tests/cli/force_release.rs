//! `plumb force-release`: releasing a crashed run's claims before its lease expires.

use crate::scene::{Scene, flat};
use rustix::process::{Pid, Signal, kill_process};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once, OnceLock};
use test_servers::{Answer, BucketServer};

pub(crate) fn store_table(server: &BucketServer) -> String {
    format!(
        "[store.s3]\nbucket = \"{}\"\nbucket_owner = \"{}\"\nregion = \"us-east-1\"\nendpoint = \"{}\"\npath_style = true\n",
        BucketServer::BUCKET,
        BucketServer::OWNER,
        server.endpoint()
    )
}

fn scene(server: &BucketServer) -> Scene {
    let project = store_table(server) + "[estates.production]\ndirectory = \".\"\n";
    let main = "resource \"terraform_data\" \"a\" {\n  count = 3\n  input = \"old\"\n}\n";
    Scene::new(&[("main.tf", main), ("plumb.toml", &project)])
}

/// The ID of the plan that an error names as holding the records.
fn busy_plan(text: &str) -> String {
    let printed = flat(text);
    let (_, after) = printed.split_once("(plan ").unwrap_or_else(|| panic!("{text}"));
    after.split(')').next().unwrap().to_owned()
}

#[test]
fn what_a_dead_run_has_claimed_is_released_by_a_person() {
    let server = BucketServer::start();
    let scene = scene(&server);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write(
        "main.tf",
        b"resource \"terraform_data\" \"a\" {\n  count = 3\n  input = \"new\"\n}\n",
    );
    let kill = [("PLUMB_TEST_KILL_AFTER_WRITE", "5")];
    let killed = scene.run_with(&["apply", "-auto-approve"], &kill, "");
    assert_eq!(killed.code, -1, "{}\n{}", killed.stdout, killed.stderr);
    let busy = scene.run(&["state", "rm", "terraform_data.a"]);
    busy.assert_refused("The records are in use");
    busy.assert_refused("plumb force-release");
    let plan = busy_plan(&busy.stderr);
    for name in ["none", ""] {
        let refused = scene.run(&["force-release", "-force", name]);
        refused.assert_refused(&format!("Active: {plan}"));
    }
    let declined = scene.run_with(&["force-release", &plan], &[], "no\n");
    assert_eq!(declined.code, 1, "{}", declined.stderr);
    assert!(declined.stdout.contains("cancelled"), "{}", declined.stdout);
    let released = scene.run_with(&["force-release", plan.get(..8).unwrap()], &[], "yes\n");
    assert_eq!(released.code, 0, "{}\n{}", released.stdout, released.stderr);
    assert!(released.stdout.contains("Released the claims"), "{}", released.stdout);
    scene.succeed(&["taint", "terraform_data.a[0]"]);
    scene.succeed(&["apply", "-auto-approve"]);
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 0);
    scene.run(&["force-release", "-force", &plan]).assert_refused("No run is active");
    let runs = scene.succeed(&["runs", "list", "-json"]).stdout;
    assert!(runs.contains(&format!("the lease of the plan {plan}")), "{runs}");
}

#[test]
fn an_interrupted_move_finishes_and_leaves_nothing_to_release() {
    let server = BucketServer::start();
    let scene = scene(&server);
    scene.succeed(&["apply", "-auto-approve"]);
    let pid = Arc::new(OnceLock::new());
    let moving = pid.clone();
    let once = Once::new();
    server.intercept(move |request| {
        if request.is_write() && request.key.contains("data.b") {
            once.call_once(|| kill_process(*moving.wait(), Signal::INT).unwrap());
        }
        None
    });
    let child = scene.command(&["state", "mv", "terraform_data.a", "terraform_data.b"]).spawn();
    let child = child.unwrap();
    pid.set(Pid::from_child(&child)).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("finish the edit"), "{output:?}");
    assert_eq!(scene.succeed(&["state", "list"]).stdout.matches("terraform_data.b[").count(), 3);
}

/// Kills an edit of `terraform_data.a` after every other write, until it succeeds. `configuration`
/// has no changes once the edit is complete.
fn kill_edit_at_each_point(command: &[&str], configuration: &str) {
    for write in (1..).step_by(2) {
        let server = BucketServer::start();
        let scene = scene(&server);
        scene.succeed(&["apply", "-auto-approve"]);
        scene.write("main.tf", configuration.as_bytes());
        let kill = [("PLUMB_TEST_KILL_AFTER_WRITE", &*write.to_string())];
        if scene.run_with(command, &kill, "").code == 0 {
            break;
        }
        let left = scene.succeed(&["state", "list"]).stdout.matches("terraform_data.a[").count();
        if left == 1 || left == 2 {
            scene.run(&["plan"]).assert_refused(&format!("plumb state {} 'terra", command[1]));
        }
        let listed = flat(&scene.run(&["force-release", "-force", "none"]).stderr);
        if let Some((_, active)) = listed.split_once("Active: ") {
            scene.succeed(&["force-release", "-force", &active[..8]]);
        }
        assert_eq!(scene.run(command).code == 0, left > 0, "after write {write}");
        let plan = scene.run(&["plan", "-detailed-exitcode"]);
        assert_eq!(plan.code, 0, "after write {write}: {}{}", plan.stdout, plan.stderr);
    }
}

#[test]
fn half_of_a_move_is_never_planned_from() {
    let moved = "resource \"terraform_data\" \"b\" {\n  count = 3\n  input = \"old\"\n}\n";
    kill_edit_at_each_point(&["state", "mv", "terraform_data.a", "terraform_data.b"], moved);
}

#[test]
fn half_of_a_removal_is_never_planned_from() {
    kill_edit_at_each_point(&["state", "rm", "terraform_data.a"], "locals {}\n");
}

#[test]
fn a_move_that_the_store_has_cut_short_stops_plans_until_it_is_undone() {
    let server = BucketServer::start();
    let scene = scene(&server);
    scene.succeed(&["apply", "-auto-approve"]);
    let backup = scene.succeed(&["state", "pull"]).stdout;
    let is_claimed = AtomicBool::new(false);
    server.intercept(move |request| {
        let is_last = request.is_write() && request.key.contains("data.b_5b2");
        let is_denied = is_last && is_claimed.swap(true, Ordering::Relaxed);
        is_denied.then(|| Answer::s3_error(403, "AccessDenied", "Access Denied"))
    });
    assert_eq!(scene.run(&["state", "mv", "terraform_data.a", "terraform_data.b"]).code, 1);
    server.pass_all();
    let command = "plumb state mv 'terraform_data.a' 'terraform_data.b'";
    scene.run(&["apply", "-auto-approve"]).assert_refused(command);
    scene.write("backup.json", backup.as_bytes());
    scene.succeed(&["state", "push", "-force", "backup.json"]);
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 0);
}
