//! An object that is found after an interrupted create is adopted only if it matches the request.
//! Otherwise it is left alone.

use crate::deaths::die_after_a_create;
use crate::estate::{Estate, FAST_THINGS, RunOutput, eventually};
use crate::interrupted::interrupt_twice;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Child;

const IDENTITY: (&str, &str) = ("TEST_PROVIDER_NAME_IDENTITY", "1");
const LISTING: (&str, &str) = ("TEST_PROVIDER_LISTS_EVERYTHING", "1");
const RESUME: &[&str] = &["apply", "plan.bin"];
const TAKE_OVER: &[&str] = &["apply", "-auto-approve"];
const TAGS: &str = "tags = { team = \"search\" }";

fn thing(arguments: &str) -> String {
    format!("resource \"test_thing\" \"a\" {{\n  name = \"new\"\n  {arguments}\n}}\n")
}

/// An estate whose apply was killed after the object was created, and before it was recorded.
fn killed(arguments: &str, environment: &[(&str, &str)]) -> Estate {
    let estate = Estate::new(&thing(arguments));
    assert!(estate.run_with(&["plan", "-out=plan.bin"], environment).status.success());
    die_after_a_create(&estate, environment)
}

fn record_file(estate: &Estate) -> PathBuf {
    estate.path().join(".plumb/records/default/r/i/test_5fthing.a.record")
}

fn read_json(file: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap()
}

fn edit_record(estate: &Estate, edit: impl FnOnce(&mut Value)) {
    let mut record = read_json(&record_file(estate));
    edit(&mut record);
    std::fs::write(record_file(estate), record.to_string()).unwrap();
}

fn id(estate: &Estate) -> String {
    estate.thing("new")["id"].as_str().unwrap().to_owned()
}

/// Asserts that this apply and the next one name the object, the reason and the command that adopts
/// it, and leave the object unchanged.
#[track_caller]
fn assert_doubted(killed: &Estate, apply: &[&str], environment: &[(&str, &str)], reason: &str) {
    assert!(offers_command(killed, apply, environment, reason), "{reason}");
}

/// Like [`assert_doubted`], for an object that may be somebody else's, and so gets no ready
/// command.
#[track_caller]
fn assert_suspect(killed: &Estate, apply: &[&str], environment: &[(&str, &str)], reason: &str) {
    assert!(!offers_command(killed, apply, environment, reason), "{reason}");
}

#[track_caller]
fn offers_command(
    killed: &Estate,
    apply: &[&str],
    environment: &[(&str, &str)],
    reason: &str,
) -> bool {
    let estate = killed.copy();
    let id = id(&estate);
    let offers = [apply, TAKE_OVER].map(|apply| {
        let output = estate.run_with(apply, environment);
        output.assert_failed(&[reason, &id]);
        output.flat().contains(&format!("plumb adopt 'test_thing.a' '{id}'"))
    });
    assert_eq!(estate.things(), killed.things());
    assert!(estate.recorded().is_empty() && estate.in_doubt().len() == 1);
    assert_eq!(offers[0], offers[1]);
    offers[0]
}

#[test]
fn an_object_that_does_not_fit_the_call_is_a_candidate() {
    let killed = killed(TAGS, &[IDENTITY]);
    let foreign = killed.copy();
    let late = killed.copy();
    foreign.drift("new", "tags", json!({"team": "search", "owner": "payments"}));
    edit_record(&late, |record| {
        record["claim"]["started"] = json!(record["claim"]["started"].as_i64().unwrap() - 3601);
    });
    for apply in [RESUME, TAKE_OVER] {
        assert_suspect(&foreign, apply, &[IDENTITY], "differs from the plan in tags");
        assert_doubted(&late, apply, &[IDENTITY], "more than an hour ago");
        assert_doubted(&killed, apply, &[IDENTITY, (FAST_THINGS.0, "40m")], "slow to create");
    }
}

#[test]
fn adoption_finishes_the_create() {
    let killed = killed(TAGS, &[IDENTITY]);
    killed.drift("new", "tags", Value::Null);
    // A run that takes over knows the object's configuration only from the crashed run's claim.
    let resumed = killed.copy();
    let taken_over = killed.copy();
    assert!(resumed.run_with(RESUME, &[IDENTITY]).status.success());
    taken_over.configure(&thing("size = 2"));
    taken_over.run_with(&["plan", "-out=other.bin"], &[IDENTITY]);
    taken_over.run_with(&["apply", "other.bin"], &[IDENTITY]).assert_failed(&["exists now"]);
    for estate in [resumed, taken_over] {
        assert_eq!(estate.thing("new")["tags"], json!({"team": "search"}));
        assert_eq!(estate.started("create"), 1);
        assert_eq!(estate.started("update"), 1);
        let record = read_json(&record_file(&estate));
        assert_eq!(record["object"]["status"], "ready");
        assert!(record["doubt"].is_null() && record["doubt_details"].is_null(), "{record}");
    }
}

