//! The oracle's rules for stages: whether production may apply a commit without an override.

use crate::repository::Stage::{Production, Staging};
use crate::repository::{Commit, File, Repository, Stage};
use std::collections::BTreeSet;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Need {
    Continues,
    /// No rule covers the history, or two rules do.
    Either,
    Override,
}

#[derive(Clone, Copy, Hash)]
struct Success {
    commit: Commit,
    is_empty: bool,
}

#[derive(Clone, Default, Hash)]
pub(crate) struct StageTable {
    /// The commits that webhooks have named.
    reported: BTreeSet<Commit>,
    push_ends: BTreeSet<Commit>,
    /// Staging's successful runs, oldest first.
    successes: Vec<Success>,
}

#[derive(Clone, Copy)]
struct Push {
    before: Commit,
    after: Commit,
}

impl Push {
    fn files(self, git: &Repository, stage: Stage) -> Vec<File> {
        let mut files = git.diff(self.before, self.after);
        files.retain(|file| git.uses(stage, self.after, *file));
        files
    }

    /// Includes the files that it changes back, and those that the estate does not use just now.
    fn touched(self, git: &Repository, stage: Stage) -> Vec<File> {
        let commits = git.added(self.before, self.after).into_iter();
        commits.flat_map(|it| git.changed_by(it)).filter(|it| stage.may_use(*it)).collect()
    }
}

fn overlap(some: &[File], others: &[File]) -> bool {
    some.iter().any(|file| others.contains(file))
}

impl StageTable {
    pub(crate) fn delivered(&mut self, before: Commit, after: Commit) {
        self.reported.extend([before, after]);
    }

    /// Consecutive pushes count as one if no webhook has told them apart by now.
    pub(crate) fn examined(&mut self, added: &[Commit], head: Commit) {
        self.push_ends.extend(added.iter().filter(|it| self.reported.contains(it)).chain([&head]));
    }

    pub(crate) fn staging_succeeded(&mut self, commit: Commit, is_empty: bool) {
        self.successes.push(Success { commit, is_empty });
    }

    fn pushes(&self, git: &Repository, base: Commit, head: Commit) -> Vec<Push> {
        let mut before = git.line(head).find(|it| git.contains(base, *it)).unwrap_or(0);
        let mut ends = git.added(base, head);
        ends.retain(|it| *it == head || self.push_ends.contains(it));
        let push = |after| Push { before: std::mem::replace(&mut before, after), after };
        ends.into_iter().map(push).collect()
    }

    /// What production needs to go from the commit `applied` to `planned`.
    pub(crate) fn need(&self, git: &Repository, applied: Commit, planned: Commit) -> Need {
        // A commit that was rewritten counts as the one that has the same files for the estate.
        let rewritten = |stage: Stage, commit| {
            let is_same = |it: &Commit| !git.diff(commit, *it).iter().any(|it| stage.may_use(*it));
            let same = git.added(commit, planned).into_iter().find(is_same);
            same.filter(|_| !git.contains(planned, commit)).unwrap_or(commit)
        };
        let mut table = self.clone();
        table.successes.iter_mut().for_each(|it| it.commit = rewritten(Staging, it.commit));
        table.need_of_all(git, rewritten(Production, applied), planned)
    }

    fn need_of_all(&self, git: &Repository, applied: Commit, planned: Commit) -> Need {
        let staging = self.successes.last().map_or(0, |it| it.commit);
        let pushes = self.pushes(git, applied, planned);
        let lacked = self.pushes(git, staging, planned);
        if lacked.iter().any(|it| !it.touched(git, Staging).is_empty()) {
            let wanted = git.objects(Staging, planned);
            let differs = git.objects(Staging, staging) != wanted;
            // A force push may have removed a commit that staging had applied.
            let has_passed = git.lost.is_some()
                && self.successes.iter().any(|it| git.objects(Staging, it.commit) == wanted);
            let is_ahead = differs && !has_passed && !pushes.is_empty();
            return if is_ahead { Need::Override } else { Need::Either };
        }
        let needs = pushes.into_iter().map(|push| self.need_of(git, push, planned));
        let need = needs.max().unwrap_or(Need::Continues);
        // Staging may have yet to apply a force push.
        if git.lost.is_some() && staging != planned { need.max(Need::Either) } else { need }
    }

    fn need_of(&self, git: &Repository, push: Push, planned: Commit) -> Need {
        let touched = push.touched(git, Staging);
        if touched.is_empty() || push.touched(git, Production).is_empty() {
            return Need::Continues;
        }
        let lacking = self.successes.iter().rposition(|it| !git.contains(it.commit, push.after));
        let since = &self.successes[lacking.map_or(0, |last| last + 1)..];
        let Some(first) = since.first() else { return Need::Either };
        let later = self.pushes(git, push.after, first.commit);
        if later.iter().all(|it| it.touched(git, Staging).is_empty()) {
            return Need::Continues;
        }
        let files = push.files(git, Staging);
        let own = push.files(git, Production);
        if own.is_empty() || touched.iter().any(|it| !files.contains(it)) {
            return Need::Either;
        }
        let left = git.diff(push.before, planned);
        let mut reverts = self.pushes(git, push.before, planned);
        reverts.retain(|it| overlap(&it.touched(git, Production), &push.touched(git, Production)));
        if reverts.iter().all(|it| !overlap(&left, &it.touched(git, Production))) {
            return Need::Continues;
        }
        if !overlap(&left, &own) {
            return Need::Either;
        }
        let uses_all = |commit| files.iter().all(|file| git.uses(Staging, commit, *file));
        // No plan may ever have shown that staging used the files.
        if !uses_all(first.commit) && !uses_all(self.successes[lacking.unwrap_or(0)].commit) {
            return Need::Either;
        }
        let has_files = |it: &Success| {
            uses_all(it.commit) && !overlap(&git.diff(push.after, it.commit), &files)
        };
        // An apply no longer counts after staging has applied a force push that undoes it.
        let last = since.last().unwrap_or(first);
        let is_undone = |it: &Success| {
            let mut removed = git.added(last.commit, it.commit).into_iter();
            let concerns_staging =
                |commit| git.changed_by(commit).iter().any(|it| Staging.may_use(*it));
            it.commit < last.commit && removed.any(concerns_staging) && !has_files(last)
        };
        if let Some(found) = since.iter().find(|it| has_files(it) && !is_undone(it)) {
            let is_kept = !found.is_empty && since.is_sorted_by_key(|it| it.commit);
            return if is_kept { Need::Continues } else { Need::Either };
        }
        if first.is_empty || !uses_all(first.commit) {
            return Need::Override;
        }
        let fixes: Vec<_> =
            later.iter().filter(|it| overlap(&it.touched(git, Staging), &files)).collect();
        let reaches_production = |fix: &&Push| {
            git.contains(planned, fix.after) && overlap(&fix.touched(git, Production), &own)
        };
        let is_even = |fix: &&Push| {
            let changed = git.diff(fix.before, fix.after);
            changed.contains(&File::StagingVars) == changed.contains(&File::ProductionVars)
                || !own.contains(&File::ProductionVars)
        };
        if fixes.iter().all(|fix| reaches_production(fix) && is_even(fix)) {
            Need::Continues
        } else if fixes.iter().any(reaches_production) {
            Need::Either
        } else {
            Need::Override
        }
    }
}
