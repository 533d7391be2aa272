//! Moves or rebinds an estate's records when `plumb init` finds that its backend has changed.

use crate::failure::Failure;
use crate::project::invalid_workspace;
use crate::session::Session;
use backends::RunError;
use backends::resolver::RootModule;
use engine_model::state::backend_location::BackendLocation;
use engine_transaction::estate::Estate;
use handlers::state_edits::migrate_store::StoreMigration;
use project_settings::workspace::WorkspaceName;
use records::Opening;

/// Moves a local estate's records next to the state of its newly added `s3` backend, so that other
/// checkouts find them. Running it again resumes an interrupted move.
///
/// # Errors
/// If the bucket is unsuitable, already has other records, or a request fails.
pub(super) async fn move_to_added_backend(session: &Session) -> Result<(), Failure> {
    let default = session.root_module()?.in_workspace(WorkspaceName::default());
    if !default.configured()?.is_next_to_object() {
        return Ok(());
    }
    let Some(estate) = local(session, &default).await? else { return Ok(()) };
    for workspace in workspaces(&estate).await? {
        move_workspace(session, &default.in_workspace(workspace)).await?;
    }
    move_workspace(session, &default).await
}

/// Opens the estate in `.plumb/`, regardless of which backend its records belong to.
async fn local(session: &Session, module: &RootModule) -> Result<Option<Estate>, Failure> {
    let location = module.in_project()?.standing_for(BackendLocation::default());
    Ok(session.open(&location, Opening::Existing).await?.map(|(estate, _)| estate))
}

async fn move_workspace(session: &Session, module: &RootModule) -> Result<(), Failure> {
    let Some(from) = local(session, module).await? else { return Ok(()) };
    let Some(origin) = from.origin().await.map_err(RunError::from)? else { return Ok(()) };
    let kind = origin.backend.as_ref().and_then(|backend| backend.0.get("type"));
    if kind.is_some_and(|kind| kind == "s3") {
        return Ok(());
    }
    let target = module.configured()?;
    let (to, terms) = session.create(&target).await?;
    let migrated = StoreMigration { from: &from, to: &to, terms: terms.as_ref() }.run().await?;
    // Records next to a state belong to that state, so drop their tie to the old backend.
    to.follow_backend().await.map_err(RunError::from)?;
    session.reporter.report(migrated.warnings);
    if migrated.records.is_some() {
        let location = target.describe(&module.checkout);
        session
            .reporter
            .say(&format!("Moved the records from {} to {location}.\n", from.location()));
    }
    Ok(())
}

/// The estates of all workspaces whose records name their backend. Records next to a state name
/// none, because changing the backend selects another store.
///
/// # Errors
/// If the store cannot be read.
pub(super) async fn with_recorded_backend(session: &Session) -> Result<Vec<Estate>, Failure> {
    let location = session.locate(&WorkspaceName::default()).await?.location;
    if location.is_next_to_state() {
        return Ok(Vec::new());
    }
    let Some((default, _)) = session.open(&location, Opening::Existing).await? else {
        return Ok(Vec::new());
    };
    let mut estates = vec![default.clone()];
    for workspace in workspaces(&default).await? {
        let opened = session.workspace_estate(&workspace, Opening::Existing).await?;
        estates.extend(opened.map(|(estate, _)| estate));
    }
    Ok(estates)
}

/// The workspaces that the selected estate may have records for.
///
/// # Errors
/// If the store cannot be read.
pub(super) async fn all_workspaces(session: &Session) -> Result<Vec<WorkspaceName>, Failure> {
    let mut all = Vec::new();
    if session.default_project()?.table().workspace.is_none()
        && let Some((default, _)) =
            session.workspace_estate(&WorkspaceName::default(), Opening::Existing).await?
    {
        all = workspaces(&default).await?;
        all.push(WorkspaceName::default());
    }
    all.retain(|workspace| *workspace != session.workspace);
    all.push(session.workspace.clone());
    Ok(all)
}

async fn workspaces(default: &Estate) -> Result<Vec<WorkspaceName>, Failure> {
    let names = default.workspaces().await.map_err(RunError::from)?;
    names.iter().map(|name| WorkspaceName::new(name).map_err(invalid_workspace)).collect()
}
