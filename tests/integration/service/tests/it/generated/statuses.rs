//! Generates the reference of the statuses that people see.

use super::assert_is_generated;
use run_model::codes::{NOT_ENABLED, UNTOUCHED};
use run_model::plain_status::{PlainStatus, StatusDetail, StatusLabel};
use run_model::status::Status;
use std::collections::BTreeSet;

const INTRODUCTION: &str = "\
<!-- Generated from shared/run_model/src/plain_status.rs. To update: UPDATE_GENERATED=1 cargo test --workspace --test service_tests -- generated -->

# Statuses of runs

Pages, comments, chat and the CLI show a deployment's run with one of these statuses, and at most one reason: `failed (stale)`. CODE is one of [the codes](api.md#codes).
In a pipe, `plumb runs list` joins their words with underscores. Scripts should read `status` and `code` from the JSON.

| Status | Meaning | Reasons, for example | `status` in JSON |
|---|---|---|---|
";

/// The details that a run with this status can have.
fn details(status: Status) -> Vec<StatusDetail<'static>> {
    let none = StatusDetail::default();
    let awaiting = |awaited| StatusDetail { awaited: Some(awaited), ..none };
    let coded = |code| StatusDetail { code: Some(code), ..none };
    match status {
        Status::Fetched => vec![none, awaiting("ESTATE"), awaiting("stage STAGE")],
        Status::WaitingForApproval => vec![awaiting("an override")],
        Status::NothingToDo => vec![coded(UNTOUCHED), coded(NOT_ENABLED)],
        Status::Failed => vec![awaiting("a successful run of ESTATE")],
        _ => vec![coded("CODE"), StatusDetail { is_drift_check: true, ..none }],
    }
}

#[test]
fn the_generated_reference_has_every_status() {
    let schema = schemars::schema_for!(Status).to_value();
    let mut shown = Vec::new();
    for name in schema["oneOf"].as_array().unwrap().iter().map(|variant| &variant["const"]) {
        let status: Status = serde_json::from_value(name.clone()).unwrap();
        let name = format!("`{}`", name.as_str().unwrap());
        shown.extend(
            details(status)
                .into_iter()
                .map(|detail| (PlainStatus::new(status, detail), name.clone())),
        );
    }
    let undone = PlainStatus::with_code(Status::Applied, None).rolled_back_if(true);
    shown.push((undone, "`applied`, and `rolled_back` is true".to_owned()));
    let mut page = INTRODUCTION.to_owned();
    let mut listed = BTreeSet::<StatusLabel>::new();
    for label in shown.iter().map(|(status, _)| status.label) {
        if !listed.insert(label) {
            continue;
        }
        let mut reasons = BTreeSet::new();
        let mut names = BTreeSet::new();
        for (status, name) in shown.iter().filter(|(status, _)| status.label == label) {
            reasons.extend(status.reason.as_deref());
            names.insert(name.as_str());
        }
        let reasons = Vec::from_iter(reasons).join(", ");
        let names = Vec::from_iter(names).join(", ");
        page += &format!("| {} | {} | {reasons} | {names} |\n", label.text(), label.meaning());
    }
    assert_is_generated("docs/reference/statuses.md", &page);
}
