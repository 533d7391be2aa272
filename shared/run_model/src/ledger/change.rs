//! The entries of a ledger, and which of them a commit contains.

use crate::branch_log::LoggedCommit;
use crate::changed_paths::ChangedPaths;
use crate::hold::Push;
use crate::title::Title;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most commits of a change whose pull requests can be looked up, besides merge commits.
const MAX_COMMITS: usize = 30;
/// The most paths in a list of a change. With more, directories take their place.
pub(super) const MAX_PATHS: usize = 300;

/// The place of a change in the order of time.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(super) struct Number(pub(super) i64);

/// Counts the times that an estate was owed a run.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Notice(pub(super) u64);

/// Whether a change affects an estate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Impact {
    /// A changed file is one that the estate uses, or the estate has no `paths`.
    Affected,
    /// No changed file is known to be used, but the estate may use more than is known.
    Unknown,
    #[default]
    Unaffected,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    /// No run has included it.
    #[default]
    New,
    /// A run has been admitted for it.
    Tried,
    /// Its last run has changed nothing, for a reason other than a person's decision.
    Failed,
    /// A person has rejected or cancelled a run that included it.
    Declined,
    /// A part of it may be in place.
    PartlyApplied,
    Applied,
    /// It was applied, and a rollback has undone it.
    Undone,
}

/// A move of the branch, as it concerns one estate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Change {
    pub(super) number: Number,
    /// The head after the move, or a rewritten commit that has its content.
    pub(super) commit: String,
    /// The last commit of its push. `None` for the commit at which the ledger begins.
    pub(super) push: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) title: Option<Title>,
    pub(super) impact: Impact,
    pub(super) state: State,
    /// Whether it was pushed while the estate followed the branch with the same `paths`. Otherwise
    /// its pusher could not expect it to be applied.
    pub(super) is_expected: bool,
    /// The changed files that the estate is known to use.
    pub(super) files: ChangedPaths,
    /// Its other files, until a complete plan covers it.
    #[serde(skip_serializing_if = "ChangedPaths::is_empty")]
    pub(super) other_files: ChangedPaths,
    /// Whether directories have taken the place of some of those.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_shortened: bool,
    pub(super) added: Vec<LoggedCommit>,
    /// The authors of the commits that `added` has no room for.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) other_authors: BTreeSet<String>,
    pub(super) pushers: BTreeSet<String>,
    /// Whether its move was a reset. An earlier push of its commit then adds no pusher.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_reset: bool,
    /// The force push that has removed it from the branch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) removed_by: Option<Number>,
    /// Whether it may have removed commits that the host cannot name.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) may_rewind: bool,
    /// Whether it was applied in full before it was undone.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) was_applied: bool,
    /// Whether a run with `-target` may have applied a part of it since the last full apply. That
    /// leaves its `state` as it is, because the change still needs its own run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_targeted_apply: bool,
    /// Whether it stands for older pushes too, whose names are lost.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_combined: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) converted: Option<Converted>,
}

/// A push that an earlier release has listed, without its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Converted {
    /// That release has checked it against the earlier stages.
    Judged,
    Unjudged,
}

/// Unapplied work that is no commit, such as an upstream estate's outputs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Input {
    /// The first run that included it, and that run's commit.
    pub(super) run: RunId,
    pub(super) commit: Option<String>,
    pub(super) authors: BTreeSet<String>,
    pub(super) is_upstream: bool,
}

/// The changes that a commit contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Reach {
    /// It is as the branch was after this change.
    pub(super) last: Number,
    /// A later change of which it has some commits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) part_of: Option<Number>,
}

/// A commit that has had a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct KnownCommit {
    pub(super) commit: String,
    pub(super) run: Option<RunId>,
    pub(super) reach: Reach,
    /// `Tried`, `Applied` or `Undone`.
    pub(super) state: State,
}

/// An unapplied commit in a plan, or other work that has authors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contribution {
    pub commit: Option<String>,
    /// Those who wrote or pushed it. The authors of a commit's pull request replace them.
    pub authors: BTreeSet<String>,
    /// Whether a person has rejected or cancelled a run that included it.
    pub is_declined: bool,
    /// Whether it was applied once, and a rollback has undone it.
    pub is_undone: bool,
}

impl Reach {
    /// That of a commit that is older than all changes.
    pub(super) const NOTHING: Reach = Reach::until(Number(i64::MIN));

    pub(super) const fn until(last: Number) -> Reach {
        Reach { last, part_of: None }
    }

    pub(super) fn contains(self, change: &Change) -> bool {
        change.number <= self.last && !self.has_lost(change)
    }

    /// Those of `changes` that it contains.
    pub(super) fn contained(self, changes: &[Change]) -> impl Iterator<Item = &Change> {
        changes.iter().filter(move |change| self.contains(change))
    }

    /// Whether it has the change or a part of it.
    pub(super) fn touches(self, change: &Change) -> bool {
        self.contains(change) || self.part_of == Some(change.number)
    }

