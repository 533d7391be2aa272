//! What the team does next. The choice depends on what it sees, so that short histories reach
//! decisions about waiting and failed runs.

use super::super::host::Downtime;
use super::super::machine::Stage;
use super::World;
use super::content::{Module, Push};
use super::edits::PASSING_FAILURE;
use super::observation::Point;
use super::oracle::Violation;
use super::variant::{Estate, LAYERS, STAGING};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Action {
    Change,
    DefectiveChange,
    Readme,
    Fix,
    Revert,
    Approve,
    ApproveRollout,
    Reject,
    Cancel,
    Stop,
    Retry,
    Submit,
    RollBack,
    Outage,
    Freeze,
}

impl Action {
    /// The groups of actions, of which each seed uses only some. Without any, no run may need a
    /// person, and with few, each occurs often.
    pub(super) const OPTIONAL: [&[Action]; 4] = [
        &[Action::Reject, Action::Cancel, Action::Stop],
        &[Action::RollBack],
        &[Action::Outage],
        &[Action::Freeze],
    ];
}

impl World {
    fn weights(&self) -> [(Action, usize); 15] {
        let head = self.oracle.head();
        let is_calm = self.oracle.is_all_up_to_date();
        let if_pending = usize::from(!is_calm);
        let if_waiting = usize::from(!self.service.waiting().is_empty());
        let if_broken = usize::from(!self.oracle.content(head).broken().is_empty());
        let if_failed = usize::from(!self.unsuccessful.is_empty());
        let if_pushed = usize::from(head > 0);
        [
            (Action::Change, if is_calm { 10 } else { 5 }),
            (Action::DefectiveChange, if is_calm { 7 } else { 1 }),
            (Action::Readme, 4 * if_pending),
            (Action::Fix, 8 * if_broken),
            (Action::Revert, if_pushed + 2 * if_pending + 2 * if_broken),
            (Action::Approve, 5 * if_waiting),
            (Action::ApproveRollout, 8 * if_waiting),
            (Action::Reject, 10 * if_waiting),
            (Action::Cancel, 1 + 3 * if_pending),
            (Action::Stop, 3),
            (Action::Retry, 4 * if_failed * if_pending),
            (Action::Submit, 2 * if_pending),
            (Action::RollBack, 6 * if_pushed),
            (Action::Outage, 5),
            (Action::Freeze, 5),
        ]
    }

    /// Takes a random action that is not one of `excluded`, and lets some time pass.
    pub(super) fn act(&mut self, excluded: &[Action]) {
        let mut choices = Vec::new();
        for (action, weight) in self.weights() {
            if !excluded.contains(&action) {
                choices.extend(std::iter::repeat_n(action, weight));
            }
        }
        self.perform(self.one_of(&choices).unwrap());
        self.pass_time();
    }

    fn pass_time(&mut self) {
        if self.one_in(4) {
            self.take_steps(self.service.pick(20));
            self.oracle.count("actions while runs are in flight");
        } else {
            self.work();
        }
    }

    fn perform(&mut self, action: Action) {
        let head = self.oracle.head();
        match action {
            Action::Change => self.push_change(false),
            Action::DefectiveChange => self.push_change(true),
            Action::Readme => self.push_readme(),
            Action::Fix => self.push_fix(&self.oracle.content(head).broken()),
            Action::Revert => self.push_revert(),
            Action::Approve => {
                let run = self.one_of(&self.service.waiting()).unwrap();
                self.approve(&run, self.one_in(2));
            }
            Action::ApproveRollout => self.approve_rollout(head),
            Action::Reject => {
                self.decline(&self.one_of(&self.service.waiting()).unwrap(), "reject")
            }
            Action::Cancel => {
                let points = [Point::Waiting, Point::Queued, Point::Step(Stage::Plan)];
                self.decline_at(&self.one_of(&points).unwrap(), "cancel");
            }
            Action::Stop => self.decline_at(&Point::Step(Stage::Apply), "stop"),
            Action::Retry => self.retry_last(),
            Action::Submit => self.submit_head(self.one_of(&self.variant.estates()).unwrap()),
            Action::RollBack => {
                self.submit_rollbacks(self.recent_commit());
                self.work();
                self.approve_while(|world, run| world.oracle.is_rollback(run));
            }
            Action::Outage => self.suffer_outage(),
            Action::Freeze => self.toggle_freeze(),
        }
    }