/// Starts an apply, and returns once its slow create or update has given the object its tags.
fn start_tagging(estate: &Estate, apply: &[&str]) -> Child {
    let child = estate.command(apply).envs([IDENTITY]).spawn().unwrap();
    let is_tagged = || !estate.names().is_empty() && !estate.thing("new")["tags"].is_null();
    eventually("the call has taken effect", is_tagged);
    child
}

fn kill(mut child: Child) {
    child.kill().unwrap();
    RunOutput::from_child(child);
}

/// An estate whose slow create was killed before it had tagged its object.
fn half_made() -> Estate {
    let estate = Estate::new(&thing(&format!("{TAGS}\n slow_ms = 600000")));
    estate.run_with(&["plan", "-out=plan.bin"], &[IDENTITY]);
    kill(start_tagging(&estate, RESUME));
    estate.drift("new", "tags", Value::Null);
    estate
}

#[test]
fn killed_finishing_updates_need_no_person() {
    let half_made = half_made();
    for apply in [RESUME, TAKE_OVER] {
        let estate = half_made.copy();
        kill(start_tagging(&estate, apply));
        estate.drift("new", "tags", Value::Null);
        kill(start_tagging(&estate, apply));
        assert!(estate.recorded().is_empty());

        let output = estate.run_with(apply, &[IDENTITY]);
        assert!(estate.in_doubt().is_empty(), "{}", output.printed());
        assert_eq!(estate.recorded().len(), 1, "{}", output.printed());
        assert_eq!(estate.names(), ["new"]);
    }
}

#[test]
fn a_cancelled_finishing_update_needs_no_person() {
    let estate = half_made();
    let mut finisher = start_tagging(&estate, TAKE_OVER);
    interrupt_twice(&mut finisher);
    RunOutput::from_child(finisher);
    assert!(estate.in_doubt().is_empty());

    let output = estate.run_with(TAKE_OVER, &[IDENTITY]);
    assert_eq!(estate.recorded().len(), 1, "{}", output.printed());
}

#[test]
fn a_create_is_left_to_its_living_finisher() {
    let estate = half_made().without_turns();
    let finisher = start_tagging(&estate, TAKE_OVER);
    // The object looks complete, but the update may have more requests to send.
    estate.run_with(TAKE_OVER, &[IDENTITY]).assert_failed(&["is finishing its create"]);
    assert!(estate.recorded().is_empty() && estate.in_doubt().is_empty());
    assert_eq!(estate.started("update"), 1);
    kill(finisher);
}

#[test]
fn an_object_without_its_provisioners_is_in_doubt_and_is_not_tainted_by_adopt() {
    let killed = killed("provisioner \"local-exec\" { command = \"true\" }", &[IDENTITY]);
    assert_doubted(&killed, RESUME, &[IDENTITY], "provisioners have not run");
    killed.run_with(TAKE_OVER, &[IDENTITY]).assert_failed(&["provisioners have not run"]);
    let output = killed.run_with(&["adopt", "test_thing.a", &id(&killed)], &[IDENTITY]);
    assert!(output.flat().contains("Provisioners were not run"), "{}", output.printed());
    assert_eq!(read_json(&record_file(&killed))["object"]["status"], "ready");
}

#[test]
fn only_the_original_plan_adopts_an_object_with_a_write_only_argument() {
    let killed = killed("password = \"planted\"", &[IDENTITY]);
    let stored = &read_json(&record_file(&killed))["claim"]["import_identity"]["$create"];
    assert_eq!(stored["values"]["write_only"], json!(["password"]));
    assert_doubted(&killed, TAKE_OVER, &[IDENTITY], "only the original plan");
    assert!(killed.run_with(RESUME, &[IDENTITY]).status.success());
}

