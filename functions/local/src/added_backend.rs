//! Moves the records of a local estate to the `s3` backend that it has been given, so that other checkouts find them.

use crate::failure::Failure;
use crate::project::LocatedProject;
use crate::session::{Session, invalid_workspace};
use crate::store_location::{self, StoreLocation};
use engine::estate::Estate;
use engine::state::backend_location::BackendLocation;
use operations::RunError;
use operations::project::workspace::WorkspaceName;
use operations::state_edits::migrate_store::StoreMigration;
use records::Opening;

/// Does nothing unless `.plumb/` has records from before the backend. An interrupted move resumes.
///
/// # Errors
/// If the bucket is refused, has other records, or fails.
pub(crate) async fn move_records(session: &Session) -> Result<(), Failure> {
    let default = session.default_project()?;
    if !matches!(session.configured_location(&default)?, StoreLocation::NextToObject { .. }) {
        return Ok(());
    }
    let Some(estate) = local(session, &default).await? else { return Ok(()) };
    for name in estate.workspaces().await.map_err(RunError::from)? {
        let workspace = WorkspaceName::new(&name).map_err(invalid_workspace)?;
        move_workspace(session, &default.clone().in_workspace(&workspace)?).await?;
    }
    move_workspace(session, &default).await
}

/// The estate in `.plumb/`, whichever backend it stands for.
async fn local(session: &Session, project: &LocatedProject) -> Result<Option<Estate>, Failure> {
    let opened = session.open(&StoreLocation::Project, project, Opening::Existing).await?;
    Ok(opened.map(|(estate, _)| estate.for_backend(BackendLocation::default())))
}

async fn move_workspace(session: &Session, project: &LocatedProject) -> Result<(), Failure> {
    let Some(from) = local(session, project).await? else { return Ok(()) };
    let Some(origin) = from.origin().await.map_err(RunError::from)? else { return Ok(()) };
    let kind = origin.backend.as_ref().and_then(|backend| backend.0.get("type"));
    if kind.is_some_and(|kind| kind == "s3") {
        return Ok(());
    }
    let target = session.configured_location(project)?;
    let opened = session.open(&target, project, Opening::Create).await?;
    let (to, terms) = opened.ok_or_else(store_location::removed)?;
    let migrated = StoreMigration { from: &from, to: &to, terms: terms.as_ref() }.run().await?;
    // Next to a state, the location says which state the records stand for.
    to.follow_backend().await.map_err(RunError::from)?;
    session.reporter.report(migrated.warnings);
    if migrated.records.is_some() {
        let place = target.describe(session, project);
        session.reporter.say(&format!("Moved the records from {} to {place}.\n", from.location()));
    }
    Ok(())
}
