//! Drift checks that the deployment starts by itself, for some instances of an estate.

use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use run_model::deployment::Deployment;
use run_model::options::RunOptions;
use run_model::order::Cause;
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::run::StoredRun;
use run_model::source::{Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_model::trigger::DriftTrigger;
use std::collections::BTreeSet;

impl RunStates {
    /// Records a check of the head of an estate's branch, unless `run` exists. The caller starts
    /// its execution. It checks the whole estate if there are no `targets`, or more than a run can
    /// have. `None` if the estate has no repository.
    pub async fn begin_check(
        &self,
        deployment: &Deployment,
        estate: &EstateReference,
        run: RunId,
        trigger: DriftTrigger,
        targets: BTreeSet<String>,
        cause: Option<Cause>,
    ) -> Result<Option<StoredRun>, RunStateError> {
        let Some(mut origin) = self.origin_on_branch(deployment, estate, run, trigger) else {
            return Ok(None);
        };
        origin.options = RunOptions::targeting(targets).unwrap_or_default();
        origin.cause = cause;
        Ok(Some(self.begin_run(origin).await?.0))
    }

    /// Builds the request ([`Origin`]) for a run of the head of an estate's branch. `None` if the
    /// estate has no repository.
    pub fn origin_on_branch(
        &self,
        deployment: &Deployment,
        estate: &EstateReference,
        run: RunId,
        trigger: DriftTrigger,
    ) -> Option<Origin> {
        let settings = deployment.estate(&estate.0).ok()?;
        let repository = settings.repository.clone()?;
        let branch = settings.branch.clone();
        let name = RevisionName::Ref(branch.clone());
        Some(self.new_origin(&NewRun {
            run,
            estate: estate.clone(),
            kind: trigger.into(),
            source: RunSource::Revision(Revision { repository, branch, name }),
            before: None,
            author: trigger.author(),
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        }))
    }
}
