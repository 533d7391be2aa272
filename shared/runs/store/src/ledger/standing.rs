//! An estate's applied commit and how far that is behind, as the API and the pages show them.

use crate::cache::{self, Source};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use crate::summary::RunSummary;
use engine_model::environment::identifiers::RunId;
use run_model::ledger::Ledger;
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_model::title::Title;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use views::product::standing_line;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Standing {
    /// The last commit that was applied in full.
    pub applied_commit: Option<String>,
    /// Its subject, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub applied_title: Option<Title>,
    /// The run that applied it.
    #[schemars(with = "Option<String>")]
    pub applied_run: Option<RunId>,
    /// The number of commits that runs have seen and not applied.
    pub behind: usize,
    /// The recent commits that were applied, and that a rollback has undone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rolled_back_commits: Vec<String>,
}

impl Standing {
    /// Whether a rollback has undone a run of the estate.
    pub fn has_undone(&self, run: &RunSummary) -> bool {
        self.rolled_back_commits.iter().any(|commit| run.applied_commit() == Some(commit.as_str()))
    }

    /// For example `1a2b3c4 (Add a queue), 2 commits behind`. `None` if nothing is known.
    pub fn line(&self) -> Option<String> {
        let title = self.applied_title.as_ref().map(Title::as_str);
        standing_line(self.applied_commit.as_deref(), title, self.behind)
    }
}

impl RunStates {
    /// One damaged ledger must not take down the pages, so it counts as empty.
    async fn shown_ledger(&self, estate: &EstateReference) -> Result<Ledger, RunStateError> {
        match self.stored_ledger(estate).await {
            Err(RunStateError::Unreadable { .. }) => Ok(Ledger::default()),
            ledger => Ok(ledger?.unwrap_or_default()),
        }
    }

    /// Whether a rollback has undone a run. Costs at most one read.
    pub async fn is_rolled_back(&self, run: &Run) -> Result<bool, RunStateError> {
        let summary = RunSummary::from_run(run);
        let Some(commit) = summary.applied_commit() else { return Ok(false) };
        Ok(self.shown_ledger(&run.estate).await?.is_rolled_back(commit))
    }

    /// The title of a commit that has recently had a run of the estate.
    pub async fn title_of(
        &self,
        estate: &EstateReference,
        commit: &str,
    ) -> Result<Option<Title>, RunStateError> {
        let ledger = self.shown_ledger(estate).await?;
        let applied =
            ledger.applied().filter(|applied| applied.commit == commit).map(|applied| &applied.run);
        let Some(run) = applied.or(ledger.run_of(commit)) else { return Ok(None) };
        Ok(self.origin(estate, run).await.ok().flatten().and_then(|origin| origin.title))
    }

    pub async fn standing(&self, estate: &EstateReference) -> Result<Standing, RunStateError> {
        let ledger = self.shown_ledger(estate).await?;
        let rolled_back_commits = ledger.rolled_back().map(str::to_owned).collect();
        let behind = ledger.behind();
        let (applied_commit, applied_run) =
            ledger.applied().cloned().map(|applied| (applied.commit, applied.run)).unzip();
        let applied_title = match &applied_run {
            Some(run) => {
                self.origin(estate, run).await.ok().flatten().and_then(|origin| origin.title)
            }
            None => None,
        };
        Ok(Standing { applied_commit, applied_title, applied_run, behind, rolled_back_commits })
    }

    pub async fn standings(
        &self,
        estates: &[EstateReference],
    ) -> Result<BTreeMap<EstateReference, Standing>, RunStateError> {
        let read = |estate, exists| async move {
            if exists { self.standing(estate).await } else { Ok(Standing::default()) }
        };
        let source =
            Source { cache: keys::standings_cache()?, prefix: keys::ledgers(), key: keys::ledger };
        cache::read_all(self, source, estates, read).await
    }
}
