//! An apply in several invocations (slices). Each has a deadline, and the same command resumes
//! where the last one ended or was killed.

use crate::estate::{Estate, RunOutput, eventually};
use crate::pace::{Pace, TO_BE_CONTINUED, paced};
use crate::soak;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The deadline of one invocation, in seconds.
const SLICE: u32 = 3;

/// A call duration in milliseconds. It outlasts the first third of an invocation, after which no
/// call starts, but ends well before the deadline.
const PAST_THE_FIRST_THIRD: u32 = 2100;

/// A deadline, in seconds, that is long enough for a call of `PAST_THE_FIRST_THIRD`.
const LONG_SLICE: u32 = 6;

/// The environment that makes the test provider support request tokens.
const TOKENS: &[(&str, &str)] = &[("TEST_PROVIDER_REQUEST_TOKENS", "1")];

/// A configuration with independent, slow resources.
fn things(count: usize, slow_ms: u32) -> String {
    format!(
        "resource \"test_thing\" \"one\" {{\n  count   = {count}\n  name    = \"test_thing.one[${{count.index}}]\"\n  slow_ms = {slow_ms}\n}}\n"
    )
}

fn names(count: usize) -> BTreeSet<String> {
    (0..count).map(|n| format!("test_thing.one[{n}]")).collect()
}

/// An estate with a plan in `plan.bin`.
fn planned(configuration: &str, environment: &[(&str, &str)]) -> Estate {
    let estate = Estate::new(configuration);
    let output = estate.run_with(&["plan", "-out=plan.bin"], environment);
    assert!(output.status.success(), "{}", output.printed());
    estate
}

/// How often the create of each object was started.
fn creates(estate: &Estate) -> BTreeMap<String, usize> {
    let mut creates = BTreeMap::new();
    for call in estate.calls() {
        if call.call == "create" && call.phase == "started" {
            *creates.entry(call.object.unwrap()).or_default() += 1;
        }
    }
    creates
}

/// Asserts that every object exists exactly once.
#[track_caller]
fn assert_once(estate: &Estate, seed: u64) -> BTreeSet<String> {
    let existing = estate.names();
    let distinct: BTreeSet<String> = existing.iter().cloned().collect();
    assert_eq!(
        existing.len(),
        distinct.len(),
        "seed {seed}: something was made twice: {existing:?}"
    );
    distinct
}

/// Asserts that every object was created or is reported as in doubt, and that none was created
/// twice.
fn assert_nothing_is_lost(estate: &Estate, last: &RunOutput, count: usize, seed: u64) {
    let existing = assert_once(estate, seed);
    let doubt = estate.in_doubt();
    let recorded = estate.recorded();
    assert!(existing.is_superset(&recorded), "seed {seed}: {}", last.printed());
    let accounted: BTreeSet<String> = recorded.union(&doubt).cloned().collect();
    assert_eq!(accounted, names(count), "seed {seed}: {}", last.printed());
    let expected = if doubt.is_empty() && !had_already_ended(last) { 0 } else { 1 };
    assert_eq!(last.status.code(), Some(expected), "seed {seed}: {}", last.printed());
}

/// An apply that was killed after its end leaves nothing to resume.
fn had_already_ended(last: &RunOutput) -> bool {
    last.flat().contains("was already used")
}

/// Kills the processes of one invocation at a given moment.
fn kill_in(
    estate: &Estate,
    arguments: &[&str],
    environment: &[(&str, &str)],
    after: Duration,
) -> RunOutput {
    let mut command = estate.command(arguments);
    let mut child = command.envs(environment.iter().copied()).spawn().unwrap();
    std::thread::sleep(after);
    // The process may already have ended.
    let _ = child.kill();
    let output = RunOutput::from_child(child);
    estate.assert_no_process_is_left();
    output
}

#[test]
fn many_slow_creates_are_made_in_slices_each_once() {
    paced(|pace| {
        let count = soak::or(500, 60);
        let estate = planned(&things(count, pace.scale(400)), &[]);
        let slices = pace.parts(&estate, SLICE, &[]);
        assert!(slices.len() > 1, "all was done at once");
        let last = slices.last().unwrap();
        assert_eq!(last.status.code(), Some(0), "{}", last.printed());
        let total = format!("Resources: {count} added, 0 changed, 0 destroyed.");
        assert!(last.stdout.contains(&total), "{}", last.printed());
        assert_eq!(creates(&estate), names(count).into_iter().map(|name| (name, 1)).collect());
        assert_eq!(estate.recorded(), names(count));
        estate.assert_settled();
        estate.run(&["apply", "plan.bin"]).assert_failed(&["was already used"]);
    });
}

