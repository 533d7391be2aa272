//! Compares two commits. The result never changes, so the host is asked once for all runs.

use super::Coordinator;
use run_model::host_error::RepositoryError;
use run_model::ids::derived_id;
use run_step::error::StepError;
use run_store::document::{Document, IfDamaged};
use run_store::keys;
use run_store::states::RunStateError;
use serde::{Deserialize, Serialize};
use vcs::range::{CommitOrder, CommitRange};

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Cached(CommitRange);

impl Document for Cached {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl Coordinator<'_> {
    /// The difference between `base` and `head`. `None` if the host cannot compare them.
    pub(super) async fn compare(
        &self,
        repository: &str,
        base: &str,
        head: &str,
    ) -> Result<Option<CommitRange>, StepError> {
        if base == head {
            let (added, removed, paths) = (Some(Vec::new()), Some(Vec::new()), Some(Vec::new()));
            return Ok(Some(CommitRange { order: CommitOrder::Identical, added, removed, paths }));
        }
        let Some(repositories) = self.repositories else { return Ok(None) };
        let key = keys::comparison(derived_id(&[repository, base, head]).as_str());
        let key = key.map_err(RunStateError::from)?;
        if let Some(Cached(range)) = self.states.document(&key).await? {
            return Ok(Some(range));
        }
        let range = match CommitRange::between(&*repositories.open(repository).await?, base, head)
            .await
        {
            Ok(range) => range,
            Err(error) if error.is_retryable() => return Err(RepositoryError::from(error).into()),
            Err(_) => return Ok(None),
        };
        self.states.change_document(&key, |stored| *stored = Some(Cached(range.clone()))).await?;
        Ok(Some(range))
    }
}
