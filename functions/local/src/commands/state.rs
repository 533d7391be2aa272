//! `plumb state list`, `plumb state show` and `plumb state pull`.

use super::{record_edit, show, state_history};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::reporter::to_stderr;
use crate::session::Session;
use backends::RunError;
use engine_model::foreign_fields::ForeignFields;
use engine_model::state_file;
use engine_transaction::editing::{identifier, select};
use engine_transaction::estate::foreign::foreign_fields;
use engine_transaction::estate::history::Selection;
use handlers::state::mark_sensitive_by_schema;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::source::Sources;
use std::sync::Arc;
use values::address::ResourceInstance;
use values::remedy::PLUMB;
use views::product::TERRAFORM_VERSION;
use views::{ShownInstance, ShownState, state_json, state_text};

pub(super) async fn list(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, addresses).await
}

async fn addresses(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let Some(estate) = session.shown_estate().await? else {
        return Err(record_edit::no_records());
    };
    let reading = estate.read().await.map_err(RunError::from)?;
    reading.header.ok_or_else(record_edit::no_records)?;
    let state = reading.state;
    let matched_instances: Vec<ResourceInstance> = match flags.positional.as_slice() {
        [] => state.instances.keys().cloned().collect(),
        patterns => {
            let mut matches = Vec::new();
            for text in patterns {
                let target = record_edit::target(text)?;
                matches.extend(select(&state, &target).map_err(RunError::from)?);
            }
            matches
        }
    };
    let id_filter = flags.value("id");
    let has_id = |address: &&ResourceInstance| {
        let instance = state.instances.get(*address);
        let id = instance.and_then(|i| i.current.as_ref()).and_then(identifier);
        id_filter.is_none_or(|wanted_id| id.as_deref() == Some(wanted_id))
    };
    let addresses: Vec<_> = matched_instances.iter().filter(has_id).collect();
    session.reporter.write(|out| state_text::write_list(addresses, out));
    Ok(0)
}

pub(super) async fn show(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, instance).await
}

async fn instance(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let [text] = flags.positional.as_slice() else {
        return Err(Diagnostic::error(
            "Exactly one argument expected",
            format!("Give the address of a resource instance, as shown by \"{PLUMB} state list\"."),
        )
        .into());
    };
    let reading = address_and_state(session, text).await;
    if flags.switch("json", false) {
        return Ok(instance_as_json(session, reading));
    }
    let (address, state, diagnostics) = reading?;
    session.reporter.report(diagnostics);
    let instance = current_instance(&state, &address).ok_or_else(no_instance)?;
    let colour = session.reporter.text.colour;
    session.reporter.write(|out| state_text::write_instance(instance, colour, out));
    Ok(0)
}

/// The address to show, the state to look it up in, and the diagnostics of decoding that state.
type Reading = (ResourceInstance, ShownState, Diagnostics);

async fn address_and_state(session: &Session, text: &str) -> Result<Reading, Failure> {
    let address: ResourceInstance = text.parse().map_err(|error| {
        Diagnostic::error(
            "Error parsing instance address",
            backends::error::sentence(&format!("{error}")),
        )
    })?;
    let (state, diagnostics) = show::read(session).await?.ok_or_else(record_edit::no_records)?;
    Ok((address, state, diagnostics))
}

/// Prints the document of `state show -json`, which includes any errors, and returns the exit code.
fn instance_as_json(session: &Session, reading: Result<Reading, Failure>) -> u8 {
    let (address, state, mut diagnostics) = match reading {
        Ok(reading) => reading,
        Err(failure) => {
            let (errors, sources) = failure.into_diagnostics();
            let empty = ShownState::default();
            session
                .reporter
                .write(|out| state_json::write_instance(&empty, None, &errors, &sources, out));
            return 1;
        }
    };
    let instance = current_instance(&state, &address);
    if instance.is_none() {
        diagnostics.push(no_instance());
    }
    let sources = Sources::new();
    session
        .reporter
        .write(|out| state_json::write_instance(&state, instance, &diagnostics, &sources, out));
    u8::from(diagnostics.has_errors())
}

fn current_instance<'s>(
    state: &'s ShownState,
    address: &ResourceInstance,
) -> Option<&'s ShownInstance> {
    state
        .instances
        .iter()
        .find(|instance| instance.address == *address && instance.current.is_some())
}

fn no_instance() -> Diagnostic {
    Diagnostic::error(
        "No instance found for the given address!",
        format!(
            "This command requires that the address references one specific instance. To view the available instances, use \"{PLUMB} state list\". Please modify the address to reference a specific instance."
        ),
    )
}

pub(super) async fn pull(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, file).await
}

/// Prints the records as a Terraform state file.
async fn file(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(
        0,
        &format!("This command takes no arguments. To save the state, redirect it: {PLUMB} state pull > FILE."),
    )?;
    let Some(estate) = session.shown_estate().await? else {
        return Err(record_edit::no_records());
    };
    let mut foreign = ForeignFields::default();
    let (header, mut state) = match flags.value("at") {
        None => {
            let reading = estate.read().await.map_err(RunError::from)?;
            foreign = foreign_fields(&reading);
            if let Err(error) = reading.refuse_unfinished_edit() {
                to_stderr(&format!("Warning: {error}.\n"));
            }
            for address in estate.vanished(&reading).await.map_err(RunError::from)? {
                to_stderr(&format!(
                    "Warning: this state lacks {address}, whose record has vanished. The history has it: {PLUMB} state pull -at=latest\n"
                ));
            }
            (reading.header, Arc::unwrap_or_clone(reading.state))
        }
        Some(name) => {
            let header = estate.read_header().await.map_err(RunError::from)?;
            let past = estate.past_state(name).await.map_err(RunError::from)?;
            past.require(&Selection::default()).map_err(RunError::from)?;
            state_history::report_caveats(&past);
            (header, past.state)
        }
    };
    if let Some(header) = &header {
        header.fit_to_terraform(&mut state);
    }
    // Pulling is how users rescue a state, so it must work without providers too.
    let marked = match session.directory.locks().and_then(|locks| session.providers(&locks)) {
        Ok(providers) => !mark_sensitive_by_schema(&*providers, &mut state).await.has_errors(),
        Err(_) => false,
    };
    if !marked {
        to_stderr(&format!(
            "Note: sensitive_attributes may be incomplete, because a provider's schema could not be used. Run \"{PLUMB} init\", or \"{PLUMB} show\" for details.\n"
        ));
    }
    let text = state_file::write_whole(&state, &foreign, TERRAFORM_VERSION)
        .map_err(RunError::StateUnwritable)?;
    session.reporter.write(|out| out.write_all(&text));
    Ok(0)
}
