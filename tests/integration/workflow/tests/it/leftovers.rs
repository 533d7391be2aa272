//! No object is left behind silently: not by a failed create, by SIGTERM or by a destroy.

use crate::deaths::die_after_a_create;
use crate::estate::{Estate, RunOutput, eventually};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

const APPLY: &[&str] = &["apply", "-auto-approve"];
const DESTROY: &[&str] = &["destroy", "-auto-approve"];
const LISTING: [(&str, &str); 1] = [("TEST_PROVIDER_LISTS_EVERYTHING", "1")];
const IDENTITY: [(&str, &str); 1] = [("TEST_PROVIDER_NAME_IDENTITY", "1")];
const UNCHECKED: &str = "an unrecorded object may exist";

fn thing(label: &str, arguments: &str) -> String {
    format!("resource \"test_thing\" \"{label}\" {{\n  name = \"new\"\n  {arguments}\n}}\n")
}

/// An estate with an object that nothing records, and that equals the planned one.
fn with_lookalike(fail_on: &str) -> (Estate, String) {
    let estate = Estate::new(&thing("a", ""));
    estate.succeed(APPLY);
    estate.succeed(&["state", "rm", "test_thing.a"]);
    estate.drift("new", "fail_on", json!(fail_on));
    estate.configure(&thing("a", &format!("fail_on = \"{fail_on}\"")));
    let id = estate.thing("new")["id"].as_str().unwrap().to_owned();
    (estate, id)
}

#[test]
fn a_failed_create_without_a_key_is_in_doubt_if_a_new_object_fits() {
    let (estate, older) = with_lookalike("response");
    let output = estate.run_with(APPLY, &LISTING);
    let ids = estate.world().ids("test_thing").unwrap();
    let created_id = ids.iter().find(|id| **id != older).unwrap();
    output.assert_failed(&[
        "response was lost",
        &format!("plumb adopt 'test_thing.a' '{created_id}'"),
    ]);
    assert!(!output.flat().contains(&older), "{}", output.printed());
    estate.run_with(APPLY, &LISTING).assert_failed(&["may have created an unrecorded object"]);
    assert_eq!(estate.things().len(), 2);
}

#[test]
fn objects_that_differ_only_in_an_updatable_argument_are_not_swapped() {
    let arguments = "count = 4\n  size = count.index + 1\n  fail_on = \"response\"";
    let estate = Estate::new(&format!("variable \"unused\" {{}}\n{}", thing("a", arguments)));
    std::fs::write(estate.path().join("values.tfvars"), "unused = 1").unwrap();
    let output = estate.run_with(&["apply", "-auto-approve", "-var-file=values.tfvars"], &LISTING);
    assert_eq!(estate.things().len(), 4);
    for thing in estate.things() {
        let index = thing["size"].as_u64().unwrap() - 1;
        let id = thing["id"].as_str().unwrap();
        let command = format!("plumb adopt 'test_thing.a[{index}]' '{id}' -var-file=values.tfvars");
        output.assert_failed(&[&command]);
    }
}

#[test]
fn a_refused_create_needs_no_person_even_if_an_older_object_fits() {
    let (estate, _) = with_lookalike("create");
    let output = estate.run_with(APPLY, &LISTING);
    output.assert_failed(&["refuses to create"]);
    assert!(!output.flat().contains(UNCHECKED), "{}", output.printed());
    assert!(estate.in_doubt().is_empty() && estate.in_flight().is_empty());
}

#[test]
fn a_refused_create_does_not_suspect_the_object_of_another_create_in_flight() {
    let gate = "resource \"terraform_data\" \"gate\" {\n  provisioner \"local-exec\" {\n    \
        command = \"while [ ! -e go ]; do sleep 0.05; done\"\n  }\n}\n";
    let refused = thing("b", "fail_on = \"create\"\n  depends_on = [terraform_data.gate]");
    let estate = Estate::new(&format!("{gate}{}{refused}", thing("a", "")));
    let held = estate.world().hold("new").unwrap();
    let child = estate.command(APPLY).envs(LISTING).spawn().unwrap();
    eventually("the first object exists", || !estate.names().is_empty());
    estate.write("go", "");
    let ended = |call: &str| {
        estate
            .calls()
            .iter()
            .filter(|logged| logged.call == call && logged.phase != "started")
            .count()
    };
    eventually("the refusal is checked", || ended("create") == 1 && ended("list") != 1);
    drop(held);
    RunOutput::from_child(child).assert_failed(&["refuses to create"]);
    assert!(estate.in_doubt().is_empty() && estate.recorded().contains("test_thing.a"));
}

