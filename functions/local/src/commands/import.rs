//! `plumb import`: records an existing object in the state.

use super::no_configuration;
use super::record_edit::{self, Editable};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::parallelism::Parallelism;
use crate::reporter::Reporter;
use crate::resolver::Purpose;
use crate::session::Session;
use crate::variables;
use backends::resolver::Occasion;
use engine_model::environment::hooks::{Hook, HookAction, HookObject};
use engine_model::plan::ImportKey;
use engine_model::state::existing_state::NewEstate;
use handlers::state_edits::adopt::ObjectRequest;
use language::module::Configuration;
use std::sync::Arc;
use values::Value;
use values::address::{ModulePath, ResourceInstance, ResourceMode};
use values::remedy::PLUMB;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, import).await
}

async fn import(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let [text, id] = flags.positional.as_slice() else {
        let detail = format!(
            "Give the address of a resource instance and the ID of the existing object: {PLUMB} import ADDRESS ID."
        );
        return Err(UsageError::other("The import command expects two arguments.", detail).into());
    };
    let address = super::adopt::address(text)?;
    check_mode(&address)?;
    if !session.directory.has_configuration() {
        return Err(no_configuration(
            "Importing requires a configuration. Write a resource block for the object first.",
        ));
    }
    let (source, mut diagnostics) = session.configuration()?;
    let sources = source.configuration.sources.clone();
    check_declared(&source.configuration, &address)?;
    let (values, variable_diagnostics) = variables::from_flags(session, flags, &source).await?;
    diagnostics.extend(variable_diagnostics);
    if flags.value("backup").is_some()
        && let Some(recorded) = Editable::find(session).await?
    {
        recorded.back_up(session, flags).await?;
    }
    let mut context = session
        .prepare(Purpose::Change, NewEstate::NotDeclared, Parallelism::Default)
        .await?
        .context;
    context.environment.hooks = vec![Arc::new(Importing(session.reporter.clone()))];
    let request = ObjectRequest { source, variables: values, address, id: id.clone() };
    let (imported, import_diagnostics) =
        handlers::state_edits::import::import(&context, request, session.principal()).await?;
    diagnostics.extend(import_diagnostics);
    session.reporter.diagnostics(&diagnostics, &sources);
    let Some(imported) = imported else { return Ok(1) };
    session.register(&session.workspace, Occasion::Change).await?;
    if !record_edit::report(session, imported).1 {
        return Ok(1);
    }
    session.reporter.print(
        "\nImport successful!\n\nThe resources that were imported are shown above. These resources are now in\nyour state and will henceforth be managed by Plumbline.\n\n",
    );
    Ok(0)
}

fn check_mode(address: &ResourceInstance) -> Result<(), Failure> {
    let kind = match address.resource.mode {
        ResourceMode::Managed => return Ok(()),
        ResourceMode::Data => "a data resource",
        ResourceMode::Ephemeral => "an ephemeral resource",
        ResourceMode::List => "a list resource",
    };
    let detail =
        format!("A managed resource address is required. Importing into {kind} is not allowed.");
    Err(Failure::error("Invalid target resource address", detail))
}

/// Checks that the configuration declares the resource. Otherwise a typo would import an object
/// that the next plan destroys.
fn check_declared(
    configuration: &Configuration,
    address: &ResourceInstance,
) -> Result<(), Failure> {
    let module = address.module.path();
    if !configuration.modules().any(|node| node.path == module) {
        let detail = format!(
            "{} is not defined in the configuration. Please add configuration for this module before importing into it.",
            address.module
        );
        return Err(Failure::error("Import to non-existent module", detail));
    }
    if configuration.resource(&address.config()).is_some() {
        return Ok(());
    }
    let module_name = if module == ModulePath::root() {
        "the root module".to_owned()
    } else {
        address.module.to_string()
    };
    let ty = &address.resource.ty;
    let name = &address.resource.name;
    let detail = format!(
        "Before importing this resource, please create its configuration in {module_name}. For example:\n\nresource {ty:?} {name:?} {{\n  # (resource arguments)\n}}"
    );
    let summary =
        format!("resource address {:?} does not exist in the configuration.", address.to_string());
    Err(Failure::error(summary, detail))
}

/// Prints the progress of an import.
struct Importing(Arc<Reporter>);

impl Hook for Importing {
    fn pre_import(&self, address: &ResourceInstance, key: &ImportKey) -> HookAction {
        self.0.print(&format!("{address}: Importing from ID {key}...\n"));
        HookAction::Continue
    }

    fn pre_refresh(&self, object: &HookObject<'_>, before: &Value) -> HookAction {
        let address = object.address;
        self.0.print(&format!(
            "{address}: Import prepared!\n  Prepared {} for import\n",
            address.resource.ty
        ));
        self.0.hook().pre_refresh(object, before)
    }
}
