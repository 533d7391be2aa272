//! Deletes everything that `plumb doctor -trial` has stored. The CLI does this, because no function
//! may delete runs or artifacts.

use crate::keys;
use crate::marked_artifacts::TRIAL_MARK;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::{ArtifactStore, RecordStore, StoreError};
use run_model::reference::EstateReference;
use run_model::trial::ESTATE;
use std::sync::Arc;

const AT_ONCE: usize = 8;

/// The stores that `plumb doctor -trial` writes to.
pub struct TrialStores {
    pub runs: Arc<dyn RecordStore>,
    pub records: Arc<dyn RecordStore>,
    /// With a [trial's mark](crate::marked_artifacts::MarkedArtifacts::for_trial).
    pub artifacts: Arc<dyn ArtifactStore>,
}

impl TrialStores {
    /// The runs of this trial and of earlier ones that were not removed.
    pub async fn stored_runs(&self) -> Result<Vec<RunId>, StoreError> {
        let prefix = keys::origins_of(&estate());
        let origins = self.runs.list(&prefix).await?;
        let names = origins.iter().filter_map(|entry| entry.key.as_str().strip_prefix(&prefix));
        Ok(names.map(RunId::from_stored).collect())
    }

    /// Returns the number of deleted objects. Repeating it completes an interrupted removal.
    pub async fn remove(&self) -> Result<usize, StoreError> {
        let estate = estate();
        // Run states go first, because no step works without one. Their request records (origins)
        // go last, because a repeated removal finds the runs by them.
        let folders = [keys::runs_of, keys::renderings_of, keys::catalog_of, keys::journals_of];
        let mut prefixes = Vec::from(folders.map(|folder| folder(&estate)));
        for document in [
            keys::event_index,
            keys::event_marks,
            keys::findings,
            keys::inventory,
            keys::catalog_names,
            keys::estate_record,
            keys::summary,
        ] {
            prefixes.push(document(&estate)?.into());
        }
        for run in self.stored_runs().await? {
            prefixes.push(keys::estate_of_run(&run)?.into());
        }
        prefixes.push(keys::origins_of(&estate));
        let mut deleted = 0;
        for prefix in prefixes {
            deleted += delete_records(&*self.runs, &prefix).await?;
        }
        deleted += delete_records(&*self.records, &keys::records_of(&estate)).await?;
        let folders = [
            keys::notes(),
            keys::preview_results(),
            keys::rendered_plans(),
            keys::source_archives(),
            keys::uploads(),
        ];
        let by_digest = folders.map(|folder| format!("{folder}/{TRIAL_MARK}"));
        for prefix in by_digest.into_iter().chain([keys::artifacts_of(&estate)]) {
            let entries = self.artifacts.list(&prefix).await?;
            let deletions = iter(&entries).map(|entry| self.artifacts.delete(&entry.key));
            deletions.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
            deleted += entries.len();
        }
        Ok(deleted)
    }
}

fn estate() -> EstateReference {
    EstateReference::try_from(ESTATE.to_owned()).expect("the name of the trial's estate is valid")
}

async fn delete_records(store: &dyn RecordStore, prefix: &str) -> Result<usize, StoreError> {
    let entries = store.list(prefix).await?;
    let deletions = iter(&entries).map(|entry| store.delete(&entry.key, &entry.version));
    deletions.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    Ok(entries.len())
}
