//! When a later stage must have an override, and when it must not need one.
//!
//! Pushes count as one if their webhooks had not arrived when the deployment examined the branch.
//! A rule therefore applies only if it holds for every possible grouping.

use super::super::git::{ESTATES, Git};
use super::contents::{Input, inputs};
use super::{Oracle, Run};
use std::collections::BTreeSet;

/// Commits that may count as one push.
#[derive(Clone, Copy)]
struct Span {
    before: usize,
    after: usize,
}

impl Span {
    fn files(self, git: &Git, estates: &[usize]) -> BTreeSet<String> {
        git.changed_files(estates, self.before, self.after)
    }

    /// The inputs of an estate that it sets.
    fn inputs(self, git: &Git, estate: usize) -> BTreeSet<Input> {
        &inputs(git, self.after, estate) - &inputs(git, self.before, estate)
    }
}

fn files_of_commit(git: &Git, estates: &[usize], commit: usize) -> BTreeSet<String> {
    git.changed_files(estates, git.parent(commit), commit)
}

impl Oracle {
    /// Each span that may be the push of a commit in a run's history.
    fn spans(&self, git: &Git, run: &Run, commit: usize) -> Vec<Span> {
        let head = if git.contains(git.head, run.commit) { git.head } else { run.commit };
        let parent = git.parent(commit);
        let afters = self.possible_ends(run, git.added(parent, head));
        let mut spans = Vec::new();
        for before in self.possible_ends(run, git.history(parent)) {
            spans.extend(afters.iter().map(|&after| Span { before, after }));
        }
        spans
    }

    /// Those of `commits` at which a push may end, up to the first one that was examined.
    fn possible_ends(&self, run: &Run, mut commits: Vec<usize>) -> Vec<usize> {
        if let Some(last) = commits.iter().position(|commit| self.examined.contains(commit)) {
            commits.truncate(last + 1);
        }
        commits.retain(|&commit| {
            commit == 0
                || commit == run.commit
                || self.moves.iter().any(|step| step.after == commit)
        });
        commits
    }

    /// The estates in the stages after an estate's.
    fn later(&self, estate: usize) -> Vec<usize> {
        (0..ESTATES.len()).filter(|other| self.setup.earlier(*other).contains(&estate)).collect()
    }

    /// Asserts that a change that an earlier stage has skipped is applied only with an override.
    pub(super) fn check_stages(&mut self, run: &Run, is_overridden: bool) {
        let Some((commit, earlier)) = self.skipped_change(run) else { return };
        // A rollback may come too late for a run that needs no further approval.
        if !self.runs[&run.id].has_skipped_change {
            return;
        }
        assert!(
            is_overridden,
            "a change that an earlier stage has skipped or rolled back is applied without an \
             override: {} lacks commit {commit}, {run:?}",
            ESTATES[earlier]
        );
        self.count("overrides of a change that was taken back");
    }

    /// A commit whose change the run brings to its estate for the first time, and an estate of an
    /// earlier stage that its push has not passed.
    pub(super) fn skipped_change(&self, run: &Run) -> Option<(usize, usize)> {
        let git = &self.host.lock().git;
        let own_estate = &self.estates[run.estate];
        let new = &inputs(git, run.commit, run.estate) - &own_estate.contents.applied_inputs;
        for earlier in self.setup.earlier(run.estate) {
            for commit in git.edits(run.estate, own_estate.applied, run.commit) {
                let is_skipped = self.spans(git, run, commit).into_iter().all(|span| {
                    !span.inputs(git, run.estate).is_disjoint(&new)
                        && !self.may_have_passed(git, span, earlier)
                });
                if is_skipped {
                    return Some((commit, earlier));
                }
            }
        }
        None
    }

    /// Whether an estate has had each input that a push sets without rolling it back, or has
    /// applied a commit after the push's files have also changed for a later stage.
    fn may_have_passed(&self, git: &Git, push: Span, estate: usize) -> bool {
        let contents = &self.estates[estate].contents;
        let later = self.later(estate);
        let pushed = push.inputs(git, estate);
        let later_files = push.files(git, &later);
        let has_fix = |applied: &usize| {
            git.contains(*applied, push.after)
                && git
                    .added(push.after, *applied)
                    .into_iter()
                    .any(|commit| !files_of_commit(git, &later, commit).is_disjoint(&later_files))
        };
        contents.is_renamed
            || git.contains(contents.recreated_at, push.after)
            || pushed.is_subset(&(&contents.applied_inputs - &contents.undone))
            || contents.applied_commits.iter().any(has_fix)
    }

    /// Whether an estate has applied a push, or next applied a commit in which the push's files
    /// were unchanged or were fixed for all stages.
    fn has_surely_passed(&self, git: &Git, push: Span, estate: usize, run: &Run) -> bool {
        let history = &self.estates[estate];
        let later = self.later(estate);
        let files = push.files(git, &[estate]);
        let later_files = push.files(git, &later);
        if files.is_empty() || history.settled.contains(&push.after) {
            return true;
        }
        let next = history.settled.iter().copied().find(|commit| git.contains(*commit, push.after));
        let Some(next) = next else { return false };
        let is_harmless = |span: Span| {
            let is_fix = git.contains(run.commit, span.after)
                && span.files(git, &later).is_superset(&later_files);
            span.files(git, &[estate]).is_disjoint(&files) || is_fix
        };
        let paths = |commit: usize| {
            Vec::from_iter(git.files_of(estate, commit).into_iter().map(|(path, _)| path))
        };
        let edits = git.edits(estate, push.after, next).into_iter();
        history.contents.applied_commits.contains(&next)
            && paths(push.after) == paths(next)
            && is_harmless(Span { before: push.after, after: next })
            && edits.map(|after| Span { before: git.parent(after), after }).all(is_harmless)
    }

    /// Whether anything could justify an override, now or when the run was allowed to plan.
    pub(super) fn may_need_override(&self, run: &Run) -> bool {
        let git = &self.host.lock().git;
        let history = &self.runs[&run.id];
        let has_passed = |estate: usize| {
            let edits = git.edits(run.estate, history.fetched_after, run.commit);
            let mut pushes = edits.into_iter().flat_map(|commit| self.spans(git, run, commit));
            !self.estates[estate].has_left_branch
                && !self.estates[run.estate].has_left_branch
                && self.estates[estate].knowledge.is_up_to_date(git, estate, run.commit)
                && pushes.all(|push| self.has_surely_passed(git, push, estate, run))
        };
        history.may_need_override || !self.setup.earlier(run.estate).into_iter().all(has_passed)
    }

    /// Asserts that an automatic run needs an override only if it has a reason.
    pub(in super::super) fn refused_without_override(&self, run: &Run) {
        assert!(
            run.is_requested || self.may_need_override(run),
            "a run needs an override although its pushes have passed the earlier stages: {run:?}"
        );
    }
}
