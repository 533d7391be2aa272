//! Webhooks, the check and the examination of the branch, as in `run_control`'s `examining` and
//! `order::catch_up`.

use super::{Fault, Phase, Push, Run, Service, number};
use crate::oracle::Violation;
use crate::repository::{Commit, STAGES, Stage};
use run_model::branch_log::{BranchLog, CommitPosition, Delivery, LoggedCommit, Move};
use run_model::ledger::{Event, Follower, Impact, Ledger};
use run_model::run_facts::Trigger;
use std::rc::Rc;
use std::sync::LazyLock;

pub(super) fn follower(stage: Stage) -> Follower<'static> {
    static PATHS: LazyLock<[[String; 1]; 2]> =
        LazyLock::new(|| STAGES.map(|stage| [stage.name().into()]));
    Follower { name: stage.name(), paths: &PATHS[stage as usize], has_authors: true }
}

impl Service {
    fn change_log(&mut self, change: impl Fn(&mut BranchLog)) {
        change(Rc::make_mut(&mut self.log));
        let mut again = (*self.log).clone();
        change(&mut again);
        self.oracle.forbid(Violation::NotIdempotent, again != *self.log);
    }

    pub(super) fn deliver(&mut self, push: Push) {
        let Push { before, after } = push;
        let git = &self.oracle.git;
        let added = git.added(before, after);
        let is_forced = !git.contains(after, before);
        let files = added.iter().flat_map(|commit| git.changed_by(*commit));
        let listed =
            Move::from_files(&files.map(|file| file.path().to_owned()).collect::<Vec<_>>());
        let delivery = Delivery {
            before: Some(before.to_string()),
            after: after.to_string(),
            pusher: "pusher".to_owned(),
            authors: added.iter().map(Commit::to_string).collect(),
        };
        self.oracle.table.delivered(before, after);
        self.change_log(|log| log.deliver(&delivery));
        for stage in STAGES {
            let is_first = !self.estate(stage).pushes.contains(&push);
            let ledger = self.ledger(stage);
            let is_again =
                number(self.log.head()) == before && !ledger.has_abandoned(&delivery.after);
            let may_affect = ledger.impact_of(follower(stage), &listed) != Impact::Unaffected;
            if (is_first || is_again) && (is_forced || may_affect) {
                self.estate(stage).pushes.push(push);
                self.start(stage, after, Trigger::Push);
            }
        }
        if self.log.has_gap_before(&delivery) {
            self.check();
        }
    }

    pub(super) fn examine(&mut self) {
        let git = &self.oracle.git;
        let mut before = number(self.log.head());
        if before == git.head {
            return;
        }
        let mut stops = git.added(before, git.head);
        self.oracle.table.examined(&stops, git.head);
        if stops.is_empty() {
            stops.push(git.head);
        }
        let boundaries = self.log.push_boundaries();
        let ends_push = |commit: &&Commit| {
            boundaries.contains(&*commit.to_string()) || self.fault == Some(Fault::EachCommitIsPush)
        };
        if !git.added(git.head, before).is_empty() {
            stops
                .drain(..stops.iter().position(|stop| ends_push(&stop)).unwrap_or(stops.len() - 1));
        }
        let logged = |commit: &Commit| LoggedCommit {
            sha: commit.to_string(),
            authors: [commit.to_string()].into(),
            is_merge: false,
        };
        let mut moves = Vec::new();
        for (index, &after) in stops.iter().enumerate() {
            moves.push(Move {
                push: stops[index..].iter().find(ends_push).unwrap_or(&git.head).to_string(),
                added: git.added(before, after).iter().map(logged).collect(),
                removed: Some(git.added(after, before).iter().map(Commit::to_string).collect()),
                files: git.diff(before, after).iter().map(|file| file.path()).collect(),
                ..Move::unknown(&before.to_string(), &after.to_string())
            });
            before = after;
        }
        self.change_log(|log| log.append(moves.clone()));
    }

    /// A copy of a ledger that has followed the log. Only a run's `fetch` stores that.
    pub(super) fn followed(&self, stage: Stage) -> Ledger {
        let mut ledger = self.ledger(stage).clone().abridged();
        ledger.handle(&Event::BranchMoved { estate: follower(stage), log: &self.log });
        ledger
    }

    pub(super) fn check(&mut self) {
        self.examine();
        self.start_due(|_| true);
    }

    pub(super) fn catch_up(&mut self, stage: Stage) {
        let ledger = self.followed(stage);
        if self.lacks_run(stage, &ledger) && !ledger.is_interrupted() {
            self.start_due(|ledger| !ledger.is_interrupted());
        }
    }

    fn lacks_run(&self, stage: Stage, ledger: &Ledger) -> bool {
        let commits = [ledger.position(), ledger.unplanned_push()];
        let is_coming = |run: &Run| {
            run.stage == stage
                && run.phase == Phase::Fetch
                && commits.contains(&run.facts.commit.as_deref())
        };
        ledger.is_due() && !self.runs.iter().any(is_coming)
    }

    fn start_due(&mut self, may_start: impl Fn(&Ledger) -> bool) {
        for stage in STAGES {
            let ledger = self.followed(stage);
            if self.lacks_run(stage, &ledger) && may_start(&ledger) {
                let after = number(self.log.head());
                let before =
                    self.log.pushes().next_back().map_or(after, |push| number(&push[0].before));
                self.estate(stage).pushes.push(Push { before, after });
                self.start(stage, after, Trigger::Check);
            }
        }
    }

    /// `None` if the commit is not on the branch.
    pub(super) fn place(&self, stage: Stage, commit: Commit) -> Option<CommitPosition> {
        let git = &self.oracle.git;
        let ledger = self.ledger(stage);
        let hash = commit.to_string();
        self.log.place(&hash).or_else(|| {
            let lacks = |other: &&str| !git.contains(commit, number(other));
            let later = ledger
                .history()
                .rev()
                .take_while(lacks)
                .chain(ledger.applied_commit().filter(lacks));
            git.contains(git.head, commit).then(|| CommitPosition {
                later: later.map(str::to_owned).collect(),
                within: self.log.move_with(&hash).map(str::to_owned),
            })
        })
    }
}
