//! Converts JSON documents and message streams to lines that can be compared.

use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Compact JSON with sorted keys.
fn compact(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let sorted: BTreeSet<&String> = fields.keys().collect();
            let fields = sorted.into_iter().map(|name| {
                format!("{}:{}", Value::String(name.clone()), compact(&fields[name.as_str()]))
            });
            format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
        }
        Value::Array(items) => {
            format!("[{}]", items.iter().map(compact).collect::<Vec<_>>().join(","))
        }
        _ => value.to_string(),
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn all(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn sorted_fields(value: &Value) -> Vec<(&String, &Value)> {
    let mut fields: Vec<_> = value.as_object().into_iter().flatten().collect();
    fields.sort_by_key(|(name, _)| *name);
    fields
}

fn sorted(items: Vec<&Value>) -> Value {
    let mut items: Vec<Value> = items.into_iter().cloned().collect();
    items.sort_by_key(compact);
    Value::Array(items)
}

/// The fields that are not empty.
fn present<const N: usize>(fields: [(&str, Value); N]) -> Map<String, Value> {
    let nothing = [json!(null), json!(false), json!({}), json!([])];
    fields
        .into_iter()
        .filter(|(_, value)| !nothing.contains(value))
        .map(|(name, value)| (name.into(), value))
        .collect()
}

/// Removes the attributes that are null, since every object has the same ones.
fn without_nulls(values: &Value) -> Value {
    match values {
        Value::Object(fields) => fields
            .iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect(),
        other => other.clone(),
    }
}

/// Normalizes a summary, so that it is the same for every program and run. The members of a cycle,
/// for example, have no order.
pub(super) fn usual(summary: &str) -> String {
    let summary = ["Plumbline", "plumb"]
        .iter()
        .find_map(|name| {
            Some(format!("{} by Terraform", summary.strip_suffix(&format!(" by {name}"))?))
        })
        .unwrap_or_else(|| summary.to_owned());
    match summary.strip_prefix("Cycle: ") {
        Some(members) => {
            let mut members: Vec<&str> = members.split(", ").collect();
            members.sort();
            format!("Cycle: {}", members.join(", "))
        }
        None => summary,
    }
}

/// The distinct summaries of the errors and warnings in a message stream, and the changes that it
/// reports.
pub(super) fn parse_messages(stream: &str) -> (BTreeSet<String>, Vec<String>) {
    let mut summaries = BTreeSet::new();
    let mut done = Vec::new();
    for message in stream.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        let kind = text(&message["type"]);
        match kind {
            "diagnostic" => {
                let diagnostic = &message["diagnostic"];
                let summary = usual(text(&diagnostic["summary"]));
                if summary != "Provider development overrides are in effect" {
                    summaries.insert(format!("{}: {summary}", text(&diagnostic["severity"])));
                }
            }
            "apply_complete" | "apply_errored" | "provision_complete" | "provision_errored" => {
                let hook = &message["hook"];
                let operation = hook["action"].as_str().or(hook["provisioner"].as_str());
                let kind = kind.replace('_', " ");
                let line = format!(
                    "{}: {} {}",
                    kind.strip_prefix("apply ").unwrap_or(&kind),
                    operation.unwrap_or_default(),
                    text(&hook["resource"]["addr"])
                );
                if !done.contains(&line) {
                    done.push(line);
                }
            }
            "action_complete" | "action_errored" | "action_progress" => {
                let hook = &message["hook"];
                let trigger = &hook["lifecycle"];
                let words = [
                    &hook["action"]["addr"],
                    &trigger["trigger_event"],
                    &trigger["resource"]["addr"],
                    &hook["message"],
                ];
                let words: Vec<&str> = words.into_iter().filter_map(Value::as_str).collect();
                let line = format!("{}: {}", kind.replace('_', " "), words.join(" "));
                if !done.contains(&line) {
                    done.push(line);
                }
            }
            _ => {}
        }
    }
    (summaries, done)
}

fn actions(change: &Value) -> String {
    all(&change["actions"]).iter().map(text).collect::<Vec<_>>().join(",")
}

fn changed(kind: &str, change: &Value) -> String {
    let detail = &change["change"];
    let before = &detail["before"];
    let after = &detail["after"];
    let mut details = present([
        ("previous", change["previous_address"].clone()),
        ("reason", change["action_reason"].clone()),
        ("unknown", detail["after_unknown"].clone()),
        ("replaces", sorted(all(&detail["replace_paths"]).iter().collect())),
        ("importing", detail["importing"].clone()),
    ]);
    if before == after {
        details.insert("both".into(), without_nulls(after));
    } else {
        for (name, value) in [("before", before), ("after", after)] {
            if !value.is_null() {
                details.insert(name.into(), without_nulls(value));
            }
        }
    }
    details.extend(hidden(detail));
    let deposed = if change["deposed"].is_string() { " deposed" } else { "" };
    let address = text(&change["address"]);
    format!("{kind}{} {address}{deposed} {}", actions(detail), compact(&details.into()))
}

