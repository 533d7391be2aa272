//! A commit of the branch is green only if it was applied, and does not stay red if it was.

use super::super::files::estate_named;
use super::super::git::{ESTATES, Git, position};
use super::{EstateHistory, Oracle, Run};
use run_model::codes::SUPERSEDED;
use run_model::reference::Outcome;
use std::collections::BTreeSet;

/// How an estate's full runs have ended, by their commits.
#[derive(Default)]
pub(super) struct Endings {
    /// Whether the estate was renamed, so that its runs had two names.
    pub(super) is_uncertain: bool,
    /// A run was superseded.
    passed_over: BTreeSet<usize>,
    /// A run has failed, or a person has ended it.
    unsuccessful: BTreeSet<usize>,
    /// The newest commit at which that has happened to a run that another has caused. Such a run
    /// counts for earlier commits too.
    unsuccessful_follow_up: usize,
    /// The commits that an apply of a later commit has brought.
    applied_later: BTreeSet<usize>,
}

impl Oracle {
    pub(super) fn ended_without_success(
        &mut self,
        run: &Run,
        outcome: Outcome,
        code: Option<&str>,
    ) {
        let is_passed_over = outcome == Outcome::Superseded || code == Some(SUPERSEDED);
        if is_passed_over && run.is_requested && self.undoes(run, self.estates[run.estate].applied)
        {
            self.may_lack_rollback(run.estate);
        }
        let history = &mut self.estates[run.estate];
        // No later run makes up for a rollback to a commit that has never had a run of its own.
        let is_rollback = run.is_requested
            && self.host.lock().git.contains(history.applied, run.commit)
            && !history.settled.contains(&run.commit);
        let endings = &mut history.endings;
        if is_passed_over && !is_rollback {
            endings.passed_over.insert(run.commit);
        } else {
            endings.unsuccessful.insert(run.commit);
            // The run may be that of an earlier commit, if the later ones are for other estates.
            let edits = self.host.lock().git.edits(run.estate, history.applied, run.commit);
            endings.unsuccessful.extend(edits.into_iter().max());
            if run.has_cause {
                endings.unsuccessful_follow_up = endings.unsuccessful_follow_up.max(run.commit);
            }
        }
    }

    /// Call it before the run's commit becomes the applied one.
    pub(super) fn succeeded(&mut self, run: &Run, has_changes: bool) {
        let git = &self.host.lock().git;
        let history = &mut self.estates[run.estate];
        for commit in git.added(history.applied, run.commit) {
            if has_changes || git.edits(run.estate, commit, run.commit).is_empty() {
                history.endings.applied_later.insert(commit);
            }
        }
    }

    /// Whether a person has declined or cancelled the only run of a commit.
    fn is_rejected(&self, commit: usize, estate: usize) -> bool {
        let history = &self.estates[estate];
        let is_sure = |run: &&Run| {
            let events = &self.runs[&run.id];
            run.is_full
                && !events.is_declined_rollback
                && (events.is_rejected || events.is_cancelled)
        };
        history.rejected.iter().filter(is_sure).any(|run| run.commit == commit)
    }

    /// Whether an estate has had a commit's inputs, or a later commit that no person's decision
    /// against this one has preceded.
    fn has_arrived(&self, git: &Git, commit: usize, estate: usize) -> bool {
        let settled = &self.estates[estate].settled;
        let has_inputs = |other: usize| git.tree(other)[estate] == git.tree(commit)[estate];
        let is_included = settled.iter().any(|later| git.contains(*later, commit));
        has_inputs(git.parent(commit))
            || settled.iter().copied().any(has_inputs)
            || (is_included && !self.is_rejected(commit, estate))
    }

    /// The estates that a status stands for.
    fn estates_of_status(&self, context: &str) -> Vec<usize> {
        match context.strip_prefix("plumbline/") {
            Some(name) if name.contains('/') => Vec::new(),
            // A frozen estate only has to be planned.
            Some(name) if !self.setup.estates.contains(&estate_named(name)) => Vec::new(),
            Some(name) => vec![estate_named(name)],
            None => (0..ESTATES.len()).collect(),
        }
    }

    /// Asserts that no commit of the branch gets a successful status unless it was applied.
    pub(in super::super) fn check_statuses(&self) {
        let mut hosted = self.host.lock();
        for (commit, context) in std::mem::take(&mut hosted.green) {
            let git = &hosted.git;
            let is_queued = hosted.queued.contains(&commit) && !git.contains(git.head, commit);
            let is_proposed = is_queued
                || hosted.pull_requests.iter().any(|request| request.commits.contains(&commit));
            for estate in self.estates_of_status(&context) {
                // A commit from before a rename has nothing to apply under the new name.
                let name = git.layout(commit).names.for_estate(estate);
                let is_undefined = context.strip_prefix("plumbline/").is_some_and(|own| {
                    own != name && git.layout(git.head).names.for_estate(estate) == own
                });
                assert!(
                    is_proposed || is_undefined || self.has_arrived(git, commit, estate),
                    "{context} is green, but commit {commit} was not applied"
                );
                let stays_red = context != "plumbline"
                    && git.changes(commit, estate)
                    && self.is_rejected(commit, estate)
                    && !self.estates[estate].settled.contains(&commit);
                assert!(!stays_red, "{context} is green, but commit {commit} was rejected");
            }
        }
    }

    /// Whether nothing that has happened in an estate explains a commit's red status any more.
    fn owes_green(&self, commit: usize, estate: usize) -> bool {
        let history = &self.estates[estate];
        let endings = &history.endings;
        !endings.is_uncertain
            && !history.has_left_branch
            && !endings.unsuccessful.contains(&commit)
            && endings.unsuccessful_follow_up < commit
            && endings.applied_later.contains(&commit)
    }

    /// Asserts, when all is quiet, that the statuses on the branch say what has become of their
    /// commits. `is_settled` says that no run waits for an approval.
    pub(in super::super) fn check_final_statuses(&mut self, is_settled: bool) {
        let host = self.host.clone();
        let hosted = host.lock();
        let git = &hosted.git;
        for ((sha, context), is_green) in &hosted.statuses {
            let commit = position(sha);
            if !is_settled
                || *sha != super::super::git::sha(commit)
                || !git.contains(git.head, commit)
            {
                continue;
            }
            let mut estates = self.estates_of_status(context);
            let has_arrived = estates.iter().all(|estate| self.has_arrived(git, commit, *estate));
            if hosted.queued.contains(&commit) && !has_arrived {
                assert!(!is_green, "{context} of the unapplied commit {commit} is the queue's");
                self.count("queued commits that are not applied");
            }
            estates.retain(|estate| {
                let EstateHistory { applied, endings, knowledge, rollback_request, .. } =
                    &self.estates[*estate];
                // A rolled-back estate plans no later commit, so it cannot rule one out.
                git.changes(commit, *estate)
                    || (rollback_request.is_some()
                        && knowledge.is_doubtful(commit)
                        && !git.contains(*applied, commit))
                    || endings.passed_over.last() >= Some(&commit)
                    || endings.unsuccessful.last() >= Some(&commit)
            });
            let was_passed_over =
                |estate: &usize| self.estates[*estate].endings.passed_over.contains(&commit);
            if estates.iter().any(was_passed_over)
                && estates.iter().all(|estate| self.owes_green(commit, *estate))
            {
                assert!(is_green, "{context} is not green, but a later run has applied {commit}");
                self.count("commits that a later run has applied");
            }
        }
    }
}