#[test]
fn content_that_cannot_be_read_needs_a_person_and_keeps_its_configured_value() {
    let environment = [IDENTITY, ("TEST_PROVIDER_CANNOT_READ_KIND", "1")];
    let killed = killed("kind = \"large\"", &environment);
    // Like a public key, this attribute may be the only difference between someone else's object
    // and the planned one.
    for apply in [RESUME, TAKE_OVER] {
        assert_suspect(&killed, apply, &environment, "does not show the planned kind");
    }
    killed.run_with(RESUME, &environment);
    let output = killed.run_with(&["adopt", "test_thing.a", &id(&killed)], &environment);
    assert!(output.flat().contains("recorded as configured: kind"), "{}", output.printed());
    let planned = killed.run_with(&["plan", "-detailed-exitcode"], &environment);
    assert!(planned.status.success(), "{}", planned.printed());
    assert_eq!(killed.started("create"), 1);
}

#[test]
fn a_create_that_fails_is_in_doubt_only_if_its_key_is_taken() {
    let refused = Estate::new(&thing("fail_on = \"create\""));
    refused.run_with(TAKE_OVER, &[IDENTITY]).assert_failed(&["refuses to create"]);
    assert!(refused.in_doubt().is_empty() && refused.in_flight().is_empty());

    let lost = Estate::new(&thing("fail_on = \"response\""));
    let output = lost.run_with(TAKE_OVER, &[IDENTITY]);
    output.assert_failed(&["response was lost", "the create reported an error", &id(&lost)]);
    assert!(lost.recorded().is_empty() && lost.in_doubt().len() == 1);
}

#[test]
fn the_doubt_of_an_object_without_a_key_lists_similar_objects() {
    let environment = [LISTING];
    let estate = Estate::new(&thing("").replace("new", "other"));
    assert!(estate.run_with(TAKE_OVER, &environment).status.success());
    estate.succeed(&["state", "rm", "test_thing.a"]);
    estate.configure(&thing(TAGS));
    estate.run_with(&["plan", "-out=plan.bin"], &environment);
    let killed = die_after_a_create(&estate, &environment);
    assert_doubted(&killed, TAKE_OVER, &environment, "a twin from another workspace");
    let output = killed.run_with(RESUME, &environment);
    output.assert_failed(&[&id(&killed)]);
    assert!(
        !output.flat().contains(killed.thing("other")["id"].as_str().unwrap()),
        "{}",
        output.printed()
    );
}

#[test]
fn an_object_of_unknown_age_or_without_its_tags_gets_no_command() {
    let killed = killed(TAGS, &[LISTING]);
    let untagged = killed.copy();
    untagged.drift("new", "tags", Value::Null);
    assert_suspect(&untagged, TAKE_OVER, &[LISTING], "lacks some of the planned tags");
    edit_record(&killed, |record| {
        record["claim"]["import_identity"]["$create"].as_object_mut().unwrap().remove("existing");
    });
    assert_suspect(&killed, RESUME, &[LISTING], "unknown whether it is older");
}

#[test]
fn an_edited_object_is_not_created_twice() {
    let killed = killed(TAGS, &[LISTING]);
    killed.drift("new", "tags", json!({"team": "edited"}));
    for apply in [RESUME, TAKE_OVER] {
        assert_suspect(&killed, apply, &[LISTING], "differs from the plan in tags");
    }
}

#[test]
fn an_ignored_argument_rules_no_object_out() {
    let killed = killed("kind = \"ours\"\n lifecycle { ignore_changes = [kind] }", &[LISTING]);
    killed.drift("new", "kind", json!("OURS"));
    assert_suspect(&killed, TAKE_OVER, &[LISTING], "differs from the plan in kind");
}

#[test]
fn adopt_refuses_an_undeclared_instance() {
    let estate = Estate::new(&thing("count = 1\n fail_on = \"response\""));
    estate.run_with(TAKE_OVER, &[LISTING]).assert_failed(&["in doubt"]);
    for configuration in [thing("count = 0"), thing("for_each = { x = 1 }"), String::new()] {
        estate.configure(&configuration);
        let output = estate.run(&["adopt", "test_thing.a[0]", &id(&estate)]);
        output.assert_failed(&["import target does not exist"]);
        assert!(estate.recorded().is_empty());
    }
}

