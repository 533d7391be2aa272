//! An estate's applied commit and how far that is behind, as the API and the pages show them.

use crate::cache::{self, Source};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use run_model::reference::EstateReference;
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
}

impl Standing {
    /// For example `1a2b3c4 (Add a queue), 2 commits behind`. `None` if nothing is known.
    pub fn line(&self) -> Option<String> {
        let title = self.applied_title.as_ref().map(Title::as_str);
        standing_line(self.applied_commit.as_deref(), title, self.behind)
    }
}

impl RunStates {
    pub async fn standing(&self, estate: &EstateReference) -> Result<Standing, RunStateError> {
        let ledger = match self.stored_ledger(estate).await {
            // One damaged ledger must not take down the lists.
            Err(RunStateError::Unreadable { .. }) => None,
            ledger => ledger?,
        };
        let ledger = ledger.unwrap_or_default();
        let behind = ledger.behind();
        let (applied_commit, applied_run) =
            ledger.applied().cloned().map(|it| (it.commit, it.run)).unzip();
        let applied_title = match &applied_run {
            Some(run) => self.origin(estate, run).await.ok().flatten().and_then(|it| it.title),
            None => None,
        };
        Ok(Standing { applied_commit, applied_title, applied_run, behind })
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
