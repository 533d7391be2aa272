//! Updates and deletes that get no response, because the provider or `plumb` was killed. The change
//! may still take effect.

use crate::estate::{Estate, RunOutput, eventually};
use crate::interrupted::interrupt_twice;
use crate::pace::{Pace, TO_BE_CONTINUED, paced};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use std::collections::BTreeSet;
use std::process::Child;
use std::time::{Duration, Instant};

const MARGIN: &str = "PLUMB__TRANSACTIONS__MARGIN";

fn thing(size: u32, slow_ms: u32) -> String {
    format!(
        r#"
resource "test_thing" "one" {{
  name     = "one"
  size     = {size}
  slow_ms  = {slow_ms}
  stubborn = true
}}
"#
    )
}

/// An estate with a saved plan whose update takes the provider a very long time.
fn estate() -> Estate {
    let estate = Estate::new(&thing(1, 0));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&thing(2, 600_000));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate
}

/// Starts an apply, and returns once its update has changed the object but has not responded.
fn updating(estate: &Estate, arguments: &[&str], margin: &str) -> Child {
    let child = estate.command(arguments).env(MARGIN, margin).spawn().unwrap();
    eventually("the world is changed", || estate.thing("one")["size"] == json!(2));
    child
}

/// Kills the provider process that received the last call of this name.
fn kill_provider(estate: &Estate, name: &str) {
    let pid = estate.calls().into_iter().rfind(|call| call.call == name).unwrap().pid;
    let pid = Pid::from_raw(i32::try_from(pid).unwrap()).unwrap();
    kill_process(pid, Signal::KILL).unwrap();
}

/// The value of `transactions.margin` for this many seconds, scaled for this attempt.
fn margin(pace: &Pace, seconds: u32) -> String {
    format!("{}s", pace.scale(seconds))
}

/// Asserts that a run took at least this long. If it announced no wait, the machine was so slow
/// that the safety margin had already passed.
#[track_caller]
fn assert_waited(pace: &Pace, output: &RunOutput, began: Instant, least: Duration) {
    assert!(began.elapsed() >= least, "after {:?}", began.elapsed());
    pace.record_late_if(!output.stdout.contains("Waiting until"));
}

fn one() -> BTreeSet<String> {
    ["test_thing.one".to_owned()].into()
}

#[test]
fn what_a_lost_provider_was_asked_is_waited_for_and_a_person_hears_of_it() {
    paced(|pace| {
        let estate = estate();
        let child = updating(&estate, &["apply", "plan.bin"], &margin(pace, 2));
        let began = Instant::now();
        kill_provider(&estate, "update");
        let output = RunOutput::from_child(child);
        assert_waited(pace, &output, began, pace.seconds(2));
        output.assert_failed(&[
            "test_thing.one: An earlier change was interrupted",
            "Waiting until 20",
        ]);
        assert_eq!(output.stdout.matches("Waiting until").count(), 1, "{}", output.stdout);
        assert_eq!(estate.in_flight(), BTreeSet::new());
        estate.run(&["apply", "plan.bin"]).assert_failed(&["was already used"]);
        estate.succeed(&["apply", "-auto-approve"]);
        estate.assert_settled();
    });
}

#[test]
fn a_delete_that_a_lost_provider_was_asked_for_is_waited_for_too() {
    paced(|pace| {
        let estate = estate();
        // From now on, deleting the object takes a very long time.
        let child = updating(&estate, &["apply", "plan.bin"], "0s");
        kill_provider(&estate, "update");
        RunOutput::from_child(child)
            .assert_failed(&["Plugin did not respond", "may not be the cause"]);
        estate.succeed(&["plan", "-destroy", "-out=destroy.bin"]);
        let child =
            estate.command(&["apply", "destroy.bin"]).env(MARGIN, margin(pace, 2)).spawn().unwrap();
        let deletes = || estate.calls().iter().any(|call| call.call == "delete");
        eventually("the delete is asked for", deletes);
        let began = Instant::now();
        kill_provider(&estate, "delete");
        let output = RunOutput::from_child(child);
        assert_waited(pace, &output, began, pace.seconds(2));
        output.assert_failed(&[
            "test_thing.one: An earlier change was interrupted",
            "Waiting until 20",
        ]);
        assert_eq!(estate.in_flight(), BTreeSet::new());
        // The object was not deleted, and deleting it needs a new plan.
        assert_eq!(estate.thing("one")["size"], json!(2));
        estate.run(&["apply", "destroy.bin"]).assert_failed(&["was already used"]);
    });
}

#[test]
fn a_second_interrupt_does_not_wait_and_leaves_the_plan_to_be_gone_on_with() {
    let estate = estate();
    let mut child = updating(&estate, &["apply", "plan.bin"], "10m");
    interrupt_twice(&mut child);
    let output = RunOutput::from_child(child);
    output.assert_failed(&[
        "Some changes may still take effect",
        "- test_thing.one",
        "again to resume",
    ]);
    assert!(!output.stdout.contains("Waiting until"), "{}", output.stdout);
    assert_eq!(estate.in_flight(), one());
    estate.run(&["apply", "plan.bin"]).assert_failed(&["ended without a result"]);
    assert_eq!(estate.in_flight(), BTreeSet::new());
    estate.assert_settled();
}

