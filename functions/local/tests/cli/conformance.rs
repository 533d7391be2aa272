//! The cases in `tests/data/conformance`: validation errors and test results must match
//! Terraform's.

use crate::scene::Scene;
use serde_json::Value;
use std::path::Path;

fn cases(file: &str) -> Vec<Value> {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/data/conformance").join(file);
    let text = std::fs::read_to_string(path).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn scene(case: &Value) -> Scene {
    let files = case["files"].as_object().unwrap();
    let files: Vec<(&str, &str)> =
        files.iter().map(|(name, text)| (&**name, text.as_str().unwrap())).collect();
    Scene::new(&files)
}

#[test]
fn files_are_valid_or_refused_as_terraform_does() {
    let mut wrong = String::new();
    for case in cases("files.jsonl") {
        // In these cases Terraform reports several errors for one mistake, and Plumbline only one.
        let fewer = case["differs"] == "one error for one mistake";
        if case["differs"].is_string() && !fewer {
            continue;
        }
        let scene = scene(&case);
        if case["files"].as_object().unwrap().len() > 1 {
            scene.run(&["get"]);
        }
        let report = scene.run(&["validate", "-json"]).json();
        let mut diagnostics: Vec<String> = report["diagnostics"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|diagnostic| diagnostic["severity"] == "error")
            .map(|diagnostic| diagnostic["summary"].as_str().unwrap().to_owned())
            .collect();
        let mut expected: Vec<String> = serde_json::from_value(case["errors"].clone()).unwrap();
        // Terraform reports errors of independent blocks in any order.
        if case["ordered"] != true {
            diagnostics.sort();
            expected.sort();
        }
        let agree = if fewer {
            !diagnostics.is_empty() && diagnostics.iter().all(|summary| expected.contains(summary))
        } else {
            diagnostics == expected
        };
        if !agree {
            let name = &case["name"];
            wrong.push_str(&format!("{name}\n  {expected:?}\n  {diagnostics:?}\n"));
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// Summarizes a JSON stream: the status of each run, then its diagnostics in sorted order.
fn summarize(messages: &[Value]) -> Vec<String> {
    let mut lines = Vec::new();
    let mut diagnostics = Vec::new();
    for message in messages {
        let kind = message["type"].as_str().unwrap();
        let location_fields = [&message["@testfile"], &message["@testrun"]];
        let location_parts: Vec<&str> =
            location_fields.iter().filter_map(|part| part.as_str()).collect();
        let location = location_parts.join(" ");
        let text = message["@message"].as_str().unwrap();
        if kind == "diagnostic" {
            diagnostics.push(format!("{location}: {text}"));
            continue;
        }
        diagnostics.sort();
        lines.append(&mut diagnostics);
        match kind {
            "test_run" | "test_file" if message[kind]["progress"] == "complete" => {
                lines.push(format!("{location} {}", message[kind]["status"].as_str().unwrap()));
            }
            "test_summary" => lines.push(text.to_owned()),
            _ => {}
        }
    }
    diagnostics.sort();
    lines.append(&mut diagnostics);
    lines
}

#[test]
fn tests_come_to_what_they_come_to_in_terraform() {
    let mut wrong = String::new();
    for case in cases("tests.jsonl") {
        if case["differs"].is_string() {
            continue;
        }
        let scene = scene(&case);
        scene.run(&["get"]);
        let case_arguments: Vec<String> =
            serde_json::from_value(case["arguments"].clone()).unwrap_or_default();
        let mut arguments = vec!["test", "-json"];
        arguments.extend(case_arguments.iter().map(String::as_str));
        let actual = summarize(&scene.run(&arguments).messages());
        let expected: Vec<String> = serde_json::from_value(case["told"].clone()).unwrap();
        if actual != expected {
            let name = &case["name"];
            wrong.push_str(&format!("{name}\n  {expected:#?}\n  {actual:#?}\n"));
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}
