//! SIGINT during slow calls.

use crate::estate::{Estate, RunOutput, THING, eventually, two_things};
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeSet;
use std::io::Read;
use std::process::Child;

/// An estate with a fast resource, a slow one, and one that depends on the slow one.
fn estate(stubborn: bool) -> Estate {
    let estate = Estate::new(&format!(
        r#"
resource "test_thing" "quick" {{
  name = "quick"
}}

resource "test_thing" "slow" {{
  name     = "slow"
  slow_ms  = 600000
  stubborn = {stubborn}
  tags = {{
    after = test_thing.quick.id
  }}
}}

resource "test_thing" "later" {{
  name = "later"
  tags = {{
    after = test_thing.slow.id
  }}
}}
"#
    ));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate
}

fn interrupt(child: &Child) {
    kill_process(Pid::from_child(child), Signal::INT).unwrap();
}

/// Interrupts an apply, and reads its output until it has noticed: two signals in quick succession
/// may arrive as one.
fn interrupt_once(child: &mut Child) {
    interrupt(child);
    let stdout = child.stdout.as_mut().unwrap();
    let mut printed = Vec::new();
    while !printed.ends_with(b"Gracefully shutting down") {
        let mut byte = [0];
        stdout.read_exact(&mut byte).unwrap();
        printed.extend(byte);
    }
}

pub(crate) fn interrupt_twice(child: &mut Child) {
    interrupt_once(child);
    interrupt(child);
}

/// Starts an apply, and returns once it is creating the slow resource.
fn under_way(estate: &Estate) -> Child {
    let child = estate.start(&["apply", "plan.bin"]);
    eventually("the slow thing is there", || estate.names().contains(&"slow".to_owned()));
    child
}

fn addresses<const N: usize>(names: [&str; N]) -> BTreeSet<String> {
    names.into_iter().map(|name| format!("{THING}.{name}")).collect()
}

#[test]
fn the_first_interrupt_lets_calls_and_provisioners_finish_and_starts_nothing() {
    let estate = Estate::new(
        r#"
resource "test_thing" "slow" {
  name = "slow"
  provisioner "local-exec" { command = "touch begun; while [ ! -e go ]; do sleep 0.05; done" }
}
resource "test_thing" "later" {
  name = "after-${test_thing.slow.name}"
}
"#,
    );
    let mut child = estate.start(&["apply", "-auto-approve"]);
    eventually("the provisioner runs", || estate.path().join("begun").exists());
    interrupt_once(&mut child);
    estate.write("go", "");
    assert_eq!(RunOutput::from_child(child).status.code(), Some(1));
    assert!(!asked_to_stop(&estate));
    assert_eq!(estate.recorded(), addresses(["slow"]));
    assert!(estate.tainted().is_empty());
}

#[test]
fn a_cancelled_create_with_a_key_is_settled_by_the_next_apply() {
    let identity = [("TEST_PROVIDER_NAME_IDENTITY", "1")];
    let estate = Estate::new(
        "resource \"test_thing\" \"a\" {\n name = \"a\"\n slow_ms = 600000\n fail_on = \"response\"\n}",
    );
    let mut child = estate.command(&["apply", "-auto-approve"]).envs(identity).spawn().unwrap();
    eventually("the thing is there", || !estate.names().is_empty());
    interrupt_twice(&mut child);
    RunOutput::from_child(child).assert_failed(&["Some changes may still take effect"]);
    let output = estate.run_with(&["apply", "-auto-approve"], &identity);
    assert!(output.status.success(), "{}", output.printed());
    assert_eq!(estate.recorded(), addresses(["a"]));
    assert_eq!(estate.started("create"), 1);
}

