//! What a ledger says about its estate, its commits and its runs.

use super::change::{Change, Contribution, Impact, Number, Reach, State};
use super::open_run::OpenRun;
use super::uses::Files;
use super::{Applied, Ledger};
use crate::hold::Predecessor;
use crate::reference::EstateReference;
use crate::run_facts::{RunFacts, Trigger};
use engine_model::environment::identifiers::RunId;
use std::collections::BTreeSet;

/// The most commits of runs that an abridged ledger keeps.
const ABRIDGED_COMMITS: usize = 10;

impl Ledger {
    /// Its position in the branch's log.
    pub fn position(&self) -> Option<&str> {
        self.position.as_deref()
    }

    /// The estate's `paths` when it last followed the log.
    pub fn paths(&self) -> &[String] {
        &self.paths
    }

    /// The estate's `read_only` when it last followed the log.
    pub fn is_read_only(&self) -> bool {
        self.is_read_only
    }

    /// The last commit that was applied in full.
    pub fn applied(&self) -> Option<&Applied> {
        self.applied.as_ref()
    }

    pub fn applied_commit(&self) -> Option<&str> {
        self.applied.as_ref().map(|applied| applied.commit.as_str())
    }

    pub fn has_ever_applied(&self) -> bool {
        self.applied.is_some() || self.commits.iter().any(|known| known.state != State::Tried)
    }

    /// Whether a run of the whole estate has been admitted.
    pub fn has_had_run(&self) -> bool {
        self.uses.has_had_run
    }

    /// Whether its last run has found it neither in `plumb.toml` nor in the store of records.
    pub fn is_not_enabled(&self) -> bool {
        self.not_enabled_at.is_some()
    }

    /// Whether the last run of the branch has failed before it had a complete plan.
    pub fn is_broken(&self) -> bool {
        let tried =
            self.changes.iter().rfind(|change| !matches!(change.state, State::New | State::Tried));
        tried.is_some_and(|change| change.state == State::Failed)
            && self.blocked_by.is_none()
            && !self.knows_all_files()
    }

    /// The changes, without those at which the estate is known not to be enabled.
    pub(super) fn changes_if_enabled(&self) -> impl Iterator<Item = &Change> {
        self.changes.iter().filter(|change| Some(change.number) > self.not_enabled_at)
    }

    pub fn predecessor(&self) -> Option<&Predecessor> {
        self.predecessor.as_ref()
    }

    /// The estate that has blocked its last run.
    pub fn blocked_by(&self) -> Option<&EstateReference> {
        self.blocked_by.as_ref()
    }

    /// The runs in flight that may apply, oldest first.
    pub fn runs(&self) -> &[OpenRun] {
        &self.runs
    }

    pub fn open_run(&self, run: &RunId) -> Option<&OpenRun> {
        self.runs.iter().find(|open| open.run == *run)
    }

    /// A run as it is listed, or as it would be if it were admitted now.
    pub(super) fn as_open(&self, run: &RunFacts) -> OpenRun {
        let unlisted =
            || OpenRun { seen: self.last_notice, ..OpenRun::new(run, self.reach_of(run)) };
        self.open_run(&run.id).cloned().unwrap_or_else(unlisted)
    }

    /// Whether the commit at the ledger's position needs a run. A change that has failed or was
    /// declined needs none.
    pub fn is_due(&self) -> bool {
        // The plan of a run in flight will show whether a later move affects the estate.
        let will_be_judged = self.runs.iter().any(OpenRun::applies_branch);
        let mut new = self.changes.iter().filter(|change| change.state == State::New);
        self.owes_run
            || new.any(|change| match change.impact {
                Impact::Affected => true,
                Impact::Unknown => change.is_expected && !will_be_judged,
                Impact::Unaffected => false,
            })
    }

    /// Whether an outage has ended the last run. Only a scheduled check tries again.
    pub fn is_interrupted(&self) -> bool {
        self.interrupted.is_some()
    }

    /// Whether a commit's run has ended for good before the ledger could follow the branch to it.
    pub fn has_abandoned(&self, commit: &str) -> bool {
        self.abandoned.iter().any(|abandoned| abandoned == commit)
    }

    /// The number of commits that are known to be unapplied.
    pub fn behind(&self) -> usize {
        let kept = || self.changes_if_enabled().filter(|change| change.removed_by.is_none());
        let pushed = kept().filter(|change| change.is_pending() && change.push.is_some());
        let commits = pushed
            .flat_map(|change| change.added.iter().map(|added| &added.sha).chain([&change.commit]));
        let has_other_work = kept()
            .any(|change| !matches!(change.state, State::New | State::Applied))
            || !self.outputs.is_empty();
        commits.collect::<BTreeSet<_>>().len().max(usize::from(has_other_work))
    }

    /// Whether a commit or its push has changed the estate, and is not applied.
    pub(super) fn is_unapplied(&self, commit: &str) -> bool {
        self.pending_changes_of(commit)
            .any(|change| change.push.is_some() && change.impact == Impact::Affected)
    }

    /// Whether the estate has yet to apply a commit whose result depends on it.
    pub fn owes(&self, commit: &str) -> bool {
        self.pending_changes_of(commit).any(|change| self.counts_for_commit(change))
    }

    /// Whether the result of a change's commit depends on this estate. An estate that was added
    /// later owes nothing to the commits before it.
    pub(super) fn counts_for_commit(&self, change: &Change) -> bool {
        change.push.is_some()
            && change.impact == Impact::Affected
            && (change.is_expected || self.has_ever_applied())
    }

