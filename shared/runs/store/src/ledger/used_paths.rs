//! Decides whether a commit affects an estate: whether it changes the estate's `paths`, or a module or variable file that the
//! estate uses. If those are not known yet, it does.
//!
//! `api` must decide this immediately for a push, without reading the repository, so `fetch` records the paths that each estate
//! uses. It adds to the recorded set instead of replacing it, because commits are fetched in any order and from many branches,
//! and an extra plan is harmless.

use super::branch::Branch;
use crate::cache::{self, Source};
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::deployment::{DeployedEstate, Deployment};
use run_model::reference::{EstateReference, Mode};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A path that has been unused for this many days is dropped by the next commit on the estate's branch.
const KEPT_DAYS: i64 = 30;
const DAY: i64 = 24 * 60 * 60;

/// Paths relative to the repository root, each with the day (since the epoch) when it was last used.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct UsedPaths(BTreeMap<String, i64>);

impl Document for UsedPaths {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

struct ChangedPaths<'f> {
    files: BTreeSet<&'f Path>,
    /// The files, with all directories above them.
    ancestors: BTreeSet<&'f Path>,
}

impl ChangedPaths<'_> {
    fn of(files: &[String]) -> ChangedPaths<'_> {
        let files: BTreeSet<&Path> = files.iter().map(Path::new).collect();
        ChangedPaths { ancestors: files.iter().copied().flat_map(Path::ancestors).collect(), files }
    }

    fn contains(&self, path: &str) -> bool {
        let path = Path::new(path).strip_prefix(".").unwrap_or(Path::new(path));
        // A submodule or a link to a directory is listed as one changed file.
        self.ancestors.contains(path) || path.ancestors().any(|above| self.files.contains(above))
    }

    /// Whether the changed files affect an estate, judging only by its `paths` setting. `None` if that is not enough to decide.
    fn affect_settings(&self, settings: &DeployedEstate) -> Option<bool> {
        let matches =
            settings.paths.is_empty() || settings.paths.iter().any(|it| self.contains(it));
        (matches || self.files.is_empty()).then_some(!self.files.is_empty())
    }

    fn affect_used(&self, used: Option<&UsedPaths>) -> bool {
        used.is_none_or(|used| used.0.keys().any(|path| self.contains(path)))
    }
}

/// Whether a change affects an estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impact {
    /// A changed file is one that the estate uses, or the estate has no `paths`.
    Affected,
    /// No changed file is known to be used, but the estate may use more than is known.
    Unknown,
    Unaffected,
}

/// How a change to these files on its branch affects the estate. Costs at most two reads.
pub async fn impact(
    states: &RunStates,
    estate: &EstateReference,
    settings: &DeployedEstate,
    files: &[String],
) -> Result<Impact, RunStateError> {
    let changed = ChangedPaths::of(files);
    let affects = match changed.affect_settings(settings) {
        Some(affects) => affects,
        None => match read(states, estate).await? {
            Some(used) => changed.affect_used(Some(&used)),
            None => return Ok(Impact::Unknown),
        },
    };
    Ok(if affects { Impact::Affected } else { Impact::Unaffected })
}

/// Whether a change to these files affects the estate. Costs at most two reads.
pub async fn touches(
    states: &RunStates,
    estate: &EstateReference,
    settings: &DeployedEstate,
    files: &[String],
) -> Result<bool, RunStateError> {
    let changed = ChangedPaths::of(files);
    match changed.affect_settings(settings) {
        Some(affects) => Ok(affects),
        None => Ok(changed.affect_used(read(states, estate).await?.as_ref())),
    }
}

/// The estates of a branch that a change to these files affects. If the files are unknown, that is all of them. The number of
/// requests does not grow with the number of estates.
pub async fn touched_estates(
    states: &RunStates,
    deployment: &Deployment,
    branch: &Branch,
    files: Option<&[String]>,
) -> Vec<EstateReference> {
    let changed = files.map(ChangedPaths::of);
    let (mut touched, mut undecided) = (Vec::new(), Vec::new());
    for (name, settings) in deployment.following(&branch.repository, &branch.name) {
        // The names were validated when the deployment's settings were loaded.
        let Ok(estate) = EstateReference::try_from(name.to_owned()) else { continue };
        match changed.as_ref().map_or(Some(true), |it| it.affect_settings(settings)) {
            Some(true) => touched.push(estate),
            Some(false) => {}
            None => undecided.push(estate),
        }
    }
    if let Some(changed) = changed.filter(|_| !undecided.is_empty()) {
        let used = read_all(states, &undecided).await;
        // If the used paths cannot be read, treat these estates as affected. The `fetch` step of each run then decides whether it plans.
        let used = used.unwrap_or_default();
        undecided.retain(|it| changed.affect_used(used.get(it).and_then(Option::as_ref)));
        touched.extend(undecided);
        touched.sort();
    }
    touched
}

/// Records the paths that an estate uses at one commit.
pub async fn note(
    states: &RunStates,
    estate: &EstateReference,
    mode: Mode,
    paths: &BTreeSet<String>,
) -> Result<(), RunStateError> {
    let (known, today) = (read(states, estate).await?, states.clock().seconds() / DAY);
    let is_noted = |used: &UsedPaths| paths.iter().all(|path| used.0.get(path) == Some(&today));
    if known.as_ref().is_some_and(is_noted) {
        return Ok(());
    }
    let note = |used: &mut Option<UsedPaths>| {
        let used = &mut used.get_or_insert_with(|| known.clone().unwrap_or_default()).0;
        // A plan-only run expires nothing: the branch may still use paths that a pull request does not.
        used.retain(|_, seen| mode == Mode::Plan || *seen >= today - KEPT_DAYS);
        used.extend(paths.iter().map(|path| (path.clone(), today)));
    };
    states.change_document(&keys::used_paths(estate)?, note).await.map(drop)
}

async fn read_all(
    states: &RunStates,
    estates: &[EstateReference],
) -> Result<BTreeMap<EstateReference, Option<UsedPaths>>, RunStateError> {
    let source = Source {
        cache: keys::used_paths_cache()?,
        prefix: keys::all_used_paths(),
        key: keys::used_paths,
    };
    cache::read_all(states, source, estates, |estate, _| read(states, estate)).await
}

async fn read(
    states: &RunStates,
    estate: &EstateReference,
) -> Result<Option<UsedPaths>, RunStateError> {
    match states.document(&keys::used_paths(estate)?).await? {
        Some(used) => Ok(Some(used)),
        None => states.document(&keys::legacy_used_paths(estate)?).await,
    }
}
