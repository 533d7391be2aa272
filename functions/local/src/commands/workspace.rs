//! `plumb workspace list`, `show`, `new`, `select` and `delete`.

use super::workspace_state::{self, NOT_DELETED};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::project::invalid_workspace;
use crate::reporter::to_stderr;
use crate::session::Session;
use backends::RunError;
use backends::resolver::{Claim, Occasion, OpenedEstate};
use backends::root_folder::RootFolder;
use engine_model::state::State;
use engine_model::state::existing_state::{DEFAULT_WORKSPACE, ExistingFiles, WORKSPACES_BESIDE};
use engine_transaction::estate::{Estate, EstateError, EstateReading, PushRules};
use handlers::state_edits::edit::Editor;
use handlers::state_edits::push;
use language::diagnostics::{Diagnostic, Diagnostics};
use project_settings::workspace::WorkspaceName;
use records::Opening;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use values::address::ResourceMode;
use values::remedy::PLUMB;
use views::workspaces;

/// Terraform's note about `TF_WORKSPACE`. In JSON it is a warning's summary, unchanged.
const OVERRIDDEN: &str =
    "\n\nThe active workspace is being overridden using the TF_WORKSPACE environment\nvariable.\n";

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    let command = invocation.command.last().map(String::as_str).unwrap_or_default();
    let work = async |session: &Session, flags: &Flags| match command {
        "list" => list(session, flags).await,
        "new" => new(session, flags).await,
        "select" => select(session, flags).await,
        "delete" => delete(session, flags).await,
        _ => show(session, flags),
    };
    super::run_in_session(invocation, environment, work).await
}

fn show(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "This command takes no arguments.")?;
    session.reporter.print(&format!("{}\n", session.workspace));
    Ok(0)
}

async fn list(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    if flags.switch("json", false) {
        return Ok(list_as_json(session, listed(session, flags).await));
    }
    let mut text = String::new();
    for name in listed(session, flags).await? {
        let mark = if name == session.workspace.as_str() { '*' } else { ' ' };
        text.push_str(&format!("{mark} {name}\n"));
    }
    text.push('\n');
    if session.workspace_is_overridden {
        text.push_str(OVERRIDDEN);
        text.push('\n');
    }
    session.reporter.print(&text);
    Ok(0)
}

/// The names that `workspace list` prints. As in Terraform, the default workspace is first.
async fn listed(session: &Session, flags: &Flags) -> Result<Vec<String>, Failure> {
    flags.at_most(0, "This command takes no arguments.")?;
    let mut names: Vec<String> = existing(session).await?.into_iter().collect();
    names.sort_by_key(|name| name != DEFAULT_WORKSPACE);
    Ok(names)
}

/// Prints the document of `workspace list -json`, which includes any errors, and returns the exit
/// code.
fn list_as_json(session: &Session, listing: Result<Vec<String>, Failure>) -> u8 {
    let code = u8::from(listing.is_err());
    let (names, (diagnostics, sources)) = match listing {
        Ok(names) => {
            let mut warnings = Diagnostics::new();
            if session.workspace_is_overridden {
                warnings.push(Diagnostic::warning(OVERRIDDEN, ""));
            }
            (names, (warnings, Arc::default()))
        }
        Err(failure) => (Vec::new(), failure.into_diagnostics()),
    };
    let current = session.workspace.as_str();
    session
        .reporter
        .write(|out| workspaces::write_json(&names, current, &diagnostics, &sources, out));
    code
}

/// Refuses to manage workspaces through an estate that has only one. The others belong to other
/// estates.
fn refuse_defined(session: &Session) -> Result<(), Failure> {
    let Ok(project) = session.default_project() else { return Ok(()) };
    let Some(defined) = project.table().workspace else { return Ok(()) };
    let detail = format!(
        "plumb.toml gives the estate {} the workspace {defined:?}. To work in another workspace, define an estate for it there, and select that with -estate=NAME.",
        project.estate.name
    );
    Err(Failure::error("The workspace is set in plumb.toml", detail))
}

async fn new(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let workspace = named(flags)?;
    refuse_defined(session)?;
    if session.workspace_is_overridden && workspace != session.workspace {
        return Err(Failure::error(
            "The workspace is overridden",
            "The workspace is currently overridden using the TF_WORKSPACE environment variable. You cannot create a new workspace when using this setting. To create a new workspace, either unset this environment variable or update it to match the workspace name you are trying to create, and then run this command again.",
        ));
    }
    if existing(session).await?.contains(workspace.as_str()) {
        let detail = format!(
            "Select it with \"{PLUMB} workspace select {workspace}\". If it has a Terraform state, then run \"{PLUMB} migrate\"."
        );
        return Err(Failure::error(format!("Workspace {workspace:?} already exists"), detail));
    }
    if flags.value("state").is_some() {
        session.require_store(&session.locate(&workspace).await?).await?;
    }
    create(session, &workspace).await?;
    if let Some(name) = flags.value("state") {
        let file = std::fs::read(session.directory.path.join(name)).map_err(|error| {
            Failure::error("Failed to open the given state file", format!("{name}: {error}."))
        })?;
        let (estate, contract) = created(session, &workspace).await?;
        let editor = Editor {
            estate: &estate,
            contract: contract.as_ref(),
            terms: session.project()?.project.terms(),
            principal: session.principal(),
        };
        let pushed = push::push(&editor, name, &file, PushRules::Checked).await?;
        session.reporter.report(pushed.warnings);
        session.register(&workspace, Occasion::Migration).await?;
    }
    Ok(0)
}