#[test]
fn a_printed_adopt_repeats_variables_unseen() {
    let environment = [LISTING, ("TEST_PROVIDER_CANNOT_READ_KIND", "1")];
    let resource = thing("kind = sensitive(var.kind)\n fail_on = \"response\"");
    let planned = Estate::new(&format!("variable \"kind\" {{ default = \"x\" }}\n{resource}"));
    let variable = "-var=kind=hunter2";
    planned.succeed(&["plan", variable, "-out=plan.bin"]);
    for (apply, typed) in [(RESUME, ""), (&["apply", "-auto-approve", variable], "hunter2\n")] {
        let estate = planned.copy();
        let output = estate.run_with(apply, &environment).flat();
        assert!(!output.contains("hunter2"), "{output}");
        estate.write("typed", typed);
        let input = std::fs::File::open(estate.path().join("typed")).unwrap();
        let mut adopt = estate.command(&adopt_commands(&output)[0]);
        let output = RunOutput::from_child(adopt.envs(environment).stdin(input).spawn().unwrap());
        assert!(output.status.success(), "{}", output.printed());
        assert_eq!(estate.shown()[0]["values"]["kind"], "hunter2");
    }
}

#[test]
fn a_refusal_words_doubts_like_the_plan() {
    let estate = Estate::new(&thing("count = 2\n fail_on = \"response\""));
    estate.run_with(TAKE_OVER, &[LISTING]);
    let plan = estate.succeed(&["plan", "-out=plan.bin"]).flat();
    let start = plan.find("test_thing.a[0]: its create").unwrap();
    let end = plan.find("plumb dismiss 'test_thing.a[1]'").unwrap();
    estate.run(RESUME).assert_failed(&["in_doubt", &plan[start..end]]);
}

#[test]
fn a_create_is_sent_again_if_only_an_older_twin_exists() {
    let estate = Estate::new(&thing(TAGS));
    estate.succeed(TAKE_OVER);
    estate.succeed(&["state", "rm", "test_thing.a"]);
    let older = id(&estate);
    estate.run_with(&["plan", "-out=plan.bin"], &[LISTING]);
    let killed = die_after_a_create(&estate, &[LISTING]);
    for id in killed.world().ids("test_thing").unwrap().iter().filter(|id| **id != older) {
        killed.world().remove("test_thing", id).unwrap();
    }
    for apply in [RESUME, TAKE_OVER] {
        let estate = killed.copy();
        let output = estate.run_with(apply, &[LISTING]);
        assert!(output.status.success(), "{}", output.printed());
        assert_eq!(estate.things().len(), 2);
    }
}

#[test]
fn adopt_names_the_other_objects_that_the_create_may_have_made() {
    let estate = killed(TAGS, &[LISTING]);
    let own = id(&estate);
    let mut twin = estate.thing("new");
    twin["id"] = json!("twin");
    std::fs::write(estate.world().file("test_thing", "twin"), twin.to_string()).unwrap();
    estate.run_with(TAKE_OVER, &[LISTING]).assert_failed(&[&own, "twin"]);
    let printed = estate.run_with(&["adopt", "test_thing.a", &own], &[LISTING]).flat();
    assert!(printed.contains("Duplicates may remain"), "{printed}");
    assert!(printed.contains("again: - \"twin\" Check"), "{printed}");
}

#[test]
fn an_object_whose_secret_is_lost_is_to_be_deleted() {
    for finding in [IDENTITY, LISTING] {
        let environment = [finding, ("TEST_PROVIDER_ISSUES_KEYS", "1")];
        let killed = killed("", &environment);
        assert_suspect(&killed, TAKE_OVER, &environment, "Delete it, then run `plumb dismiss");
        killed.run_with(RESUME, &environment).assert_failed(&["issued_key"]);
        let output = killed.run_with(&["adopt", "test_thing.a", &id(&killed)], &environment);
        assert!(output.flat().contains("secret is lost"), "{}", output.printed());
    }
}

#[test]
fn adopt_warns_of_a_replacement() {
    let killed = killed("kind = \"ours\"", &[]);
    killed.run(TAKE_OVER);
    killed.drift("new", "kind", json!("theirs"));
    let output = killed.succeed(&["adopt", "test_thing.a", &id(&killed)]);
    assert!(output.flat().contains("The next plan replaces"), "{}", output.printed());
}

#[test]
fn the_commands_of_twin_creates_work_together() {
    let estate = Estate::new(&thing("count = 7\n slow_ms = 600000"));
    let mut child = estate.command(TAKE_OVER).envs([LISTING]).spawn().unwrap();
    eventually("all objects exist", || estate.names().len() == 7);
    child.kill().unwrap();
    RunOutput::from_child(child);
    let output = estate.run_with(TAKE_OVER, &[LISTING]).flat();
    for command in adopt_commands(&output) {
        estate.succeed(&command);
    }
    assert_eq!(estate.recorded().len(), 7, "{output}");
}

