//! Lets a new estate have the former name of a renamed one.

use super::CommandFacts;
use crate::failure::Failure;
use crate::session::Session;
use backends::RunError;
use backends::resolver::{Intent, Location};
use records::Opening;

/// Removes the sealed records that a rename has left under the selected estate's name.
///
/// # Errors
/// If the settings still lead to the renamed estate's state, or the store fails.
pub(crate) async fn free(session: &Session) -> Result<(), Failure> {
    let resolution = session.locate(&session.workspace).await?;
    let Some((former, _)) = session.open(&resolution.location, Opening::Existing).await? else {
        return Ok(());
    };
    let Some(name) = former.new_name().await.map_err(RunError::from)? else {
        return Ok(former.finish_freeing_name().await.map_err(RunError::from)?);
    };
    let facts = CommandFacts::new(session, &resolution);
    facts.lookup().select(&session.terraform_state()?, None, Intent::Declare).await?;

    let module = &resolution.module;
    let location = Location::in_project(
        module.project.clone(),
        module.root.clone(),
        module.default_store(),
        name,
    );
    if let Some((successor, _)) = session.open(&location, Opening::Existing).await? {
        former.free_name(&successor).await.map_err(RunError::from)?;
    }
    Ok(())
}