    /// Whether it comes after the force push that has removed the change.
    pub(super) fn has_lost(self, change: &Change) -> bool {
        change.removed_by.is_some_and(|by| by <= self.last)
    }
}

impl Change {
    /// Whether the estate lacks it, and may need it.
    pub(super) fn is_pending(&self) -> bool {
        self.state == State::Undone
            || (self.state != State::Applied && self.impact != Impact::Unaffected)
    }

    pub(super) fn push(&self) -> Push {
        Push::Commit(self.push.as_ref().unwrap_or(&self.commit).clone())
    }

    /// Its push and its commit. Ledgers can disagree on where a push ends if they have followed the
    /// branch before and after a force push.
    pub(super) fn names(&self) -> [Push; 2] {
        [self.push(), Push::Commit(self.commit.clone())]
    }

    pub(super) fn is_of(&self, pushes: &BTreeSet<Push>) -> bool {
        (self.is_combined && !pushes.is_empty())
            || self.names().iter().any(|name| pushes.contains(name))
    }

    /// Gives it another state, and remembers whether it has ever been applied.
    pub(super) fn set_state(&mut self, state: State) {
        self.was_applied =
            (self.was_applied || self.state == State::Applied) && state != State::Applied;
        self.state = state;
    }

    pub(super) fn is_in_place(&self) -> bool {
        self.has_targeted_apply || self.has_untargeted_apply()
    }

    /// Whether a run of the whole estate has applied it, at least in part.
    pub(super) fn has_untargeted_apply(&self) -> bool {
        matches!(self.state, State::Applied | State::PartlyApplied)
    }

    pub(super) fn has(&self, commit: &str) -> bool {
        self.commit == commit || self.added.iter().any(|added| added.sha == commit)
    }

    /// Whether it still counts after a force push that removes its commit and changes these files:
    /// a part of it is still to be applied, or no part is to be undone.
    pub(super) fn outlasts(&self, changed: &ChangedPaths) -> bool {
        if self.is_pending() {
            [&self.files, &self.other_files]
                .into_iter()
                .any(|files| files.within(changed) != *files)
        } else {
            !self.files.is_empty() && !self.files.overlaps(changed)
        }
    }

    /// Notes that another commit has its content now. Its authors still count.
    pub(super) fn move_to(&mut self, commit: &str) {
        commit.clone_into(&mut self.commit);
        self.other_authors.extend(self.added.drain(..).flat_map(|commit| commit.authors));
    }

    /// Limits its size. A merge commit stays listed, because its author may only have merged.
    pub(super) fn shorten(&mut self) {
        let newest = self.added.split_off(self.added.len().saturating_sub(MAX_COMMITS));
        let unlisted = self.added.extract_if(.., |commit| !commit.is_merge);
        self.other_authors.extend(unlisted.flat_map(|commit| commit.authors));
        self.added.extend(newest);
        self.files = std::mem::take(&mut self.files).shortened(MAX_PATHS);
        self.is_shortened |= self.other_files.len() > MAX_PATHS;
        self.other_files = std::mem::take(&mut self.other_files).shortened(MAX_PATHS);
    }

    /// Takes over the unapplied change before it, with all that restricts a plan.
    pub(super) fn absorb(&mut self, older: Change) {
        if older.impact == Impact::Affected {
            self.impact = Impact::Affected;
        }
        if matches!(older.state, State::PartlyApplied | State::Undone) {
            self.state = older.state;
        }
        self.may_rewind |= older.may_rewind || (older.removed_by.is_some() && older.is_in_place());
        self.files.add(&older.files);
        self.other_files.add(&older.other_files);
        self.is_shortened |= older.is_shortened;
        self.is_combined = true;
        self.has_targeted_apply |= older.has_targeted_apply;
        self.was_applied &= older.was_applied;
        self.inherit(&older);
        self.shorten();
    }

    /// Takes over the authors of a change whose content it may have.
    pub(super) fn inherit(&mut self, other: &Change) {
        self.other_authors
            .extend(other.contributions().flat_map(|contribution| contribution.authors));
    }

    /// Whether a push is known to have changed the estate with it.
    pub(super) fn is_confirmed(&self) -> bool {
        self.impact == Impact::Affected && self.is_expected
    }

    pub(super) fn contributions(&self) -> impl Iterator<Item = Contribution> {
        let is_declined = self.state == State::Declined;
        let is_undone = self.state == State::Undone;
        let contribution =
            move |commit, authors| Contribution { commit, authors, is_declined, is_undone };
        let mut others = self.other_authors.clone();
        // A reset adds no commit.
        if self.added.is_empty() {
            others.extend(self.pushers.iter().cloned());
        }
        let others = (!others.is_empty()).then(|| contribution(None, others));
        let added = self.added.iter().map(move |commit| {
            contribution(Some(commit.sha.clone()), &commit.authors | &self.pushers)
        });
        others.into_iter().chain(added)
    }
}
