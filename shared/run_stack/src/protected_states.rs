//! Copies the states of `run.asl.json` that lead to a worker, so that the copies lead to its
//! protected twin. The choice is then the execution's position, which no worker can change.
//!
//! A trusted step's response selects the copies through a rule that tests `$.protected`. They are
//! at the end of the file, one on each line.

use crate::functions::FUNCTIONS;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

const PREFIX: &str = "Protected";
const END: &str = "\n  }\n}\n";

/// Returns the definition with its copies up to date.
pub fn generate(definition: &str) -> Result<String, String> {
    let body = definition.strip_suffix(END).ok_or("the definition must end with its states")?;
    let written = body.split(&format!(",\n    \"{PREFIX}")).next().unwrap_or(body);
    let parsed: Value =
        serde_json::from_str(&format!("{written}{END}")).map_err(|error| error.to_string())?;
    let states = parsed["States"].as_object().ok_or("the definition has no states")?;
    let copied = states_leading_to_workers(states);
    let mut generated = written.to_owned();
    for name in &copied {
        let mut state = states[*name].clone();
        state["Comment"] = format!("Generated from {name}.").into();
        if let Some(Value::Array(rules)) = state.get_mut("Choices") {
            rules.retain(|rule| !is_selection(rule));
        }
        let mut text = state.to_string();
        for reference in copied.iter().flat_map(|state| transitions_to(state)) {
            text = text.replace(&reference, &reference.replace(":\"", &format!(":\"{PREFIX}")));
        }
        for worker in workers() {
            text = text.replace(&worker, &worker.replace('{', &format!("{{{PREFIX}")));
        }
        generated += &format!(",\n    \"{PREFIX}{name}\": {text}");
    }
    Ok(generated + END)
}

/// The states from which a worker can be reached without another selection.
fn states_leading_to_workers(states: &Map<String, Value>) -> BTreeSet<&str> {
    let mut leading_states = BTreeSet::new();
    let mut open = workers();
    let texts: Vec<_> = states.iter().map(|(name, state)| (name, state.to_string())).collect();
    while let Some(reference) = open.pop() {
        for (name, _) in texts.iter().filter(|(_, text)| text.contains(&reference)) {
            let mut rules = states[*name]["Choices"].as_array().into_iter().flatten();
            if leading_states.insert(name.as_str()) && !rules.any(is_selection) {
                open.extend(transitions_to(name));
            }
        }
    }
    leading_states
}

fn is_selection(rule: &Value) -> bool {
    rule["Variable"] == "$.protected"
}

/// The fields that lead to a state, in compact JSON.
fn transitions_to(state: &str) -> [String; 2] {
    ["Next", "Default"].map(|field| format!(r#""{field}":"{state}""#))
}

/// The substitutions that name a worker or its long runner.
fn workers() -> Vec<String> {
    FUNCTIONS
        .iter()
        .filter(|function| function.is_worker())
        .flat_map(|worker| [worker.fill("${<Name>Function}"), worker.fill("${<Name>LongRunner}")])
        .collect()
}