    /// Declines a run at a point. If none gets there, a push starts more.
    fn decline_at(&mut self, point: &Point, verb: &str) {
        let mut run = self.work_until(point);
        if run.is_none() {
            self.push_change(false);
            run = self.work_until(point);
        }
        if let Some(run) = run {
            self.decline(&run, verb);
        }
    }

    /// Retries the last unsuccessful run, unless a push has changed its estate since.
    fn retry_last(&mut self) {
        let Some(reference) = self.unsuccessful.pop() else { return };
        let run = self.describe(&reference).unwrap();
        if !self.oracle.differs(run.estate, run.commit, self.oracle.head()) {
            self.service.clock.advance(PASSING_FAILURE);
            self.retry(&reference);
        }
    }

    /// The host fails from some step of a rollout until every run has ended or waits.
    fn suffer_outage(&mut self) {
        if let Some(run) = self.one_of(&self.service.waiting()) {
            self.approve(&run, false);
        } else {
            self.push_change(false);
        }
        let stages = [Stage::Begin, Stage::Fetch, Stage::Plan, Stage::Apply, Stage::Apply];
        self.work_until(&Point::Step(self.one_of(&stages).unwrap()));
        let downtime = if self.one_in(2) {
            self.oracle.count("outages of the host");
            Downtime::ServerError
        } else {
            self.oracle.count("expired tokens");
            Downtime::BadCredentials
        };
        self.log(format!("> the host fails: {downtime:?}"));
        self.oracle.host_failed();
        self.service.host.lock().downtime = Some(downtime);
        self.work();
        self.service.host.lock().downtime = None;
        self.log("> the host is back".to_owned());
    }

    fn toggle_freeze(&mut self) {
        if self.oracle.frozen().is_some() {
            self.set_frozen(None);
        } else {
            self.set_frozen(self.one_of(&self.variant.estates()));
            self.push_change(false);
        }
    }

    fn recent_commit(&self) -> Push {
        self.oracle.head().saturating_sub(self.one_of(&[1, 1, 1, 2]).unwrap())
    }

    /// Submits rollbacks of some estates, in any order. Returns those estates.
    fn submit_rollbacks(&mut self, commit: Push) -> Vec<Estate> {
        let head = self.oracle.head();
        let mut estates = self.shuffled(self.variant.estates());
        estates.retain(|estate| {
            self.oracle.differs(*estate, commit, head)
                && self.oracle.can_roll_back(*estate, commit)
                && self.oracle.frozen() != Some(*estate)
        });
        estates.truncate(self.one_of(&[1, 2, 3, 3, 6]).unwrap());
        for estate in estates.iter().copied() {
            self.submit_rollback(estate, commit);
            self.pass_time();
        }
        estates
    }

    /// Breaks an estate of staging alone, and fixes it. That must not hold up later pushes.
    pub(super) fn break_and_fix_staging(&mut self) {
        let estate = Estate { stage: STAGING, layer: self.service.pick(LAYERS.len()) };
        self.push_to(vec![Module::Root(estate)], true);
        self.work();
        self.approve_while(|_, _| true);
        let broken = self.oracle.content(self.oracle.head()).broken();
        if broken.is_empty() {
            self.retry_last();
        } else {
            self.push_fix(&broken);
        }
        self.work();
        self.approve_while(|_, _| true);
        self.push_change(false);
        self.pass_time();
    }

    /// Applies a push everywhere, and rolls several estates back while nothing else happens.
    pub(super) fn roll_back_rollout(&mut self) {
        self.push_change(false);
        self.work();
        self.approve_while(|_, _| true);
        if !self.oracle.is_all_up_to_date() {
            return;
        }
        let commit = self.recent_commit();
        let estates = self.submit_rollbacks(commit);
        self.work();
        self.approve_while(|_, run| run.commit == commit || !estates.contains(&run.estate));
        if estates.len() > 1 {
            self.oracle.count("rollbacks of several estates");
        }
        for estate in estates {
            self.oracle.require(Violation::RollbackIncomplete, estate, commit);
        }
    }
}