#[test]
fn what_an_apply_without_a_plan_file_left_is_settled_by_the_next_one() {
    let estate = estate();
    let mut child = updating(&estate, &["apply", "-auto-approve"], "10m");
    interrupt_twice(&mut child);
    let output = RunOutput::from_child(child);
    output.assert_failed(&["Some changes may still take effect", "Run the apply again"]);
    assert_eq!(estate.in_flight(), one());
    // The object already matches the configuration, so the apply only has to record that.
    estate.succeed(&["apply", "-auto-approve"]);
    assert_eq!(estate.in_flight(), BTreeSet::new());
    estate.assert_settled();
}

#[test]
fn where_no_time_is_left_to_wait_another_invocation_goes_on() {
    let estate = estate();
    let child = updating(&estate, &["apply", "-deadline=5m", "plan.bin"], "10m");
    kill_provider(&estate, "update");
    let output = RunOutput::from_child(child);
    assert_eq!(output.status.code(), Some(TO_BE_CONTINUED), "{}", output.printed());
    assert_eq!(estate.in_flight(), one());
    estate.run(&["apply", "-deadline=10m", "plan.bin"]).assert_failed(&["ended without a result"]);
    assert_eq!(estate.started("update"), 1);
    estate.assert_settled();
}

#[test]
fn what_a_killed_apply_had_asked_is_looked_at_once_the_margin_has_passed() {
    paced(|pace| {
        let estate = estate();
        let mut child = updating(&estate, &["apply", "plan.bin"], "0s");
        child.kill().unwrap();
        child.wait().unwrap();
        estate.configure(&thing(3, 0));
        let began = Instant::now();
        let output = estate.run_with(&["apply", "-auto-approve"], &[(MARGIN, &*margin(pace, 4))]);
        assert!(output.status.success(), "{}", output.printed());
        // The store's timestamps have a resolution of one second.
        assert_waited(pace, &output, began, pace.seconds(4) - Duration::from_secs(1));
        assert!(
            output.stdout.contains("test_thing.one: An earlier change was interrupted"),
            "{}",
            output.printed()
        );
        assert_eq!(estate.thing("one")["size"], json!(3));
        estate.assert_settled();
    });
}

#[test]
fn a_takeover_waits_no_longer_than_its_deadline_lets_it() {
    let estate = estate().without_turns();
    let mut child = updating(&estate, &["apply", "plan.bin"], "0s");
    child.kill().unwrap();
    child.wait().unwrap();
    estate.configure(&thing(3, 0));
    estate.succeed(&["plan", "-out=other.bin"]);
    let output = estate.run_with(&["apply", "-deadline=5m", "other.bin"], &[(MARGIN, "10m")]);
    output.assert_failed(&["may still take effect until 20", "This plan changed nothing"]);
    assert_eq!(estate.in_flight(), one());
}

#[test]
fn an_apply_whose_provider_looks_elsewhere_keeps_the_record_of_an_interrupted_call() {
    let configuration = |world: &str, block: &str| {
        let resource = block.replace("stubborn", "provider = test.second\n  stubborn");
        format!(
            "provider \"test\" {{\n  alias = \"second\"\n  world = \"{world}\"\n}}\n\
             resource \"test_thing\" \"other\" {{ name = \"other\" }}\n{resource}"
        )
    };
    for (call, interrupted) in [("update", thing(2, 600_000)), ("delete", String::new())] {
        let estate = Estate::new(&configuration("world", &thing(1, 0)));
        estate.succeed(&["apply", "-auto-approve"]);
        // A delete takes its duration from the refreshed object.
        estate.drift("one", "slow_ms", json!(600_000));
        estate.configure(&configuration("world", &interrupted));
        let mut child = estate.start(&["apply", "-auto-approve"]);
        eventually(call, || estate.started(call) == 1);
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(estate.in_flight(), one());

        estate.configure(&configuration("elsewhere", &interrupted));
        if call == "update" {
            // This plan changes the object, but has not read it.
            let copy = estate.copy();
            copy.succeed(&["plan", "-refresh=false", "-out=plan.bin"]);
            copy.run(&["apply", "plan.bin"]).assert_failed(&["records check (stale)"]);
            assert!(copy.in_flight().is_empty() && copy.recorded().contains("test_thing.one"));
        }
        estate.succeed(&["apply", "-auto-approve", "-target=test_thing.other"]);
        assert_eq!(estate.in_flight(), BTreeSet::new());
        assert_eq!(estate.names(), ["one", "other"]);
        assert!(estate.recorded().contains("test_thing.one"), "{call}");
    }
}
