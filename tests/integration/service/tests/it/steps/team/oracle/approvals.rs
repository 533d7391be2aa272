//! A plan is approved only by someone who is not its author, and only as it was shown.

use super::super::git::{ESTATES, Person};
use super::super::host::{Command, Hosted};
use super::super::{APPROVER, MERGER, PLANNER};
use super::{MAX_DISTINCT_COMMITS, Oracle, Push, Run};
use serde_json::Value;
use std::collections::BTreeSet;

impl Oracle {
    /// The authors of a commit of the branch.
    pub(super) fn authors_of(&self, hosted: &Hosted, commit: usize) -> BTreeSet<Person> {
        let commits = &hosted.git.commits;
        let mut authors: BTreeSet<Person> = commits[commit].authors().collect();
        match commits[commit].pull_request.map(|number| &hosted.pull_requests[number]) {
            Some(request) => {
                authors.insert(request.opener);
                authors
                    .extend(request.commits.iter().flat_map(|commit| commits[*commit].authors()));
            }
            None => {
                let is_known =
                    |push: &&Push| push.commits.contains(&commit) && push.unfetched.is_empty();
                authors.extend(self.pushes.iter().filter(is_known).map(|push| push.pusher));
            }
        }
        authors
    }

    /// The commits whose changes are in a run's plan. Commits that cancel each other out are not.
    pub(super) fn planned_commits(&self, hosted: &Hosted, run: &Run) -> Vec<usize> {
        let git = &hosted.git;
        let base = self.runs[&run.id].base;
        // A plan that has since been overtaken is stale, and changes nothing.
        let applied = git.history(self.estates[run.estate].applied);
        let commits = git.edits(run.estate, base, run.commit);
        let inputs = |commit: usize| git.tree(commit)[run.estate];
        let mut planned = Vec::new();
        for (index, commit) in commits.iter().enumerate() {
            let is_cancelled = commits[..=index].iter().any(|first| {
                let original = inputs(git.parent(*first));
                commits[index..].iter().any(|last| inputs(*last) == original)
            });
            if !is_cancelled && !applied.contains(commit) {
                planned.push(*commit);
            }
        }
        planned
    }

    /// Why a person may not approve a run.
    pub(super) fn objection(&self, run: &Run, person: Person) -> Option<String> {
        if person == PLANNER {
            return Some(format!("{person} may only plan"));
        }
        if run.requester == Some(person) {
            return Some(format!("{person} has requested it"));
        }
        // Only full runs have authors. The others apply no commit's change.
        if !run.is_full {
            return None;
        }
        let hosted = self.host.lock();
        let is_own = |commit: &usize| self.authors_of(&hosted, *commit).contains(person);
        self.planned_commits(&hosted, run)
            .into_iter()
            .find(is_own)
            .map(|commit| format!("{person} is an author of commit {commit}"))
    }

    pub(super) fn has_own_approval(&self, run: &Run) -> bool {
        self.setup.stages.own_approval && !self.setup.stages.earlier(run.estate).is_empty()
    }

    /// Notes an early approval, and asserts that a forbidden one was not accepted. `is_accepted` is
    /// false if the `api` function crashed. Whether the approver is an author is checked again when
    /// the run is applied.
    pub(in super::super) fn approved_early(
        &mut self,
        run: &Run,
        person: Person,
        is_accepted: bool,
    ) {
        let is_premature = self.has_own_approval(run) && self.is_ahead(run);
        let objection =
            self.objection(run, person).or(is_premature.then(|| "its stage is not due".into()));
        match objection {
            None => self.history(&run.id).early_approver = Some(person),
            Some(reason) => {
                assert!(!is_accepted, "an early approval was accepted although {reason}: {run:?}")
            }
        }
    }

    pub(in super::super) fn approved(&mut self, run: &Run, person: Person) {
        if let Some(objection) = self.objection(run, person) {
            panic!("an approval was accepted although {objection}: {run:?}");
        }
        self.history(&run.id).is_approved = true;
        self.history(&run.id).approved = self.tick();
    }

    pub(in super::super) fn may_have_approved(&mut self, run: &Run, person: Person) {
        self.history(&run.id).is_approved |= self.objection(run, person).is_none();
        self.history(&run.id).approved = self.tick();
    }

    /// Submitting makes someone an author. Neither merging nor retrying does, unless the retry is a
    /// rollback.
    pub(in super::super) fn refused_as_author(&mut self, run: &Run, person: Person) {
        self.count("refused authors");
        if run.requester == Some(person) {
            return;
        }
        let applied = self.estates[run.estate].applied;
        let is_older = !self.host.lock().git.history(run.commit).contains(&applied);
        // The pull requests of the older commits are not known, so their pushers count.
        let is_long = self.host.lock().git.added(applied, run.commit).len() > MAX_DISTINCT_COMMITS;
        let may_be_author = run.has_cause || (run.is_requested && is_older) || is_long;
        let is_innocent = person == APPROVER || (person == MERGER && !may_be_author);
        assert!(!is_innocent, "{person} is taken for an author: {run:?}");
        self.check_involved(run, person);
    }

    /// A comment approves only the plans of its own pull request's merge that were shown before it.
    /// Each run comes with whether it has no final plan yet.
    pub(in super::super) fn commented(
        &mut self,
        command: &Command,
        waiting: &[(Run, bool)],
        response: Option<&Value>,
    ) {
        let words: Vec<&str> = command.text.split(' ').skip(2).collect();
        let is_valid = command.text.starts_with("plumb approve")
            && words.iter().all(|word| ESTATES.contains(word));
        for (run, is_early) in waiting {
            let history = self.history(&run.id);
            let shown = if *is_early { history.planned_early } else { history.presented };
            if *is_early && shown.is_none() {
                continue;
            }
            let hosted = self.host.lock();
            let is_commented = |commit: usize| {
                hosted.git.commits[commit].pull_request == Some(command.pull_request)
            };
            // The first run of a renamed estate cannot know which of the commits affect it.
            let is_of_merge = is_commented(self.last_merge(&hosted, run))
                || (self.estates[run.estate].contents.is_renamed && is_commented(run.commit));
            drop(hosted);
            let is_release = !run.is_requested && !run.has_cause;
            let is_meant = is_valid
                && (words.is_empty() || words.contains(&ESTATES[run.estate]))
                && is_of_merge
                && (run.requester.is_none() || is_release)
                && shown.is_some_and(|shown| shown < command.written);
            let approved = response.map(|body| body["approved"].as_array());
            match approved.map(|runs| runs.is_some_and(|runs| runs.iter().any(|id| *id == *run.id)))
            {
                Some(true) => {
                    assert!(is_meant, "{command:?} has approved an unrelated run: {run:?}");
                    if *is_early {
                        self.approved_early(run, command.by, true);
                    } else {
                        self.approved(run, command.by);
                    }
                    self.count("approvals in comments");
                }
                None if is_meant && *is_early => self.approved_early(run, command.by, false),
                None if is_meant => self.may_have_approved(run, command.by),
                _ => {}
            }
        }
    }
}
