//! Collects the values of root variables, and prompts for missing ones.

use crate::failure::Failure;
use crate::flags::Flags;
use crate::prompt;
use crate::session::Session;
use engine_model::plan::options::Variables;
use engine_model::source::Source;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Module;
use language::variables::{ValueSource, VariableArgument, VariableInputs, given_values};
use std::io::{self, IsTerminal};
use std::path::Path;
use std::sync::Arc;

/// `-var` and `-var-file`, in the order of the command line.
pub(crate) fn arguments(flags: &Flags) -> Vec<VariableArgument> {
    flags
        .all(&["var", "var-file"])
        .map(|(name, value)| match name {
            "var" => VariableArgument::Assignment(value.to_owned()),
            _ => VariableArgument::File(value.into()),
        })
        .collect()
}

/// The sources of values: the environment, the estate's `var_files`, and the command line.
///
/// # Errors
/// If `plumb.toml` is unreadable or invalid.
fn inputs(session: &Session, by_hand: Vec<VariableArgument>) -> Result<VariableInputs, Failure> {
    let project = session.project()?;
    let files = project.var_files().to_vec();
    let environment = session.environment.input_variables();
    Ok(VariableInputs { environment, files, arguments: by_hand })
}

/// Collects all values, prompting for missing ones if `input` is set. Returns them with any
/// warnings.
///
/// # Errors
/// If a value is missing or invalid.
pub(crate) async fn values(
    session: &Session,
    source: &Source,
    arguments: Vec<VariableArgument>,
    input: bool,
) -> Result<(Variables, Diagnostics), Failure> {
    values_for(session, source, arguments, input, |_| true).await
}

/// Like [`values`], but only the variables that `is_needed` selects are prompted for or reported as
/// missing.
///
/// # Errors
/// As [`values`].
pub(crate) async fn values_for(
    session: &Session,
    source: &Source,
    arguments: Vec<VariableArgument>,
    input: bool,
    is_needed: impl Fn(&Arc<str>) -> bool,
) -> Result<(Variables, Diagnostics), Failure> {
    let sources = &source.configuration.sources;
    let module = &source.configuration.root.module;
    let inputs = inputs(session, arguments)?;
    let fail = |diagnostics| Failure::Diagnostics(diagnostics, sources.clone());
    let (mut given_values, mut diagnostics) =
        given_values(&module.variables, &*session.directory.files, Path::new(""), &inputs, sources);
    if diagnostics.has_errors() {
        return Err(fail(diagnostics));
    }
    let (mut resolved, mut resolve_diagnostics) = given_values.resolve(&module.variables, sources);
    resolved.missing.retain(&is_needed);
    if input && !resolve_diagnostics.has_errors() && !resolved.missing.is_empty() {
        resolved.missing.sort();
        for name in resolved.missing {
            let answer = ask(session, module, &name).await?;
            given_values.insert_text(name, answer, ValueSource::Prompt);
        }
        (resolved, resolve_diagnostics) = given_values.resolve(&module.variables, sources);
        resolved.missing.retain(&is_needed);
    }
    diagnostics.extend(resolve_diagnostics);
    diagnostics.extend(resolved.refuse_missing(&module.variables));
    if diagnostics.has_errors() {
        Err(fail(diagnostics))
    } else {
        Ok((resolved.values, diagnostics))
    }
}

/// Like [`values`], with the arguments taken from `-var`, `-var-file` and `-input`.
///
/// # Errors
/// As [`values`].
pub(crate) async fn from_flags(
    session: &Session,
    flags: &Flags,
    source: &Source,
) -> Result<(Variables, Diagnostics), Failure> {
    let input = flags.switch("input", session.environment.input());
    values(session, source, arguments(flags), input).await
}

/// Collects the values that were given, without prompting. Missing ones are not an error.
///
/// # Errors
/// If a value is invalid or a variable file cannot be read.
pub(crate) fn given(
    session: &Session,
    source: &Source,
    arguments: Vec<VariableArgument>,
) -> Result<(Variables, Diagnostics), Failure> {
    let sources = &source.configuration.sources;
    let inputs = inputs(session, arguments)?;
    let module = &source.configuration.root.module;
    let (given_values, mut diagnostics) =
        given_values(&module.variables, &*session.directory.files, Path::new(""), &inputs, sources);
    let (resolved, resolve_diagnostics) = given_values.resolve(&module.variables, sources);
    diagnostics.extend(resolve_diagnostics);
    if diagnostics.has_errors() {
        Err(Failure::Diagnostics(diagnostics, sources.clone()))
    } else {
        Ok((resolved.values, diagnostics))
    }
}

/// Prompts for the value of a variable.
///
/// # Errors
/// If input ends, or the user interrupts.
pub(crate) async fn ask(session: &Session, module: &Module, name: &str) -> Result<String, Failure> {
    let variable = module.variables.get(name);
    let description = variable
        .and_then(|variable| variable.description.clone())
        .as_deref()
        .unwrap_or_default()
        .to_owned();
    let stop = &session.stop;
    let title = format!("var.{name}");
    let answer = if variable.is_some_and(|variable| variable.sensitive || variable.ephemeral)
        && io::stdin().is_terminal()
    {
        prompt::ask_secret(stop, session.reporter.messages, title, description).await
    } else {
        prompt::ask(stop, session.reporter.messages, title, description).await
    };
    answer.map_err(|error| {
        let detail = format!(
            "Could not read a value for the root module input variable \"{name}\": {error}. Set it with -var or -var-file."
        );
        Diagnostic::error("No value for required variable", detail).into()
    })
}
