//! Frees the former name of a renamed estate. A rename leaves sealed records under that name, which
//! stop checkouts that still use it.

use super::{Estate, EstateError, EstateHeader};
use engine_model::record_format::body::Seal;
use engine_model::record_format::key::EstateName;

impl Estate {
    /// The name to which these records were moved within their store, if they were.
    pub async fn new_name(&self) -> Result<Option<EstateName>, EstateError> {
        let header = self.read_header_of_any_backend().await?;
        let seal = header.and_then(|header| header.sealed);
        Ok(seal.and_then(|seal| new_name(&seal, &self.location())))
    }

    /// Removes the records that a rename to `successor` has left behind. Does nothing unless that
    /// estate has received a complete copy.
    pub async fn free_name(&self, successor: &Estate) -> Result<(), EstateError> {
        let Some(header) = self.read_header_of_any_backend().await? else { return Ok(()) };
        let Some(copy) = successor.read_header_of_any_backend().await? else { return Ok(()) };
        let is_complete = match &copy.sealed {
            None => true,
            // An estate that is moving back still needs its former name.
            Some(Seal::MovedTo(place)) => *place != self.place(),
            Some(_) => false,
        };
        let is_copy = header.sealed == Some(Seal::MovedTo(successor.place()))
            && copy.lineage == header.lineage;
        if is_copy && is_complete {
            self.set_seal(header, Some(Seal::Removing)).await?;
            self.finish_freeing_name().await?;
        }
        Ok(())
    }

    /// Completes an interrupted removal, whichever backend the records stood for.
    pub async fn finish_freeing_name(&self) -> Result<(), EstateError> {
        Estate { backend: None, ..self.clone() }.finish_retiring().await.map(drop)
    }

    async fn read_header_of_any_backend(&self) -> Result<Option<EstateHeader>, EstateError> {
        Estate { backend: None, ..self.clone() }.read_header_of_sealed().await
    }
}

/// The estate that a seal names in the store at `location`. It is the inverse of [`Estate::place`].
pub(super) fn new_name(seal: &Seal, location: &str) -> Option<EstateName> {
    let Seal::MovedTo(place) = seal else { return None };
    let name = place.strip_prefix(location)?.strip_prefix(" (estate ")?.strip_suffix(')')?;
    EstateName::new(name).ok()
}