/// Whether a refused create is in doubt if another run creates an object with these arguments after
/// the first listing.
fn is_in_doubt_beside(arguments: &str, is_recorded: bool) -> bool {
    let gate = "resource \"test_thing\" \"first\" {\n  name = \"first\"\n  provisioner \"local-exec\" {\n    \
        command = \"while [ ! -e go ]; do sleep 0.05; done\"\n  }\n}\n";
    let refused = "fail_on = \"create\"\n  size = 2\n  kind = \"x\"\n  tags = { team = \"x\" }\n  \
        depends_on = [test_thing.first]";
    let estate = Estate::new(&format!("{gate}{}{}", thing("a", refused), thing("b", arguments)))
        .without_turns();
    let only = |target: &'static str| [APPLY, &[target]].concat();
    let child = estate.command(&only("-target=test_thing.a")).envs(LISTING).spawn().unwrap();
    eventually("the type was listed", || !estate.names().is_empty());
    let other = estate.run(&only("-target=test_thing.b"));
    let removed = (!is_recorded).then(|| estate.run(&["state", "rm", "test_thing.b"]));
    estate.write("go", "");
    RunOutput::from_child(child).assert_failed(&["refuses to create"]);
    for output in [Some(other), removed].into_iter().flatten() {
        assert!(output.status.success(), "{}", output.printed());
    }
    !estate.in_doubt().is_empty()
}

#[test]
fn a_refused_create_does_not_suspect_what_another_run_has_recorded() {
    assert!(!is_in_doubt_beside("size = 2", true));
}

#[test]
fn a_new_object_fits_a_failed_create_unless_a_label_or_a_fixed_argument_differs() {
    assert!(is_in_doubt_beside("size = 1", false));
    assert!(!is_in_doubt_beside("kind = \"y\"", false));
    assert!(!is_in_doubt_beside("tags = { team = \"y\" }", false));
}

#[test]
fn creates_that_succeed_share_one_listing() {
    let estate = Estate::new(&thing("a", "count = 12"));
    assert!(estate.run_with(APPLY, &LISTING).status.success());
    assert_eq!(estate.started("list"), 1);
}

#[test]
fn one_note_names_the_creates_that_cannot_be_checked() {
    let estate = Estate::new(&thing("a", "count = 3\n  fail_on = \"response\""));
    let output = estate.run(APPLY);
    output.assert_failed(&["response was lost"]);
    assert_eq!(output.flat().matches(UNCHECKED).count(), 1, "{}", output.printed());
    assert!(estate.in_doubt().is_empty());
}

#[test]
fn one_sigterm_cancels_a_create_and_records_its_object() {
    let estate = Estate::new(&thing("a", "slow_ms = 30000"));
    let child = estate.start(APPLY);
    eventually("the object exists", || !estate.names().is_empty());
    kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
    RunOutput::from_child(child).assert_failed(&["was stopped before the object was ready"]);
    assert_eq!(estate.tainted(), ["test_thing.a"]);
    assert!(estate.in_doubt().is_empty() && estate.in_flight().is_empty());
}

fn killed(environment: &[(&str, &str)]) -> Estate {
    let estate = Estate::new(&thing("a", ""));
    assert!(estate.run_with(&["plan", "-out=plan.bin"], environment).status.success());
    die_after_a_create(&estate, environment)
}

#[test]
fn a_destroy_deletes_the_object_of_a_killed_apply() {
    let killed = killed(&IDENTITY);
    for (option, is_left) in [
        ("-refresh=true", false),
        ("-target=test_thing.a", false),
        ("-target=test_thing.other", true),
    ] {
        let estate = killed.copy();
        let output = estate.run_with(&[DESTROY, &[option]].concat(), &IDENTITY);
        assert!(output.status.success(), "{}", output.printed());
        assert_eq!(!estate.names().is_empty(), is_left, "{option}");
    }
}

#[test]
fn a_destroy_fails_while_an_object_may_exist() {
    let estate = killed(&[]);
    for _ in ["interrupted", "in doubt"] {
        let output = estate.run(&[DESTROY, &["-verdict-exitcode"]].concat());
        assert_eq!(output.status.code(), Some(7), "{}", output.printed());
    }
    estate.succeed(&["adopt", "test_thing.a", estate.thing("new")["id"].as_str().unwrap()]);
    estate.succeed(DESTROY);
    assert!(estate.names().is_empty());
}

#[test]
fn a_saved_destroy_plan_is_stale_once_another_object_is_recorded() {
    let estate = Estate::new(&thing("a", ""));
    estate.succeed(APPLY);
    estate.succeed(&["plan", "-destroy", "-out=destroy.bin"]);
    estate.configure(&(thing("a", "") + &thing("b", "")));
    estate.succeed(APPLY);
    estate.run(&["apply", "destroy.bin"]).assert_failed(&["(stale)", "test_thing.b"]);
    assert_eq!(estate.things().len(), 2);
}
