//! Kills an apply with `kill -9` at each point, and applies the same plan again. It resumes from
//! the records, whatever was in flight. The provider supports request tokens, so no create is left
//! in doubt. An update that was in flight fails, and a new plan does the rest.

use crate::deaths::{Death, die_after_a_create, die_everywhere};
use crate::estate::Estate;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

const IN_DOUBT: i32 = 7;

const TOKENS: (&str, &str) = ("TEST_PROVIDER_REQUEST_TOKENS", "1");

/// Kills an apply at successive points, resumes it each time, and checks the result. Returns the
/// last point that was reached.
fn die_and_go_on(settled: &Estate, point: fn(usize) -> Death, check: fn(Death, &Estate)) -> usize {
    die_everywhere(settled, 2, &[TOKENS], point, |death, estate| {
        let was_updating = !estate.updates_in_flight().is_empty();
        let mut output = estate.run_with(&["apply", "-parallelism=2", "plan.bin"], &[TOKENS]);
        if was_updating {
            output.assert_failed(&["A provider call was interrupted"]);
            output = estate.run_with(&["apply", "-auto-approve"], &[TOKENS]);
        }
        // The apply had finished, and was killed before it could report that.
        let over = output.flat().contains("was already used");
        assert!(over || output.status.success(), "{death:?} {}", output.printed());
        check(death, estate);
        let plan = estate.run_with(&["plan", "-detailed-exitcode"], &[TOKENS]);
        assert_eq!(plan.status.code(), Some(0), "{death:?} {}", plan.printed());
    })
}

fn planned(before: &str, after: &str) -> Estate {
    let estate = Estate::new(before);
    if !before.is_empty() {
        estate.succeed(&["apply", "-auto-approve"]);
    }
    estate.configure(after);
    let output = estate.run_with(&["plan", "-out=plan.bin"], &[TOKENS]);
    assert!(output.status.success(), "{}", output.printed());
    estate
}

/// Creates, updates, deletes, and replacements in both orders, which depend on each other.
fn everything() -> Estate {
    let configuration = |kind: &str, size: u32, first: &str| {
        format!(
            r#"
resource "test_thing" "delete_first" {{
  name = "delete_first"
  kind = "{kind}"
}}

resource "test_thing" "create_first" {{
  name = "create_first"
  kind = "{kind}"
  tags = {{
    needs = test_thing.delete_first.id
  }}
  lifecycle {{
    create_before_destroy = true
  }}
}}

resource "test_thing" "updated" {{
  name = "updated"
  size = {size}
  tags = {{
    needs = test_thing.create_first.id
  }}
}}

resource "test_thing" "{first}" {{
  name = "{first}"
}}

resource "test_thing" "dependent_of_{first}" {{
  name = "dependent_of_{first}"
  tags = {{
    needs = test_thing.{first}.id
  }}
}}
"#
        )
    };
    planned(&configuration("old", 1, "gone"), &configuration("new", 2, "made"))
}

fn check_everything(death: Death, estate: &Estate) {
    let expected = ["create_first", "delete_first", "dependent_of_made", "made", "updated"];
    assert_eq!(estate.names(), expected, "{death:?}");
    for name in ["create_first", "delete_first"] {
        assert_eq!(estate.thing(name)["kind"], json!("new"), "{death:?}");
    }
    // The object was updated exactly once.
    assert_eq!(estate.thing("updated")["revision"], json!(2), "{death:?}");
    let recorded: BTreeSet<String> =
        expected.iter().map(|name| format!("test_thing.{name}")).collect();
    assert_eq!(estate.recorded(), recorded, "{death:?}");
}

#[test]
fn killed_after_any_write_the_same_plan_goes_on() {
    let writes = die_and_go_on(&everything(), Death::Write, check_everything);
    assert!(writes > 20, "{writes} writes");
}

#[test]
fn killed_after_any_call_the_same_plan_goes_on() {
    let calls = die_and_go_on(&everything(), Death::Call, check_everything);
    assert!(calls > 10, "{calls} calls");
}

/// An estate whose apply was killed after it created an object, and before it recorded the result.
fn died_after_the_create(environment: &[(&str, &str)]) -> Estate {
    let estate = Estate::new("resource \"test_thing\" \"one\" {\n  name = \"one\"\n}\n");
    let output = estate.run_with(&["plan", "-out=plan.bin"], environment);
    assert!(output.status.success(), "{}", output.printed());
    let estate = die_after_a_create(&estate, environment);
    assert_eq!(estate.creates_in_flight().len(), 1);
    estate
}

