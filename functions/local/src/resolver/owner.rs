//! Keeps estates that share a root module from sharing a state: each would plan to turn the other's objects into its own.

use crate::failure::Failure;
use crate::session::Session;
use backends::RunError;
use backends::resolver::Resolution;
use records::Opening;
use values::remedy::PLUMB;

/// Whether only the backend's settings keep these records apart from those of another estate.
fn needs_owner(Resolution { module, location }: &Resolution) -> bool {
    let settings = module.project.estates.get(module.estate.as_str());
    location.is_next_to_state()
        && settings.is_some_and(|it| module.project.shares_directory(&it.directory))
}

/// Checks that the records belong to the selected estate.
///
/// # Errors
/// If they belong to another estate, or cannot be read.
pub(super) async fn check(session: &Session, resolution: &Resolution) -> Result<(), Failure> {
    if !needs_owner(resolution) {
        return Ok(());
    }
    let name = resolution.module.name()?;
    let owner = session.resolver().origin(&resolution.location).await?.and_then(|it| it.owner);
    let Some(owner) = owner.filter(|owner| owner != name.as_str()) else { return Ok(()) };
    let detail = format!(
        "The backend of the estate {name} leads to {}, which has the records of the estate {owner}. Give each estate its own state with `{PLUMB} init -backend-config=...`. If the estate was only renamed, run `{PLUMB} init -keep-records`.",
        resolution.store()
    );
    Err(Failure::error("The records belong to another estate", detail))
}

/// Makes the selected estate the owner that [`check`] expects.
///
/// # Errors
/// If the estate's record cannot be written.
pub(super) async fn claim(session: &Session, resolution: &Resolution) -> Result<(), Failure> {
    if needs_owner(resolution)
        && let Some((estate, _)) = session.open(&resolution.location, Opening::Existing).await?
    {
        estate.set_owner(resolution.module.name()?.as_str()).await.map_err(RunError::from)?;
    }
    Ok(())
}
