//! Asks the git host which files a push or a pull request changes, to decide whether it affects an estate.

use super::cache;
use run_model::deployment::{DeployedEstate, Deployment};
use run_model::host_error::{HostError, RepositoryError};
use run_model::kind::RunKind;
use run_model::source::{Commit, RunSource};
use run_step::error::StepError;
use run_step::step::Step;
use run_store::ledger::used_paths::{self, Impact, Previews};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::{Mutex, PoisonError};
use vcs::range::CommitRange;
use vcs::repository::{self, Repository};

/// Runs that are requested within the same period of this many seconds share one comparison of a pull request with its branch.
const COMPARISON_SHARED_FOR: i64 = 60;

/// The repository's history, with queries about how it affects the run's estate.
pub(super) struct History<'a> {
    pub(super) step: &'a Step<'a>,
    pub(super) repository: &'a dyn Repository,
    pub(super) commit: &'a Commit,
    pub(super) deployment: Arc<Deployment>,
    pub(super) settings: DeployedEstate,
    /// The comparisons of two commits that were already fetched, by base and head. The same pair is often needed several times, because
    /// the estate's latest, last planned and last applied commits are usually the same.
    ranges: Mutex<BTreeMap<(String, String), Option<CommitRange>>>,
}

impl<'a> History<'a> {
    pub(super) async fn new(
        step: &'a Step<'a>,
        repository: &'a dyn Repository,
        commit: &'a Commit,
    ) -> Result<History<'a>, StepError> {
        let deployment = step.environment.deployment().await?;
        let settings = step.settings(&deployment)?.clone();
        Ok(History { step, repository, commit, deployment, settings, ranges: Mutex::default() })
    }

    /// Compares two commits, or returns `None` if the git host cannot. The response is cached, so the runs of all estates share one
    /// request.
    pub(super) async fn range(
        &self,
        base: &str,
        head: &str,
    ) -> Result<Option<CommitRange>, StepError> {
        let ranges = || self.ranges.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (base.to_owned(), head.to_owned());
        if let Some(range) = ranges().get(&key) {
            return Ok(range.clone());
        }
        let compare = async {
            let range = CommitRange::between(self.repository, base, head).await;
            // Strings always have a JSON form.
            Ok(serde_json::to_vec(&range.map_err(RepositoryError::from)?)
                .unwrap_or_default()
                .into())
        };
        // Add a suffix to the cache name, because earlier releases cached a different format (a list of files) under the plain
        // repository name.
        let name = format!("{} range", self.commit.repository);
        let encoded = match base == head {
            true => compare.await,
            false => cache::get_or_download(self.step, &name, &[base, head], compare).await,
        };
        let range = match encoded {
            Err(StepError::Repository(RepositoryError::Host(error))) => known(Err(error))?,
            encoded => serde_json::from_slice(&encoded?).ok(),
        };
        ranges().insert(key, range.clone());
        Ok(range)
    }

    /// Whether a range of commits may affect the estate. True if the range or its changed files are unknown.
    pub(super) async fn affects(&self, range: Option<&CommitRange>) -> Result<bool, StepError> {
        Ok(self.impact(range).await? != Impact::Unaffected)
    }

    /// How a range of commits affects the estate. That is unknown if the range or its changed files are.
    pub(super) async fn impact(&self, range: Option<&CommitRange>) -> Result<Impact, StepError> {
        let Step { states, run, .. } = self.step;
        match range.and_then(|range| range.paths.as_ref()) {
            Some(files) => {
                Ok(used_paths::impact(states, &run.estate, &self.settings, files).await?)
            }
            None => Ok(Impact::Unknown),
        }
    }

    /// Whether a change of these files may affect the estate.
    pub(super) async fn touches(&self, files: &[String]) -> Result<bool, StepError> {
        let Step { states, run, .. } = self.step;
        Ok(used_paths::touches(states, &run.estate, &self.settings, files).await?)
    }
}

/// Whether the run is for a pull request or a merge group that does not affect its estate. Always `false` if a request or a schedule
/// named the revision to plan ([`RunSource::Revision`]).
pub(super) async fn is_unrelated_proposal(
    step: &Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<bool, StepError> {
    if step.state.kind() != RunKind::Preview
        || !matches!(step.state.request.source, RunSource::Commit(_))
    {
        return Ok(false);
    }
    let history = History::new(step, repository, commit).await?;
    if history.settings.paths.is_empty() {
        return Ok(false);
    }
    let compare = async {
        // Strings always have a JSON form.
        let files = repository::proposed_files(repository, commit).await?;
        Ok(serde_json::to_vec(&files).unwrap_or_default().into())
    };
    let period = step.state.request.requested / COMPARISON_SHARED_FOR;
    let name = format!("{} proposal for {} {period}", commit.repository, commit.branch);
    let encoded = cache::get_or_download(step, &name, &[&commit.sha], compare).await?;
    let Ok(Some(files)) = serde_json::from_slice::<Option<Vec<String>>>(&encoded) else {
        return Ok(false);
    };
    let (states, estate) = (&step.states, &step.run.estate);
    let impact =
        used_paths::impact_with(Previews::All, states, estate, &history.settings, &files).await?;
    if impact == Impact::Unknown {
        used_paths::change(states, estate, |it| it.expect_preview(&commit.sha, &files)).await?;
    }
    Ok(impact == Impact::Unaffected)
}

/// The files that differ between `base` and the run's commit, if the git host lists them and none is known to affect the estate.
pub(super) async fn doubtful_since(
    step: &Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
    base: String,
) -> Result<Option<Vec<String>>, StepError> {
    let history = History::new(step, repository, commit).await?;
    let range = history.range(&base, &commit.sha).await?;
    let is_doubtful = history.impact(range.as_ref()).await? == Impact::Unknown;
    Ok(range.and_then(|range| range.paths).filter(|_| is_doubtful))
}

/// Turns a permanent error of the git host into `None`, meaning "unknown". A transient error stays an error, so that the step is
/// retried.
pub(super) fn known<T>(response: Result<T, HostError>) -> Result<Option<T>, StepError> {
    match response {
        Err(error) if error.is_retryable() => Err(RepositoryError::from(error).into()),
        response => Ok(response.ok()),
    }
}
