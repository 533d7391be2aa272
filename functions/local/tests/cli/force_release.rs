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

/// Applies each of `earlier`, and then kills `command` after every third write, until it succeeds.
/// `configuration` has no changes once the edit is complete.
fn kill_edit_at_each_point(earlier: &[&str], command: &str, configuration: &str) {
    for write in (1..).step_by(3) {
        let server = BucketServer::start();
        let scene = scene(&server);
        scene.write("m/main.tf", counted("a").as_bytes());
        scene.write("outer/main.tf", b"module \"inner\" { source = \"../m\" }\n");
        let configure = |text: &str| {
            scene.write("main.tf", text.as_bytes());
            scene.succeed(&["init"]);
        };
        let mut runs = Vec::new();
        for text in earlier {
            configure(text);
            scene.succeed(&["apply", "-auto-approve"]);
            runs.push(latest_run(&scene));
        }
        configure(configuration);
        let command = command.replace("FIRST", &runs[0]);
        let command = Vec::from_iter(command.split(' '));
        let before = scene.succeed(&["state", "list"]).stdout;
        let kill = [("PLUMB_TEST_KILL_AFTER_WRITE", &*write.to_string())];
        if scene.run_with(&command, &kill, "").code == 0 {
            break;
        }
        let listed = flat(&scene.run(&["force-release", "-force", "none"]).stderr);
        if let Some((_, active)) = listed.split_once("Active: ") {
            scene.succeed(&["force-release", "-force", &active[..8]]);
        }
        let plan = scene.run(&["plan", "-detailed-exitcode"]);
        match plan.code {
            0 => continue,
            1 => plan.assert_refused(&format!("plumb state {}", command[1])),
            _ => assert_eq!(scene.succeed(&["state", "list"]).stdout, before, "write {write}"),
        }
        scene.succeed(&command);
        let plan = scene.run(&["plan", "-detailed-exitcode"]);
        assert_eq!(plan.code, 0, "after write {write}: {}{}", plan.stdout, plan.stderr);
    }
}

fn counted(name: &str) -> String {
    format!("resource \"terraform_data\" \"{name}\" {{ count = 3 }}\n")
}

fn latest_run(scene: &Scene) -> String {
    let history = scene.succeed(&["state", "history"]).stdout;
    let is_run = |word: &&str| word.len() >= 8 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    history.split_whitespace().find(is_run).unwrap().to_owned()
}

#[test]
fn half_of_a_move_is_never_planned_from() {
    let module = |source: &str| format!("module \"a\" {{ source = \"./{source}\" }}\n");
    let command = "state mv module.a module.a.module.inner";
    kill_edit_at_each_point(&[&module("m")], command, &module("outer"));
}

#[test]
fn half_of_a_removal_is_never_planned_from() {
    kill_edit_at_each_point(&[&counted("a")], "state rm terraform_data.a", "locals {}\n");
}

#[test]
fn half_of_a_restore_is_never_planned_from() {
    let moved = counted("b") + "moved {\nfrom = terraform_data.a\nto = terraform_data.b\n}\n";
    let command = "state restore -auto-approve -to=FIRST";
    kill_edit_at_each_point(&[&counted("a"), &moved], command, &counted("a"));
}

/// Runs a command whose writes to one record the store denies, once that is claimed.
fn cut_short(server: &BucketServer, scene: &Scene, command: &str, key: &'static str) {
    let is_claimed = AtomicBool::new(false);
    server.intercept(move |request| {
        let is_chosen = request.is_write() && request.key.contains(key);
        let is_denied = is_chosen && is_claimed.swap(true, Ordering::Relaxed);
        is_denied.then(|| Answer::s3_error(403, "AccessDenied", "Access Denied"))
    });
    assert_eq!(scene.run(&Vec::from_iter(command.split(' '))).code, 1);
    server.pass_all();
}

/// An estate whose move from `a` to `b` the store has cut short, and its state from before.
fn half_moved(server: &BucketServer) -> (Scene, String) {
    let scene = scene(server);
    let mirror = b"mirror = { path = \"mirror.tfstate\" }\n";
    scene.write("plumb.toml", &[&scene.read("plumb.toml"), &mirror[..]].concat());
    scene.succeed(&["apply", "-auto-approve"]);
    let backup = scene.succeed(&["state", "pull"]).stdout;
    cut_short(server, &scene, "state mv terraform_data.a terraform_data.b", "data.b_5b2");
    (scene, backup)
}

const MOVE: &str = "plumb state mv 'terraform_data.a' 'terraform_data.b'";

#[test]
fn a_move_that_the_store_has_cut_short_stops_plans_until_it_is_undone() {
    let server = BucketServer::start();
    let (scene, backup) = half_moved(&server);
    scene.write("backup.json", backup.as_bytes());
    for refused in ["apply -auto-approve", "state rm terraform_data.b", "state push backup.json"] {
        scene.run(&Vec::from_iter(refused.split(' '))).assert_refused(MOVE);
    }
    scene.succeed(&["state", "push", "-force", "backup.json"]);
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 0);
}

#[test]
fn the_latest_state_the_mirror_and_the_backup_are_those_from_before_an_unfinished_move() {
    let server = BucketServer::start();
    let (scene, backup) = half_moved(&server);
    scene.write("backup.json", backup.as_bytes());
    scene.run(&["state", "rm", "-backup=backup.json", "terraform_data.b"]).assert_refused(MOVE);
    assert_eq!(scene.read("backup.json"), backup.as_bytes());
    assert!(!String::from_utf8(scene.read("mirror.tfstate")).unwrap().contains("\"b\""));
    assert!(flat(&scene.succeed(&["state", "pull"]).stderr).contains(MOVE));
    let restored = scene.succeed(&["state", "restore", "-to=latest", "-auto-approve"]).stdout;
    assert!(restored.contains(MOVE) && !restored.contains("To undo"), "{restored}");
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 0);
}

#[test]
fn an_unfinished_undo_returns_to_the_same_state_after_the_move_has_finished() {
    let server = BucketServer::start();
    let (scene, _) = half_moved(&server);
    let undo = "state restore -to=latest -auto-approve";
    cut_short(&server, &scene, undo, "data.a_5b0");
    scene.succeed(&["state", "mv", "terraform_data.a", "terraform_data.b"]);
    scene.succeed(&Vec::from_iter(undo.split(' ')));
    assert_eq!(scene.run(&["plan", "-detailed-exitcode"]).code, 0);
}