#[test]
fn what_was_in_flight_is_adopted_by_an_identity_that_the_configuration_determines() {
    let identity = [("TEST_PROVIDER_NAME_IDENTITY", "1")];
    let estate = died_after_the_create(&identity);
    let created_id = estate.thing("one")["id"].clone();
    let output = estate.run_with(&["apply", "plan.bin"], &identity);
    assert!(output.status.success(), "{}", output.printed());
    assert_eq!(estate.thing("one")["id"], created_id);
    assert_eq!(
        estate
            .calls()
            .iter()
            .filter(|call| call.call == "create" && call.phase == "started")
            .count(),
        1
    );
    assert_eq!(estate.recorded().len(), 1);
    let plan = estate.run_with(&["plan", "-detailed-exitcode"], &identity);
    assert_eq!(plan.status.code(), Some(0), "{}", plan.printed());
}

#[test]
fn another_run_settles_what_a_dead_one_had_in_flight_by_asking_the_provider() {
    let identity = [("TEST_PROVIDER_NAME_IDENTITY", "1")];
    let estate = died_after_the_create(&identity);
    let created_id = estate.thing("one")["id"].clone();
    // A new plan is made before the takeover. It runs into the crashed run's claim, and has to be
    // made again.
    let output = estate.run_with(&["apply", "-auto-approve"], &identity);
    assert!(output.status.success(), "{}", output.printed());
    assert_eq!(estate.thing("one")["id"], created_id);
    assert_eq!(estate.recorded().len(), 1);
    let used = estate.run_with(&["apply", "-verdict-exitcode", "plan.bin"], &identity);
    assert_eq!(used.status.code(), Some(5), "{}", used.printed());
}

#[test]
fn what_was_in_flight_and_is_brought_in_line_is_not_lost_where_that_is_cut_off_too() {
    let identity = ("TEST_PROVIDER_NAME_IDENTITY", "1");
    let estate =
        Estate::new("resource \"test_thing\" \"one\" {\n  name = \"one\"\n  size = 7\n}\n");
    assert!(estate.run_with(&["plan", "-out=plan.bin"], &[identity]).status.success());
    let estate = crate::deaths::die_after_a_create(&estate, &[identity]);
    // The create had not set the size yet, so the thing is updated in place.
    estate.drift("one", "size", json!(null));
    let ended =
        |estate: &Estate| estate.calls().iter().filter(|call| call.phase != "started").count();
    let updated = |estate: &Estate| estate.position("update", "one", "finished").is_some();
    for point in ended(&estate) + 1.. {
        let estate = estate.copy();
        let death = ("TEST_PROVIDER_KILL_PARENT_AFTER", &*point.to_string());
        let output = estate.run_with(&["apply", "plan.bin"], &[identity, death]);
        assert!(output.was_killed(), "no death after the update: {}", output.printed());
        estate.assert_no_process_is_left();
        let reached = updated(&estate);
        let output = estate.run_with(&["apply", "plan.bin"], &[identity]);
        assert!(output.status.success(), "{}", output.printed());
        assert_eq!(estate.recorded(), ["test_thing.one".to_owned()].into());
        assert_eq!(estate.names(), ["one"]);
        let plan = estate.run_with(&["plan", "-detailed-exitcode"], &[identity]);
        assert_eq!(plan.status.code(), Some(0), "{}", plan.printed());
        if reached {
            return;
        }
    }
}

#[test]
fn what_was_in_flight_is_not_settled_before_the_margin_is_over() {
    let estate = died_after_the_create(&[TOKENS]);
    let began = Instant::now();
    let output =
        estate.run_with(&["apply", "plan.bin"], &[TOKENS, ("PLUMB__TRANSACTIONS__MARGIN", "4s")]);
    assert!(output.status.success(), "{}", output.printed());
    // The store's timestamps have a resolution of one second.
    assert!(began.elapsed() >= Duration::from_secs(3), "after {:?}", began.elapsed());
    assert_eq!(estate.names(), ["one"]);
}

#[test]
fn what_is_in_doubt_has_its_own_exit_code() {
    let estate = died_after_the_create(&[]);
    // Resuming the same plan cannot determine the result of its create.
    let resumed = estate.copy().run(&["apply", "-verdict-exitcode", "plan.bin"]);
    assert_eq!(resumed.status.code(), Some(IN_DOUBT), "{}", resumed.printed());
    estate
        .run(&["apply", "plan.bin"])
        .assert_failed(&["test_thing.one", "may have created an unrecorded object"]);
    assert_eq!(estate.in_doubt().len(), 1);
    // A later apply cannot determine the result of the create either. A person has to resolve it.
    let refused = estate.run(&["apply", "-auto-approve", "-verdict-exitcode"]);
    assert_eq!(refused.status.code(), Some(IN_DOUBT), "{}", refused.printed());
    estate.dismiss("test_thing.one");
    estate.succeed(&["apply", "-auto-approve"]);
}