#[test]
fn a_doubt_counts_the_objects_that_it_omits() {
    let estate = killed(TAGS, &[LISTING]);
    for number in 0..7 {
        let mut other = estate.things().remove(0);
        let id = format!("other{number}");
        other["id"] = json!(id);
        other["tags"] = json!({"team": "other"});
        std::fs::write(estate.world().file("test_thing", &id), other.to_string()).unwrap();
    }
    estate.run_with(TAKE_OVER, &[LISTING]).assert_failed(&["fits the plan", "not named here: 3"]);
}

#[test]
fn adopt_takes_variables_after_the_id() {
    let estate = Estate::new(&format!("variable \"x\" {{}}\n{}", thing("fail_on = \"response\"")));
    estate
        .run_with(&["apply", "-auto-approve", "-var=x=1"], &[LISTING])
        .assert_failed(&["in doubt"]);
    estate.succeed(&["adopt", "test_thing.a", &id(&estate), "-ask=x", "-var", "x=1"]);
}

/// The arguments of each `plumb adopt` that a message recommends.
fn adopt_commands(output: &str) -> Vec<Vec<&str>> {
    let commands = output.split('`').filter(|part| part.starts_with("plumb adopt "));
    commands
        .map(|command| command.split(' ').skip(1).map(|word| word.trim_matches('\'')).collect())
        .collect()
}

/// A copy of `killed` with the claim and the object of a record that release bdb9b435 wrote for the
/// same configuration.
fn as_released(killed: &Estate, fixture: &str) -> Estate {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/claims-bdb9b435");
    let estate = killed.copy();
    let mut released = read_json(&fixtures.join(fixture));
    if let Some(object) = released.get_mut("object") {
        object["values"]["id"] = json!(id(&estate));
    }
    edit_record(&estate, |record| {
        for field in ["transaction", "attempt", "started"] {
            released["claim"][field] = record["claim"][field].clone();
        }
        *record = released;
    });
    estate
}

#[test]
fn claims_of_the_last_release_fall_under_the_same_rule() {
    let killed = killed(TAGS, &[IDENTITY]);
    let applying = as_released(&killed, "applying.json");
    assert_doubted(&applying, TAKE_OVER, &[IDENTITY], "does not have the planned values");
    assert!(applying.run_with(RESUME, &[IDENTITY]).status.success());
    for fixture in ["unfinished.json", "updating.json"] {
        for apply in [RESUME, TAKE_OVER] {
            let tainted = as_released(&killed, fixture);
            assert_doubted(&tainted, apply, &[IDENTITY], "an earlier release");
        }
    }
}

#[test]
fn an_object_that_another_instance_records_is_not_adopted_too() {
    let killed = killed("", &[IDENTITY]);
    killed.configure(&thing("").replace("\"a\"", "\"b\""));
    let imported = killed.run_with(&["import", "test_thing.b", &id(&killed)], &[IDENTITY]);
    assert!(imported.status.success(), "{}", imported.printed());
    killed.run_with(RESUME, &[IDENTITY]).assert_failed(&["test_thing.b already records it"]);
    assert_eq!(killed.recorded(), ["test_thing.b".to_owned()].into());
    assert_eq!(killed.names(), ["new"]);
}

#[test]
fn an_interrupted_create_is_settled_before_another_instance_takes_its_key() {
    let killed = killed("", &[IDENTITY]);
    // Simulate a create that never took effect. The block is renamed before the next apply.
    std::fs::remove_file(killed.world().file("test_thing", &id(&killed))).unwrap();
    killed.configure(&thing("").replace("\"a\"", "\"b\""));
    // A failed import does not prove that the object is missing, but an empty one does.
    killed.copy().run_with(TAKE_OVER, &[IDENTITY]).assert_failed(&["test_thing.a", "dismiss"]);
    let proves_absence = [IDENTITY, ("TEST_PROVIDER_IMPORTS_NOTHING", "1")];
    assert!(killed.run_with(TAKE_OVER, &proves_absence).status.success());
    assert_eq!(killed.recorded(), ["test_thing.b".to_owned()].into());
    killed.run_with(TAKE_OVER, &[IDENTITY]);
    assert_eq!(killed.names(), ["new"]);
}

#[test]
fn a_refresh_only_apply_does_not_finish_a_create() {
    let killed = killed(TAGS, &[IDENTITY]);
    killed.drift("new", "tags", Value::Null);
    killed.run_with(&["apply", "-auto-approve", "-refresh-only"], &[IDENTITY]);
    assert_eq!(killed.started("update"), 0);
}
