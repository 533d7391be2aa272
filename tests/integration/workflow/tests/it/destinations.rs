//! An interrupted call is settled only by an apply whose provider reaches the same account, region
//! or endpoint.

use crate::estate::{Estate, eventually};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

const CLOUD: [(&str, &str); 3] = [
    ("TEST_PROVIDER_NAME_IDENTITY", "1"),
    ("TEST_PROVIDER_IMPORTS_NOTHING", "1"),
    ("TEST_PROVIDER_CLOUD", "1"),
];
const RESUME: &[&str] = &["apply", "plan.bin"];
const TAKE_OVER: &[&str] = &["apply", "-auto-approve"];
const HERE: &str = "world = \"world\"";
const THING: &str = "resource \"test_thing\" \"a\" {\n provider = test.second\n name = \"new\"\n}";

fn with_provider(arguments: &str, resources: &str) -> String {
    format!("provider \"test\" {{\n alias = \"second\"\n {arguments}\n}}\n{resources}")
}

fn record_file(estate: &Estate) -> PathBuf {
    estate.path().join(".plumb/records/default/r/i/test_5fthing.a.record")
}

fn read_json(file: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap()
}

fn kill_when(estate: &Estate, arguments: &[&str], is_under_way: impl FnMut() -> bool) {
    let mut child = estate.command(arguments).envs(CLOUD).spawn().unwrap();
    eventually("the call is under way", is_under_way);
    child.kill().unwrap();
    child.wait().unwrap();
    estate.assert_no_process_is_left();
}

/// An estate whose apply of `plan.bin` was killed after the provider had created the object.
fn killed(arguments: &str) -> Estate {
    let estate = Estate::new(&with_provider(arguments, THING));
    assert!(estate.run_with(&["plan", "-out=plan.bin"], &CLOUD).status.success());
    let _held = estate.world().hold("new").unwrap();
    kill_when(&estate, RESUME, || !estate.names().is_empty());
    estate
}

fn remove_object(estate: &Estate, name: &str) {
    let id = estate.thing(name)["id"].as_str().unwrap().to_owned();
    estate.world().remove("test_thing", &id).unwrap();
}

#[test]
fn an_apply_that_would_look_elsewhere_puts_a_create_in_doubt() {
    let killed = killed(HERE);
    for (arguments, differing) in
        [("world = \"elsewhere\"", "world"), ("world = \"world\"\n region = \"north\"", "region")]
    {
        let estate = killed.copy();
        estate.configure(&with_provider(arguments, THING));
        let reason = format!("another value for \"{differing}\"");
        estate.run_with(TAKE_OVER, &CLOUD).assert_failed(&[&reason, "plumb dismiss"]);
        assert_eq!(estate.in_doubt().len(), 1);
        assert_eq!(estate.started("create"), 1);
        assert!(!estate.path().join("elsewhere/test_thing").exists());
    }
}

#[test]
fn a_sensitive_endpoint_is_compared_and_not_shown() {
    let arguments = |host: &str| format!("{HERE}\n endpoint = sensitive(\"https://{host}.test\")");
    let estate = killed(&arguments("planted-1"));
    remove_object(&estate, "new");
    estate.configure(&with_provider(&arguments("planted-2"), THING));
    let output = estate.run_with(TAKE_OVER, &CLOUD);
    output.assert_failed(&["another value for \"endpoint\""]);
    assert!(!output.printed().contains("planted-"), "{}", output.printed());
}

#[test]
fn credentials_are_no_part_of_a_destination() {
    let arguments = |secret: &str| {
        format!("{HERE}\n token = \"{secret}\"\n endpoint = \"https://ada:{secret}@inner.test/v1\"")
    };
    let estate = killed(&arguments("planted-1"));
    let record = read_json(&record_file(&estate)).to_string();
    assert!(record.contains("endpoint"), "{record}");
    assert!(!record.contains("planted-1") && !record.contains("inner.test"), "{record}");
    remove_object(&estate, "new");
    estate.configure(&with_provider(&arguments("planted-2"), THING));
    let output = estate.run_with(TAKE_OVER, &CLOUD);
    assert!(output.status.success(), "{}", output.printed());
    assert_eq!(estate.names(), ["new"]);
}

#[test]
fn only_its_own_plan_repeats_a_create_that_a_release_has_claimed() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
    let killed = killed(HERE);
    for fixture in ["claims-bdb9b435/applying.json", "claims-5fbe3a42/applying.json"] {
        let mut released = read_json(&fixtures.join(fixture));
        let own_record = read_json(&record_file(&killed));
        for field in ["transaction", "attempt", "started", "provider"] {
            released["claim"][field] = own_record["claim"][field].clone();
        }
        std::fs::write(record_file(&killed), released.to_string()).unwrap();
        let taken_over = killed.copy();
        let resumed = killed.copy();
        remove_object(&taken_over, "new");
        taken_over.run_with(TAKE_OVER, &CLOUD).assert_failed(&["does not say where the call went"]);
        assert_eq!(taken_over.in_doubt().len(), 1);
        assert_eq!(taken_over.started("create"), 1);
        remove_object(&resumed, "new");
        let output = resumed.run_with(RESUME, &CLOUD);
        assert!(output.status.success(), "{}", output.printed());
        assert_eq!(resumed.names(), ["new"]);
    }
    // An object that is found, and fits the call, is still adopted.
    assert!(killed.run_with(TAKE_OVER, &CLOUD).status.success());
    assert_eq!(killed.recorded().len(), 1);
    assert_eq!(killed.started("create"), 1);
}

#[test]
fn an_apply_in_the_same_place_records_an_interrupted_delete_whatever_it_plans() {
    let other = "resource \"test_thing\" \"other\" { name = \"other\" }\n";
    let estate = Estate::new(&with_provider(HERE, &format!("{other}{THING}")));
    assert!(estate.run_with(TAKE_OVER, &CLOUD).status.success());
    estate.drift("new", "slow_ms", json!(600_000));
    estate.configure(&with_provider(HERE, other));
    kill_when(&estate, TAKE_OVER, || estate.started("delete") == 1);
    remove_object(&estate, "new");
    let output = estate.run_with(&["apply", "-auto-approve", "-target=test_thing.other"], &CLOUD);
    assert!(output.status.success(), "{}", output.printed());
    assert_eq!(estate.recorded(), ["test_thing.other".to_owned()].into());
}
