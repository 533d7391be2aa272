//! Lists the changes that a run applies or undoes, for people.

use super::Ledger;
use super::change::{Change, Impact, State};
use super::open_run::OpenRun;
use crate::branch_log::{BranchLog, CommitPosition};
use crate::hold::Push;
use crate::run_changes::{CarriedCommit, ChangeList, NamedChange, RunChanges};
use crate::run_facts::RunFacts;
use engine_model::environment::identifiers::RunId;
use std::collections::BTreeSet;

/// The most earlier commits that a run's result counts for.
const MAX_CARRIED: usize = 30;
/// The most people that are kept for a change.
const MAX_AUTHORS: usize = 5;

impl Ledger {
    /// The changes of a run of the whole estate, without its [carried](Self::carried_by) commits.
    pub fn changes_of(&self, run: &RunFacts) -> RunChanges {
        let mut undone = Vec::new();
        if self.rollback_of(run).is_some() {
            let reach = self.reach_of(run);
            undone.extend(self.changes.iter().filter(|change| self.is_lacked(change, reach)));
            // Until the estate has applied a commit, any may have been applied from the CLI.
            if self.applied.is_some() {
                undone.retain(|change| change.is_in_place());
            }
        }
        RunChanges {
            applies: named(self.included(run).collect()),
            undoes: named(undone),
            follows_outputs: !self.outputs.is_empty(),
            carried: Vec::new(),
        }
    }

    /// The commits before a run's own that the estate has yet to apply: those that
    /// change it, those whose runs have not succeeded, and those whose outputs it lacks.
    pub fn carried_by(&self, run: &RunFacts, log: &BranchLog) -> Vec<CarriedCommit> {
        let Some(own) = run.commit.as_deref() else { return Vec::new() };
        let reach = self.reach_of(run);
        let mut commits = BTreeSet::new();
        let mut changed = BTreeSet::new();
        let mut counted = BTreeSet::new();
        for change in self.included(run).filter(|change| reach.contains(change)) {
            let Some(push) = change.push.as_deref() else { continue };
            commits.extend([change.commit.as_str(), push]);
            if change.impact == Impact::Affected {
                changed.insert(change.commit.as_str());
            }
            if self.counts_for_commit(change) {
                counted.insert(change.commit.as_str());
            }
        }
        let unapplied = log.heads_after(self.applied_commit().unwrap_or_default());
        for known in &self.commits {
            // The applied commit can have had another run since, for changed outputs.
            let has_run_again = self.applied().is_some_and(|applied| {
                applied.commit == known.commit && known.run.as_ref() != Some(&applied.run)
            });
            if has_run_again || (known.state == State::Tried && unapplied.contains(&known.commit)) {
                commits.insert(&known.commit);
            }
        }
        let outdated = self.outdated.iter().filter(|commit| unapplied.contains(*commit));
        commits.extend(outdated.map(String::as_str));
        for push in self.output_pushes() {
            if let Push::Commit(sha) = push {
                commits.insert(sha);
            }
        }

        let mut carried = Vec::new();
        // A commit in the middle of a push that may be unrelated must not take another one's room.
        let mut least_needed = Vec::new();
        let mut removed = BTreeSet::new();
        let mut is_followed_by_change = false;
        for step in log.moves().iter().rev().skip_while(|step| step.after != own) {
            let sha = step.after.as_str();
            if !removed.contains(sha) && commits.remove(sha) {
                let changes_estate = counted.contains(sha);
                if sha != own {
                    let is_needed = changes_estate || step.push == sha;
                    let list = if is_needed { &mut carried } else { &mut least_needed };
                    list.push(CarriedCommit {
                        sha: sha.to_owned(),
                        changes_estate,
                        is_of_same_push: step.push == own,
                        is_followed_by_change,
                    });
                }
                is_followed_by_change |= changed.contains(sha);
            }
            // The host cannot say which of the commits before such a move are still on the branch.
            let Some(lost) = &step.removed else { break };
            removed.extend(lost.iter().map(String::as_str));
        }
        carried.extend(least_needed);
        carried.truncate(MAX_CARRIED);
        carried
    }

    /// Remembers the commit of a run that is not admitted. Its change may later prove unrelated,
    /// and nothing else would then list it.
    pub(super) fn note_outdated(&mut self, run: &RunFacts) {
        let Some(commit) = &run.commit else { return };
        let is_listed =
            |change: &Change| change.commit == *commit && change.impact == Impact::Affected;
        if !self.changes.iter().any(is_listed) && !self.outdated.contains(commit) {
            self.outdated.push(commit.clone());
            self.outdated.drain(..self.outdated.len().saturating_sub(MAX_CARRIED));
        }
    }

    /// The applied changes that a rollback to a commit at this position would undo.
    pub fn changes_undone_at(&self, position: &CommitPosition) -> ChangeList {
        let reach = self.reach_at(position);
        let lacked = self.changes.iter().filter(|change| self.is_lacked(change, reach));
        named(lacked.filter(|change| change.is_in_place()).collect())
    }

    /// The newest run in flight that would apply a change which a commit at this position lacks.
    pub fn run_beyond(&self, position: &CommitPosition) -> Option<&RunId> {
        let reach = self.reach_at(position);
        let goes_beyond = |open: &&OpenRun| {
            let mut changes = self.brought(open.reach);
            open.is_live() && changes.any(|change| self.is_lacked(change, reach))
        };
        self.runs.iter().rfind(goes_beyond).map(|open| &open.run)
    }
}

/// Changes that only may concern the estate are named if none is known to.
fn named(mut changes: Vec<&Change>) -> ChangeList {
    changes.retain(|change| change.push.is_some() && change.impact != Impact::Unaffected);
    if changes.iter().any(|change| change.impact == Impact::Affected) {
        changes.retain(|change| change.impact == Impact::Affected);
    }
    ChangeList::new(changes.into_iter().map(named_change).collect())
}

fn named_change(change: &Change) -> NamedChange {
    let mut authors = change.pushers.clone();
    authors.extend(change.added.iter().flat_map(|commit| commit.authors.iter().cloned()));
    // A person has both a login and an address.
    if authors.iter().any(|author| !author.contains('@')) {
        authors.retain(|author| !author.contains('@'));
    }
    NamedChange {
        commit: change.commit.clone(),
        title: change.title.clone(),
        authors: authors.into_iter().take(MAX_AUTHORS).collect(),
    }
}
