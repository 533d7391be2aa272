//! The store becomes unwritable during an apply, as when a session expires.

use crate::estate::{Estate, RunOutput, eventually};
use std::path::PathBuf;
use std::process::Command;

const APPLY: &[&str] = &["apply", "-auto-approve"];
const FOLDER: &str = "plumb-unrecorded-results";

/// An estate whose store failed while two creates were in flight, and works again.
fn after_outage() -> (Estate, RunOutput) {
    after_outage_with("")
}

/// The same, with further arguments for the second create.
fn after_outage_with(arguments: &str) -> (Estate, RunOutput) {
    after_outage_in(arguments, |_| {})
}

/// The same, in a directory that `prepare` has changed.
fn after_outage_in(arguments: &str, prepare: impl FnOnce(&Estate)) -> (Estate, RunOutput) {
    let thing = |name: &str, rest: &str| {
        format!("resource \"test_thing\" \"{name}\" {{\n  name = \"{name}\"\n  {rest}\n}}\n")
    };
    let things = [thing("a", ""), thing("b", arguments), thing("c", "depends_on = [test_thing.a]")];
    let estate = Estate::new(&things.concat());
    prepare(&estate);
    let held = ["a", "b"].map(|name| estate.world().hold(name).unwrap());
    let apply = estate.start(APPLY);
    for name in ["a", "b"] {
        eventually("both creates begin", || estate.position("create", name, "started").is_some());
    }
    let records = estate.path().join(".plumb/records/default");
    let aside = estate.path().join("aside");
    std::fs::rename(&records, &aside).unwrap();
    std::fs::write(&records, "no folder any more").unwrap();
    drop(held);
    let output = RunOutput::from_child(apply);
    std::fs::remove_file(&records).unwrap();
    std::fs::rename(&aside, &records).unwrap();
    (estate, output)
}

fn saved_files(estate: &Estate) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(estate.path().join(FOLDER)).unwrap();
    let mut files = Vec::from_iter(entries.map(|entry| entry.unwrap().path()));
    files.retain(|path| !path.ends_with(".gitignore"));
    files.sort();
    files
}

fn git(estate: &Estate, arguments: &[&str]) -> String {
    let output = Command::new("git").current_dir(estate.path()).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn one_error_and_one_more_apply() {
    let (estate, output) = after_outage();
    output.assert_failed(&["can no longer be written", "plumb apply"]);
    assert_eq!(output.printed().matches("Error: ").count(), 1, "{}", output.printed());
    git(&estate, &["init", "-q"]);
    assert!(!git(&estate, &["status", "--short"]).contains(FOLDER));

    let path = std::env::var("PATH").unwrap();
    let output = estate.run_with(APPLY, &[("PATH", path.as_str())]);
    assert!(output.printed().contains("Apply complete"), "{}", output.printed());
    assert_eq!((estate.things().len(), estate.recorded().len()), (3, 3));
    assert!(!estate.path().join(FOLDER).exists());
}

#[test]
fn results_that_cannot_be_saved_either_are_named_in_the_one_error() {
    let (estate, output) = after_outage_in("", |estate| estate.write(FOLDER, "no folder"));
    let ids = ["a", "b"].map(|name| estate.thing(name)["id"].as_str().unwrap().to_owned());
    let named = format!("test_thing.a (ID \"{}\")", ids[0]);
    output.assert_failed(&["can no longer be written", &named, "repeat this command"]);
    assert_eq!(output.printed().matches("Error: ").count(), 1, "{}", output.printed());
    assert!(!output.flat().contains("session"), "{}", output.printed());

    estate.run(APPLY).assert_failed(&["plumb adopt 'test_thing.a'"]);
    estate.succeed(&["adopt", "test_thing.a", &ids[0]]);
    estate.succeed(&["adopt", "test_thing.b", &ids[1]]);
    estate.succeed(APPLY);
    assert_eq!((estate.things().len(), estate.recorded().len()), (3, 3));
}

#[test]
fn the_action_after_a_saved_result_is_owed() {
    let trigger = "lifecycle {\n action_trigger {\n events = [after_create]\n actions = [action.test_act.act]\n }\n }";
    let action = "action \"test_act\" \"act\" {\n config {\n name = \"act\"\n }\n}\n";
    let (estate, output) = after_outage_in(trigger, |estate| estate.write("action.tf", action));
    assert_eq!(output.printed().matches("Error: ").count(), 1, "{}", output.printed());
    assert_eq!(estate.started("invoke"), 0);
    estate.succeed(APPLY);
    assert_eq!(estate.started("invoke"), 1);
    estate.assert_settled();
}

#[test]
fn an_outage_hides_no_unrecorded_object() {
    let (estate, output) = after_outage_with("fail_on = \"session\"");
    assert_eq!(estate.things().len(), 2);
    output.assert_failed(&["can no longer be written", "an unrecorded object may exist"]);
}

#[test]
fn adopt_records_a_saved_result() {
    let (estate, _) = after_outage();
    let plan = estate.succeed(&["plan"]).flat();
    assert!(plan.contains("saved the results for test_thing.a, test_thing.b"), "{plan}");
    let from = format!("-from={}", saved_files(&estate)[0].display());
    estate.succeed(&["adopt", "test_thing.a", &from]);
    assert!(estate.recorded().contains("test_thing.a"));
    estate.succeed(APPLY);
    assert_eq!(estate.things().len(), 3);
}

#[test]
fn another_store_leaves_the_files_alone() {
    let (estate, _) = after_outage();
    let other = Estate::new("resource \"test_thing\" \"a\" {\n  name = \"a\"\n}\n");
    other.succeed(APPLY);
    std::fs::rename(estate.path().join(FOLDER), other.path().join(FOLDER)).unwrap();
    let output = other.run(APPLY);
    assert!(output.status.success() && !output.flat().contains("adopt"), "{}", output.printed());
    assert_eq!(saved_files(&other).len(), 2);
}

#[test]
fn a_file_that_git_tracks_is_not_recorded() {
    let (estate, _) = after_outage();
    let file = saved_files(&estate)[0].display().to_string();
    git(&estate, &["init", "-q"]);
    git(&estate, &["add", "--force", &file]);
    let path = std::env::var("PATH").unwrap();
    let environment = [("PATH", path.as_str())];
    let adopt = estate.run_with(&["adopt", "test_thing.a", &format!("-from={file}")], &environment);
    adopt.assert_failed(&["Git tracks"]);
    let without_git = [("PATH", "/nowhere")];
    let adopt = estate.run_with(&["adopt", "test_thing.a", &format!("-from={file}")], &without_git);
    adopt.assert_failed(&["unknown whether Git tracks"]);
    estate.run_with(APPLY, &environment).assert_failed(&["Git tracks"]);
    assert_eq!(estate.in_doubt().len(), 1);
}
