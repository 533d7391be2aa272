//! An estate's applied commit, how far that is behind, and its hold, as the API and the pages show
//! them.

use crate::cache::{self, Source};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use crate::summary::RunSummary;
use engine_model::environment::identifiers::RunId;
use run_model::hold::HoldReasons;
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

/// All that people are shown of an estate's ledger.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LedgerView {
    pub standing: Standing,
    /// See [`Ledger::hold_on_head`].
    pub hold: HoldReasons,
    pub is_not_enabled: bool,
    /// See [`Ledger::unexamined_failure`].
    pub unexamined_failure: Option<RunId>,
    /// See [`Ledger::commit_lacking_outputs`].
    pub commit_lacking_outputs: Option<String>,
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
    pub async fn shown_ledger(&self, estate: &EstateReference) -> Result<Ledger, RunStateError> {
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

    /// The title of a commit that has recently had a run of the estate with this ledger.
    pub async fn title_of(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
        commit: &str,
    ) -> Option<Title> {
        let applied = ledger.applied().filter(|applied| applied.commit == commit);
        let run = applied.map(|applied| &applied.run).or(ledger.run_of(commit))?;
        self.origin(estate, run)
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot read the title of a commit"))
            .ok()??
            .title
    }

    pub async fn ledger_view(&self, estate: &EstateReference) -> Result<LedgerView, RunStateError> {
        let ledger = self.shown_ledger(estate).await?;
        let mut standing = Standing {
            behind: ledger.behind(),
            rolled_back_commits: ledger.rolled_back().map(str::to_owned).collect(),
            ..Standing::default()
        };
        if let Some(applied) = ledger.applied() {
            standing.applied_commit = Some(applied.commit.clone());
            standing.applied_run = Some(applied.run.clone());
            standing.applied_title = self.title_of(estate, &ledger, &applied.commit).await;
        }
        Ok(LedgerView {
            standing,
            hold: ledger.hold_on_head(),
            is_not_enabled: ledger.is_not_enabled(),
            unexamined_failure: ledger.unexamined_failure().cloned(),
            commit_lacking_outputs: ledger.commit_lacking_outputs().map(str::to_owned),
        })
    }

    pub async fn ledger_views(
        &self,
        estates: &[EstateReference],
    ) -> Result<BTreeMap<EstateReference, LedgerView>, RunStateError> {
        let read = |estate, exists| async move {
            if exists { self.ledger_view(estate).await } else { Ok(LedgerView::default()) }
        };
        let cache = keys::ledger_views_cache()?;
        let source = Source { cache, prefix: keys::ledgers(), key: keys::ledger };
        cache::read_all(self, source, estates, read).await
    }
}
