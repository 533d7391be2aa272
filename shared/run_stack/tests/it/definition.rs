//! The state machine's definition: every state is reachable, every path ends with a report, and
//! payloads hold only references.

use crate::template::workers;
use engine_model::environment::identifiers::{PlanId, RunId};
use engine_model::record_format::key::EstateName;
use run_control::dispatch::Request;
use run_control::jobs::JobAnswer;
use run_control::render::RenderInvocation;
use run_control::window::WindowAnswer;
use run_model::artifact::ArtifactReference;
use run_model::reference::JobReference;
use run_model::reference::{
    Answer, EstateReference, Invocation, Mode, Outcome, PlanReference, RunReference,
};
use run_model::runner::StepAnswer;
use run_model::sweep::{SweepAnswer, SweepEnd, SweepReference};
use run_worker::early_plan::PlanInvocation;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The states that end a run, a drift scan, the reply to a comment, a window of events, a
/// comparison of branches, and a webhook.
const REPORTS: [&str; 6] =
    ["Report", "ReportDrift", "Deliver", "CollectEvents", "Reconcile", "StartRuns"];
/// The states in which the response of a trusted step selects the set of workers.
const SELECTIONS: [&str; 3] = ["FetchAnswer", "JobAnswer", "RenderAnswer"];
/// The selectors of a stored message for a repository host.
const DELIVERY_SELECTORS: [&str; 4] = [
    "$.delivery",
    "$.Payload",
    "$.told.host.response.delivery",
    "$.told.host.response.delivery.at",
];
/// The fields that a payload may select: references to a run or a drift scan, outcomes, counts, and
/// the task token.
const SELECTORS: &[&str] = &[
    "$.run",
    "$.run.run",
    "$.run.estate",
    "$.run.mode",
    "$.outcome",
    "$.code",
    "$.error.Error",
    "$.Payload.answer",
    "$$.Task.Token",
    "$.Payload",
    "$.step.Payload",
    "$.step.Payload.code",
    "$.step.Payload.until",
    "$.drift",
    "$.drift.id",
    "$.drift.runs",
    "$.machine",
    "$.window",
    "$.reconcile",
    "$.start_runs",
    "$$.StateMachine.Id",
    "$$.Map.Item.Value",
    "$.Payload.estates",
    "$.Payload.drifted",
    "$.Payload.not_checked",
    "$.told.estates",
    "$.told.drifted",
    "$.told.not_checked",
    "States.JsonToString($.run)",
    "States.StringToJson($.Build.ExportedEnvironmentVariables[0].Value)",
];

/// The states of a standard estate's runs. A test below compares the protected ones with them.
fn states() -> Map<String, Value> {
    let mut states = states_of_both_sets();
    states.retain(|name, _| !name.starts_with("Protected"));
    for name in SELECTIONS {
        let rules = states[name]["Choices"].as_array_mut().unwrap();
        let position = rules.iter().position(|rule| rule["Variable"] == "$.protected").unwrap();
        let rule = rules.remove(position);
        let next = format!("Protected{name}");
        assert_eq!(rule, json!({"Variable": "$.protected", "IsPresent": true, "Next": next}));
    }
    states
}

fn states_of_both_sets() -> Map<String, Value> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../functions/run.asl.json");
    let definition: Value = serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
    assert_eq!(definition["StartAt"], "Begin");
    assert!(definition.get("TimeoutSeconds").is_none(), "it would end a run without a report");
    definition["States"].as_object().unwrap().clone()
}

/// All states, including those inside `Map` states.
fn all_states() -> Map<String, Value> {
    let mut collected = states();
    for state in states().values() {
        let inner = state["ItemProcessor"]["States"].as_object().cloned().unwrap_or_default();
        for (name, state) in inner {
            assert!(collected.insert(name.clone(), state).is_none(), "there are two states {name}");
        }
    }
    collected
}

fn next(state: &Value) -> BTreeSet<String> {
    let branches = ["Choices", "Catch"]
        .into_iter()
        .filter_map(|key| state[key].as_array())
        .flatten()
        .map(|branch| &branch["Next"]);
    branches
        .chain([&state["Next"], &state["Default"]])
        .filter_map(|name| name.as_str().map(str::to_owned))
        .collect()
}

/// The states that are reachable from `from` without passing through any of `without`.
fn reached(states: &Map<String, Value>, from: &str, excluded: &[&str]) -> BTreeSet<String> {
    let mut visited = BTreeSet::new();
    let mut open = vec![from.to_owned()];
    while let Some(name) = open.pop() {
        if excluded.contains(&name.as_str()) || !visited.insert(name.clone()) {
            continue;
        }
        let state = states.get(&name).unwrap_or_else(|| panic!("there is no state {name}"));
        open.extend(next(state));
    }
    visited
}