#[test]
fn an_apply_that_cannot_start_its_providers_any_more_is_not_over() {
    let estate = everything();
    let apply = ["apply", "-parallelism=2", "plan.bin"];
    let output = estate.run_with(&apply, &[TOKENS, ("PLUMB_TEST_KILL_AFTER_WRITE", "14")]);
    assert!(output.was_killed(), "{}", output.printed());
    let output = estate.run_with(&apply, &[TOKENS, ("TF_CLI_CONFIG_FILE", "/dev/null")]);
    assert!(!output.status.success(), "{}", output.printed());
    let output = estate.run_with(&apply, &[TOKENS]);
    assert!(output.status.success(), "{}", output.printed());
    let plan = estate.run_with(&["plan", "-detailed-exitcode"], &[TOKENS]);
    assert_eq!(plan.status.code(), Some(0), "{}", plan.printed());
}

#[test]
fn a_plan_tells_of_what_was_cut_off_although_it_does_not_touch_it() {
    let estate = died_after_the_create(&[TOKENS]);
    estate.configure("resource \"test_thing\" \"other\" {\n  name = \"other\"\n}\n");
    let output = estate.run_with(&["plan"], &[TOKENS]);
    assert!(output.status.success(), "{}", output.printed());
    let printed = output.flat();
    assert!(printed.contains("A change was interrupted"), "{printed}");
    assert!(printed.contains("stopped while changing test_thing.one"), "{printed}");
    // The interrupted plan can still be resumed, so an unrelated apply leaves its call alone.
    assert!(printed.contains("the next apply that changes this instance"), "{printed}");
    assert!(estate.run_with(&["apply", "-auto-approve"], &[TOKENS]).status.success());
    assert_eq!(estate.creates_in_flight().len(), 1);
}

#[test]
fn what_is_moved_and_replaced_by_creating_first_is_deleted_all_the_same() {
    let after = r#"
resource "test_thing" "new" {
  name = "a"
  kind = "other"
  lifecycle { create_before_destroy = true }
}
moved {
  from = test_thing.old
  to   = test_thing.new
}
"#;
    let estate = planned("resource \"test_thing\" \"old\" { name = \"a\" }\n", after);
    // The helper tries only every third point, so divide by three to cover each write.
    die_and_go_on(
        &estate,
        |point| Death::Write(point.div_ceil(3)),
        |death, estate| assert_eq!(estate.names(), ["a"], "{death:?}"),
    );
}

#[test]
fn an_update_that_was_cut_off_is_recorded_with_what_is_sensitive() {
    let thing =
        |tags: &str| format!("resource \"test_thing\" \"a\" {{\nname = \"a\"\ntags = {tags}\n}}\n");
    let estate = planned(&thing("null"), &thing("{ a = sensitive(\"canary\") }"));
    die_and_go_on(
        &estate,
        |point| Death::Call(point.div_ceil(3)),
        |death, estate| {
            assert!(!estate.succeed(&["show"]).stdout.contains("canary"), "{death:?}");
        },
    );
}

const MOVED: &str = "moved {\n from = test_thing.a\n to = test_thing.b\n}\n";

#[test]
fn protection_is_recorded_of_what_an_earlier_invocation_has_moved() {
    let after = "resource \"test_thing\" \"b\" {\n name = \"a\"\n lifecycle { prevent_destroy = true }\n}\n";
    let estate =
        planned("resource \"test_thing\" \"a\" { name = \"a\" }", &format!("{after}{MOVED}"));
    die_and_go_on(
        &estate,
        |point| Death::Write(point.div_ceil(3)),
        |_, estate| {
            let estate = estate.copy();
            estate.configure("");
            estate.run(&["plan"]).assert_failed(&["prevent_destroy"]);
        },
    );
}

#[test]
fn a_create_is_not_taken_for_done_where_only_a_deposed_object_was_moved() {
    let estate = Estate::new("resource \"test_thing\" \"a\" { name = \"deposed\" }");
    estate.succeed(&["apply", "-auto-approve"]);
    let mut state = estate.succeed(&["state", "pull"]).json();
    let objects = state["resources"][0]["instances"].as_array_mut().unwrap();
    objects.push(objects[0].clone());
    objects[0]["attributes"]["id"] = json!("gone");
    objects[1]["deposed"] = json!("00000001");
    estate.write("state.json", &state.to_string());
    estate.succeed(&["state", "push", "-force", "state.json"]);
    estate.configure(&format!("{MOVED}resource \"test_thing\" \"b\" {{ name = \"b\" }}"));
    assert!(estate.run_with(&["plan", "-out=plan.bin"], &[TOKENS]).status.success());
    die_and_go_on(
        &estate,
        |point| Death::Write(point.div_ceil(3)),
        |death, estate| assert_eq!(estate.names(), ["b"], "{death:?}"),
    );
}
