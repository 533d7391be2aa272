//! Keeps the objects that Terraform has created since the migration in its state, until the records
//! have them too. That state is all that knows of them.

use crate::RunError;
use crate::error::StateSourceError;
use engine_model::state::State;
use engine_model::state_file;
use engine_transaction::estate::{Estate, EstateHeader};
use std::collections::BTreeSet;
use values::address::ResourceMode;

/// Stores which objects of a state that Terraform has changed have no record.
pub(crate) async fn note(estate: &Estate, file: &[u8]) -> Result<(), RunError> {
    let recorded = addresses(&estate.read().await?.state);
    let lacking = &addresses_in_file(file) - &recorded;
    Ok(estate.note_unimported(Vec::from_iter(lacking)).await?)
}

/// Fails if a file that is about to be overwritten has a noted object without a record. Forgets
/// the objects that have one, so that they can be destroyed later.
pub(crate) async fn require_none(
    estate: &Estate,
    header: &EstateHeader,
    place: &str,
    file: &[u8],
) -> Result<(), RunError> {
    let noted = BTreeSet::from_iter(header.unimported().into_iter().map(str::to_owned));
    if noted.is_empty() {
        return Ok(());
    }
    let lacking = &noted - &addresses(&estate.read().await?.state);
    let addresses = Vec::from_iter(&lacking & &addresses_in_file(file));
    estate.note_unimported(Vec::from_iter(lacking)).await?;
    if addresses.is_empty() {
        return Ok(());
    }
    Err(StateSourceError::Unimported { place: place.to_owned(), addresses }.into())
}

/// A file that cannot be read has none. It is never overwritten.
fn addresses_in_file(file: &[u8]) -> BTreeSet<String> {
    state_file::read(file).map(|state| addresses(&state)).unwrap_or_default()
}

fn addresses(state: &State) -> BTreeSet<String> {
    let all = state.instances.keys();
    let managed = all.filter(|address| address.resource.mode == ResourceMode::Managed);
    managed.map(ToString::to_string).collect()
}
