//! Expands the parts of `deployment.toml` that stand for several estates.
//!
//! A pattern only matches estates that this file names. If it matched those of a commit's
//! `plumb.toml`, anyone who can push could add an estate that gets the pattern's credentials.

use super::DeploymentError;
use super::principals::EVERY_ESTATE;
use project_settings::{PLACEHOLDER, check_environment};
use std::collections::BTreeMap;
use toml::{Table, Value};
use values::wildcard::matches;

const DEFAULTS: &str = "estate_defaults";
const ENVIRONMENTS: &str = "environments";
const ESTATES: &str = "estates";

/// Rewrites the file so that it has one complete table for each estate, and lists estates by name.
/// What does not fit the schema is left for the deserializer to report.
pub(super) fn expand(file: &mut Table) -> Result<(), DeploymentError> {
    let defaults = file.remove(DEFAULTS);
    let mut none = Table::new();
    let estates = file.get_mut(ESTATES).and_then(Value::as_table_mut).unwrap_or(&mut none);
    let environments = expand_environments(estates)?;
    if let Some(defaults) = defaults {
        add_defaults(estates, defaults, &environments)
            .map_err(|problem| DeploymentError::Entry { table: DEFAULTS.to_owned(), problem })?;
    }
    let names: Vec<String> = estates.keys().cloned().collect();
    if let Some(Value::Table(principals)) = file.get_mut("principals") {
        for (_, principal) in principals.iter_mut() {
            expand_list(principal, &names, |pattern| pattern != EVERY_ESTATE);
        }
    }
    if let Some(Value::Array(stages)) = file.get_mut("stages") {
        stages.iter_mut().try_for_each(|stage| expand_stage(stage, &names))?;
    }
    Ok(())
}

fn expand_stage(stage: &mut Value, names: &[String]) -> Result<(), DeploymentError> {
    let Some(Value::Array(written)) = stage.get(ESTATES) else { return Ok(()) };
    if written.is_empty() {
        let name = stage.get("name").and_then(Value::as_str).unwrap_or_default();
        let problem =
            format!("in the stage {name:?}, `estates` is empty; list some, or remove the stage");
        return Err(DeploymentError::Entry { table: "stages".to_owned(), problem });
    }
    expand_list(stage, names, |_| true);
    Ok(())
}

/// Replaces each estate table with `{env}` in its name by one table for each of its `environments`.
/// Returns each new estate's environment.
fn expand_environments(estates: &mut Table) -> Result<BTreeMap<String, String>, DeploymentError> {
    let patterns: Vec<String> =
        estates.keys().filter(|name| name.contains(PLACEHOLDER)).cloned().collect();
    let mut expanded = Table::new();
    let mut by_estate = BTreeMap::new();
    for pattern in patterns {
        let wrong =
            |problem| DeploymentError::Entry { table: format!("estates.{pattern:?}"), problem };
        let Some(mut entry) = estates.remove(&pattern) else { continue };
        let listed = entry.as_table_mut().and_then(|table| table.remove(ENVIRONMENTS));
        let environments = strings(listed).ok_or_else(|| {
            wrong(format!(
                "list the environments, as in {ENVIRONMENTS} = [\"staging\", \"production\"]; they are not taken from the repository, because a commit could then add an estate with these credentials"
            ))
        })?;
        for environment in environments {
            check_environment(&environment).map_err(wrong)?;
            let name = pattern.replace(PLACEHOLDER, &environment);
            let mut estate_table = entry.clone();
            if let Some(exact) = estates.remove(&name) {
                merge_estate(&mut estate_table, exact);
            }
            substitute(&mut estate_table, &environment);
            if expanded.insert(name.clone(), estate_table).is_some() {
                return Err(wrong(format!(
                    "the estate {name:?} is defined twice; remove {environment:?} from one list of `{ENVIRONMENTS}`"
                )));
            }
            by_estate.insert(name, environment);
        }
    }
    estates.extend(expanded);
    Ok(by_estate)
}

