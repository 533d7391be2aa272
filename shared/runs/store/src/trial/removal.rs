//! Deletes everything that `plumb doctor -trial` has stored. The CLI does this, because no function may delete runs or artifacts.

use super::PREVIEWS;
use super::artifacts::MARK;
use crate::rendering::{self, NOTES};
use engine::environment::identifiers::RunId;
use engine::record::key::encode;
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::{ArtifactStore, RecordStore, StoreError};
use run_model::trial::ESTATE;
use std::sync::Arc;

const AT_ONCE: usize = 8;
const ORIGINS: &str = "~origins/";
/// The folders in the store of runs that have a subfolder for each estate.
const WITH_FOLDER: [&str; 4] = ["", "~rendered/", "~inventory/resources/", "~journal/"];
/// The folders that have a document for each estate.
const WITH_DOCUMENT: [&str; 8] = [
    "~events/index/",
    "~events/marks/",
    "~findings/",
    "~inventory/",
    "~inventory/names/",
    "~ledger/estates/",
    "~order/estates/",
    "~summaries/estates/",
];
/// The folders of artifacts that are stored by digest.
const BY_DIGEST: [&str; 5] = [NOTES, PREVIEWS, rendering::FOLDER, "bundles", "~uploads"];

/// The stores that `plumb doctor -trial` writes to.
pub struct TrialStores {
    pub runs: Arc<dyn RecordStore>,
    pub records: Arc<dyn RecordStore>,
    /// A [`TrialArtifacts`](super::TrialArtifacts).
    pub artifacts: Arc<dyn ArtifactStore>,
}

impl TrialStores {
    /// The runs of this trial and of earlier ones that were not removed.
    pub async fn stored_runs(&self) -> Result<Vec<RunId>, StoreError> {
        let prefix = format!("{ORIGINS}{}/", encode(ESTATE));
        let origins = self.runs.list(&prefix).await?;
        let names = origins.iter().filter_map(|entry| entry.key.as_str().strip_prefix(&prefix));
        Ok(names.map(RunId::from_stored).collect())
    }

    /// Returns the number of deleted objects. Repeating it completes an interrupted removal.
    pub async fn remove(&self) -> Result<usize, StoreError> {
        let estate = encode(ESTATE);
        // Run states go first, because no step works without one. Their request records (origins) go last, because a repeated
        // removal finds the runs by them.
        let mut prefixes = Vec::from(WITH_FOLDER.map(|folder| format!("{folder}{estate}/")));
        prefixes.extend(WITH_DOCUMENT.map(|folder| format!("{folder}{estate}.json")));
        let runs = self.stored_runs().await?;
        prefixes.extend(runs.iter().map(|run| format!("~summaries/runs/{run}.json")));
        prefixes.push(format!("{ORIGINS}{estate}/"));
        let mut deleted = 0;
        for prefix in prefixes {
            deleted += delete_records(&*self.runs, &prefix).await?;
        }
        deleted += delete_records(&*self.records, &format!("{estate}/")).await?;
        let by_digest = BY_DIGEST.map(|folder| format!("{folder}/{MARK}"));
        for prefix in by_digest.into_iter().chain([format!("{estate}/")]) {
            let entries = self.artifacts.list(&prefix).await?;
            let deletions = iter(&entries).map(|entry| self.artifacts.delete(&entry.key));
            deletions.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
            deleted += entries.len();
        }
        Ok(deleted)
    }
}

async fn delete_records(store: &dyn RecordStore, prefix: &str) -> Result<usize, StoreError> {
    let entries = store.list(prefix).await?;
    let deletions = iter(&entries).map(|entry| store.delete(&entry.key, &entry.version));
    deletions.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    Ok(entries.len())
}
