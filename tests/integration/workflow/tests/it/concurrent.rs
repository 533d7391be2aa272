//! Several applies of one estate at once.

use crate::estate::{Estate, RunOutput, eventually, two_things};
use serde_json::json;

const BUSY: i32 = 6;

/// Two independent resources, and an output that uses both.
fn two(first: u32, second: u32) -> String {
    two_things(first, second)
        + r#"
output "sizes" {
  value = "${test_thing.first.size} and ${test_thing.second.size}"
}
"#
}

/// An estate with both resources, and two saved plans that each change one of them.
fn with_two_plans() -> Estate {
    let estate = Estate::new(&two(1, 1));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&two(2, 1));
    estate.succeed(&["plan", "-out=first.bin"]);
    estate.configure(&two(1, 2));
    estate.succeed(&["plan", "-out=second.bin"]);
    estate
}

fn sizes(estate: &Estate) -> (serde_json::Value, serde_json::Value) {
    (estate.thing("first")["size"].clone(), estate.thing("second")["size"].clone())
}

/// Asserts that the output reflects both applies, whichever wrote it last.
#[track_caller]
fn assert_seen(estate: &Estate) {
    let sizes = estate.succeed(&["output", "-raw", "sizes"]).stdout;
    assert_eq!(sizes, "2 and 2");
}

#[test]
fn by_default_the_applies_of_an_unknown_provider_take_turns() {
    let estate = with_two_plans();
    let held = estate.world().hold("first").unwrap();
    let first = estate.start(&["apply", "first.bin"]);
    eventually("the first is at work", || estate.position("update", "first", "started").is_some());
    estate.run(&["apply", "-deadline=10m", "second.bin"]).assert_failed(&["(busy)", "take turns"]);
    let second = estate.start(&["apply", "second.bin"]);
    drop(held);
    for output in [first, second].map(RunOutput::from_child) {
        assert!(output.status.success(), "{}", output.printed());
    }
}

#[test]
fn plans_that_do_not_touch_apply_at_once() {
    let estate = with_two_plans().without_turns();
    let held = estate.world().hold("first").unwrap();
    let first = estate.start(&["apply", "first.bin"]);
    eventually("the first is at work", || estate.position("update", "first", "started").is_some());
    let second = RunOutput::from_child(estate.start(&["apply", "second.bin"]));
    assert!(second.status.success(), "{}", second.printed());
    drop(held);
    let first = RunOutput::from_child(first);
    assert!(first.status.success(), "{}", first.printed());
    assert_eq!(sizes(&estate), (json!(2), json!(2)));
    assert_seen(&estate);
    estate.configure(&two(2, 2));
    estate.assert_settled();
}

#[test]
fn plans_that_do_not_touch_apply_in_either_order() {
    for order in [["first.bin", "second.bin"], ["second.bin", "first.bin"]] {
        let estate = with_two_plans();
        for plan in order {
            estate.succeed(&["apply", plan]);
        }
        assert_eq!(sizes(&estate), (json!(2), json!(2)));
        assert_seen(&estate);
        RunOutput::from_child(estate.start(&["apply", order[0]]))
            .assert_failed(&["was already used", "done"]);
    }
}

#[test]
fn who_meets_an_apply_at_work_is_told_so_and_changes_nothing() {
    let estate = Estate::new(
        r#"
resource "test_thing" "slow" {
  count = 3
  name  = "slow-${count.index}"
}
"#,
    )
    .without_turns();
    estate.succeed(&["plan", "-out=first.bin"]);
    estate.succeed(&["plan", "-out=second.bin"]);
    let held = ["slow-0", "slow-1", "slow-2"].map(|name| estate.world().hold(name).unwrap());
    let first = estate.start(&["apply", "first.bin"]);
    eventually("the first is at work", || estate.names().len() == 3);
    // Try the same plan, another saved plan, and a new plan.
    let again = RunOutput::from_child(estate.start(&["apply", "first.bin"]));
    again.assert_failed(&["is being applied by run", "Nothing was changed here"]);
    for arguments in [&["apply", "second.bin"][..], &["apply", "-auto-approve"]] {
        let output = RunOutput::from_child(estate.start(arguments));
        output.assert_failed(&[
            "test_thing.slow[0]",
            "run ",
            "is changing it",
            "wait for that run",
        ]);
    }
    // Both commands report the code `busy`, which means that the same plan can be retried.
    for arguments in [&["validate", "-plan=second.bin"][..], &["apply", "second.bin"]] {
        let (command, rest) = arguments.split_first().unwrap();
        let output = estate.run(&[&[*command, "-verdict-exitcode", "-json"], rest].concat());
        assert_eq!(output.status.code(), Some(BUSY), "{}", output.printed());
        assert!(output.stdout.contains("\"code\":\"busy\""), "{}", output.printed());
    }
    let again = estate.run(&["apply", "-verdict-exitcode", "first.bin"]);
    assert_eq!(again.status.code(), Some(BUSY), "{}", again.printed());
    drop(held);
    let first = RunOutput::from_child(first);
    assert!(first.status.success(), "{}", first.printed());
    // A plan from before the first apply ended depends on records that have changed. The error says
    // who changed them.
    let second = RunOutput::from_child(estate.start(&["apply", "second.bin"]));
    second.assert_failed(&["did not exist when the plan was made, but exists now", "wrote it"]);
    assert_eq!(estate.names().len(), 3);
    estate.assert_settled();
}

/// A configuration in which the resource `changed` depends on the resource `read`.
fn skewed(changed: &str, read: &str, sizes: [u32; 2]) -> String {
    let [first, second] = sizes;
    let size = |name| if name == "first" { first } else { second };
    format!(
        r#"
resource "test_thing" "{read}" {{
  name = "{read}"
  size = {}
}}

resource "test_thing" "{changed}" {{
  name = "{changed}"
  size = {}
  tags = {{
    other = test_thing.{read}.size
  }}
}}
"#,
        size(read),
        size(changed),
    )
}

#[test]
fn of_two_plans_that_read_what_the_other_changes_at_most_one_applies() {
    let estate = Estate::new(&two(1, 1));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&skewed("first", "second", [2, 1]));
    estate.succeed(&["plan", "-out=first.bin"]);
    estate.configure(&skewed("second", "first", [1, 2]));
    estate.succeed(&["plan", "-out=second.bin"]);
    let outputs = ["first.bin", "second.bin"]
        .map(|plan| estate.start(&["apply", plan]))
        .map(RunOutput::from_child);
    let applied = outputs.iter().filter(|output| output.status.success()).count();
    assert!(applied <= 1, "{}\n{}", outputs[0].printed(), outputs[1].printed());
    let (first, second) = sizes(&estate);
    let changed = [first, second].iter().filter(|size| **size == json!(2)).count();
    assert_eq!(changed, applied);
}
