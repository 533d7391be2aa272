//! Provider calls that outlast an invocation: they are not started, or they fail, and are never
//! counted as done.

use crate::estate::{Estate, FAST_THINGS, RunOutput, eventually};
use crate::pace::{Pace, TO_BE_CONTINUED, paced};
use rustix::process::{Pid, Signal, kill_process};

const IN_DOUBT: i32 = 7;
const IDENTITY: (&str, &str) = ("TEST_PROVIDER_NAME_IDENTITY", "1");
const SLOW_THINGS: (&str, &str) = (FAST_THINGS.0, "40m");

const DEPENDENT: &str = r#"
resource "test_thing" "dependent" {
  name = "dependent"
  tags = { after = test_thing.one.revision }
}
"#;

fn thing(name: &str, arguments: &str) -> String {
    format!("resource \"test_thing\" \"{name}\" {{\n  name = \"{name}\"\n  {arguments}\n}}\n")
}

fn plan(estate: &Estate, configuration: &str, environment: &[(&str, &str)]) {
    estate.configure(configuration);
    let output = estate.run_with(&["plan", "-out=plan.bin"], environment);
    assert!(output.status.success(), "{}", output.printed());
}

fn planned(configuration: &str, environment: &[(&str, &str)]) -> Estate {
    let estate = Estate::new("");
    plan(&estate, configuration, environment);
    estate
}

/// Applies the plan without a configured duration for the resource type, until it no longer exits
/// with 8.
fn apply_unset(estate: &Estate, deadline: &str) -> RunOutput {
    let apply = || {
        let mut command = estate.command(&["apply", deadline, "plan.bin"]);
        RunOutput::from_child(command.env_remove(FAST_THINGS.0).spawn().unwrap())
    };
    (0..20).map(|_| apply()).find(|output| output.status.code() != Some(TO_BE_CONTINUED)).unwrap()
}

#[test]
fn a_call_that_cannot_finish_is_not_started_and_the_plan_stays_usable() {
    let quick = "resource \"terraform_data\" \"quick\" {}\n";
    let estate = planned(&(thing("one", "") + DEPENDENT + quick), &[]);
    estate.run_with(&["apply", "-deadline=10m", "plan.bin"], &[SLOW_THINGS]).assert_failed(&[
        "test_thing.one may take 40m to create (set in [durations])",
        "-deadline=42m",
    ]);
    assert!(!estate.path().join(".plumb/records/default/r").exists(), "a record was written");
    assert!(estate.names().is_empty());
    let output = estate.run_with(&["apply", "-deadline=42m", "plan.bin"], &[SLOW_THINGS]);
    assert!(output.status.success(), "{}", output.printed());
    estate.assert_settled();
}

#[test]
fn a_type_is_slow_until_the_estate_has_recorded_such_a_call() {
    let estate = planned(&thing("one", "size = 1"), &[]);
    apply_unset(&estate, "-deadline=10m").assert_failed(&["may take 1h to create (no duration"]);
    assert!(apply_unset(&estate, "-deadline=2h").status.success());

    plan(&estate, &(thing("one", "size = 1") + &thing("two", "size = 2")), &[]);
    assert!(apply_unset(&estate, "-deadline=10m").status.success());

    // The durations of creates, or of updates to one attribute, do not predict an update to another
    // attribute.
    let two = thing("two", "size = 2");
    plan(&estate, &(thing("one", "size = 3") + &two), &[]);
    apply_unset(&estate, "-deadline=10m").assert_failed(&["may take 1h to update"]);
    assert!(apply_unset(&estate, "-deadline=2h").status.success());
    plan(&estate, &(thing("one", "size = 4") + &two), &[]);
    assert!(apply_unset(&estate, "-deadline=10m").status.success());
    plan(&estate, &(thing("one", "size = 4\n token = \"a\"") + &two), &[]);
    apply_unset(&estate, "-deadline=10m").assert_failed(&["may take 1h to update"]);
    // Tags are the exception: an update of only tags is expected to be fast.
    plan(&estate, &(thing("one", "size = 4\n tags = { a = 1 }") + &two), &[]);
    assert!(apply_unset(&estate, "-deadline=10m").status.success());
}

#[test]
fn the_advised_line_or_a_prefix_makes_an_unknown_type_fit() {
    let advised = "test_thing = \"1m\"";
    for line in [advised, "\"test_*\" = \"1m\""] {
        let estate = planned(&thing("one", ""), &[]);
        apply_unset(&estate, "-deadline=10m").assert_failed(&["in plumb.toml:", advised]);
        estate.write("plumb.toml", &format!("[durations]\n{line}\n"));
        let output = apply_unset(&estate, "-deadline=10m");
        assert!(output.status.success(), "{}", output.printed());
    }
}