fn is_end(state: &Value) -> bool {
    matches!(state["Type"].as_str(), Some("Succeed" | "Fail")) || state["End"] == json!(true)
}

fn run(mode: Mode) -> RunReference {
    let artifact = |key: &str| ArtifactReference { key: key.into(), digest: "d".repeat(64) };
    RunReference {
        run: RunId::from_stored("r".repeat(32)),
        estate: EstateReference(EstateName::new(&"e".repeat(100)).unwrap()),
        mode,
        bundle: Some(artifact("bundles/x")),
        plan: Some(PlanReference {
            id: PlanId::from_stored("p".repeat(32)),
            plan_digest: "d".repeat(64),
            artifact: artifact("network/plans/p"),
        }),
        job: Some(JobReference { execution: "x".repeat(80), number: u64::MAX, is_early: true }),
    }
}

#[test]
fn every_state_is_reached_and_every_way_out_leads_through_the_report() {
    let states = states();
    let names: BTreeSet<String> = states.keys().cloned().collect();
    assert_eq!(reached(&states, "Begin", &[]), names);
    // Only the trusted function that has read the board can end an execution without a report.
    let mut states = states;
    states["JobAnswer"]["Choices"]
        .as_array_mut()
        .unwrap()
        .retain(|choice| choice["Next"] != "Done");
    for name in reached(&states, "Begin", &REPORTS) {
        assert!(!is_end(&states[&name]), "{name} ends without a report");
        let onwards = reached(&states, &name, &[]);
        assert!(REPORTS.iter().any(|report| onwards.contains(*report)), "{name} is never reported");
    }
    for name in &names {
        let ends = reached(&states, name, &[]).iter().any(|name| is_end(&states[name]));
        assert!(ends, "{name} never ends");
    }
}

#[test]
fn every_task_says_what_happens_when_it_fails_and_how_long_it_may_take() {
    for (name, state) in states() {
        if state["Type"] != "Task" && state["Type"] != "Map" {
            continue;
        }
        let is_fixed = state["TimeoutSeconds"].is_u64();
        let is_selected = state["TimeoutSecondsPath"].is_string();
        assert!(is_fixed != is_selected || state["Type"] == "Map", "{name}");
        let catches = state["Catch"].as_array().unwrap_or_else(|| panic!("{name}"));
        let last = catches.last().unwrap();
        assert_eq!(last["ErrorEquals"], json!(["States.ALL"]), "{name}");
        assert!(state["Retry"].is_array(), "{name}");
    }
}

/// A path that selects nothing ends an execution without a report. No emulator evaluates this one.
#[test]
fn every_way_to_a_worker_has_its_timeout_from_a_trusted_response() {
    const SOURCES: [&str; 4] = ["BeginJob", "Fetch", "Planned", "Render"];
    let states = states_of_both_sets();
    let mut waiting: Vec<&String> =
        states.keys().filter(|name| states[*name]["TimeoutSecondsPath"].is_string()).collect();
    assert!(!waiting.is_empty());
    let mut seen = BTreeSet::new();
    while let Some(target) = waiting.pop() {
        assert_ne!(target, "Begin", "an execution's input has no timeout");
        for (name, state) in &states {
            for catcher in state["Catch"].as_array().into_iter().flatten() {
                if catcher["Next"] == **target {
                    assert!(keeps_input(catcher), "{name} catches, and goes to {target}");
                    waiting.extend(seen.insert(name).then_some(name));
                }
            }
            let mut rules = state["Choices"].as_array().into_iter().flatten();
            let leads_there = state["Next"] == **target
                || state["Default"] == **target
                || rules.any(|rule| rule["Next"] == **target);
            if !leads_there || SOURCES.contains(&name.as_str()) {
                continue;
            }
            let has_result = state["Type"] == "Task" || state["Type"] == "Pass";
            assert!(!has_result || keeps_input(state), "{name} goes to {target}");
            assert!(state.get("OutputPath").is_none(), "{name} goes to {target}");
            waiting.extend(seen.insert(name).then_some(name));
        }
    }
}

fn keeps_input(state_or_catcher: &Value) -> bool {
    state_or_catcher.get("ResultPath").is_some_and(|path| path != "$")
}

