//! The objects of a [trial](run_model::trial): its grant, what its steps report, and the removal of
//! everything that it has stored.

mod removal;

pub use removal::TrialStores;

use crate::keys;
use engine_model::environment::identifiers::RunId;
use records::{ArtifactStore, Key, PutMode, StoreError};
use run_model::artifact::digest;
use run_model::trial::{Grant, Probe, StepLocation, TrialStep};

/// The current permission to run `plumb doctor -trial`, from the store of settings. `None` if it is
/// missing or cannot be decoded.
pub async fn grant(settings: &dyn ArtifactStore) -> Result<Option<Grant>, StoreError> {
    let content = settings.get(&keys::trial_grant()?).await?;
    Ok(content.and_then(|content| serde_json::from_slice(&content).ok()))
}

/// Replaces the permission to run `plumb doctor -trial`, which ends any earlier trial.
pub async fn put_grant(settings: &dyn ArtifactStore, grant: &Grant) -> Result<(), StoreError> {
    // Plain data always has a JSON form.
    let content = serde_json::to_vec(grant).unwrap_or_default();
    settings.put(&keys::trial_grant()?, content.into(), PutMode::Overwrite).await
}

pub async fn delete_grant(settings: &dyn ArtifactStore) -> Result<(), StoreError> {
    settings.delete(&keys::trial_grant()?).await
}

/// The key of a run's artifact that is found by name. It looks like a digest, so the functions'
/// policies allow it as they are.
fn key(folder: &str, run: &RunId, name: &str) -> Result<Key, StoreError> {
    Key::new(format!("{folder}/{}", digest(format!("{run} {name}").as_bytes())))
}

fn probe_key(run: &RunId, location: StepLocation) -> Result<Key, StoreError> {
    // `preview` cannot write notes.
    let folder =
        if location.step == TrialStep::Preview { keys::preview_results() } else { keys::notes() };
    key(&folder, run, &location.to_string())
}

/// The artifact key that `plumb doctor -trial` uses to test uploads.
pub fn upload_key(run: &RunId) -> Result<Key, StoreError> {
    key(&keys::notes(), run, "upload")
}

/// Stores the results of a trial step's checks. `artifacts` must have a trial's mark, as for the
/// other functions of this module that take it.
pub async fn put_probe(
    artifacts: &dyn ArtifactStore,
    run: &RunId,
    probe: &Probe,
) -> Result<(), StoreError> {
    // Plain data always has a JSON form.
    let content = serde_json::to_vec(probe).unwrap_or_default();
    artifacts.put(&probe_key(run, probe.place)?, content.into(), PutMode::Overwrite).await
}

/// Reads the results of a trial step's checks. `None` if the step has stored none that can be
/// decoded.
pub async fn probe(
    artifacts: &dyn ArtifactStore,
    run: &RunId,
    location: StepLocation,
) -> Result<Option<Probe>, StoreError> {
    let content = artifacts.get(&probe_key(run, location)?).await?;
    let probe = content.and_then(|content| serde_json::from_slice::<Probe>(&content).ok());
    Ok(probe.filter(|probe| probe.place == location))
}

/// Records that a run's execution will neither read nor write again. Its status becomes final
/// earlier than that.
pub async fn mark_finished(artifacts: &dyn ArtifactStore, run: &RunId) -> Result<(), StoreError> {
    artifacts
        .put(&key(&keys::notes(), run, "finished")?, run.to_string().into(), PutMode::Overwrite)
        .await
}

pub async fn is_finished(artifacts: &dyn ArtifactStore, run: &RunId) -> Result<bool, StoreError> {
    Ok(artifacts.get(&key(&keys::notes(), run, "finished")?).await?.is_some())
}
