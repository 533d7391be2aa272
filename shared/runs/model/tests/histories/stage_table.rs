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
        git.added(self.before, self.after)
            .into_iter()
            .flat_map(|commit| git.changed_by(commit))
            .filter(|file| stage.may_use(*file))
            .collect()
    }
}

impl Success {
    /// Whether staging then used these files of a push, as the push has left them.
    fn has_files(self, git: &Repository, push: Push, files: &[File]) -> bool {
        staging_uses_all(git, self.commit, files)
            && !overlap(&git.diff(push.after, self.commit), files)
    }

    /// Whether a later success has applied a force push that removes one of staging's changes.
    fn is_rewound_by(self, git: &Repository, later: Success) -> bool {
        let mut files = git
            .added(later.commit, self.commit)
            .into_iter()
            .flat_map(|commit| git.changed_by(commit));
        self.commit < later.commit && files.any(|file| Staging.may_use(file))
    }
}

fn overlap(files: &[File], others: &[File]) -> bool {
    files.iter().any(|file| others.contains(file))
}

fn staging_uses_all(git: &Repository, commit: Commit, files: &[File]) -> bool {
    files.iter().all(|file| git.uses(Staging, commit, *file))
}

/// A commit that was rewritten counts as the one that has the same files for the estate.
fn rewritten(git: &Repository, stage: Stage, commit: Commit, planned: Commit) -> Commit {
    if git.contains(planned, commit) {
        return commit;
    }
    let is_same =
        |other: &Commit| !git.diff(commit, *other).iter().any(|file| stage.may_use(*file));
    git.added(commit, planned).into_iter().find(is_same).unwrap_or(commit)
}

/// What production needs if staging has applied a push only together with these fixes of it. `own`
/// has production's files of that push.
fn need_after_fixes(git: &Repository, fixes: &[Push], own_files: &[File], planned: Commit) -> Need {
    let mut are_all_for_both = true;
    let mut is_any_for_production = false;
    for fix in fixes {
        let reaches_production =
            git.contains(planned, fix.after) && overlap(&fix.touched(git, Production), own_files);
        let changed = git.diff(fix.before, fix.after);
        let is_even = changed.contains(&File::StagingVars)
            == changed.contains(&File::ProductionVars)
            || !own_files.contains(&File::ProductionVars);
        are_all_for_both &= reaches_production && is_even;
        is_any_for_production |= reaches_production;
    }
    if are_all_for_both {
        Need::Continues
    } else if is_any_for_production {
        Need::Either
    } else {
        Need::Override
    }
}

impl StageTable {
    pub(crate) fn delivered(&mut self, before: Commit, after: Commit) {
        self.reported.extend([before, after]);
    }

    /// Consecutive pushes count as one if no webhook has told them apart by now.
    pub(crate) fn examined(&mut self, added: &[Commit], head: Commit) {
        self.push_ends
            .extend(added.iter().filter(|commit| self.reported.contains(commit)).chain([&head]));
    }

    pub(crate) fn staging_succeeded(&mut self, commit: Commit, is_empty: bool) {
        self.successes.push(Success { commit, is_empty });
    }

    fn pushes(&self, git: &Repository, base: Commit, head: Commit) -> Vec<Push> {
        let mut before = git.line(head).find(|commit| git.contains(base, *commit)).unwrap_or(0);
        let mut ends = git.added(base, head);
        ends.retain(|end| *end == head || self.push_ends.contains(end));
        let push = |after| Push { before: std::mem::replace(&mut before, after), after };
        ends.into_iter().map(push).collect()
    }

    /// What production needs to go from the commit `applied` to `planned`.
    pub(crate) fn need(&self, git: &Repository, applied: Commit, planned: Commit) -> Need {
        let mut table = self.clone();
        for success in &mut table.successes {
            success.commit = rewritten(git, Staging, success.commit, planned);
        }
        table.need_of_all(git, rewritten(git, Production, applied, planned), planned)
    }

    fn need_of_all(&self, git: &Repository, applied: Commit, planned: Commit) -> Need {
        let staging = self.successes.last().map_or(0, |success| success.commit);
        let pushes = self.pushes(git, applied, planned);
        let lacked = self.pushes(git, staging, planned);
        if lacked.iter().any(|push| !push.touched(git, Staging).is_empty()) {
            let wanted_objects = git.objects(Staging, planned);
            let differs = git.objects(Staging, staging) != wanted_objects;
            // A force push may have removed a commit that staging had applied.
            let has_passed = git.lost.is_some()
                && self
                    .successes
                    .iter()
                    .any(|success| git.objects(Staging, success.commit) == wanted_objects);
            let is_ahead = differs && !has_passed && !pushes.is_empty();
            return if is_ahead { Need::Override } else { Need::Either };
        }
        let need = pushes
            .into_iter()
            .map(|push| self.need_of(git, push, planned))
            .max()
            .unwrap_or(Need::Continues);
        // Staging may have yet to apply a force push.
        if git.lost.is_some() && staging != planned { need.max(Need::Either) } else { need }
    }

    fn need_of(&self, git: &Repository, push: Push, planned: Commit) -> Need {
        let touched = push.touched(git, Staging);
        if touched.is_empty() || push.touched(git, Production).is_empty() {
            return Need::Continues;
        }
        let lacking =
            self.successes.iter().rposition(|success| !git.contains(success.commit, push.after));
        let since = &self.successes[lacking.map_or(0, |last| last + 1)..];
        let Some(first) = since.first() else { return Need::Either };
        let later = self.pushes(git, push.after, first.commit);
        if later.iter().all(|push| push.touched(git, Staging).is_empty()) {
            return Need::Continues;
        }
        let files = push.files(git, Staging);
        let own_files = push.files(git, Production);
        if own_files.is_empty() || touched.iter().any(|file| !files.contains(file)) {
            return Need::Either;
        }
        let remaining_files = git.diff(push.before, planned);
        let mut reverts = self.pushes(git, push.before, planned);
        reverts.retain(|revert| {
            overlap(&revert.touched(git, Production), &push.touched(git, Production))
        });
        if reverts.iter().all(|revert| !overlap(&remaining_files, &revert.touched(git, Production)))
        {
            return Need::Continues;
        }
        if !overlap(&remaining_files, &own_files) {
            return Need::Either;
        }
        let is_used = staging_uses_all(git, first.commit, &files);
        let previous = self.successes[lacking.unwrap_or(0)];
        // No plan may ever have shown that staging used the files.
        if !is_used && !staging_uses_all(git, previous.commit, &files) {
            return Need::Either;
        }
        let last = *since.last().unwrap_or(first);
        for success in since.iter().filter(|success| success.has_files(git, push, &files)) {
            // An apply no longer counts after staging has applied a force push that undoes it.
            let is_undone = success.is_rewound_by(git, last) && !last.has_files(git, push, &files);
            if !is_undone {
                let is_kept = !success.is_empty && since.is_sorted_by_key(|other| other.commit);
                return if is_kept { Need::Continues } else { Need::Either };
            }
        }
        if first.is_empty || !is_used {
            return Need::Override;
        }
        let mut fixes = later;
        fixes.retain(|fix| overlap(&fix.touched(git, Staging), &files));
        need_after_fixes(git, &fixes, &own_files, planned)
    }
}