    /// Whether a commit or its push may have changed the estate, and is not applied.
    pub fn may_lack(&self, commit: &str) -> bool {
        self.pending_changes_of(commit).next().is_some()
    }

    fn pending_changes_of(&self, commit: &str) -> impl Iterator<Item = &Change> {
        self.changes_if_enabled().filter(move |change| {
            (change.has(commit) || change.push.as_deref() == Some(commit)) && change.is_pending()
        })
    }

    /// Whether one of the commits of recent runs was applied, and a rollback has undone it.
    pub fn is_rolled_back(&self, commit: &str) -> bool {
        self.rolled_back().any(|undone| undone == commit)
    }

    /// The commits that [are rolled back](Self::is_rolled_back).
    pub fn rolled_back(&self) -> impl Iterator<Item = &str> {
        self.commits.iter().filter(|known| known.state == State::Undone).map(|known| &*known.commit)
    }

    /// The commits that the estate had before its applied one, newest first.
    pub fn earlier_commits(&self) -> impl Iterator<Item = &str> {
        let earlier =
            self.commits.iter().rev().filter(|known| known.state == State::Applied).filter(
                |known| self.applied_commit().is_some_and(|applied| applied != known.commit),
            );
        earlier.map(|known| &*known.commit)
    }

    /// The last run of one of the commits of recent runs.
    pub fn run_of(&self, commit: &str) -> Option<&RunId> {
        self.commits.iter().find(|known| known.commit == commit)?.run.as_ref()
    }

    /// The commits of the branch by which the ledger places another one, oldest first.
    pub fn history(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.changes
            .iter()
            .filter(|change| change.removed_by.is_none())
            .map(|change| &*change.commit)
    }

    /// The newer commit whose changes a run would undo if it were applied now.
    pub fn rollback_of(&self, run: &RunFacts) -> Option<String> {
        let recorded_rollback = self.open_run(&run.id).and_then(|open| open.rollback.clone());
        if recorded_rollback.is_some() || run.commit.is_none() || !run.scope.is_full() {
            return recorded_rollback;
        }
        self.undone_by(self.reach_of(run), run.scope).map(str::to_owned)
    }

    /// The newest unapplied commit that has changed the estate since a run's.
    pub fn later_commit(&self, run: &RunFacts) -> Option<&str> {
        let reach = self.reach_of_commit(run.commit.as_deref()?)?;
        self.changes
            .iter()
            .filter(|change| change.number > reach.last && change.is_pending())
            .rfind(|change| change.impact == Impact::Affected)
            .map(|change| &*change.commit)
    }

    /// Whether a run's commit lacks no later change of the estate.
    pub fn is_current(&self, run: &RunFacts) -> bool {
        run.commit.is_some() && !self.is_behind(self.reach_of(run))
    }

    /// Whether a run's commit has changes that are not applied.
    pub fn brings_changes(&self, run: &RunFacts) -> bool {
        self.included(run).next().is_some()
    }

    /// The unapplied work that a run's plan may include, oldest first. What has caused the run
    /// itself is left out, so that the authors of an upstream change may review this estate's.
    pub fn contributions(&self, run: &RunFacts) -> Vec<Contribution> {
        let inputs = self
            .inputs
            .iter()
            .filter(|input| input.run != run.id && !input.authors.is_empty())
            .map(|input| Contribution {
                authors: input.authors.clone(),
                ..Contribution::default()
            });
        inputs.chain(self.included(run).flat_map(Change::contributions)).collect()
    }

    /// The ledger without the history that only its own runs need, for those who read many.
    #[must_use]
    pub fn abridged(mut self) -> Ledger {
        let applied =
            self.changes.iter().take_while(|change| change.state == State::Applied).count();
        self.changes.drain(..applied.saturating_sub(1));
        self.commits.drain(..self.commits.len().saturating_sub(ABRIDGED_COMMITS));
        for open in &mut self.runs {
            open.files = Files::default();
        }
        self.current_plans.clear();
        self.announced.clear();
        self
    }

    /// The unapplied changes that a run's plan may include, oldest first.
    pub(super) fn included<'l>(
        &'l self,
        run: &RunFacts,
    ) -> impl DoubleEndedIterator<Item = &'l Change> + use<'l> {
        let reach = self.reach_of(run);
        self.changes.iter().filter(move |change| reach.touches(change) && change.is_pending())
    }

    /// An upload may have any change, and so may a commit that is not placed yet. But if the commit
    /// of a saved plan is no longer known, many runs have followed it.
    pub(super) fn reach_of(&self, run: &RunFacts) -> Reach {
        if let Some(open) = self.open_run(&run.id) {
            return open.reach;
        }
        match run.commit.as_deref().map(|commit| self.reach_of_commit(commit)) {
            Some(Some(reach)) => reach,
            Some(None) if run.trigger == Trigger::SavedPlan && run.scope.is_full() => {
                Reach::NOTHING
            }
            _ => Reach::until(self.last),
        }
    }

    pub(super) fn reach_of_commit(&self, commit: &str) -> Option<Reach> {
        if self.position() == Some(commit) {
            return Some(Reach::until(self.last));
        }
        self.commits.iter().find(|known| known.commit == commit).map(|known| known.reach).or_else(
            || {
                let index = self.changes.iter().rposition(|change| change.commit == commit)?;
                Some(self.reach_after(index))
            },
        )
    }

    /// It extends to the next change, past the numbers of moves that have proved unrelated.
    pub(super) fn reach_after(&self, index: usize) -> Reach {
        Reach::until(
            self.changes.get(index + 1).map_or(self.last, |next| Number(next.number.0 - 1)),
        )
    }
}