/// Kills each invocation at an arbitrary moment, and then lets the last one finish.
fn killed_in_every_slice(
    pace: &Pace,
    environment: &[(&str, &str)],
) -> (Estate, RunOutput, usize, u64) {
    let count = soak::or(500, 60);
    let estate = planned(&things(count, pace.scale(400)), environment);
    let mut random = soak::Random::new();
    for _ in 0..soak::or(60, 6) {
        let after = Duration::from_millis(300 + random.below(1500)) * pace.scale(1);
        let apply = ["apply", &pace.deadline(SLICE), "plan.bin"];
        let output = pace.without_overrun(SLICE, || kill_in(&estate, &apply, environment, after));
        if !output.was_killed() && output.status.code() != Some(TO_BE_CONTINUED) {
            return (estate, output, count, random.seed);
        }
    }
    let last = pace.parts(&estate, SLICE, environment).pop().unwrap();
    (estate, last, count, random.seed)
}

#[test]
fn killed_in_every_slice_nothing_is_made_twice_or_lost() {
    paced(|pace| {
        let (estate, last, count, seed) = killed_in_every_slice(pace, &[]);
        assert_nothing_is_lost(&estate, &last, count, seed);
        // The last invocation reports every create that is in doubt, whichever invocation found it.
        // If it was killed just before that, the next plan does.
        let last = if had_already_ended(&last) { estate.run(&["plan"]) } else { last };
        for address in &estate.in_doubt() {
            let says = [
                address.as_str(),
                "may have created an unrecorded object",
                "plumb adopt",
                "plumb dismiss",
            ];
            assert!(says.iter().all(|words| last.flat().contains(words)), "{}", last.printed());
        }
    });
}

#[test]
fn more_doubts_than_errors_are_shown_are_all_named() {
    let count = 30;
    let estate = planned(&things(count, 600_000), &[]);
    let mut apply = estate.start(&["apply", "-parallelism=30", "plan.bin"]);
    eventually("all are in flight", || estate.names().len() == count);
    apply.kill().unwrap();
    RunOutput::from_child(apply);
    estate.assert_no_process_is_left();
    let last = estate.run(&["apply", "plan.bin"]);
    for address in names(count) {
        last.assert_failed(&[&address]);
    }
    assert_eq!(last.stderr.matches("Error:").count(), 1, "{}", last.printed());
}

#[test]
fn with_request_tokens_all_is_made_however_often_it_is_killed() {
    paced(|pace| {
        let (estate, last, count, seed) = killed_in_every_slice(pace, TOKENS);
        assert_nothing_is_lost(&estate, &last, count, seed);
        assert_eq!(assert_once(&estate, seed), names(count), "seed {seed}");
        assert_eq!(estate.recorded(), names(count), "seed {seed}");
        estate.assert_settled();
    });
}

#[test]
fn killed_at_random_moments_nothing_is_made_twice_or_lost() {
    let count = 50;
    let settled = planned(&things(count, 50), &[]);
    let mut random = soak::Random::new();
    for _ in 0..soak::or(200, 4) {
        let estate = settled.copy();
        let after = Duration::from_millis(random.below(3000));
        let output = kill_in(&estate, &["apply", "plan.bin"], &[], after);
        let last = if output.was_killed() { estate.run(&["apply", "plan.bin"]) } else { output };
        assert_nothing_is_lost(&estate, &last, count, random.seed);
    }
}

#[test]
fn what_moves_between_two_slices_is_left_alone_with_its_dependents() {
    let configuration = |size: u32, slow_ms: u32| {
        format!(
            r#"
resource "test_thing" "first" {{
  name    = "first"
  size    = {size}
  slow_ms = {slow_ms}
}}

resource "test_thing" "second" {{
  name = "second"
  size = {size}
  tags = {{
    after = test_thing.first.size
  }}
}}

resource "test_thing" "third" {{
  name = "third"
  size = {size}
  tags = {{
    after = test_thing.first.size
  }}
}}

resource "test_thing" "fourth" {{
  name = "fourth"
  tags = {{
    after = test_thing.third.size
  }}
}}
"#
        )
    };
    paced(|pace| {
        let estate = Estate::new(&configuration(1, 0));
        estate.succeed(&["apply", "-auto-approve"]);
        estate.configure(&configuration(2, pace.scale(PAST_THE_FIRST_THIRD)));
        estate.succeed(&["plan", "-out=plan.bin"]);
        // The first update ends too late in its invocation for anything else to start.
        let begun = pace.part(&estate, LONG_SLICE, &[]);
        assert_eq!(begun.status.code(), Some(TO_BE_CONTINUED), "{}", begun.printed());
        pace.record_late_if(estate.started("update") == 0);
        assert_eq!(estate.started("update"), 1);
        // A computed-only attribute may change between invocations.
        estate.drift("second", "revision", json!(7));
        estate.drift("third", "size", json!(7));
        let last = pace.parts(&estate, SLICE, &[]).pop().unwrap();
        last.assert_failed(&[
            "Remote object changed since the plan",
            "test_thing.third.size",
            "found 7",
        ]);
        let size = |name: &str| estate.thing(name)["size"].clone();
        assert_eq!(size("first"), json!(2));
        assert_eq!(size("second"), json!(2));
        assert_eq!(size("third"), json!(7));
        assert_eq!(estate.thing("fourth")["tags"], json!({ "after": "1" }));
    });
}

