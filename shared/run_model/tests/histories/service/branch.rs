//! Webhooks, the check and the examination of the branch, as in `run_control`'s `examining` and
//! `order::{catch_up, upkeep}`.

use super::{Fault, Phase, Push, Run, Service, number};
use crate::layout::{ESTATES, Estate};
use crate::oracle::Violation;
use crate::repository::Commit;
use engine_model::environment::identifiers::RunId;
use run_model::branch_log::{BranchLog, CommitPosition, Delivery, LoggedCommit, Move};
use run_model::ledger::{Event, Follower, Impact, Ledger};
use run_model::run_facts::Trigger;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::LazyLock;

pub(super) fn follower(estate: Estate) -> Follower<'static> {
    static PATHS: LazyLock<[[String; 1]; ESTATES.len()]> =
        LazyLock::new(|| ESTATES.map(|estate| [estate.name().into()]));
    Follower {
        name: estate.name(),
        paths: &PATHS[estate as usize],
        has_authors: true,
        is_read_only: false,
    }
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
        self.oracle.delivered(before, after);
        self.change_log(|log| log.deliver(&delivery));
        for estate in self.oracle.layout.estates() {
            let is_first = !self.records(estate).pushes.contains(&push);
            let ledger = self.ledger(estate);
            let is_again =
                number(self.log.head()) == before && !ledger.has_abandoned(&delivery.after);
            let may_affect = ledger.impact_of(follower(estate), &listed) != Impact::Unaffected;
            if (is_first || is_again) && (is_forced || may_affect) {
                self.records(estate).pushes.push(push);
                self.start(estate, after, Trigger::Push);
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
        self.oracle.examined(number(self.log.head()));
        self.change_log(|log| log.append(moves.clone()));
    }

    /// A copy of a ledger that has followed the log. Only a run's `fetch` stores that.
    pub(super) fn followed(&self, estate: Estate) -> Ledger {
        let mut ledger = self.ledger(estate).clone().abridged();
        ledger.handle(&Event::BranchMoved { estate: follower(estate), log: &self.log });
        ledger
    }

    pub(super) fn check(&mut self) {
        self.examine();
        let mut open = BTreeSet::new();
        for estate in self.oracle.layout.estates() {
            let ledger = self.followed(estate);
            self.begin_owed(estate, &ledger);
            open.extend(ledger.open_pushes());
        }
        self.start_due(|_| true);
        for estate in self.oracle.layout.estates() {
            let outlived = self.ledger(estate).outlived_setbacks(&open);
            if !outlived.is_empty() {
                self.record(estate, Event::SetbacksOutlived(&outlived));
            }
        }
    }

    /// After a run has ended, makes sure that later pushes have a run.
    pub(super) fn catch_up(&mut self, estate: Estate) {
        if self.log.is_outdated() {
            self.examine();
        }
        let ledger = self.followed(estate);
        if ledger.is_due() {
            self.coming_run(estate, &ledger);
        }
    }

    /// The run that an estate is about to get. This starts it if necessary.
    pub(super) fn coming_run(&mut self, estate: Estate, ledger: &Ledger) -> Option<RunId> {
        let unfetched = self.unfetched_run(estate);
        if unfetched.is_some() || ledger.is_interrupted() {
            return unfetched;
        }
        if let Some(owed) = self.begin_owed(estate, ledger) {
            return Some(owed);
        }
        if ledger.is_due() {
            self.start_due(|ledger| !ledger.is_interrupted());
        }
        self.unfetched_run(estate)
    }

    fn unfetched_run(&self, estate: Estate) -> Option<RunId> {
        let is_unfetched =
            |run: &&Run| run.estate == estate && run.phase == Phase::Fetch && !run.shown.destroys;
        self.runs.iter().rfind(is_unfetched).map(|run| run.facts.id.clone())
    }

    fn start_due(&mut self, may_start: impl Fn(&Ledger) -> bool) {
        for estate in self.oracle.layout.estates() {
            let ledger = self.followed(estate);
            if ledger.is_due() && self.unfetched_run(estate).is_none() && may_start(&ledger) {
                let after = number(self.log.head());
                let before =
                    self.log.pushes().next_back().map_or(after, |push| number(&push[0].before));
                self.records(estate).pushes.push(Push { before, after });
                self.start(estate, after, Trigger::Check);
            }
        }
    }

    /// `None` if the commit is not on the branch.
    pub(super) fn place(&self, estate: Estate, commit: Commit) -> Option<CommitPosition> {
        let git = &self.oracle.git;
        let ledger = self.ledger(estate);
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
