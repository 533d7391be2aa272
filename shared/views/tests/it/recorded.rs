//! Compares output with recordings of Terraform 1.11.4's output for the same plans.

use crate::hooks::{Sink, Time};
use crate::reader::read_plan;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::plan::{ImportKey, Plan};
use serde_json::Value as Json;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use views::plan_json::PlanDocument;
use views::plan_text::TextOptions;
use views::stream::Stream;
use views::{Colour, Import, PlanView};

fn cases() -> Vec<PathBuf> {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/it/cases");
    let mut cases: Vec<_> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    cases.sort();
    cases
}

fn read(case: &Path, file: &str) -> String {
    std::fs::read_to_string(case.join(file)).unwrap()
}

fn json(case: &Path, file: &str) -> Json {
    serde_json::from_str(&read(case, file)).unwrap()
}

/// Removes line breaks from prose, since their positions depend on the product's name.
fn unwrapped(text: &str) -> String {
    let mut out = String::new();
    let mut prose = false;
    let text = text.replace("Plumbline", "Terraform").replace("plumb apply", "terraform apply");
    for line in text.lines() {
        let begins = line.starts_with(|c: char| c.is_alphabetic() || c == '"');
        out.push(if prose && begins { ' ' } else { '\n' });
        out.push_str(line);
        prose = begins;
    }
    out
}

fn view<'a>(plan: &'a Plan, recorded: &Json) -> PlanView<'a> {
    let targeted = recorded["complete"] == false && recorded["errored"] == false;
    let mut view = PlanView { targeted, ..PlanView::new(plan) };
    let changes = recorded["resource_changes"].as_array().into_iter().flatten();
    for (change, recorded) in changes.flat_map(|c| {
        let address = c["address"].as_str();
        let has_address =
            move |r: &&ResourceInstanceChange| Some(r.address.to_string().as_str()) == address;
        plan.changes.resources.iter().find(has_address).map(|r| (r, c))
    }) {
        if let Some(id) = recorded["change"]["importing"]["id"].as_str() {
            let import = Import { key: ImportKey::Id(id.into()), generated_config: None };
            view.imports.insert(change.address.clone(), import);
        }
    }
    view
}

/// Terraform prints the old `output` of `terraform_data.sec`, whose `input` is sensitive. Plumbline
/// hides it.
fn without_leak(recorded: &str) -> String {
    let Some(resource) = recorded.find("terraform_data.sec") else { return recorded.to_owned() };
    let start = resource + recorded[resource..].find("output = {").unwrap();
    let (_, rest) = recorded[start..].split_once('}').unwrap();
    let rest = rest.strip_prefix(" -> (known after apply)").unwrap_or(rest);
    format!("{}output = (sensitive value){rest}", &recorded[..start])
}

/// Fails with the first line that differs.
fn assert_same_lines(case: &Path, got: &str, expected: &str) {
    for (i, (actual, expected)) in got.lines().zip(expected.lines()).enumerate() {
        assert_eq!(actual, expected, "{} line {i}", case.display());
    }
    assert_eq!(got.lines().count(), expected.lines().count(), "{}", case.display());
}

fn text(case: &Path, colour: Colour) -> String {
    let recorded = json(case, "plan.json");
    let plan = read_plan(&recorded, &json(case, "schema.json"));
    let mut out = Vec::new();
    let options = TextOptions { colour, ..TextOptions::default() };
    views::plan_text::write_plan(&view(&plan, &recorded), options, &mut out).unwrap();
    unwrapped(&String::from_utf8(out).unwrap())
}

#[test]
fn text_is_that_of_terraform() {
    for case in cases() {
        let expected = unwrapped(&without_leak(&read(&case, "plan.txt")));
        let actual = text(&case, Colour::Plain);
        assert_same_lines(&case, &actual, &expected);
    }
}

#[test]
fn colours_are_those_of_terraform() {
    for case in cases() {
        let expected = unwrapped(&without_leak(&read(&case, "colour.txt")));
        let actual = text(&case, Colour::Ansi);
        assert_same_lines(&case, &actual, &expected);
    }
}

const FORGOTTEN_IN_PLANNED_VALUES: &str = r#"{"address":"terraform_data.forgotten","mode":"managed","type":"terraform_data","name":"forgotten","provider_name":"terraform.io/builtin/terraform","schema_version":0,"sensitive_values":false},"#;

#[test]
fn json_of_changes_is_that_of_terraform() {
    for case in cases() {
        let recorded = json(&case, "plan.json");
        let plan = read_plan(&recorded, &json(&case, "schema.json"));
        let mut out = Vec::new();
        views::plan_json::write_plan(
            &view(&plan, &recorded),
            &PlanDocument::default(),
            None,
            &mut out,
        )
        .unwrap();
        let got = String::from_utf8(out).unwrap();
        // The recordings are from before Terraform 1.15.6, which leaves out forgotten objects.
        let expected = read(&case, "plan.json").replace(FORGOTTEN_IN_PLANNED_VALUES, "");
        let actual = parts(&got);
        let expected = parts(&expected);
        for key in [
            "format_version",
            "variables",
            "planned_values",
            "resource_drift",
            "resource_changes",
            "output_changes",
            "timestamp",
            "applyable",
            "complete",
            "errored",
        ] {
            assert_eq!(actual.get(key), expected.get(key), "{}: {key}", case.display());
        }
    }
}

#[test]
fn messages_of_a_plan_are_those_of_terraform() {
    for case in cases().into_iter().filter(|c| c.join("stream.jsonl").exists()) {
        let recorded = json(&case, "plan.json");
        let plan = read_plan(&recorded, &json(&case, "schema.json"));
        let sink = Sink::default();
        let stream = Stream::new(sink.shared(), Time::default().clock());
        stream.plan(&view(&plan, &recorded));
        // The recordings are older than the counts of actions.
        let written = sink.text().replace(r#""action_invocation":0,"action_fail":0,"#, "");
        assert_eq!(messages(&written), messages(&read(&case, "stream.jsonl")));
    }
}

/// Messages without timestamps, sorted, because Terraform's order depends on its graph walk.
fn messages(lines: &str) -> Vec<String> {
    let timeless = |line: &str| {
        let (head, rest) = line.split_once(",\"@timestamp\":\"").unwrap();
        let (_, tail) = rest.split_once('"').unwrap();
        format!("{head}{tail}")
    };
    let mut messages: Vec<_> = lines.lines().map(timeless).collect();
    messages.sort();
    messages
}

/// The text of each part of a document, to compare the order of keys and the digits of numbers too.
fn parts(document: &str) -> BTreeMap<String, String> {
    let parts: BTreeMap<String, Box<RawValue>> = serde_json::from_str(document).unwrap();
    let escapes = [("\\u003c", "<"), ("\\u003e", ">"), ("\\u0026", "&")];
    let plain = |text: &str| {
        escapes.iter().fold(text.to_owned(), |text, (escape, c)| text.replace(escape, c))
    };
    parts.into_iter().map(|(key, part)| (key, plain(part.get()))).collect()
}
