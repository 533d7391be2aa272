use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use language::files::Memory;
use language::module::{LoadInputs, LoadOptions, load};
use language::source::Sources;
use language::variables::{
    VariableArgument, VariableInputs, final_value, given_values, text_of_values, values_from_text,
};
use values::{Value, json};

use crate::diagnostics::can_be_shown;

/// A module that declares a variable of each kind of type.
const MODULE: &str = r#"
variable "s" {
  type = string
}
variable "n" {
  type      = number
  sensitive = true
}
variable "b" {
  type     = bool
  nullable = false
  default  = true
}
variable "l" {
  type = list(number)
}
variable "e" {
  type = set(string)
}
variable "m" {
  type = map(list(string))
}
variable "o" {
  type = object({ a = string, b = optional(number, 1), c = optional(map(any), {}) })
}
variable "t" {
  type = tuple([string, bool])
}
variable "a" {
  type = any
}
variable "d" {}
"#;

/// Checks the input as variable values: in files of both syntaxes, in the environment and on the
/// command line. Parsed values must survive being written as a variable file and read again.
///
/// # Panics
/// If that does not hold.
pub fn tfvars(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    reads_back(&text);
    for name in ["terraform.tfvars", "terraform.tfvars.json"] {
        let files = Memory::from_iter([("main.tf", MODULE.as_bytes()), (name, input)]);
        are_taken_or_refused(&files, &VariableInputs::default());
    }
    let names = ["s", "n", "b", "l", "e", "m", "o", "t", "a", "d"];
    let inputs = VariableInputs {
        environment: names.map(|name| (format!("TF_VAR_{name}"), text.to_string())).into(),
        arguments: vec![VariableArgument::Assignment(text.to_string())],
        ..VariableInputs::default()
    };
    are_taken_or_refused(&Memory::from_iter([("main.tf", MODULE)]), &inputs);
}

/// Asserts that the values survive a round trip. Exact types are ignored, because a list is written
/// as a tuple.
fn reads_back(text: &str) {
    let Ok(values) = values_from_text("terraform.tfvars", text) else { return };
    // An infinite number cannot be written.
    let Some(expected) = as_json(&values) else { return };
    let written = match text_of_values(&values) {
        Ok(written) => written,
        Err(error) => panic!("{values:?} cannot be written: {error}"),
    };
    match values_from_text("terraform.tfvars", &written) {
        Ok(again) => assert_eq!(as_json(&again), Some(expected), "{written}"),
        Err(error) => panic!("{written}: {error}"),
    }
}

fn as_json(values: &BTreeMap<Arc<str>, Value>) -> Option<Vec<(Arc<str>, String)>> {
    values.iter().map(|(name, value)| Some((name.clone(), json::encode(value).ok()?))).collect()
}

fn are_taken_or_refused(files: &Memory, inputs: &VariableInputs) {
    let sources = Arc::new(Sources::new());
    let (configuration, errors) = load(
        files,
        Path::new("."),
        sources.clone(),
        LoadOptions::default(),
        &LoadInputs::new(files),
    );
    assert!(errors.is_empty(), "{errors:?}");
    let module = &configuration.root.module;
    let (given_inputs, mut diagnostics) =
        given_values(&module.variables, files, Path::new(""), inputs, &sources);
    let (resolved, resolve_diagnostics) = given_inputs.resolve(&module.variables, &sources);
    diagnostics.extend(resolve_diagnostics);
    diagnostics.extend(resolved.refuse_missing(&module.variables));
    for variable in module.variables.values() {
        match final_value(variable, resolved.values.get(&variable.name), &sources) {
            Ok(value) => {
                let converted = variable.constraint.apply(&value);
                assert!(converted.is_ok(), "var.{}: {value:?}", variable.name);
            }
            Err(refused) => diagnostics.push(*refused),
        }
    }
    can_be_shown(&diagnostics, &sources);
}
