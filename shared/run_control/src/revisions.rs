//! Resolves the branch, tag or hash that a request names.

use crate::origin;
use run_model::board::View;
use run_model::host_error::RepositoryError;
use run_model::source::{Commit, Revision, RevisionName};
use run_step::error::StepError;
use run_step::step::Step;
use run_store::board::BoardStore;
use run_store::states::RunStateError;
use vcs::repository::{self, Repository};

/// Resolves a revision to a commit and records it for the run. If the step is retried after the
/// branch has moved, it still gets the commit that was recorded first.
pub(crate) async fn pin(
    step: &mut Step<'_>,
    repository: &dyn Repository,
    revision: &Revision,
) -> Result<Commit, StepError> {
    let resolved_commit = match step.state.commit().cloned() {
        // An earlier attempt may have crashed after storing the commit in the run's origin, but
        // before writing the run's state.
        Some(commit) => commit,
        None => resolve(step, repository, revision).await?,
    };
    origin::pin(step, resolved_commit).await
}

async fn resolve(
    step: &Step<'_>,
    repository: &dyn Repository,
    revision: &Revision,
) -> Result<Commit, StepError> {
    if let Some(commit) = applied_commit(step).await? {
        let pinned = Revision { name: RevisionName::Hash(commit), ..revision.clone() };
        match repository::resolve(repository, &pinned, step.run.mode).await {
            Err(RepositoryError::OffBranch { .. }) => {}
            result => return Ok(result?),
        }
    }
    Ok(repository::resolve(repository, revision, step.run.mode).await?)
}

/// The applied commit, if the run asks for it. After half a rollback that is the later one, because
/// at the rollback's commit a targeted repair could destroy the object that it should repair.
async fn applied_commit(step: &Step<'_>) -> Result<Option<String>, StepError> {
    if !step.origin()?.wants_applied_commit {
        return Ok(None);
    }
    let estate = &step.run.estate;
    let board = BoardStore::new(&step.states).read_or_empty().await.map_err(RunStateError::from)?;
    if board.rollback_target(estate).is_some()
        && let Some(last) = step.states.estate_record(estate).await?.applied.pop()
    {
        return Ok(Some(last.commit));
    }
    Ok(View::new(&board).estate(estate).and_then(|estate| estate.applied).map(str::to_owned))
}
