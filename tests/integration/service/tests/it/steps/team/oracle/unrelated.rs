//! A commit that is known to be unrelated to an estate is not planned there, and adds no author.

use super::super::git::{GUARDED, Git, Person};
use super::super::host::Hosted;
use super::earlier::Problem;
use super::{MAX_DISTINCT_COMMITS, Oracle, Run};
use run_model::codes::{SUPERSEDED, UNAVAILABLE};
use run_model::reference::Outcome;
use std::collections::BTreeSet;

/// What the deployment is sure to know about an estate, because runs have reported it.
#[derive(Default)]
pub(super) struct Knowledge {
    /// The newest commit that was applied, or had nothing to do.
    pub(super) applied: usize,
    /// The newest commit with a complete plan.
    planned: usize,
    /// The newest commit whose run has not succeeded, until that commit or a later one is applied.
    failed: Option<usize>,
    /// The commits that may count as related, because the estate had no complete plan.
    doubtful: BTreeSet<usize>,
}

impl Knowledge {
    pub(super) fn may_affect(&self, git: &Git, estate: usize, commit: usize) -> bool {
        git.changes(commit, estate) || self.doubtful.contains(&commit)
    }

    pub(super) fn is_doubtful(&self, commit: usize) -> bool {
        self.doubtful.contains(&commit)
    }

    pub(super) fn pushed(&mut self, git: &Git, estate: usize, before: usize) {
        let mut unplanned = git.added(self.planned, before).into_iter();
        if self.planned == 0
            || self.failed.is_some()
            || unplanned.any(|commit| self.may_affect(git, estate, commit))
        {
            self.doubtful.extend(git.added(before, git.head));
        }
    }
}

impl Oracle {
    /// A run has reported that it waits for an approval, was applied or had nothing to do.
    pub(in super::super) fn reported(&mut self, run: &Run) {
        if !run.is_full || self.history(&run.id).admitted == 0 {
            return;
        }
        self.history(&run.id).reported = self.tick();
        if let Some(undone) = self.history(&run.id).undone.take() {
            self.set_back_undone(run, undone);
        }
        let history = &mut self.estates[run.estate];
        let knowledge = &mut history.knowledge;
        knowledge.planned = knowledge.planned.max(run.commit);
        if history.applied == run.commit {
            knowledge.applied = run.commit;
            knowledge.failed.take_if(|failed| *failed <= run.commit);
        }
    }

    /// Other runs may be held before this one is reported.
    pub(in super::super) fn plan_failed(&mut self, run: &Run) {
        self.allow_later_holds(run.estate, Problem::Failed);
    }

    /// A run has ended without success.
    pub(in super::super) fn failed(&mut self, run: &Run, outcome: Outcome, code: Option<&str>) {
        self.ended_without_success(run, outcome, code);
        match outcome {
            Outcome::Failed if code == Some(SUPERSEDED) => {}
            // The next attempt follows by itself.
            Outcome::Failed if code == Some(UNAVAILABLE) => {}
            Outcome::Failed => self.set_back(run, Problem::Failed),
            Outcome::Rejected | Outcome::TimedOut => {
                self.allow_later_holds(run.estate, Problem::Failed)
            }
            _ => {}
        }
        let git = &self.host.lock().git;
        let knowledge = &mut self.estates[run.estate].knowledge;
        knowledge.failed = knowledge.failed.max(Some(run.commit));
        knowledge.doubtful.extend(git.added(knowledge.planned, git.head));
    }

    /// Whether only pushes explain a run and its authors.
    fn is_ordinary(&self, run: &Run) -> bool {
        !run.is_requested && !run.has_cause && !self.estates[run.estate].has_left_branch
    }

    /// Asserts that an unrelated push to a quiet deployment is not planned. Such a plan would apply
    /// whatever differs from the configuration.
    pub(super) fn check_related(&self, run: &Run) {
        let git = &self.host.lock().git;
        let knowledge = &self.estates[run.estate].knowledge;
        // A push is planned as a whole, also after a person has submitted a commit inside it.
        let applied = self.runs[&run.id].fetched_after;
        let mut moves = self.moves.iter().filter(|step| step.after != applied);
        let split = moves.find(|step| git.added(step.before, step.after).contains(&applied));
        let commits = git.added(split.map_or(applied, |step| step.before), run.commit);
        let is_unrelated = self.is_ordinary(run)
            && !self.may_be_held(run.estate)
            && !commits.is_empty()
            && self.moves.iter().all(|step| step.was_quiet || !commits.contains(&step.after))
            && !commits.iter().any(|commit| knowledge.may_affect(git, run.estate, *commit));
        assert!(!is_unrelated, "an unrelated push is planned: {run:?}");
    }

    /// Whether a person has written or pushed a commit.
    fn has_part_in(&self, hosted: &Hosted, person: Person, commit: usize) -> bool {
        let git = &hosted.git;
        let mut pushes = self.moves.iter().filter(|push| push.pusher == person);
        self.authors_of(hosted, commit).contains(person)
            || pushes
                .any(|push| git.contains(push.after, commit) && !git.contains(push.before, commit))
    }

    /// The commits from `base` to `head` that the deployment may take as related to an estate.
    fn related_commits(&self, git: &Git, estate: usize, base: usize, head: usize) -> Vec<usize> {
        let mut distinct = git.history(git.head);
        distinct.truncate(MAX_DISTINCT_COMMITS);
        let knowledge = &self.estates[estate].knowledge;
        let mut commits = git.added(base, head);
        commits.retain(|commit| {
            !distinct.contains(commit) || knowledge.may_affect(git, estate, *commit)
        });
        commits
    }

    /// Asserts that a person who is refused as an author has had a part in a related commit.
    pub(super) fn check_involved(&self, run: &Run, person: Person) {
        let hosted = self.host.lock();
        let git = &hosted.git;
        let is_involved = |estate: usize, base: usize, head: usize| {
            let commits = self.related_commits(git, estate, base, head);
            commits.into_iter().any(|commit| self.has_part_in(&hosted, person, commit))
        };
        // The run may have replaced one that the estate upstream has caused, or have planned again
        // with the outputs of a later commit.
        let upstream = run.commit.max(self.estates[GUARDED].applied);
        let may_be_author = !self.is_ordinary(run)
            || is_involved(run.estate, self.runs[&run.id].fetched_after, run.commit)
            || (git.has_upstream(run.estate) && is_involved(GUARDED, 0, upstream));
        assert!(
            may_be_author,
            "{person} is taken for an author because of an unrelated commit: {run:?}"
        );
    }
}
