//! Removes an estate: seals it, deletes its records, and deletes its header last.

use super::{Estate, EstateError};
use engine_model::environment::identifiers::PlanId;
use engine_model::record_format::body::Seal;
use records::StoreError;
use values::remedy::PLUMB;

/// An estate cannot be removed.
#[derive(Debug, thiserror::Error)]
pub enum RemovalError {
    /// A transaction is under way.
    #[error(
        "plan {plan} is being applied to it. Nothing was removed. Wait for it to finish; if it \
         crashed, run `{PLUMB} force-release {plan}`"
    )]
    UnderWay { plan: PlanId },
    /// The records cannot be read or removed.
    #[error(transparent)]
    Estate(#[from] EstateError),
}

impl From<StoreError> for RemovalError {
    fn from(error: StoreError) -> RemovalError {
        RemovalError::Estate(error.into())
    }
}

impl Estate {
    /// Removes every record, without deleting remote objects. Repeating the call resumes an
    /// interrupted removal.
    ///
    /// # Errors
    /// If a transaction is under way, the estate is sealed for another reason, or the store fails.
    pub async fn remove(&self) -> Result<(), RemovalError> {
        if let Some(header) = self.read_header_of_sealed().await? {
            let header = match header.sealed {
                Some(Seal::Removing) => header,
                _ => self.unsealed(header)?,
            };
            if let Some(plan) = header.under_way.first() {
                return Err(RemovalError::UnderWay { plan: plan.clone() });
            }
            let header = match header.sealed {
                Some(_) => header,
                None => self.set_seal(header, Some(Seal::Removing)).await?,
            };
            self.remove_records(&self.keys.all()).await?;
            self.store.delete(&self.keys.estate()?, &header.version).await?;
        }
        self.delete_snapshot().await?;
        if let Some(artifacts) = &self.artifacts {
            artifacts.delete(&self.keys.clean_index()?).await?;
        }
        Ok(())
    }
}
