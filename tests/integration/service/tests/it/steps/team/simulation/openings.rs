//! How a seed begins. Random actions rarely line up for some situations, so each is the opening of
//! every twentieth seed.

use super::super::git::{BROKEN, Commit, GUARDED, OPEN, REVIEWED, Tree};
use super::super::people::Method;
use super::super::{APPROVER, DEVELOPERS, Faults, MERGER, Team};

/// The openings of earlier seeds meet no faults, so that they are sure to reach their situations.
const FIRST_WITH_FAULTS: u64 = 60;

impl Team {
    /// Deploys the estates, and plays the seed's opening. Returns whether it has one.
    pub(super) fn open_with(&mut self, seed: u64) -> bool {
        let has_approvals = self.oracle.setup.has_approvals;
        // The remainder also selects the host and the stages.
        let opening: Option<fn(&mut Team)> = match seed % 20 {
            6 | 15 => {
                self.oracle.setup.estates.retain(|estate| *estate != OPEN);
                self.upload_settings();
                Some(Team::add_estate)
            }
            7 => Some(Team::go_past_first_stage),
            8 if has_approvals => Some(Team::reject_in_first_stage),
            10 | 11 if has_approvals => Some(Team::land_approved),
            12 => Some(Team::break_first_stage),
            13 | 18 if has_approvals => Some(Team::approve_early),
            16 => Some(|team| team.roll_back_change(OPEN)),
            17 if has_approvals => Some(Team::take_back_in_first_stage),
            _ => None,
        };
        self.deploy();
        if seed >= FIRST_WITH_FAULTS {
            self.faults = Faults::Random;
        }
        opening.map(|opening| opening(self)).is_some()
    }

    /// The branch's content with a new first input for these estates.
    fn with_new_inputs(&self, estates: &[usize]) -> Tree {
        self.changing(estates, self.new_input())
    }

    /// Adds an estate to the deployment's settings, which no push follows.
    fn add_estate(&mut self) {
        self.log_event("an estate is added".to_owned());
        self.oracle.setup.estates.push(OPEN);
        self.upload_settings();
        self.oracle.renamed(OPEN);
        self.schedule();
        self.work();
    }

    /// Merges a pull request whose review approves one estate, and approves another in a comment.
    fn land_approved(&mut self) {
        let tree = self.with_new_inputs(&[GUARDED, REVIEWED]);
        let commit = Commit::new(self.head(), tree, self.one_of(&DEVELOPERS));
        let number = self.reviewed(commit, MERGER);
        let push = self.merge(&[number], MERGER, Method::Squash, 0);
        self.handle(push);
        let comment = self.comment(number, APPROVER, "plumb approve guarded");
        self.handle(comment);
    }

    fn break_first_stage(&mut self) {
        let mut tree = self.with_new_inputs(&[OPEN]);
        tree[GUARDED][0] = BROKEN;
        self.push_own("ada", tree);
    }

    fn go_past_first_stage(&mut self) {
        self.break_first_stage();
        self.submit_head(OPEN);
    }

    /// Rejects a change of every estate in the first stage, which then applies another one.
    fn reject_in_first_stage(&mut self) {
        self.push_own("ada", self.with_new_inputs(&[GUARDED, REVIEWED, OPEN]));
        self.reject(&self.waiting_of(GUARDED), APPROVER);
        self.push_own("bob", self.with_new_input(GUARDED, 1));
    }

    /// Approves two stages at once. The first stage's change is one that no other estate reads from
    /// its outputs.
    fn approve_early(&mut self) {
        let mut tree = self.with_new_inputs(&[REVIEWED]);
        self.layout().set(&mut tree, GUARDED, 1, self.new_input());
        self.push_own("ada", tree);
        self.approve_rollout(self.head(), APPROVER);
        self.work();
    }

    fn take_back_in_first_stage(&mut self) {
        let earlier = self.tree()[GUARDED][0];
        self.push_own("ada", self.with_new_inputs(&[GUARDED, OPEN]));
        self.push_own("bob", self.with(GUARDED, 0, earlier));
    }
}
