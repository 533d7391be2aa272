//! Decides whether a commit affects an estate: whether it changes the estate's `paths`, or a module
//! or variable file that the estate uses.
//!
//! `api` must decide this immediately for a push, without reading the repository, so `fetch`
//! records the paths that each estate uses. It adds to the recorded set instead of replacing it,
//! because commits are fetched in any order and from many branches, and an extra plan is harmless.

use crate::deployment::DeployedEstate;
use crate::run::reference::{EstateReference, Mode};
use crate::run::state::RunStates;
use engine::record::key::encode;
use records::{Key, Record, StoreError};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A path that has been unused for this many days is dropped by the next commit on the estate's
/// branch.
const KEPT_DAYS: i64 = 30;
const DAY: i64 = 24 * 60 * 60;
/// The most compare-and-swap attempts.
const ATTEMPTS: u32 = 8;

/// Paths relative to the repository root, each with the day (since the epoch) when it was last
/// used.
type UsedPaths = BTreeMap<String, i64>;

/// Whether a change affects an estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Touched {
    Yes,
    No,
    /// The change is outside the estate's `paths`, and its other used paths are not recorded yet.
    Unknown,
}

/// Whether a change to these files affects the estate. Costs one read unless its `paths` match.
pub(crate) async fn touches(
    states: &RunStates,
    estate: &EstateReference,
    settings: &DeployedEstate,
    files: &[String],
) -> Result<Touched, StoreError> {
    let changed = |path: &String| {
        let path = Path::new(path).strip_prefix(".").unwrap_or(Path::new(path));
        files.iter().any(|file| Path::new(file).starts_with(path))
    };
    if settings.paths.is_empty() || settings.paths.iter().any(changed) {
        return Ok(if files.is_empty() { Touched::No } else { Touched::Yes });
    }
    let Some(record) = states.store().get(&key(estate)?).await? else {
        return Ok(Touched::Unknown);
    };
    // An unreadable record counts as a match. The resulting run rewrites it.
    Ok(match decoded(&record) {
        Some(used) if !used.keys().any(changed) => Touched::No,
        _ => Touched::Yes,
    })
}

/// Records the paths that an estate uses at one commit.
pub(crate) async fn note(
    states: &RunStates,
    estate: &EstateReference,
    mode: Mode,
    paths: &BTreeSet<String>,
) -> Result<(), StoreError> {
    for _ in 1..ATTEMPTS {
        match try_to_note(states, estate, mode, paths).await {
            Err(StoreError::Conflict { .. }) => {}
            noted => return noted,
        }
    }
    try_to_note(states, estate, mode, paths).await
}

async fn try_to_note(
    states: &RunStates,
    estate: &EstateReference,
    mode: Mode,
    paths: &BTreeSet<String>,
) -> Result<(), StoreError> {
    let (store, key, today) = (states.store(), key(estate)?, states.clock().seconds() / DAY);
    let record = store.get(&key).await?;
    let mut used = record.as_ref().and_then(decoded).unwrap_or_default();
    if paths.iter().all(|path| used.get(path) == Some(&today)) {
        return Ok(());
    }
    // A plan-only run expires nothing: the branch may still use paths that a pull request does not.
    used.retain(|_, seen| mode == Mode::Plan || *seen >= today - KEPT_DAYS);
    used.extend(paths.iter().map(|path| (path.clone(), today)));
    // Strings and numbers always serialize to JSON.
    let body = serde_json::to_vec(&used).unwrap_or_default().into();
    match record {
        Some(record) => store.put_if_version(&key, body, &record.version).await.map(drop),
        None => store.put_if_absent(&key, body).await.map(drop),
    }
}

fn key(estate: &EstateReference) -> Result<Key, StoreError> {
    Key::new(format!("{}/paths", encode(estate.0.as_str())))
}

fn decoded(record: &Record) -> Option<UsedPaths> {
    serde_json::from_slice(&record.body).ok()
}
