//! A page says what has happened in the cloud and what people have decided, and its buttons do what
//! its title says.

use super::super::browsing::ShownRollout;
use super::super::git::{ESTATES, position, sha};
use super::{Oracle, Run};

const SUCCESSES: [&str; 2] = ["applied", "no changes"];

/// A row of a page.
pub(in super::super) struct ShownRow {
    pub(in super::super) label: String,
    pub(in super::super) run: Run,
    /// Whether a person has started it with "Retry".
    pub(in super::super) is_retry: bool,
}

impl Oracle {
    /// Checks a rollout's entry on the home page, or its own page.
    pub(in super::super) fn check_rollout(&mut self, shown: &ShownRollout, rows: &[ShownRow]) {
        let is_push = shown.name.len() == sha(0).len();
        let is_rollback = shown.title.starts_with("Rollback");
        for ShownRow { label, run, is_retry } in rows {
            let Some(events) = self.runs.get(&run.id) else { continue };
            assert!(
                label != "applied" || events.is_applied,
                "a run is shown as applied, but has changed nothing: {run:?} in {shown:?}"
            );
            if events.is_rejected {
                assert_eq!(label, "declined", "a declined run is not shown as such: {run:?}");
                assert!(!shown.offered.contains(&run.id), "a rejected run is offered: {run:?}");
                self.count("rejections that are shown");
            }
            if is_push && !run.has_cause {
                // After an outage, its run is repeated at the head, which may be for other estates.
                let git = &self.host.lock().git;
                let push = position(&shown.name);
                let has_same_changes = git.contains(run.commit, push)
                    && git.edits(run.estate, push, run.commit).is_empty();
                let is_own = has_same_changes && (*is_retry || !run.is_requested);
                assert!(is_own, "the page of a push shows another run: {run:?} in {shown:?}");
            }
            if !is_push && is_rollback && shown.offered.contains(&run.id) {
                let is_own = run.is_requested || run.has_cause;
                assert!(is_own, "the page of a rollback offers a push: {run:?} in {shown:?}");
                self.count("rollbacks that are offered");
            }
        }
        let has_succeeded = shown.runs.iter().all(|run| SUCCESSES.contains(&&*run.label));
        assert!(
            has_succeeded || !SUCCESSES.contains(&&*shown.label),
            "a rollout is green, although one of its runs is not: {shown:?}"
        );
        if let Some(commit) = shown.rollback {
            let hosted = self.host.lock();
            for ShownRow { run, .. } in rows.iter().filter(|row| row.label == "applied") {
                let inputs = |commit: usize| hosted.git.tree(commit)[run.estate];
                let history = &self.estates[run.estate];
                let has_had = history.settled.iter().any(|own| inputs(*own) == inputs(commit));
                assert!(
                    has_had || history.endings.is_uncertain,
                    "an estate has never had the rollback's commit: {run:?} in {shown:?}"
                );
            }
            drop(hosted);
            self.count("offers to roll back");
        }
    }

    /// Checks, when all is quiet, that the home page has a next step for an estate that people have
    /// taken off its branch, and that the step does not simply undo their decision.
    pub(in super::super) fn check_next_step(&mut self, estate: usize, step: Option<&str>) {
        if !self.is_held(estate) {
            return;
        }
        let name = ESTATES[estate];
        let step = step.unwrap_or_else(|| panic!("the home page has no next step for {name}"));
        let before_command = step.split_once("submit -apply").unwrap_or_default().0;
        let is_announced = ["revert", "create all its objects", "create every object"]
            .iter()
            .any(|words| before_command.contains(words));
        assert!(is_announced, "the next step of {name} brings back what was declined: {step}");
        self.count("next steps that are shown");
    }
}
