//! `plumb explain`: explains the planned action for one resource instance.

use super::operation::{self, Operation, Planned};
use super::show;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::resolver::Purpose;
use crate::session::Session;
use crate::signals;
use engine_model::saved_plan::SavedPlan;
use engine_model::source;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use values::address::{AddressError, ResourceInstance};
use values::remedy::PLUMB;
use views::Escape;
use views::explanation::{GivenVariables, explain};

/// Flags that control planning, and so cannot be used with a saved plan.
const PLANNING: [&str; 13] = [
    "exclude",
    "exclude-file",
    "target-file",
    "input",
    "refresh",
    "refresh-only",
    "destroy",
    "new-estate",
    "var",
    "var-file",
    "parallelism",
    "replace",
    "target",
];

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, answer).await
}

async fn answer(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let (address, path) = match flags.positional.as_slice() {
        [address] => (address, None),
        [address, path] => (address, Some(path)),
        _ => {
            let detail = format!(
                "Give the address of a resource instance and, optionally, a saved plan: {PLUMB} explain ADDRESS [PLAN]."
            );
            return Err(UsageError::other("Wrong number of arguments", detail).into());
        }
    };
    let address: ResourceInstance = address.parse().map_err(|error: AddressError| {
        UsageError::other(&format!("Invalid address {address:?}"), format!("{}.", error.reason))
    })?;
    if let Some(path) = path {
        if let Some((name, _)) = flags.all(&PLANNING).next() {
            let detail = format!(
                "The -{name} option applies only to a new plan, but {path} is a saved plan. Remove either the option or the file."
            );
            return Err(UsageError::other(
                "Planning options cannot be used with a saved plan",
                detail,
            )
            .into());
        }
        let plan = show::saved_plan(path)?;
        let saved = plan.contents_for_showing();
        let (source, _) = source::from_bundle(&saved.bundle);
        return write(
            session,
            flags,
            &source.configuration,
            saved,
            &GivenVariables::new(),
            &address,
        );
    }
    let mut operation = Operation::parse(session, flags)?;
    operation.shown = false;
    operation.input &= !flags.switch("json", false);
    signals::listen(session.stop.clone(), session.reporter.clone(), signals::CHANGES);
    let planned = operation::plan(session, &operation, Purpose::Preview).await?;
    let Planned { outcome, configuration, given, .. } = planned;
    if outcome.diagnostics.has_errors() {
        return Ok(1);
    }
    write(session, flags, &configuration, &outcome.saved, &given, &address)
}

fn write(
    session: &Session,
    flags: &Flags,
    configuration: &Configuration,
    plan: &SavedPlan,
    given_variables: &GivenVariables,
    address: &ResourceInstance,
) -> Result<u8, Failure> {
    let explanation =
        explain(configuration, plan, given_variables, address).map_err(|unexplained| {
            Diagnostic::error("No such resource instance", unexplained.to_string())
        })?;
    let colour = session.reporter.text.colour;
    session.reporter.write(|out| {
        if flags.switch("json", false) {
            writeln!(out, "{}", explanation.to_json().to_text(Escape::Html))
        } else {
            explanation.write_text(colour, out)
        }
    });
    Ok(0)
}
