//! A run that asks for an approval is named by the changes that its plan applies or undoes.

use super::super::files::InputLocation;
use super::super::host::title;
use super::{MAX_DISTINCT_COMMITS, Oracle, Run};

impl Oracle {
    pub(in super::super) fn check_title(&mut self, run: &Run, shown: &str) {
        let host = self.host.clone();
        let git = &host.lock().git;
        let history = &self.estates[run.estate];
        let applied = history.applied;
        // The commits of a force push are not told apart, and an overtaken plan is made again.
        let is_certain = run.is_full
            && self.rewritten.is_empty()
            && !history.endings.is_uncertain
            && applied > 0
            && applied == self.runs[&run.id].base
            && git.commits.len() <= MAX_DISTINCT_COMMITS;
        if !is_certain {
            return;
        }
        let brought = git.edits(run.estate, applied, run.commit);
        let undone = git.edits(run.estate, run.commit, applied);
        // No plan reads a file outside the root module that the estate has used only in between.
        // The commit that has moved its content elsewhere is named instead.
        let file = |commit: usize| git.layout(commit).locations[run.estate];
        let known =
            [file(applied), file(run.commit), InputLocation::MainFile, InputLocation::SecondFile];
        for commit in brought.iter().filter(|commit| known.contains(&file(**commit))).chain(&undone)
        {
            let is_named = shown.contains(&title(*commit)) || shown.contains(" more");
            assert!(is_named, "the title {shown:?} leaves out commit {commit}: {run:?}");
        }
        for commit in (1..git.commits.len()).filter(|commit| shown.contains(&title(*commit))) {
            assert!(
                history.knowledge.may_affect(git, run.estate, commit),
                "the title {shown:?} names the unrelated commit {commit}: {run:?}"
            );
        }
        if !undone.is_empty() {
            self.count("titles of rollbacks");
        } else if brought.iter().any(|commit| *commit != run.commit) {
            self.count("titles of earlier changes");
        }
    }
}