#[test]
fn the_second_interrupt_cancels_what_is_in_flight() {
    let estate = estate(false);
    let mut child = under_way(&estate);
    interrupt_twice(&mut child);
    RunOutput::from_child(child).assert_failed(&["Two interrupts received"]);
    estate.assert_no_process_is_left();
    assert!(asked_to_stop(&estate));
    assert_eq!(estate.position("create", "later", "started"), None);
    // The provider aborted the slow create after the object was made, so the object is recorded as
    // it is.
    assert!(estate.position("create", "slow", "failed").is_some());
    assert_eq!(estate.recorded(), addresses(["quick", "slow"]));

    // Make the delete slow too.
    estate.drift("slow", "slow_ms", serde_json::json!(0));
    estate.configure("");
    estate.succeed(&["apply", "-auto-approve"]);
    assert!(estate.names().is_empty(), "nothing is lost: {:?}", estate.names());
}

fn asked_to_stop(estate: &Estate) -> bool {
    estate.calls().iter().any(|call| call.call == "stop")
}

#[test]
fn a_provider_that_does_not_cancel_is_abandoned() {
    let estate = estate(true);
    let mut child = under_way(&estate);
    interrupt_twice(&mut child);
    let output = RunOutput::from_child(child);
    output.assert_failed(&["Two interrupts received"]);
    estate.assert_no_process_is_left();
    assert_eq!(estate.position("create", "later", "started"), None);
    assert_eq!(estate.recorded(), addresses(["quick"]));
    let planned = estate.planned();
    let creates =
        addresses(["slow", "later"]).into_iter().map(|address| (address, "create".to_owned()));
    assert_eq!(planned, creates.collect());
}

#[test]
fn an_interrupted_plan_changes_nothing_and_leaves_no_process() {
    let estate = Estate::new("resource \"test_thing\" \"one\" {\n  name = \"one\"\n}\n");
    // The signal arrives at an arbitrary moment. The result must not depend on it.
    let child = estate.start(&["plan", "-out=plan.bin"]);
    eventually("the plugin is configured", || !estate.calls().is_empty());
    interrupt(&child);
    let output = RunOutput::from_child(child);
    assert!(matches!(output.status.code(), Some(0 | 1)), "{}", output.printed());
    estate.assert_no_process_is_left();
    assert_eq!(estate.recorded(), BTreeSet::new());
    assert!(estate.names().is_empty());
}

#[test]
fn a_cancelled_update_keeps_the_earlier_object_and_is_read_again() {
    let thing = |extra_body: &str| {
        format!("resource \"test_thing\" \"a\" {{\n name = \"a\"\n {extra_body}\n}}")
    };
    let estate = Estate::new(&thing("size = 1"));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&thing("size = 2\n slow_ms = 600000"));
    let mut apply = estate.command(&["apply", "-auto-approve"]);
    let mut child = apply.env("PLUMB__TRANSACTIONS__MARGIN", "30s").spawn().unwrap();
    eventually("the update has arrived", || estate.thing("a")["size"] == 2);
    interrupt_twice(&mut child);
    RunOutput::from_child(child).assert_failed(&["Some changes may still take effect"]);
    // The provider returned the planned values, which prove nothing.
    assert_eq!(estate.shown()[0]["values"]["size"], 1);
    assert!(estate.succeed(&["plan"]).flat().contains("A change was interrupted"));
    estate.succeed(&["apply", "-auto-approve"]);
    assert_eq!(estate.shown()[0]["values"]["size"], 2);
    assert!(estate.in_flight().is_empty());
}

#[test]
fn interrupted_checks_give_no_verdict_and_leave_the_plan_usable() {
    let estate = Estate::new(&two_things(1, 1));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&two_things(2, 1));
    estate.succeed(&["plan", "-out=plan.bin"]);
    let reads = estate.started("read");
    let mut apply = estate.command(&["apply", "-verdict-exitcode", "plan.bin"]);
    let mut child = apply.env("TEST_PROVIDER_READ_MS", "600000").spawn().unwrap();
    eventually("the object is read again", || estate.started("read") > reads);
    interrupt_twice(&mut child);
    let output = RunOutput::from_child(child);
    assert_eq!(output.status.code(), Some(1), "{}", output.printed());
    assert!(output.flat().contains("checks of the plan were interrupted"), "{}", output.printed());
    estate.succeed(&["apply", "plan.bin"]);
    estate.assert_settled();
}