#[test]
fn a_sweep_looks_at_a_few_estates_at_a_time_and_at_all_of_them() {
    let sweep = &states()["LookForDrift"];
    assert_eq!(sweep["ItemProcessor"]["ProcessorConfig"]["Mode"], "DISTRIBUTED");
    assert_eq!(sweep["MaxConcurrencyPath"], "$.concurrency");
    // A failed check of one estate must not stop the checks of the others.
    assert_eq!(sweep["ToleratedFailurePercentage"], 100);
    // The runs' results are discarded, because their size would grow with the number of estates.
    assert!(sweep["ResultPath"].is_null() && sweep.get("ResultPath").is_some());
    let look = &sweep["ItemProcessor"]["States"]["LookAtEstate"];
    assert!(look["TimeoutSeconds"].is_u64());
    // An execution's name can be used only once, so only failures to start it are retried.
    for retrier in look["Retry"].as_array().unwrap() {
        let names = retrier["ErrorEquals"].as_array().unwrap();
        assert!(names.iter().all(|name| name.as_str().unwrap().starts_with("StepFunctions.")));
    }
}

fn strings<'v>(value: &'v Value, pairs: &mut Vec<(&'v str, &'v str)>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                match value.as_str() {
                    Some(text) => pairs.push((name, text)),
                    None => strings(value, pairs),
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                strings(item, pairs);
            }
        }
        _ => {}
    }
}

#[test]
fn payloads_carry_references_alone() {
    for (name, state) in all_states() {
        let mut pairs = Vec::new();
        for part in ["Parameters", "ResultSelector", "ItemSelector", "ItemReader"] {
            strings(&state[part], &mut pairs);
        }
        if let Some(path) = state["TimestampPath"].as_str() {
            pairs.push(("TimestampPath", path));
        }
        for (field, text) in pairs {
            if field.ends_with(".$") || text.starts_with('$') && !text.starts_with("${") {
                let delivers = ["Report", "Reply", "WaitForHost", "Deliver"].contains(&&*name);
                // CodeBuild writes this message, before any code of a repository has run.
                let is_refusal = name.ends_with("BuildRefused") && text == "$.error.Cause";
                let is_known = SELECTORS.contains(&text)
                    || is_refusal
                    || delivers && DELIVERY_SELECTORS.contains(&text);
                assert!(is_known, "{name} hands on {text}");
            }
        }
        // A state's output is a function's whole response, and never the text of an error.
        for path in ["OutputPath", "ResultPath", "InputPath"] {
            let text = state[path].as_str();
            let known_paths = [None, Some("$.Payload"), Some("$.step"), Some("$.told")];
            let delivers = name == "Deliver" && text == Some("$.told.host");
            assert!(known_paths.contains(&text) || delivers, "{name}: {text:?}");
        }
    }
}

#[test]
fn what_is_handed_on_stays_small() {
    let failed = Answer::Failed { run: run(Mode::Deploy), code: "c".repeat(40) };
    assert!(serde_json::to_vec(&failed).unwrap().len() < 2_048);
    let answer = SweepEnd::Failed;
    let most = usize::MAX;
    let swept = SweepAnswer { answer, estates: most, drifted: most, not_checked: most };
    assert!(serde_json::to_vec(&swept).unwrap().len() < 2_048);
}

/// The state that a `Choice` state selects for this response.
fn chosen(state: &Value, answer: &impl serde::Serialize) -> String {
    let answer = serde_json::to_value(answer).unwrap();
    let choices = state["Choices"].as_array().unwrap();
    let matching = choices.iter().find(|choice| {
        if choice["Variable"] == "$.run.mode" {
            return choice["StringEquals"] == answer["run"]["mode"];
        }
        assert!(
            ["$.answer", "$.step.Payload.answer"].contains(&choice["Variable"].as_str().unwrap())
        );
        choice["StringEquals"] == answer["answer"]
    });
    matching.map_or(&state["Default"], |choice| &choice["Next"]).as_str().unwrap().to_owned()
}

