//! `plumb adopt`: records an object that an interrupted or conflicting run left untracked.

use super::no_configuration;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::parallelism::Parallelism;
use crate::resolver::Purpose;
use crate::session::Session;
use crate::{plan_file, saved_results, variables};
use backends::RunError;
use engine_model::environment::identifiers::RunId;
use engine_model::plan::options::Variables;
use engine_model::saved_plan::UnverifiedPlan;
use engine_model::source::Source;
use engine_model::state::existing_state::NewEstate;
use engine_transaction::estate::{Adopted, Estate};
use handlers::state_edits::adopt::{self, ObjectRequest};
use language::diagnostics::Diagnostics;
use language::variables::{InputValue, ValueSource, VariableArgument};
use records::Opening;
use std::sync::Arc;
use values::address::{AddressError, ResourceInstance};
use values::remedy::PLUMB;

fn usage() -> String {
    format!(
        "Give the address of a resource instance and, if its create is in doubt, the ID of the object: {PLUMB} adopt ADDRESS [ID]."
    )
}

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(&flags_first(invocation), environment, adopt).await
}

async fn adopt(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let (text, id) = match flags.positional.as_slice() {
        [address] => (address, None),
        [address, id] => (address, Some(id)),
        _ => return Err(UsageError::other("Wrong number of arguments", usage()).into()),
    };
    let address = address(text)?;
    let from = flags.value("from");
    let run = flags.value("run").map(RunId::from_stored);
    if [id.is_some(), from.is_some(), run.is_some()].iter().filter(|is_given| **is_given).count()
        > 1
    {
        let detail = "Give only one of an object ID, -from and -run.";
        return Err(UsageError::other("Conflicting arguments", detail).into());
    }
    let principal = session.principal();
    let adopted = match (id, from) {
        (Some(id), _) => match object(session, flags, &address, id).await? {
            Some(adopted) => adopted,
            None => return Ok(1),
        },
        (None, Some(file)) => {
            let path = session.directory.path.join(file);
            let content = saved_results::read(&path).map_err(|error| *error)?;
            adopt::adopt_file(&estate(session).await?, &address, file, &content, &principal).await?
        }
        (None, None) => {
            adopt::adopt_stray(&estate(session).await?, &address, run.as_ref(), &principal).await?
        }
    };
    let replaced = adopted.replaced.map(|by| {
        format!(" It replaces the record written by run {} of {}.", by.run, by.principal)
    });
    session.reporter.say(&format!(
        "Adopted {address}.{} Recorded in the apply log of run {}.\n",
        replaced.unwrap_or_default(),
        adopted.run
    ));
    Ok(0)
}

/// Adopts the object that the provider finds for `id`. Returns `None` after reporting errors.
async fn object(
    session: &Session,
    flags: &Flags,
    address: &ResourceInstance,
    id: &str,
) -> Result<Option<Adopted>, Failure> {
    if !session.directory.has_configuration() {
        return Err(no_configuration(
            "Adopting an object by ID requires its provider configuration. Run this command in the directory of the root module.",
        ));
    }
    let (source, mut diagnostics) = session.configuration()?;
    let sources = source.configuration.sources.clone();
    let (values, variable_diagnostics) = variable_values(session, flags, &source).await?;
    diagnostics.extend(variable_diagnostics);
    let context = session
        .prepare(Purpose::Change, NewEstate::NotDeclared, Parallelism::Default)
        .await?
        .context;
    let request =
        ObjectRequest { source, variables: values, address: address.clone(), id: id.to_owned() };
    let (adopted, adoption_diagnostics) =
        adopt::adopt_object(&context, request, &session.principal()).await?;
    diagnostics.extend(adoption_diagnostics);
    session.reporter.diagnostics(&diagnostics, &sources);
    Ok(adopted)
}

/// The values of the variables, including those of `-ask` and `-plan`. With these options, a
/// recommended command repeats the values of an apply without showing them.
async fn variable_values(
    session: &Session,
    flags: &Flags,
    source: &Source,
) -> Result<(Variables, Diagnostics), Failure> {
    let module = &source.configuration.root.module;
    let mut planned = Variables::new();
    if let Some(path) = flags.value("plan") {
        let bytes = plan_file::read(path)?;
        let saved = UnverifiedPlan::parse(&bytes).map_err(RunError::from)?;
        for (name, value) in &saved.contents_for_showing().plan.variables {
            if module.variables.get(name).is_some_and(|variable| !variable.ephemeral) {
                let input = InputValue { value: value.clone(), source: ValueSource::CommandLine };
                planned.insert(name.clone(), input);
            }
        }
    }
    let mut arguments = variables::arguments(flags);
    let input = flags.switch("input", session.environment.input());
    for (_, name) in flags.all(&["ask"]) {
        let prefix = format!("{name}=");
        if flags.all(&["var"]).any(|(_, assignment)| assignment.starts_with(&prefix)) {
            continue;
        }
        if !input {
            let detail = format!(
                "Plumbline cannot ask for {name}, because input is disabled. Add -var={name}=VALUE with the value that the apply had."
            );
            return Err(Failure::error("No value for required variable", detail));
        }
        let answer = variables::ask(session, module, name).await?;
        arguments.push(VariableArgument::Assignment(prefix + &answer));
    }
    let is_needed = |name: &Arc<str>| !planned.contains_key(name);
    let (mut values, diagnostics) =
        variables::values_for(session, source, arguments, input, is_needed).await?;
    values.extend(planned);
    Ok((values, diagnostics))
}

/// Moves flags with a value in front of the positional arguments. Error messages recommend
/// commands with the flags after the address, and people type them that way too.
pub(super) fn flags_first(invocation: &Invocation) -> Invocation {
    let mut flags = Vec::new();
    let mut rest = Vec::new();
    let mut arguments = invocation.arguments.iter();
    while let Some(argument) = arguments.next() {
        if argument == "-var" || argument == "-var-file" {
            flags.push(argument);
            flags.extend(arguments.next());
        } else if argument.starts_with('-') && argument.contains('=') {
            flags.push(argument);
        } else {
            rest.push(argument);
        }
    }
    Invocation {
        command: invocation.command.clone(),
        arguments: flags.into_iter().chain(rest).cloned().collect(),
        directory: invocation.directory.clone(),
        estate: invocation.estate.clone(),
        ..Invocation::default()
    }
}

/// Parses the address of a resource instance.
///
/// # Errors
/// If the text is not such an address.
pub(super) fn address(text: &str) -> Result<ResourceInstance, Failure> {
    text.parse().map_err(|error: AddressError| {
        Failure::error("Invalid address", format!("{text}: {}.", error.reason))
    })
}

/// Opens the estate's existing records.
///
/// # Errors
/// If it has none, or the store cannot be opened.
pub(super) async fn estate(session: &Session) -> Result<Estate, Failure> {
    match session.estate(Opening::Existing).await? {
        Some((estate, _)) => Ok(estate),
        None => Err(Failure::error(
            "No records",
            format!(
                "This estate has no records yet. Run this command in a directory where \"{PLUMB} apply\" has been run."
            ),
        )),
    }
}
