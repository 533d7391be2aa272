//! A value that a create leaves empty and the first read fills in is no finding. Here it is `zone`.

use crate::estate::{Estate, RunOutput, eventually};
use serde_json::json;
use std::process::Child;

fn jobs(count: usize) -> String {
    format!(
        "resource \"vault_thing\" \"job\" {{\nprovider = test\ncount = {count}\n\
         name = \"job${{count.index}}\"\n}}\n"
    )
}

/// A resource that makes each job a parent.
const REPORT: &str = r#"
resource "test_thing" "report" {
  name = "report"
  zone = "zone-a"
  tags = { for job in vault_thing.job : job.name => job.id }
}
"#;

fn start_apply(estate: &Estate) -> Child {
    let mut command = estate.command(&["apply", "-auto-approve"]);
    command.env("TEST_PROVIDER_LATE_ZONE", "1").spawn().unwrap()
}

#[track_caller]
fn finish(apply: Child) {
    let output = RunOutput::from_child(apply);
    assert!(output.status.success(), "{}", output.printed());
}

fn wait_for(estate: &Estate, name: &str) {
    eventually(name, || estate.names().iter().any(|existing| existing == name));
}

/// The kind and attribute of all findings, including those that need no attention.
fn findings(estate: &Estate) -> Vec<String> {
    let report = estate.succeed(&["drift", "-json"]).json();
    let mut findings = Vec::new();
    for finding in report["estates"][0]["findings"].as_array().into_iter().flatten() {
        let kind = finding["kind"].as_str().unwrap();
        let attribute = finding["attribute"].as_str().unwrap_or_default();
        findings.push(format!("{kind} {attribute}"));
    }
    findings
}

#[test]
fn a_new_object_has_no_finding_until_it_is_changed() {
    let output = "output \"zone\" { value = vault_thing.job[0].zone }\n";
    let estate = Estate::with_facts(&(jobs(1) + output));
    finish(start_apply(&estate));
    assert_eq!(findings(&estate), [""; 0]);
    estate.drift("job0", "zone", json!("zone-z"));
    assert!(findings(&estate).contains(&"changed zone".to_owned()));
}

#[test]
fn the_record_of_the_estate_does_not_grow_with_new_objects() {
    let estate = Estate::with_facts(&(jobs(40) + REPORT));
    finish(start_apply(&estate));
    let file = estate.path().join(".plumb/records/default/estate.record");
    let listed = std::fs::read_to_string(file).unwrap().matches("vault_thing.job[").count();
    assert!(listed <= 20, "{listed} objects are listed");
    assert_eq!(findings(&estate), [""; 0]);
}

#[test]
fn a_change_during_the_create_is_drift() {
    let estate = Estate::with_facts(&jobs(1));
    let hold = estate.world().hold("job0").unwrap();
    let apply = start_apply(&estate);
    wait_for(&estate, "job0");
    estate.drift("job0", "size", json!(5));
    drop(hold);
    finish(apply);
    assert_eq!(findings(&estate), ["changed size", "unmanaged zone"]);
}

#[test]
fn a_new_object_raises_no_alarm_before_the_apply_ends() {
    let estate = Estate::with_facts(&(jobs(1) + REPORT));
    let hold = estate.world().hold("report").unwrap();
    let apply = start_apply(&estate);
    wait_for(&estate, "report");
    assert!(!findings(&estate).contains(&"changed zone".to_owned()));
    drop(hold);
    finish(apply);
}
