//! Notices that a new estate takes the place of another. Records stay under the old name, so its plan would create everything again.

use super::changes::History;
use project_settings::paths::normalize;
use run_model::hold::{HoldReason, Predecessor};
use run_model::ledger::Ledger;
use run_model::reference::EstateReference;
use run_model::source::Commit;
use run_model::trial::is_trial;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::ledger::used_paths::own_files;
use std::path::Path;
use vcs::repository::Repository;

/// Records the predecessor of an estate that has applied no commit yet, if it seems to have one. Only a plan shows whether the estate
/// has records, so `render` places the hold.
pub(super) async fn note(
    step: &Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
    bundle: &OpenBundle,
) -> Result<(), StepError> {
    if !step.state.kind().plans_and_applies() {
        return Ok(());
    }
    let ledger = step.states.ledger(&step.state).await?;
    if ledger.predecessor.is_some() || ledger.outcomes.iter().any(|(_, it)| it.is_success()) {
        return Ok(());
    }
    let history = History::new(step, repository, commit).await?;
    let pushed = match step.state.previous_commit() {
        Some(before) => history.range(before, &commit.sha).await?.and_then(|range| range.paths),
        None => None,
    };
    let (pushed, directory) = (pushed.unwrap_or_default(), normalize(&bundle.settings.directory));
    let is_shared = bundle.estates.iter().any(|(name, other)| {
        name != step.run.estate.0.as_str() && normalize(&other.directory) == directory
    });
    // An estate that has had no run leaves no trace but the edit of `plumb.toml`.
    let is_only_named = !is_shared
        && pushed.iter().any(|file| file == project_settings::FILE)
        && !pushed.iter().any(|file| Path::new(file).starts_with(&directory));
    let files = [pushed, vec![directory.to_string_lossy().into_owned()]].concat();
    let name = gone_estate_with(&history, bundle, &files).await?;
    if name.is_some() || is_only_named {
        let note =
            |ledger: &mut Ledger| ledger.predecessor = Some(Predecessor { name: name.clone() });
        step.states.change_ledger(&step.state, note).await?;
    }
    Ok(())
}

/// An estate that has used one of `files`, was not destroyed, and has left `deployment.toml` or this commit's `plumb.toml`.
async fn gone_estate_with(
    history: &History<'_>,
    bundle: &OpenBundle,
    files: &[String],
) -> Result<Option<EstateReference>, StepError> {
    let (states, own) = (&history.step.states, &history.settings);
    for other in states.estates_with_ledgers().await? {
        let is_gone = history.deployment.estates.get(other.0.as_str()).is_none_or(|settings| {
            (&settings.repository, &settings.branch) == (&own.repository, &own.branch)
                && !bundle.estates.contains_key(other.0.as_str())
        });
        if !is_gone || is_trial(&other.0) || own_files(states, &other, &[], files).await?.is_empty()
        {
            continue;
        }
        let hold = states.stored_ledger(&other).await?.and_then(|ledger| ledger.hold);
        if hold.is_none_or(|hold| hold.reason != HoldReason::Destroyed) {
            return Ok(Some(other));
        }
    }
    Ok(None)
}
