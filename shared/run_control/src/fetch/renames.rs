//! Notices that a new estate takes the place of another. Records stay under the old name, so its
//! plan would create everything again.

use project_settings::paths::normalize;
use run_model::branch_log::{BranchLog, Move};
use run_model::changed_paths::ChangedPaths;
use run_model::hold::Predecessor;
use run_model::reference::EstateReference;
use run_model::trial::is_trial;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::history::branch::Branch;
use std::path::Path;

/// Records the predecessor of an estate that has applied no commit yet, if it seems to have one.
/// Only a plan shows whether the estate has records, so `render` places the hold.
pub(super) async fn record_predecessor(
    step: &mut Step<'_>,
    bundle: &OpenBundle,
) -> Result<(), StepError> {
    let Some(commit) = step.state.commit() else { return Ok(()) };
    let log = step.states.log_or_empty(Some(&Branch::from_commit(commit))).await?;
    let directory = normalize(&bundle.settings.directory);
    if let Some(name) = gone_estate(step, bundle, &log, &directory).await? {
        let predecessor = Some(Predecessor { name: Some(name) });
        step.change_origin(|origin| origin.predecessor.clone_from(&predecessor)).await?;
    }
    Ok(())
}

fn changes(push: &[Move], directory: &Path) -> bool {
    push.iter().any(|step| step.files.contains(directory))
}

/// An estate that has left `deployment.toml` or this commit's `plumb.toml` without being destroyed,
/// and has either used `directory` or moved there.
async fn gone_estate(
    step: &Step<'_>,
    bundle: &OpenBundle,
    log: &BranchLog,
    directory: &Path,
) -> Result<Option<EstateReference>, StepError> {
    let deployment = step.environment.deployment().await?;
    let own_settings = step.settings(&deployment)?;
    for other in step.states.estates_with_records().await? {
        let name = other.0.as_str();
        let is_gone = deployment.estates.get(name).is_none_or(|settings| {
            (&settings.repository, &settings.branch)
                == (&own_settings.repository, &own_settings.branch)
                && !bundle.estates.contains_key(name)
        });
        if !is_gone || is_trial(&other.0) {
            continue;
        }
        let record = step.states.estate_record(&other).await?;
        let applied = record.applied.last().map(|applied| applied.commit.as_str());
        let unapplied = log.heads_after(applied.unwrap_or_default());
        let leaves = |moved: &Move| {
            unapplied.contains(&moved.after)
                && (moved.settings.removes(name) || record.has_used(&moved.files))
        };
        let has_moved =
            log.pushes().any(|push| changes(push, directory) && push.iter().any(leaves));
        let has_used = record.has_used(&ChangedPaths::from_iter([directory.to_string_lossy()]));
        let is_empty = record.is_not_enabled || record.is_destroyed;
        if (has_used || has_moved) && !is_empty {
            return Ok(Some(other));
        }
    }
    Ok(None)
}
