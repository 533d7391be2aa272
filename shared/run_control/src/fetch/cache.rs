//! Caches downloads that the runs of all estates share, such as a commit's archive.
//!
//! One push starts many runs at once, and GitHub and GitLab limit the rate of requests. The first
//! run takes a lease and downloads, and the others wait for its result. Only the `fetch` Lambda
//! function can write the cache, because every estate is planned from it.

use crate::lease::{HeldLease, Leased};
use bytes::Bytes;
use engine_model::environment::identifiers::RunId;
use records::{ArtifactStore, Key, PutMode, StoreError};
use run_model::artifact;
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::source::RevisionName;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::artifact::ArtifactError;
use run_store::json_record::read_if_intact;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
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

/// The cache as one run uses it.
pub(super) struct Downloads {
    artifacts: Arc<dyn ArtifactStore>,
    states: RunStates,
    run: RunId,
}

/// [`Downloads::get_or_download`] for a download that fails as its step does.
pub(super) async fn get_or_download(
    step: &Step<'_>,
    repository: &str,
    commits: &[&str],
    download: impl Future<Output = Result<Bytes, StepError>>,
) -> Result<Bytes, StepError> {
    Downloads::for_step(step).get_or_download(repository, commits, download).await?
}

impl Downloads {
    pub(super) fn for_step(step: &Step<'_>) -> Downloads {
        Downloads {
            artifacts: step.stores.artifacts.clone(),
            states: step.states.clone(),
            run: step.run.run.clone(),
        }
    }

    /// Returns the cached result of `download`, or runs it and caches the result. The cache key is
    /// `repository` and `commits`, so the result must depend on nothing else. The outer error is
    /// the cache's own.
    pub(super) async fn get_or_download<E>(
        &self,
        repository: &str,
        commits: &[&str],
        download: impl Future<Output = Result<Bytes, E>>,
    ) -> Result<Result<Bytes, E>, StepError> {
        // Bypass the cache unless every commit is given as a full hash. Any other name may later
        // refer to a different commit.
        if commits.iter().any(|sha| RevisionName::of_hash(sha).is_none()) {
            return Ok(download.await);
        }
        let name = artifact::digest(format!("{repository} {}", commits.join(" ")).as_bytes());
        let key = keys::download(&name).map_err(ArtifactError::from)?;
        let lease_key = keys::download_lease(&name).map_err(RunStateError::from)?;
        for poll in 1..=POLLS {
            if let Some(content) = self.artifacts.get(&key).await.map_err(ArtifactError::from)? {
                return Ok(Ok(content));
            }
            if let Some(lease) = self.take_lease(&lease_key).await.map_err(RunStateError::from)? {
                let stored = self.download_and_store(&key, download).await;
                lease.release().await;
                return Ok(stored.map_err(ArtifactError::from)?);
            }
            self.states.clock().sleep(PAUSE_STEP * poll).await;
        }
        let problem = "is still being downloaded by another run".to_owned();
        let error =
            HostError { host: repository.to_owned(), problem, kind: HostErrorKind::Transient };
        Err(RepositoryError::from(error).into())
    }

    async fn download_and_store<E>(
        &self,
        key: &Key,
        download: impl Future<Output = Result<Bytes, E>>,
    ) -> Result<Result<Bytes, E>, StoreError> {
        // The run that held the download's lease before may have stored the result just before this
        // run took the lease.
        if let Some(content) = self.artifacts.get(key).await? {
            return Ok(Ok(content));
        }
        let downloaded = download.await;
        if let Ok(content) = &downloaded {
            self.artifacts.put(key, content.clone(), PutMode::Overwrite).await?;
        }
        Ok(downloaded)
    }

    /// Tries to take the lease that lets one run at a time download. `None` if another run holds
    /// it.
    async fn take_lease<'a>(
        &'a self,
        key: &'a Key,
    ) -> Result<Option<HeldLease<'a, DownloadLease>>, StoreError> {
        let Downloads { states, run, .. } = self;
        let now = states.clock().seconds();
        let (stored, version) = read_if_intact(states.store(), key).await?;
        let record = stored.unwrap_or_else(|| DownloadLease { run: run.clone(), expires: 0 });
        if record.is_held_by_other(run, now) {
            return Ok(None);
        }
        HeldLease::take(states, key, record, &version, run.clone(), now).await
    }
}