/// Adds a workspace to the list that the default workspace keeps, and switches to it.
async fn create(session: &Session, workspace: &WorkspaceName) -> Result<(), Failure> {
    // Fail early if the workspace cannot form a valid estate name.
    session.default_project()?.in_workspace(workspace)?;
    let (estate, _) = created(session, &WorkspaceName::default()).await?;
    estate.note_workspace(workspace.as_str()).await.map_err(RunError::from)?;
    session.directory.select_workspace(workspace.as_str())?;
    session.reporter.say(&format!(
        "Created and switched to workspace {workspace:?}!\n\nYou're now on a new, empty workspace. Workspaces isolate their state,\nso if you run \"{PLUMB} plan\" Plumbline will not see any existing state\nfor this configuration.\n"
    ));
    Ok(())
}

async fn select(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let workspace = named(flags)?;
    if session.workspace_is_overridden {
        return Err(Failure::error(
            "The workspace is overridden",
            "The selected workspace is currently overridden using the TF_WORKSPACE environment variable. To select a new workspace, either update this environment variable or unset it and then run this command again.",
        ));
    }
    if workspace == session.workspace {
        return Ok(0);
    }
    let is_defined = session
        .default_project()
        .is_ok_and(|project| project.table().workspace.as_ref() == Some(&workspace));
    if !is_defined {
        refuse_defined(session)?;
    }
    if !is_defined && !existing(session).await?.contains(workspace.as_str()) {
        if flags.switch("or-create", false) {
            create(session, &workspace).await?;
            return Ok(0);
        }
        return Err(unknown(&workspace));
    }
    session.directory.select_workspace(workspace.as_str())?;
    session.reporter.print(&format!("Switched to workspace {workspace:?}.\n"));
    Ok(0)
}

async fn delete(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let workspace = named(flags)?;
    refuse_defined(session)?;
    // With a changed backend, this would delete the workspace of another state.
    session.resolve().await?;
    if workspace.is_default() {
        let detail = format!(
            "The default workspace always exists. To destroy its resources, run \"{PLUMB} destroy\"."
        );
        return Err(Failure::error("The default workspace cannot be deleted", detail));
    }
    if !existing(session).await?.contains(workspace.as_str()) {
        return Err(unknown(&workspace));
    }
    if workspace == session.workspace {
        return Err(Failure::error(
            format!("Workspace {workspace:?} is your active workspace."),
            "You cannot delete the currently active workspace. Please switch to another workspace and try again.",
        ));
    }
    let resolution = session.locate(&workspace).await?;
    session.require_owner(&resolution, Claim::BySettings).await?;
    let beside = state_folder(session)?.join(workspace.as_str());
    if RootFolder(&*session.directory.files).exists(&beside.to_string_lossy()).unwrap_or(true) {
        let detail = format!(
            "The workspace has a Terraform state in {}, which Plumbline does not delete. If you no longer need that state, remove it and run this command again.",
            beside.display()
        );
        return Err(Failure::error(format!("Workspace {workspace:?} has a state file"), detail));
    }
    let force = flags.switch("force", false);
    let delete_state = async |estate: Option<&Estate>| {
        let deleted = if force {
            workspace_state::delete_or_leave(session, &resolution, estate).await
        } else {
            workspace_state::delete(session, &resolution, estate).await
        };
        // An empty folder would be listed as a workspace. One that is absent or has files stays so.
        let _ = std::fs::remove_dir(session.directory.path.join(&beside));
        deleted
    };
    let Some((estate, _)) = session.workspace_estate(&workspace, Opening::Existing).await? else {
        delete_state(None).await?;
        session.reporter.print(&format!("Deleted workspace {workspace:?}!\n"));
        return Ok(0);
    };
    let managed = match estate.read().await {
        Ok(reading) => {
            let managed = objects(&reading.state, true).next().is_some()
                || reading.unsettled().next().is_some();
            if managed && !force {
                return Err(not_empty(&workspace, &reading));
            }
            if !force {
                estate.refuse_vanished(&reading).await.map_err(RunError::from)?;
            }
            managed
        }
        // A sealed estate means that a deletion was interrupted, so resume it. An unreadable one is
        // deleted only with `-force`.
        Err(EstateError::Sealed { .. }) => false,
        Err(_) if force => true,
        Err(error) => return Err(RunError::from(error).into()),
    };
    // Delete Terraform's state first. Without the records, it would become the current state.
    delete_state(Some(&estate)).await?;
    estate.remove().await.map_err(|error| Failure::from_error(NOT_DELETED, &error))?;
    let default = session.workspace_estate(&WorkspaceName::default(), Opening::Existing).await?;
    if let Some((estate, _)) = default {
        estate.forget_workspace(workspace.as_str()).await.map_err(RunError::from)?;
    }
    session.reporter.print(&format!("Deleted workspace {workspace:?}!\n"));
    if managed {
        session.reporter.print(&format!(
            "WARNING: {workspace:?} was non-empty.\nThe resources managed by the deleted workspace may still exist,\nbut are no longer manageable by Plumbline since the state has\nbeen deleted.\n"
        ));
    }
    Ok(0)
}

