//! The commits behind the changes of an estate. The board lists the pushes, and the branch's log
//! has their commits, titles and authors.

use crate::board::{Change, Concern, PushView, RunView, View};
use crate::branch_log::{BranchLog, Move};
use crate::estate_record::{EstateRecord, Follower};
use crate::reference::EstateReference;
use crate::released;
use crate::run_changes::{CarriedCommit, ChangeList, NamedChange, RunChanges};
use std::collections::BTreeSet;

/// The most earlier commits that a run's result counts for.
const MAX_CARRIED: usize = 30;
/// The most people that are kept for a change.
const MAX_AUTHORS: usize = 5;
/// The most commits of a move whose pull requests can be looked up, besides merge commits.
const MAX_COMMITS: usize = 30;

/// An unapplied commit in a plan, or other work that has authors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contribution {
    pub commit: Option<String>,
    /// Those who wrote or pushed it. The authors of a commit's pull request replace them.
    pub authors: BTreeSet<String>,
}

/// The history of one estate.
#[derive(Clone, Copy)]
pub struct History<'a> {
    pub view: &'a View<'a>,
    pub name: &'a EstateReference,
    pub follower: Follower<'a>,
    pub record: &'a EstateRecord,
    pub log: &'a BranchLog,
}

impl<'a> History<'a> {
    /// The moves of a push. There are none if the log has dropped them.
    pub fn moves_of(&self, push: &PushView<'_>) -> &'a [Move] {
        push.before.and_then(|before| self.log.between(before, push.commit)).unwrap_or_default()
    }

    /// The moves of these pushes that may concern the estate's own files, oldest first.
    fn own_moves<'p>(
        &self,
        pushes: impl Iterator<Item = &'p PushView<'p>>,
    ) -> Vec<(&'a Move, Concern)> {
        let mut moves = Vec::new();
        for push in pushes.filter(|push| self.view.concerns(self.name, push.at)) {
            let known = self.record.knowledge_at(push.at);
            for step in self.moves_of(push) {
                let concern =
                    self.record.concern_of(self.follower, std::slice::from_ref(step), known);
                if concern != Concern::Unrelated {
                    moves.push((step, concern));
                }
            }
        }
        moves
    }

    /// The moves that a run would apply.
    fn applied_moves(&self, run: &RunView<'_>) -> Vec<(&'a Move, Concern)> {
        let mut moves = self.own_moves(pushes(&run.applies));
        // Its commit may be in the middle of a push.
        let later = run.commit.map(|commit| self.log.heads_after(commit)).unwrap_or_default();
        if run.commit.is_some_and(|commit| self.log.since(commit).is_some()) {
            moves.retain(|(step, _)| !later.contains(&step.after));
        }
        moves
    }

    /// The number of commits that the estate lacks.
    pub fn behind(&self) -> usize {
        let lacked = self.view.lacked(self.name);
        let mut commits = BTreeSet::new();
        for (step, _) in self.own_moves(pushes(&lacked)) {
            if !self.log.has_removed(&step.after) {
                commits.extend(step.added.iter().map(|added| &added.sha).chain([&step.after]));
            }
        }
        // A release or an unfinished rollback is a change that the estate lacks, but no commit.
        let is_rolling_back = self.view.board().rollback_target(self.name).is_some();
        let lacks_more = lacked.iter().any(|change| !matches!(change, Change::Release(_)));
        commits.len().max(usize::from(lacks_more && !is_rolling_back))
    }

    /// The unapplied commits that a run's plan may include, oldest first.
    pub fn contributions(&self, run: &RunView<'_>) -> Vec<Contribution> {
        let mut contributions = Vec::new();
        if !self.record.unlogged_authors.is_empty() {
            let authors = self.record.unlogged_authors.clone();
            contributions.push(Contribution { commit: None, authors });
        }
        // The push with which the log begins has a webhook, but no move.
        for push in pushes(&run.applies).filter(|push| push.before == Some(push.commit)) {
            let authors = self.log.people_of(push.commit);
            contributions.push(Contribution { commit: Some(push.commit.to_owned()), authors });
        }
        for (step, _) in self.applied_moves(run) {
            let added = &step.added;
            let (older, newest) = added.split_at(added.len().saturating_sub(MAX_COMMITS));
            // A merge commit stays listed, because its author may only have merged.
            let (merges, unlisted): (Vec<_>, Vec<_>) =
                older.iter().partition(|commit| commit.is_merge);
            let mut others: BTreeSet<String> =
                unlisted.into_iter().flat_map(|commit| commit.authors.clone()).collect();
            if added.is_empty() {
                others.extend(step.pushers.iter().cloned());
            }
            if !others.is_empty() {
                contributions.push(Contribution { commit: None, authors: others });
            }
            for commit in merges.into_iter().chain(newest) {
                let authors = &commit.authors | &step.pushers;
                contributions.push(Contribution { commit: Some(commit.sha.clone()), authors });
            }
        }
        contributions
    }

