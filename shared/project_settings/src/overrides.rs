//! Environment variables that override settings in `plumb.toml`.

use crate::ProjectError;
use serde::de::DeserializeOwned;

/// The prefix of overriding variables. Two underscores separate the parts of a key:
/// `PLUMB__STORE__S3__BUCKET` is `store.s3.bucket`.
pub const OVERRIDE_PREFIX: &str = "PLUMB__";

/// The keys whose values are numbers.
const NUMBERS: [&[&str]; 3] = [
    &["transactions", "attempts_without_progress"],
    &["store", "s3", "parallelism"],
    &["artifacts", "s3", "parallelism"],
];

/// The file with the overrides applied. `None` if no variable overrides anything.
pub(crate) fn apply_overrides<'v, File: DeserializeOwned>(
    text: &str,
    variables: impl IntoIterator<Item = (&'v str, &'v str)>,
) -> Result<Option<File>, ProjectError> {
    let mut overrides: Vec<(&str, &str)> =
        variables.into_iter().filter(|(name, _)| name.starts_with(OVERRIDE_PREFIX)).collect();
    if overrides.is_empty() {
        return Ok(None);
    }
    overrides.sort_unstable();
    let mut table = toml::from_str::<toml::Table>(text).map_err(ProjectError::Invalid)?;
    let mut project = None;
    for (variable, value) in overrides {
        let path: Vec<String> =
            variable[OVERRIDE_PREFIX.len()..].split("__").map(str::to_ascii_lowercase).collect();
        let refused = |problem: String| ProjectError::Override {
            variable: variable.to_owned(),
            path: path.join("."),
            problem,
        };
        // Overriding one kind of store removes the table of any other kind.
        if let [store @ ("store" | "artifacts"), kind, ..] =
            path.iter().map(String::as_str).collect::<Vec<_>>()[..]
            && let Some(toml::Value::Table(kinds)) = table.get_mut(store)
        {
            kinds.retain(|other, _| other == kind);
        }
        set(&mut table, &path, parse_value(&path, value)).map_err(&refused)?;
        project = Some(table.clone());
    }
    // Unknown keys are rejected by the same rules as in the file. The error does not say which
    // variable set the key, so the message names `PLUMB__*`.
    let Some(table) = project else { return Ok(None) };
    File::deserialize(table).map(Some).map_err(|error| ProjectError::Override {
        variable: format!("{OVERRIDE_PREFIX}*"),
        path: "a key".into(),
        problem: format!("is invalid: {}", error.message()),
    })
}

/// Parses a value as TOML (`true`, `["a"]`) if possible, and otherwise takes it as a string.
fn parse_value(path: &[String], text: &str) -> toml::Value {
    let document = format!("value = {text}");
    let parsed = toml::from_str::<toml::Table>(&document).ok();
    // Digits stay a string unless the key takes a number, because an account ID may start with a
    // zero.
    let is_number =
        |value: &toml::Value| matches!(value, toml::Value::Integer(_) | toml::Value::Float(_));
    parsed
        .and_then(|mut table| table.remove("value"))
        .filter(|value| NUMBERS.iter().any(|number| path == *number) || !is_number(value))
        .unwrap_or_else(|| toml::Value::String(text.to_owned()))
}

fn set(table: &mut toml::Table, path: &[String], value: toml::Value) -> Result<(), String> {
    let Some((last, parents)) = path.split_last() else { return Err("is not a key".into()) };
    if path.iter().any(String::is_empty) {
        return Err("has an empty part".into());
    }
    let mut at = table;
    for parent in parents {
        let inner = at.entry(parent).or_insert_with(|| toml::Value::Table(toml::Table::new()));
        let toml::Value::Table(inner) = inner else {
            return Err(format!("is under {parent}, which is not a table"));
        };
        at = inner;
    }
    at.insert(last.clone(), value);
    Ok(())
}