#[test]
fn what_failed_in_one_slice_is_not_tried_in_the_next() {
    let configuration = r#"
resource "test_thing" "failing" {
  name    = "failing"
  fail_on = "create"
}

resource "test_thing" "dependent" {
  name = "dependent"
  tags = {
    needs = test_thing.failing.id
  }
}

resource "test_thing" "slow" {
  name    = "slow"
  slow_ms = SLOW
}

resource "test_thing" "late" {
  name       = "late"
  depends_on = [test_thing.slow]
}
"#;
    paced(|pace| {
        let slow = pace.scale(PAST_THE_FIRST_THIRD).to_string();
        let estate = planned(&configuration.replace("SLOW", &slow), &[]);
        let slices = pace.parts(&estate, LONG_SLICE, &[]);
        let refused =
            |output: &&RunOutput| output.flat().contains("The world refuses to create it");
        assert_eq!(slices[..slices.len() - 1].iter().filter(refused).count(), 1);
        let last = slices.last().unwrap();
        last.assert_failed(&["An earlier attempt of this apply failed", "test_thing.failing"]);
        assert_eq!(creates(&estate).get("failing"), Some(&1));
        assert_eq!(estate.names(), ["late", "slow"]);
    });
}

#[test]
fn a_replacement_that_overruns_its_estimate_goes_on_from_its_middle() {
    let configuration = |kind: &str, slow: u32| {
        format!(
            r#"
resource "test_thing" "delete_first" {{
  name    = "delete_first"
  kind    = "{kind}"
  slow_ms = {slow}
}}

resource "test_thing" "create_first" {{
  name    = "create_first"
  kind    = "{kind}"
  slow_ms = {slow}
  lifecycle {{
    create_before_destroy = true
  }}
}}
"#
        )
    };
    paced(|pace| {
        // No call starts in the second half of such a short deadline, not even that of a
        // replacement that has begun.
        let estate = Estate::new(&configuration("old", pace.scale(4100)));
        estate.succeed(&["apply", "-auto-approve"]);
        estate.configure(&configuration("new", pace.scale(4100)));
        estate.succeed(&["plan", "-out=plan.bin"]);
        let slices = pace.parts(&estate, 8, &[]);
        assert!(slices.len() > 1);
        assert_eq!(
            slices.last().unwrap().status.code(),
            Some(0),
            "{}",
            slices.last().unwrap().printed()
        );
        assert_eq!(estate.names(), ["create_first", "delete_first"]);
        assert!(
            estate.things().iter().all(|thing| thing["kind"] == "new"),
            "{:?}",
            estate.things()
        );
        assert_eq!(estate.recorded().len(), 2);
    });
}

#[test]
fn two_parts_at_once_do_not_both_work() {
    let estate = planned(&things(1, 600_000), &[]);
    let mut first = estate.start(&["apply", "-deadline=10m", "plan.bin"]);
    eventually("the first is at work", || !estate.names().is_empty());
    let second = estate.run(&["apply", "-deadline=10m", "plan.bin"]);
    first.kill().unwrap();
    first.wait().unwrap();
    second.assert_failed(&["is being applied by run"]);
    assert_eq!(creates(&estate).values().sum::<usize>(), 1);
}

#[test]
fn a_deadline_needs_a_plan_file() {
    let estate = Estate::new(&things(1, 0));
    let output = estate.run(&["apply", "-auto-approve", "-deadline=1m"]);
    output.assert_failed(&["requires a plan file", "plumb plan -out=FILE"]);
    let output = estate.run(&["apply", "-deadline=soon", "plan.bin"]);
    output.assert_failed(&["Invalid deadline \"soon\""]);
    assert!(estate.names().is_empty());
}