fn hidden(detail: &Value) -> Map<String, Value> {
    let before = detail["before_sensitive"].clone();
    let after = detail["after_sensitive"].clone();
    if before == after {
        present([("both_sensitive", before)])
    } else {
        present([("before_sensitive", before), ("after_sensitive", after)])
    }
}

fn output(name: &str, change: &Value) -> String {
    let mut details = present([
        ("unknown", change["after_unknown"].clone()),
        ("before_sensitive", change["before_sensitive"].clone()),
        ("after_sensitive", change["after_sensitive"].clone()),
    ]);
    if change["before"] == change["after"] {
        details.insert("both".into(), change["after"].clone());
    } else {
        details.insert("before".into(), change["before"].clone());
        details.insert("after".into(), change["after"].clone());
    }
    format!("output {} {name} {}", actions(change), compact(&details.into()))
}

fn checks(results: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for check in all(results) {
        let address = &check["address"];
        let alone = std::slice::from_ref(check);
        let instances = check["instances"].as_array().map_or(alone, Vec::as_slice);
        for instance in instances {
            let problems: Vec<&Value> =
                all(&instance["problems"]).iter().map(|problem| &problem["message"]).collect();
            let shown =
                instance["address"]["to_display"].as_str().unwrap_or(text(&address["to_display"]));
            let mut line =
                format!("check {} {shown} {}", text(&address["kind"]), text(&instance["status"]));
            if !problems.is_empty() {
                line = format!("{line} {}", compact(&json!(problems)));
            }
            lines.push(line);
        }
    }
    lines.sort();
    lines
}

/// The changes of a plan, as lines.
pub(super) fn planned(plan: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, usual) in [("applyable", true), ("complete", true), ("errored", false)] {
        if plan[name] != usual {
            lines.push(format!("{name} {}", plan[name]));
        }
    }
    for (kind, changes) in [("", &plan["resource_changes"]), ("drift ", &plan["resource_drift"])] {
        let mut changes: Vec<&Value> = all(changes).iter().collect();
        changes.sort_by_key(|change| {
            (text(&change["address"]).to_owned(), change["deposed"].is_string())
        });
        // A deposed object that no longer exists needs no action.
        let gone = |change: &&Value| {
            change["deposed"].is_string() && change["change"]["actions"] == json!(["no-op"])
        };
        let changes = changes.into_iter().filter(|change| !gone(change));
        lines.extend(changes.map(|change| changed(kind, change)));
    }
    let outputs = sorted_fields(&plan["output_changes"]);
    lines.extend(outputs.into_iter().map(|(name, change)| output(name, change)));
    let mut invocations: Vec<String> =
        all(&plan["action_invocations"]).iter().map(invoked).collect();
    invocations.sort();
    lines.extend(invocations);
    lines.extend(checks(&plan["checks"]));
    lines
}

fn invoked(action: &Value) -> String {
    let trigger =
        action.get("lifecycle_action_trigger").unwrap_or(&action["invoke_action_trigger"]);
    let arguments = without_nulls(&action["config_values"]);
    format!("invoke {} {} {}", text(&action["address"]), compact(trigger), compact(&arguments))
}

/// The contents of a state, as lines.
pub(super) fn recorded(state: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    module(&state["values"]["root_module"], &mut lines);
    lines.sort_by(|(a, _), (b, _)| a.cmp(b));
    let mut lines: Vec<String> = lines.into_iter().map(|(_, line)| line).collect();
    for (name, output) in sorted_fields(&state["values"]["outputs"]) {
        let hidden = if output["sensitive"] == true { " sensitive" } else { "" };
        lines.push(format!("state output {name}{hidden} {}", compact(&output["value"])));
    }
    lines.extend(checks(&state["checks"]));
    lines
}

/// The resources of a module and those below it, with their addresses.
fn module(within: &Value, lines: &mut Vec<(String, String)>) {
    for resource in all(&within["resources"]) {
        let address = text(&resource["address"]);
        let dependencies = all(&resource["depends_on"]).iter();
        let extra = present([
            ("sensitive", resource["sensitive_values"].clone()),
            ("after", sorted(dependencies.collect())),
        ]);
        let tainted = if resource["tainted"] == true { " tainted" } else { "" };
        let deposed = if resource["deposed_key"].is_string() { " deposed" } else { "" };
        let values = compact(&without_nulls(&resource["values"]));
        let mut line = format!("state {address}{tainted}{deposed} {values}");
        if !extra.is_empty() {
            line = format!("{line} {}", compact(&extra.into()));
        }
        lines.push((address.split(' ').next().unwrap_or_default().into(), line));
    }
    for child in all(&within["child_modules"]) {
        module(child, lines);
    }
}
