//! What places a hold on an estate that needs no approvals, and what lifts it.

use super::files::{Layout, Names};
use super::git::{Commit, GUARDED, OPEN, REVIEWED, sha};
use super::people::Method;
use super::{APPROVER, BYSTANDER, MERGER, PLANNER, STACK, Stages, Team};
use serde_json::json;

/// Runs a script after all estates were deployed. `open` reads an output of `guarded`.
pub(super) fn scenario(script: impl FnOnce(&mut Team)) {
    with_reader(OPEN, Stages::default(), script);
}

/// A deployed team in which `reader` uses an output of `guarded`.
pub(super) fn with_reader(reader: usize, stages: Stages, story: impl FnOnce(&mut Team)) {
    stacker::grow(STACK, || {
        let mut team = Team::with_stages(0, &[GUARDED, REVIEWED, OPEN], stages);
        {
            let git = &mut team.host.lock().git;
            git.downstream = reader;
            git.is_chained = true;
            git.reads_upstream = true;
        }
        team.deploy();
        story(&mut team);
    });
}

impl Team {
    /// Applies a change of the output that `open` reads.
    pub(super) fn change_upstream(&mut self, input: u64) {
        self.change("bob", &[GUARDED], input);
        assert!(self.approve(&self.waiting_of(GUARDED), APPROVER));
        self.work();
    }

    fn rename_open(&mut self) {
        self.names = Names([0, 0, 1]);
        self.declare_new(OPEN);
        self.upload_settings();
        let layout = Some(Layout { names: self.names, ..Layout::default() });
        let renamed =
            self.commit(Commit { layout, ..Commit::new(self.head(), self.tree(), "ada") });
        let push = self.move_branch("ada", renamed);
        self.oracle.renamed(OPEN);
        self.handle(push);
    }

    /// Checks that a request for the head of `open` is held too, and that the push after its
    /// approval needs no person.
    fn lift_by_request(&mut self, reason: &str) {
        self.submit_head(OPEN);
        self.approve_held(OPEN, &[reason]);
        assert_eq!(self.inputs(OPEN), self.tree()[OPEN]);
        self.change("ada", &[OPEN], 9);
        assert_eq!((self.waiting(), self.inputs(OPEN)), (vec![], self.tree()[OPEN]));
    }

    /// Checks that the only waiting run says `why`, and rejects it.
    fn reject_held(&mut self, reason: &str) {
        let run = self.only_waiting();
        assert!(self.text(&run).contains(reason), "{}", self.text(&run));
        assert!(self.reject(&run, APPROVER));
        self.work();
    }
}

#[test]
fn a_rollback_stands_until_a_person_approves_the_head() {
    scenario(|team| {
        let good = team.head();
        team.change("ada", &[OPEN], 3);
        let late = team.push("ada", "ada", team.with(OPEN, 1, 4));
        team.roll_back(OPEN, good);
        team.handle(late);
        assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], [2, 2]));
        // Applying the older commit again is no decision for the newer ones.
        team.submit(PLANNER, OPEN, json!({"commit": sha(good)}));
        team.work();
        team.change_upstream(5);
        assert_eq!(team.inputs(OPEN), [2, 2]);

        team.change("ada", &[OPEN], 6);
        assert_eq!(team.inputs(OPEN), [2, 2]);
        team.approve_held(OPEN, &["rolled back"]);
        assert_eq!(team.inputs(OPEN), [6, 4]);
        team.change_upstream(7);
        assert_eq!(team.waiting(), []);
    });
}

#[test]
fn a_renamed_estate_is_held_until_an_approval_and_its_old_runs_end() {
    scenario(|team| {
        team.submit(PLANNER, OPEN, json!({"replace": ["terraform_data.note"]}));
        team.work();
        let old = team.only_waiting();
        team.rename_open();
        assert!(team.state(&old).status().is_final());
        team.change("ada", &[OPEN], 3);
        let run = team.only_waiting();
        let shown = team.get(&format!("/runs/{}", run.run), OPEN);
        assert!(shown["text"].as_str().unwrap().contains("the estate open"), "{shown}");
        let hold = &team.get("/runs", OPEN)["hold"];
        assert!(hold["exit"].as_str().unwrap().contains("restore the old name"), "{hold}");
        assert!(team.approve(&run, APPROVER));
        team.work();
        team.change("ada", &[OPEN], 4);
        assert_eq!(team.inputs(OPEN), [4, 2]);
    });
}

#[test]
fn a_request_for_a_renamed_estate_is_held() {
    scenario(|team| {
        team.rename_open();
        team.lift_by_request("the estate open");
    });
}

#[test]
fn no_push_recreates_a_destroyed_estate() {
    scenario(|team| {
        team.submit(PLANNER, OPEN, json!({"destroy": true}));
        team.work();
        team.approve_only();
        team.push_own(BYSTANDER, team.tree());
        team.change("ada", &[OPEN], 3);
        team.reject_held("destroyed");
        team.lift_by_request("destroyed");
    });
}

#[test]
fn a_cancellation_holds_later_pushes_until_a_plan_is_empty() {
    scenario(|team| {
        let original = team.tree();
        let push = team.push("ada", "ada", team.changing(&[OPEN], 3));
        team.deliver(push);
        let run = team.next_apply(OPEN).unwrap();
        team.cancel(&run, PLANNER);
        team.work();
        team.push_own("bob", team.with(OPEN, 1, 4));
        assert_eq!(team.waiting().len(), 1);
        assert_eq!(team.inputs(OPEN), [2, 2]);
        team.push_own("ada", original);
        team.change("ada", &[OPEN], 5);
        assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], [5, 2]));
    });
}

#[test]
fn a_review_does_not_approve_a_held_run() {
    scenario(|team| {
        team.change("ada", &[REVIEWED], 3);
        team.reject_only();
        let commit = Commit::new(team.head(), team.changing(&[REVIEWED], 4), "ada");
        let number = team.reviewed(commit, MERGER);
        let push = team.merge(&[number], MERGER, Method::Squash, 0);
        team.handle(push);
        assert_eq!(team.inputs(REVIEWED), [2, 2]);
        team.approve_only();
        assert_eq!(team.inputs(REVIEWED), [4, 2]);
    });
}

#[test]
fn a_rollback_can_go_past_an_estate_that_its_commit_lacks() {
    let stages = Stages { estates: &[&[OPEN], &[GUARDED]], own_approval: false };
    with_reader(REVIEWED, stages, |team| {
        let good = team.head();
        team.rename_open();
        team.settle();
        team.change("ada", &[GUARDED], 3);
        team.settle();
        let request = json!({"estate": "guarded", "commit": sha(good), "apply": true});
        let started = team.post(PLANNER, "/runs", &request).unwrap().unwrap();
        team.slow = started["run"].as_str().map(str::to_owned);
        team.submit(PLANNER, OPEN, json!({"commit": sha(good)}));
        team.work();
        team.slow = None;
        team.work();
        assert_eq!(team.only_waiting().run.as_str(), started["run"]);
    });
}