/// Gives each estate the settings of the `[[estate_defaults]]` that match it. An estate's own
/// settings override the defaults, and later defaults override earlier ones.
fn add_defaults(
    estates: &mut Table,
    defaults: Value,
    environments: &BTreeMap<String, String>,
) -> Result<(), String> {
    let Value::Array(defaults) = defaults else {
        return Err(format!("it must be a list of tables; write [[{DEFAULTS}]]"));
    };
    for mut settings in defaults.into_iter().rev() {
        let listed = settings.as_table_mut().and_then(|table| table.remove(ESTATES));
        let patterns = strings(listed)
            .ok_or("list the estates that it applies to, as in estates = [\"*-production\"]")?;
        let is_unused = |pattern: &&String| !estates.keys().any(|name| matches(pattern, name));
        if let Some(pattern) = patterns.iter().find(is_unused) {
            return Err(format!(
                "{pattern:?} matches no estate of this file; correct it, or add the estate under [estates]"
            ));
        }
        for (name, own_settings) in estates.iter_mut() {
            if patterns.iter().any(|pattern| matches(pattern, name)) {
                let merged = |environment: &str| {
                    let mut combined = settings.clone();
                    substitute(&mut combined, environment);
                    merge_estate(&mut combined, own_settings.clone());
                    combined
                };
                let environment = environments.get(name);
                if environment.is_none() && merged(PLACEHOLDER) != merged("") {
                    return Err(format!(
                        "it gives {name:?} a value with {PLACEHOLDER}, but that estate has no environment; narrow `{ESTATES}`, or set the value in the estate's table"
                    ));
                }
                *own_settings = merged(environment.map_or(PLACEHOLDER, String::as_str));
            }
        }
    }
    Ok(())
}

/// Replaces each pattern in a table's `estates` by the names that it matches, if there are any.
fn expand_list(table: &mut Value, names: &[String], is_pattern: impl Fn(&str) -> bool) {
    let Some(Value::Array(list)) = table.get_mut(ESTATES) else { return };
    let expanded = list.drain(..).flat_map(|item| {
        let pattern =
            item.as_str().filter(|text| is_pattern(text) && !names.iter().any(|name| name == text));
        let matching: Vec<Value> = names
            .iter()
            .filter(|name| pattern.is_some_and(|pattern| matches(pattern, name)))
            .cloned()
            .map(Value::String)
            .collect();
        if matching.is_empty() { vec![item] } else { matching }
    });
    *list = expanded.collect::<Vec<_>>();
}

/// Overrides an estate's settings. Maps are merged by name. Every other value is replaced whole, so
/// that a secret never gets the `key` of another.
fn merge_estate(base: &mut Value, other: Value) {
    merge(base, other, &|key| match key {
        "plan" | "apply" | "modules" | "profiles" => 2,
        "variables" | "environment" | "backend_config" | "durations" | "approvals" => 1,
        _ => 0,
    });
}

/// Merges two tables. `levels` says how many levels of tables are merged under each key.
fn merge(base: &mut Value, other: Value, levels: &dyn Fn(&str) -> usize) {
    match (base, other) {
        (Value::Table(base), Value::Table(other)) => {
            for (key, value) in other {
                match (base.get_mut(&key), levels(&key).checked_sub(1)) {
                    (Some(old), Some(deeper)) => merge(old, value, &|_| deeper),
                    _ => {
                        base.insert(key, value);
                    }
                }
            }
        }
        (base, other) => *base = other,
    }
}

fn substitute(value: &mut Value, environment: &str) {
    match value {
        Value::String(text) => *text = text.replace(PLACEHOLDER, environment),
        Value::Array(items) => {
            for item in items {
                substitute(item, environment);
            }
        }
        Value::Table(table) => {
            for (_, item) in table {
                substitute(item, environment);
            }
        }
        _ => {}
    }
}

/// A list of at least one string.
fn strings(value: Option<Value>) -> Option<Vec<String>> {
    value?.try_into::<Vec<String>>().ok().filter(|list| !list.is_empty())
}