fn not_empty(workspace: &WorkspaceName, reading: &EstateReading) -> Failure {
    let unsettled = reading.unsettled().map(|address| format!("{address} (may exist)"));
    let listed: String = objects(&reading.state, false)
        .chain(unsettled)
        .map(|object| format!("\n  - {object}"))
        .collect();
    Failure::error(
        "Workspace is not empty",
        format!(
            "Workspace {workspace:?} is currently tracking the following resource instances:{listed}\n\nDeleting this workspace would cause Plumbline to lose track of any associated remote objects, which would then require you to delete them manually outside of Plumbline. You should destroy these objects with Plumbline before deleting the workspace.\n\nIf you want to delete this workspace anyway, and have Plumbline forget about these managed objects, use the -force option to disable this safety check."
        ),
    )
}

/// The display names of a state's objects. With `managed`, data sources are left out.
fn objects(state: &State, managed: bool) -> impl Iterator<Item = String> {
    let instances = state
        .instances
        .iter()
        .filter(move |(address, _)| !managed || address.resource.mode == ResourceMode::Managed);
    instances.flat_map(|(address, instance)| {
        let current = instance.current.iter().map(|_| address.to_string());
        let deposed =
            instance.deposed.keys().map(|key| format!("{address} (deposed object {key})"));
        current.chain(deposed).collect::<Vec<_>>()
    })
}

/// The folder in which a `local` backend keeps the states of workspaces.
fn state_folder(session: &Session) -> Result<PathBuf, Failure> {
    Ok(session.estate_backend()?.string("workspace_dir").unwrap_or(WORKSPACES_BESIDE).into())
}

fn named(flags: &Flags) -> Result<WorkspaceName, Failure> {
    let [name] = flags.positional.as_slice() else {
        let detail =
            format!("Give the name of a workspace. To list them, run \"{PLUMB} workspace list\".");
        return Err(UsageError::other("Expected a single argument: NAME.", detail).into());
    };
    WorkspaceName::new(name).map_err(invalid_workspace)
}

fn unknown(workspace: &WorkspaceName) -> Failure {
    Failure::error(
        format!("Workspace {workspace:?} doesn't exist."),
        "You can create this workspace with the \"new\" subcommand or include the \"-or-create\" flag with the \"select\" subcommand.",
    )
}

async fn created(session: &Session, workspace: &WorkspaceName) -> Result<OpenedEstate, Failure> {
    session.create(&session.locate(workspace).await?.location).await
}

/// The workspaces that have a Terraform state in a shared backend. Prints a warning if they cannot
/// be listed.
async fn in_backend(session: &Session) -> Result<BTreeSet<String>, Failure> {
    let backend = session.estate_backend()?;
    let reader = session.backends();
    let listed = reader.workspaces(&backend);
    Ok(Box::pin(listed).await.unwrap_or_else(|error| {
        to_stderr(&format!("Warning: Terraform's workspaces could not be listed: {error}.\n"));
        BTreeSet::new()
    }))
}

/// The names of all workspaces: the default, those created by Plumbline, and those that have a
/// Terraform state.
pub(super) async fn existing(session: &Session) -> Result<BTreeSet<String>, Failure> {
    let mut names = BTreeSet::from([DEFAULT_WORKSPACE.to_owned()]);
    if let Some((estate, _)) =
        session.workspace_estate(&WorkspaceName::default(), Opening::Existing).await?
    {
        names.extend(estate.workspaces().await.map_err(RunError::from)?);
    }
    names.extend(in_backend(session).await?);
    if let Ok(entries) = std::fs::read_dir(session.directory.path.join(state_folder(session)?)) {
        let folders = entries.flatten().filter(|entry| entry.path().is_dir());
        names.extend(folders.filter_map(|entry| entry.file_name().into_string().ok()));
    }
    Ok(names)
}