#[test]
fn each_answer_leads_on() {
    let states = states();
    let run = || run(Mode::Deploy);
    let code = || "stale".to_owned();
    let success = Answer::Success { run: run() };
    let failed = Answer::Failed { run: run(), code: code() };
    let rejected = Answer::Rejected { run: run(), code: code() };
    let busy = Answer::Busy { run: run(), until: "2026-01-01T00:00:00Z".into() };
    let nothing = Answer::NothingToDo { run: run() };
    let on = Answer::Continue { run: run() };
    for (choice, answer, leads_to) in [
        ("FetchAnswer", &success, "SelectPlan"),
        ("FetchAnswer", &on, "Postponed"),
        ("FetchAnswer", &failed, "Failed"),
        ("PreviewAnswer", &success, "Render"),
        ("PreviewAnswer", &failed, "Render"),
        ("RenderAnswer", &nothing, "NothingToDo"),
        ("RenderAnswer", &rejected, "Rejected"),
        ("RenderAnswer", &failed, "Failed"),
        ("RenderAnswer", &on, "CheckUpstream"),
        ("UpstreamAnswer", &success, "Preview"),
        ("UpstreamAnswer", &failed, "StepFailed"),
        ("PlanAnswer", &success, "Planned"),
        ("PlanAnswer", &on, "Planned"),
        ("PlanAnswer", &nothing, "Planned"),
        ("PlanAnswer", &failed, "Planned"),
        ("CheckAnswer", &nothing, "NothingToDo"),
        ("CheckAnswer", &rejected, "StepRejected"),
        ("CheckAnswer", &failed, "StepFailed"),
        ("ValidateAnswer", &success, "Apply"),
        ("ValidateAnswer", &busy, "WaitToValidate"),
        ("ValidateAnswer", &rejected, "StepRejected"),
        ("ValidateAnswer", &failed, "StepFailed"),
        ("ApplyAnswer", &success, "Applied"),
        ("ApplyAnswer", &on, "Apply"),
        ("ApplyAnswer", &busy, "WaitToApply"),
        ("ApplyAnswer", &rejected, "StepRejected"),
        ("ApplyAnswer", &failed, "StepFailed"),
        // An unexpected response fails the run, so that the execution still reports.
        ("FetchAnswer", &busy, "Unexpected"),
        ("RenderAnswer", &success, "Unexpected"),
        ("CheckAnswer", &success, "Unexpected"),
    ] {
        assert_eq!(chosen(&states[choice], answer), leads_to, "{choice}: {answer:?}");
    }
}

#[test]
fn a_window_of_events_waits_until_its_check_has_started() {
    let choice = &states()["EventsAnswer"];
    let waiting = WindowAnswer::Waiting { until: "2026-01-01T00:00:00Z".into() };
    assert_eq!(chosen(choice, &waiting), "WaitForEvents");
    assert_eq!(chosen(choice, &WindowAnswer::Success), "Done");
}

#[test]
fn a_step_that_moves_to_the_long_runner_continues_as_if_its_function_had_answered() {
    let states = states();
    for step in workers() {
        let choice = format!("{step}Answer");
        let moves = StepAnswer::LongRunner { run: run(Mode::Deploy) };
        let build = &states[&chosen(&states[&choice], &moves)];
        assert_eq!(build["Parameters"]["ProjectName"], format!("${{{step}LongRunner}}"));
        assert_eq!(build["Next"], choice);
        // CodeBuild's default time in the queue, and its longest build.
        assert!(build["TimeoutSeconds"].as_u64().unwrap() > (8 + 36) * 60 * 60);
    }
    let answer = Answer::Continue { run: run(Mode::Deploy) };
    assert_eq!(json!(StepAnswer::Other(answer.clone())), json!(answer));
}

#[test]
fn functions_understand_what_they_are_invoked_with() {
    let states = states();
    for (name, state) in &states {
        let payload = &state["Parameters"]["Payload"];
        let reports = state["Parameters"]["FunctionName"] == "${ReportFunction}";
        if payload.is_null() {
            continue;
        }
        let mut filled = Map::new();
        for (field, value) in payload.as_object().unwrap() {
            let value = match value.as_str() {
                Some("$.run") => serde_json::to_value(run(Mode::Apply)).unwrap(),
                Some("$.drift") => serde_json::to_value(SweepReference {
                    id: RunId::from_stored("s".repeat(32)),
                    runs: "runs/~drift/s".to_owned(),
                })
                .unwrap(),
                Some("$.window") => json!({"id": "w", "estate": "network"}),
                Some("$.reconcile") => json!({"id": "r", "branch": null}),
                Some("$.outcome") => json!("timed_out"),
                Some("$.code") => Value::Null,
                Some("$.told.host.response.delivery") => {
                    json!({"id": "d", "at": "2026-01-01T00:00:00Z"})
                }
                _ => value.clone(),
            };
            filled.insert(field.trim_end_matches(".$").to_owned(), value);
        }
        let filled = Value::Object(filled);
        if reports {
            assert_report_function_understands(name, payload, filled);
        } else if name == "PlanEarly" {
            assert!(serde_json::from_value::<PlanInvocation>(filled).unwrap().early);
        } else {
            serde_json::from_value::<Invocation>(filled).unwrap();
        }
        assert!(!name.is_empty());
    }
    // Every outcome in the definition is a valid `Outcome`.
    for state in states.values() {
        if state["Type"] == "Pass" && state["Next"] == "Report" {
            let outcome = state["Parameters"]["outcome"].clone();
            serde_json::from_value::<Outcome>(outcome).unwrap();
        }
    }
}

