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

/// The most pushes, and the most commits, that are searched for the move of a directory.
const MOST_SEARCHED: usize = 30;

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
    let name = gone_estate_with(&history, bundle, &files, &directory).await?;
    if name.is_some() || is_only_named {
        let note =
            |ledger: &mut Ledger| ledger.predecessor = Some(Predecessor { name: name.clone() });
        step.states.change_ledger(&step.state, note).await?;
    }
    Ok(())
}

/// An estate that has left `deployment.toml` or this commit's `plumb.toml` without being destroyed, and has either used one of `files` or
/// moved to `directory`.
async fn gone_estate_with(
    history: &History<'_>,
    bundle: &OpenBundle,
    files: &[String],
    directory: &Path,
) -> Result<Option<EstateReference>, StepError> {
    let (states, own) = (&history.step.states, &history.settings);
    for other in states.estates_with_ledgers().await? {
        let is_gone = history.deployment.estates.get(other.0.as_str()).is_none_or(|settings| {
            (&settings.repository, &settings.branch) == (&own.repository, &own.branch)
                && !bundle.estates.contains_key(other.0.as_str())
        });
        if !is_gone || is_trial(&other.0) {
            continue;
        }
        let ledger = states.stored_ledger(&other).await?.unwrap_or_default();
        if ledger.hold.as_ref().is_some_and(|hold| hold.reason == HoldReason::Destroyed) {
            continue;
        }
        if !own_files(states, &other, &[], files).await?.is_empty()
            || has_moved(history, bundle, &other, &ledger, directory).await?
        {
            return Ok(Some(other));
        }
    }
    Ok(None)
}

/// Whether one push or commit since the applied commit of the estate `gone` has changed `directory`, and has also changed that estate's
/// files or removed it from `plumb.toml`.
async fn has_moved(
    history: &History<'_>,
    bundle: &OpenBundle,
    gone: &EstateReference,
    ledger: &Ledger,
    directory: &Path,
) -> Result<bool, StepError> {
    let (states, mut pushes) = (&history.step.states, Vec::new());
    // If the estate was still deployed, it has had a run for that push.
    let mut runs: Vec<_> = ledger.unapplied.iter().map(|change| &change.run).collect();
    runs.dedup();
    for run in runs.into_iter().take(MOST_SEARCHED) {
        let origin = states.origin(gone, run).await?;
        pushes.extend(origin.and_then(|it| it.before.zip(it.commit.map(|commit| commit.sha))));
    }
    let mut commits = Vec::new();
    if let Some(applied) = ledger.applied_commit() {
        let range = history.range(applied, &history.commit.sha).await?;
        let mut before = applied.to_owned();
        for commit in range.and_then(|range| range.added).unwrap_or_default() {
            commits.push((std::mem::replace(&mut before, commit.sha.clone()), commit.sha));
        }
    }
    let newest = commits.split_off(commits.len().saturating_sub(MOST_SEARCHED));
    for (steps, is_complete) in [(pushes, true), (newest, commits.is_empty())] {
        // An edit of `plumb.toml` plans every estate, so the first that this one has not applied is taken for its removal.
        let mut awaits_removal = is_complete && !bundle.estates.contains_key(gone.0.as_str());
        for (before, after) in steps {
            let range = history.range(&before, &after).await?;
            let files = range.and_then(|range| range.paths).unwrap_or_default();
            let removes = files.iter().any(|file| file == project_settings::FILE)
                && std::mem::take(&mut awaits_removal);
            if files.iter().any(|file| Path::new(file).starts_with(directory))
                && (removes || !own_files(states, gone, &[], &files).await?.is_empty())
            {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
