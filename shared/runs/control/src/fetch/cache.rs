//! Caches downloads that the runs of all estates share, such as a commit's archive.
//!
//! One push starts many runs at once, and GitHub and GitLab limit the rate of requests. The first
//! run takes a lease and downloads, and the others wait for its result. Only the `fetch` Lambda
//! function can write the cache, because every estate is planned from it.

use crate::lease::{HeldLease, Leased};
use bytes::Bytes;
use engine_model::environment::identifiers::RunId;
use records::{Key, PutMode, StoreError};
use run_model::artifact;
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::source::RevisionName;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::artifact::ArtifactError;
use run_store::json_record::read_if_intact;
use run_store::keys;
use run_store::states::RunStateError;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How many times a run polls for a download that another run is making. After that, about a minute
/// in all, its step fails and is retried.
const POLLS: u32 = 35;
const PAUSE_STEP: Duration = Duration::from_millis(100);

/// The right to download.
#[derive(Serialize, Deserialize)]
struct DownloadLease {
    run: RunId,
    expires: i64,
}

impl Leased for DownloadLease {
    type Holder = RunId;
    /// The timeout of the `fetch` Lambda function.
    const SECONDS: i64 = 300;

    fn lease(&self) -> Option<(&RunId, i64)> {
        Some((&self.run, self.expires))
    }

    fn set_lease(&mut self, run: RunId, expires: i64) {
        *self = DownloadLease { run, expires };
    }
}

/// Returns the cached result of `download`, or runs it and caches the result. The cache key is
/// `repository` and `commits`, so the result must depend on nothing else.
pub(super) async fn get_or_download(
    step: &Step<'_>,
    repository: &str,
    commits: &[&str],
    download: impl Future<Output = Result<Bytes, StepError>>,
) -> Result<Bytes, StepError> {
    // Bypass the cache unless every commit is given as a full hash. Any other name may later refer
    // to a different commit.
    if commits.iter().any(|sha| RevisionName::of_hash(sha).is_none()) {
        return download.await;
    }
    let name = artifact::digest(format!("{repository} {}", commits.join(" ")).as_bytes());
    let key = keys::download(&name).map_err(ArtifactError::from)?;
    let lease_key = keys::download_lease(&name).map_err(RunStateError::from)?;
    let artifacts = &step.stores.artifacts;
    for poll in 1..=POLLS {
        if let Some(content) = artifacts.get(&key).await.map_err(ArtifactError::from)? {
            return Ok(content);
        }
        if let Some(lease) = take_lease(step, &lease_key).await.map_err(RunStateError::from)? {
            let stored = download_and_store(step, &key, download).await;
            lease.release().await;
            return stored;
        }
        step.environment.clock.sleep(PAUSE_STEP * poll).await;
    }
    let problem = "is still being downloaded by another run".to_owned();
    let error = HostError { host: repository.to_owned(), problem, kind: HostErrorKind::Transient };
    Err(RepositoryError::from(error).into())
}

async fn download_and_store(
    step: &Step<'_>,
    key: &Key,
    download: impl Future<Output = Result<Bytes, StepError>>,
) -> Result<Bytes, StepError> {
    let artifacts = &step.stores.artifacts;
    // The run that held the download's lease before may have stored the result just before this run
    // took the lease.
    if let Some(content) = artifacts.get(key).await.map_err(ArtifactError::from)? {
        return Ok(content);
    }
    let content = download.await?;
    artifacts.put(key, content.clone(), PutMode::Overwrite).await.map_err(ArtifactError::from)?;
    Ok(content)
}

/// Tries to take the lease that lets one run at a time download. `None` if another run holds it.
async fn take_lease<'a>(
    step: &'a Step<'_>,
    key: &'a Key,
) -> Result<Option<HeldLease<'a, DownloadLease>>, StoreError> {
    let run = &step.run.run;
    let now = step.environment.clock.seconds();
    let (stored, version) = read_if_intact(step.states.store(), key).await?;
    let record = stored.unwrap_or_else(|| DownloadLease { run: run.clone(), expires: 0 });
    if record.is_held_by_other(run, now) {
        return Ok(None);
    }
    HeldLease::take(&step.states, key, record, &version, run.clone(), now).await
}