/// `filled` is the `payload` of the state `name`, with sample values in place of its selectors.
fn assert_report_function_understands(name: &str, payload: &Value, filled: Value) {
    if filled.get("render").is_some() {
        serde_json::from_value::<RenderInvocation>(filled).unwrap();
    } else if name == "AnnouncePreview" {
        let request = serde_json::from_value(filled).unwrap();
        assert!(matches!(request, Request::Announce(_)), "{name}");
    } else if filled.get("order").is_some() {
        serde_json::from_value::<run_control::order::OrderInvocation>(filled).unwrap();
    } else if name.ends_with("BuildRefused") {
        let request = serde_json::from_value(filled).unwrap();
        assert!(matches!(request, Request::Refusal(_)), "{name}");
    } else if name == "CollectEvents" {
        serde_json::from_value::<run_control::window::WindowInvocation>(filled).unwrap();
    } else if name == "Reconcile" {
        serde_json::from_value::<run_control::order::ReconcileInvocation>(filled).unwrap();
    } else {
        match serde_json::from_value::<Request>(filled).unwrap() {
            Request::Sweep(_) => assert!(payload.get("drift.$").is_some(), "{name}"),
            request => assert!(request.machine().is_some(), "{name} cannot start a timer"),
        }
    }
}

#[test]
fn each_job_leads_to_its_step() {
    let run = || run(Mode::Deploy);
    for (answer, leads_to) in [
        (JobAnswer::Fetch { run: run() }, "Fetch"),
        (JobAnswer::Plan { run: run() }, "SelectPlan"),
        (JobAnswer::Validate { run: run() }, "Validate"),
        (JobAnswer::Apply { run: run() }, "Apply"),
        (JobAnswer::Ended { run: run(), outcome: Outcome::Declined, code: None }, "Report"),
        (JobAnswer::AwaitsApproval { run: run() }, "Done"),
        (JobAnswer::Done, "Done"),
    ] {
        assert_eq!(chosen(&states()["JobAnswer"], &answer), leads_to, "{answer:?}");
    }
}

#[test]
fn a_throttled_apply_waits_for_longer_than_several_others_take() {
    let retrier = &states()["Apply"]["Retry"][0];
    assert_eq!(retrier["ErrorEquals"], json!(["Lambda.TooManyRequestsException"]));
    let [attempts, pause] =
        ["MaxAttempts", "MaxDelaySeconds"].map(|name| retrier[name].as_u64().unwrap());
    assert!(attempts * pause / 2 > 4 * 1_800);
}

#[test]
fn a_function_that_runs_providers_cannot_redirect_its_execution() {
    let states = states();
    for step in workers() {
        for name in [step.to_owned(), format!("{step}OnLongRunner")] {
            assert_eq!(states[&name]["ResultPath"], "$.step", "{name}");
            assert!(states[&name].get("OutputPath").is_none(), "{name}");
        }
    }
    assert_eq!(states["PlanEarly"]["ResultPath"], "$.step");
    assert!(states["PlanEarly"].get("OutputPath").is_none());
    // An early plan, and any failure of it, leads back to the board.
    let after_early_plan = reached(&states, "PlanEarly", &["Planned"]);
    assert_eq!(after_early_plan, ["NoEarlyPlan".to_owned(), "PlanEarly".to_owned()].into());
    let unrendered = reached(&states, "Begin", &["BeginJob", "Planned"]);
    for name in ["Validate", "Apply"] {
        assert!(!unrendered.contains(name), "{name} is reached without the board's admission");
    }
}

#[test]
fn a_protected_run_takes_the_same_steps_and_meets_no_standard_worker() {
    let standard = states();
    let all_states = states_of_both_sets();
    let assert_has_no_worker = |name: &str| {
        let text = all_states[name].to_string();
        assert!(!workers().any(|worker| text.contains(&format!("${{{worker}"))), "{name}");
    };
    for name in &reached(&all_states, "Begin", &SELECTIONS) {
        assert_has_no_worker(name);
    }
    for selection in SELECTIONS {
        for name in reached(&all_states, &format!("Protected{selection}"), &SELECTIONS) {
            assert_has_no_worker(&name);
            let text = all_states[&name].to_string().replace("Protected", "");
            let mut copy: Value = serde_json::from_str(&text).unwrap();
            let mut original = standard[name.trim_start_matches("Protected")].clone();
            copy["Comment"].take();
            original["Comment"].take();
            assert_eq!(copy, original, "{name}");
        }
    }
}
