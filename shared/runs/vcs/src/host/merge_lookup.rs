//! Finds the pull requests of commits that were just pushed.

use super::RepositoryHost;
use super::reviews::MergedPullRequest;
use engine_model::environment::clock::Clock;
use run_model::host_error::HostError;
use run_model::source::Commit;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The seconds to wait before each further lookup.
const PAUSES: [u64; 3] = [1, 2, 4];
/// Seconds after a push from which an empty response is final.
const SETTLED: i64 = 60;

/// Hosts announce a push some seconds before they link its commits to their pull requests, so an empty response is retried.
///
/// All lookups share one set of pauses: a direct push costs seven seconds, however many commits it has.
pub struct MergeLookup {
    host: Arc<dyn RepositoryHost>,
    clock: Arc<dyn Clock>,
    pushed: i64,
    pauses_used: AtomicUsize,
}

impl MergeLookup {
    /// `pushed` is when the newest commit was first seen on its branch, in seconds since the epoch.
    pub fn new(host: Arc<dyn RepositoryHost>, clock: Arc<dyn Clock>, pushed: i64) -> MergeLookup {
        MergeLookup { host, clock, pushed, pauses_used: AtomicUsize::new(0) }
    }

    /// See [`RepositoryHost::pull_request_of`].
    ///
    /// # Errors
    /// If a request fails.
    pub async fn pull_request_of(&self, commit: &Commit) -> Result<Option<u64>, HostError> {
        loop {
            let found = self.host.pull_request_of(commit).await?;
            if found.is_some() || !self.pause().await {
                return Ok(found);
            }
        }
    }

    /// See [`RepositoryHost::merged_pull_request`].
    ///
    /// # Errors
    /// If a request fails, or the host cannot list everything.
    pub async fn merged_pull_request(
        &self,
        commit: &Commit,
        marker: &str,
    ) -> Result<Option<MergedPullRequest>, HostError> {
        match self.pull_request_of(commit).await? {
            Some(_) => self.host.merged_pull_request(commit, marker).await,
            None => Ok(None),
        }
    }

    /// See [`RepositoryHost::pull_request_authors`].
    ///
    /// # Errors
    /// If a request fails, or the host cannot list everything.
    pub async fn pull_request_authors(&self, number: u64) -> Result<BTreeSet<String>, HostError> {
        self.host.pull_request_authors(number).await
    }

    /// Waits before another lookup. Returns false, without waiting, if the last response is final.
    async fn pause(&self) -> bool {
        if self.clock.seconds() - self.pushed >= SETTLED {
            return false;
        }
        let Some(seconds) = PAUSES.get(self.pauses_used.fetch_add(1, Ordering::Relaxed)) else {
            return false;
        };
        self.clock.sleep(Duration::from_secs(*seconds)).await;
        true
    }
}
