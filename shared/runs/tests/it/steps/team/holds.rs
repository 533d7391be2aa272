//! What places a hold on an estate that needs no approvals, and what lifts it.

use super::files::{Layout, Names};
use super::git::{Commit, GUARDED, OPEN, REVIEWED, sha};
use super::{APPROVER, PLANNER, STACK, Team};
use serde_json::json;

/// Runs a script after all estates were deployed. `open` reads an output of `guarded`.
pub(super) fn scenario(script: impl FnOnce(&mut Team)) {
    stacker::grow(STACK, || {
        let mut team = Team::new(0, &[GUARDED, REVIEWED, OPEN]);
        {
            let git = &mut team.host.lock().git;
            (git.downstream, git.is_chained, git.reads_upstream) = (OPEN, true, true);
        }
        team.deploy();
        script(&mut team);
    });
}

impl Team {
    /// Applies a change of the output that `open` reads.
    fn change_upstream(&mut self, input: u64) {
        self.change("bob", &[GUARDED], input);
        assert!(self.approve(&self.waiting_of(GUARDED), APPROVER));
        self.work();
    }

    /// Checks that the only waiting run says `why`, and rejects it.
    fn reject_held(&mut self, why: &str) {
        let run = self.only_waiting();
        assert!(self.text(&run).contains(why), "{}", self.text(&run));
        assert!(self.reject(&run, APPROVER));
        self.work();
    }
}

#[test]
fn a_rollback_stands_until_a_push_changes_the_estate() {
    scenario(|team| {
        let good = team.head();
        team.change("ada", &[OPEN], 3);
        // This push was made before the rollback, so it does not overrule it.
        let late = team.push("ada", "ada", team.with(OPEN, 1, 4));
        team.roll_back(OPEN, good);
        team.handle(late);
        team.reject_held("was rolled back");
        // Applying the older commit again is no decision for the newer ones.
        team.submit(PLANNER, OPEN, json!({"commit": sha(good)}));
        team.work();
        team.change_upstream(5);
        team.reject_held("was rolled back");
        assert_eq!(team.inputs(OPEN), [2, 2]);

        team.change("ada", &[OPEN], 6);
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
        team.names = Names([0, 0, 1]);
        team.upload_settings();
        let layout = Some(Layout { names: team.names, ..Layout::default() });
        let renamed =
            team.commit(Commit { layout, ..Commit::new(team.head(), team.tree(), "ada") });
        let push = team.move_branch("ada", renamed);
        team.oracle.renamed(OPEN);
        team.handle(push);
        assert!(team.state(&old).status.is_final());
        for next in [None, Some(3)] {
            match next {
                None => team.submit(PLANNER, OPEN, json!({"ref": "main"})),
                Some(input) => drop(team.change("ada", &[OPEN], input)),
            }
            team.work();
            assert_eq!(team.get("/runs", OPEN)["runs"][0]["status"], "waiting_for_approval");
        }
        let run = team.only_waiting();
        let shown = team.get(&format!("/runs/{}", run.run), OPEN);
        assert!(shown["text"].as_str().unwrap().contains("the estate open"), "{shown}");
        assert!(team.approve(&run, APPROVER));
        team.work();
        team.change("ada", &[OPEN], 4);
        assert_eq!(team.inputs(OPEN), [4, 2]);
    });
}