#[test]
fn nothing_is_deleted_whose_replacement_could_not_be_created() {
    let estate = Estate::new(&(thing("one", "") + &thing("two", "")));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(&thing("one", ""));
    estate.succeed(&["apply", "-auto-approve"]);
    // Earlier deletes were fast, but no earlier create has set `kind`, so the replacement's create
    // is assumed to be slow.
    plan(&estate, &thing("one", "kind = \"new\""), &[]);
    apply_unset(&estate, "-deadline=10m").assert_failed(&["may take 1h to create"]);
    assert_eq!(estate.names(), ["one"]);
}

/// Applies the plan with a deadline that its slow call runs into.
fn overrun(pace: &Pace, estate: &Estate) -> RunOutput {
    let apply = || {
        let output = estate.run(&["apply", &pace.deadline(3), "plan.bin"]);
        // The call did not start in time, or its result was not recorded in time.
        pace.record_late_if(output.status.code() == Some(TO_BE_CONTINUED));
        output
    };
    (0..5).map(|_| apply()).find(|output| output.status.code() != Some(TO_BE_CONTINUED)).unwrap()
}

#[test]
fn a_create_that_overruns_is_tainted_and_counts_as_slow_from_then_on() {
    paced(|pace| {
        let estate = planned(&(thing("one", "ripe_ms = 600000") + DEPENDENT), &[]);
        let output = overrun(pace, &estate);
        // The provider was stopped before it could respond.
        pace.record_late_if(estate.position("create", "one", "failed").is_none());
        output.assert_failed(&[
            "The create of test_thing.one took longer than expected",
            "plumb untaint 'test_thing.one'",
        ]);
        assert_eq!(estate.tainted(), ["test_thing.one"]);
        assert_eq!(estate.names(), ["one"], "the dependent is skipped");
        plan(&estate, &(thing("one", "ripe_ms = 600000") + &thing("two", "")), &[]);
        apply_unset(&estate, "-deadline=14m").assert_failed(&[
            "test_thing.two may take 1h to create (an earlier call was interrupted",
        ]);
    });
}

#[test]
fn an_update_that_overruns_fails_and_is_not_sent_again() {
    // A `stubborn` provider ignores the stop request. The next invocation settles either call.
    for arguments in ["", "stubborn = true"] {
        paced(|pace| {
            let estate = Estate::new(&(thing("one", "") + DEPENDENT));
            estate.succeed(&["apply", "-auto-approve"]);
            plan(
                &estate,
                &(thing("one", &format!("slow_ms = 600000\n{arguments}")) + DEPENDENT),
                &[],
            );
            overrun(pace, &estate)
                .assert_failed(&["The update of test_thing.one ended without a result"]);
            assert_eq!(estate.started("update"), 1, "{arguments}");
            assert!(estate.tainted().is_empty(), "{arguments}");
        });
    }
}

/// Applies the plan, and kills the provider once it has made the object.
fn lose_provider(estate: &Estate, environment: &[(&str, &str)]) -> RunOutput {
    let mut command = estate.command(&["apply", "-verdict-exitcode", "plan.bin"]);
    let child = command.envs(environment.iter().copied()).spawn().unwrap();
    eventually("the object exists", || !estate.names().is_empty());
    let pid = estate.calls().into_iter().rfind(|call| call.call == "create").unwrap().pid;
    kill_process(Pid::from_raw(i32::try_from(pid).unwrap()).unwrap(), Signal::KILL).unwrap();
    RunOutput::from_child(child)
}

#[test]
fn the_object_is_found_when_the_provider_dies_during_its_create() {
    for (speed, is_adopted) in [(FAST_THINGS, true), (SLOW_THINGS, false)] {
        let environment = [IDENTITY, speed];
        let estate = planned(&(thing("one", "slow_ms = 600000") + DEPENDENT), &environment);
        let output = lose_provider(&estate, &environment);
        assert_eq!(
            output.status.code(),
            Some(if is_adopted { 1 } else { IN_DOUBT }),
            "{}",
            output.printed()
        );
        assert!(output.flat().contains("Plugin did not respond"), "{}", output.printed());
        assert_eq!(estate.recorded().contains("test_thing.one"), is_adopted);
        assert_eq!(estate.in_doubt().is_empty(), is_adopted);
        assert!(estate.in_flight().is_empty());
        assert_eq!(estate.started("create"), 1);
    }
}

#[test]
fn a_create_that_cannot_be_found_after_the_provider_died_has_the_exit_code_of_a_doubt() {
    let estate = planned(&thing("one", "slow_ms = 600000"), &[]);
    let output = lose_provider(&estate, &[]);
    assert_eq!(output.status.code(), Some(IN_DOUBT), "{}", output.printed());
    assert_eq!(estate.in_doubt().len(), 1);
}