    /// The last of a run's commits that is known to change the estate.
    pub fn last_edit(&self, run: &RunView<'_>) -> Option<&'a str> {
        let moves = self.applied_moves(run);
        let is_edit = |concern: Concern| {
            concern == Concern::Known || !self.record.is_limited(self.follower.paths)
        };
        let (step, _) = moves.into_iter().rfind(|(_, concern)| is_edit(*concern))?;
        Some(&step.after)
    }

    /// The changes that name a run, and the other commits that its result counts for.
    pub fn changes(&self, run: &RunView<'_>) -> RunChanges {
        let applied = self.applied_moves(run);
        RunChanges {
            carried: self.carried(run, &applied),
            applies: self.named(applied),
            undoes: self.undone(run),
            release: released::line(run),
            restores: (!run.restores.is_empty()).then(|| released::described(&run.restores)),
            follows_outputs: !run.follows.is_empty()
                && run.undoes.is_empty()
                && run.restores.is_empty()
                && self.view.board().unfinished_rollback(self.name).is_none(),
        }
    }

    /// The applied changes that a run would undo.
    pub fn undone(&self, run: &RunView<'_>) -> ChangeList {
        let mut moves = Vec::new();
        for push in &run.undoes {
            let own = self.own_moves([push].into_iter());
            if own.is_empty() && self.view.has_changed(self.name, push.at) {
                // The estate no longer uses the files that the push has changed.
                moves.extend(self.moves_of(push).iter().map(|step| (step, Concern::Known)));
            }
            moves.extend(own);
        }
        if let Some(commit) = run.commit.filter(|commit| self.log.since(commit).is_some()) {
            let later = self.log.heads_after(commit);
            moves.retain(|(step, _)| later.contains(&step.after));
        }
        self.named(moves)
    }

    /// Changes that only may concern the estate are named if none is known to.
    fn named(&self, mut moves: Vec<(&Move, Concern)>) -> ChangeList {
        moves.retain(|(step, _)| !self.log.has_removed(&step.after));
        if moves.iter().any(|(_, concern)| *concern == Concern::Known) {
            moves.retain(|(_, concern)| *concern == Concern::Known);
        }
        ChangeList::new(moves.into_iter().map(|(step, _)| self.named_change(step)).collect())
    }

    fn named_change(&self, step: &Move) -> NamedChange {
        let mut authors = step.pushers.clone();
        authors.extend(step.added.iter().flat_map(|commit| commit.authors.iter().cloned()));
        // A person has both a login and an address.
        if authors.iter().any(|author| !author.contains('@')) {
            authors.retain(|author| !author.contains('@'));
        }
        NamedChange {
            commit: step.after.clone(),
            title: step.title.clone(),
            authors: authors.into_iter().take(MAX_AUTHORS).collect(),
        }
    }

    /// The other commits whose changes a run brings, newest first. Through outputs, those can be
    /// later than its own.
    fn carried(&self, run: &RunView<'_>, applied: &[(&Move, Concern)]) -> Vec<CarriedCommit> {
        let known = applied.iter().filter(|(_, concern)| *concern == Concern::Known);
        let edits: BTreeSet<&str> = known.map(|(step, _)| step.after.as_str()).collect();
        let later = run.commit.map(|commit| self.log.heads_after(commit)).unwrap_or_default();
        let mut carried = Vec::new();
        for push in pushes(&run.applies).rev() {
            for step in self.moves_of(push).iter().rev() {
                let sha = step.after.as_str();
                let changes_estate = edits.contains(sha) && !later.contains(sha);
                if Some(sha) != run.commit && (changes_estate || sha == push.commit) {
                    carried.push(CarriedCommit { sha: sha.to_owned(), changes_estate });
                }
            }
        }
        carried.retain(|commit| !self.log.has_removed(&commit.sha));
        carried.truncate(MAX_CARRIED);
        carried
    }
}

/// The pushes among some changes.
pub fn pushes<'c, 'b>(
    changes: &'c [Change<'b>],
) -> impl DoubleEndedIterator<Item = &'c PushView<'b>> {
    changes.iter().filter_map(|change| match change {
        Change::Push(push) => Some(push),
        Change::Release(_) | Change::Run(_) | Change::Settings => None,
    })
}
