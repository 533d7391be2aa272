//! What the board says about releases.

use super::facts::Board;
use super::releases::combined;
use super::statuses::View;
use super::terms::{Kind, ReleaseRequest, Values};
use crate::reference::EstateReference;
use engine_model::environment::identifiers::{Principal, RunId};
use std::collections::BTreeSet;

/// How far an estate has come with a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReleaseProgress {
    Applied,
    Lacked,
}

impl Board {
    /// The values of an estate's next full run.
    pub fn released_values(&self, name: &EstateReference) -> Values {
        self.estates.get(name).map(|estate| combined(&estate.releases)).unwrap_or_default()
    }

    /// The values that an estate has applied in full.
    pub fn applied_values(&self, name: &EstateReference) -> Values {
        self.estates.get(name).map(|estate| combined(estate.applied_releases())).unwrap_or_default()
    }

    /// The values that an estate has begun to apply, and does not have in full.
    pub fn unfinished_values(&self, name: &EstateReference) -> Values {
        let Some(estate) = self.estates.get(name) else { return Values::new() };
        let reached = estate.contents.reached_release;
        combined(estate.unapplied_releases().filter(|release| release.at <= reached))
    }

    /// Whether the values that an estate had with the commit of an open run are forgotten.
    pub fn has_forgotten_values(&self, name: &EstateReference, run: &RunId) -> bool {
        let push = self.planned_push(name, run).unwrap_or_default();
        self.estates.get(name).is_some_and(|estate| push < estate.values_since)
    }

    /// Whether an estate has an open run for a rollback that undoes a push or a release.
    pub fn is_rolling_back(&self, name: &EstateReference) -> bool {
        let Some((index, _, estate)) = self.estates.get_full(name) else { return false };
        let restores = estate.unapplied_rollbacks().next().is_some();
        let mut runs = estate.runs.iter().filter(|run| run.kind == Kind::Full);
        estate.lacks_rollback() && runs.any(|run| restores || !self.undone(index, run).is_empty())
    }

    /// Whether the release of a value was followed by a return to the value before it.
    pub fn was_taken_back(&self, name: &EstateReference, variable: &str, value: &str) -> bool {
        let releases = self.estates.get(name).into_iter().flat_map(|own| own.applied_releases());
        let mut values = vec![None];
        values.extend(
            releases.filter_map(|release| release.values.get(variable)).map(Option::as_deref),
        );
        values.dedup();
        values.array_windows().any(|[before, own, after]| *own == Some(value) && before == after)
    }

    /// For each variable, the last value that a release gave it before its applied one.
    pub fn earlier_values(&self, name: &EstateReference) -> Values {
        let applied = self.applied_values(name);
        let mut earlier = Values::new();
        let releases = self.estates.get(name).into_iter().flat_map(|own| own.applied_releases());
        for release in releases {
            for (name, value) in &release.values {
                if let Some(value) = value
                    && applied.get(name) != Some(value)
                {
                    earlier.insert(name.clone(), value.clone());
                }
            }
        }
        earlier
    }

    /// `None` if the release is not for this estate, was declined or replaced before its apply, or
    /// is forgotten.
    pub fn release_progress(&self, name: &EstateReference, id: &RunId) -> Option<ReleaseProgress> {
        let estate = self.estates.get(name)?;
        let is_own = |request: &ReleaseRequest| request.id == *id;
        let mut releases = estate.releases.iter();
        let release = releases.find(|release| release.request.as_ref().is_some_and(is_own))?;
        let is_applied = release.at <= estate.contents.applied_release;
        Some(if is_applied { ReleaseProgress::Applied } else { ReleaseProgress::Lacked })
    }
}

impl View<'_> {
    /// Who has made the releases that an estate lacks: its own, and those that have reached it
    /// through outputs.
    pub fn releasers(&self, name: &EstateReference) -> BTreeSet<Principal> {
        let Some((index, _, estate)) = self.board.estates.get_full(name) else {
            return BTreeSet::new();
        };
        let places = self.rules.waits.order[index].before.iter().chain([index]);
        let releases = places.flat_map(|place| &self.board.estates[place].releases);
        let lacked = releases.filter(|release| estate.follows.contains_key(&release.at));
        lacked.flat_map(|release| &release.request).map(|request| request.author.clone()).collect()
    }
}
