//! The titles of runs, the statuses of commits and the holds that people are shown.

use super::browsing::page_text;
use super::files::InputLocation;
use super::git::{BROKEN, Commit, GUARDED, OPEN, REVIEWED, sha};
use super::host::title;
use super::people::Method;
use super::rollouts::{TWO_STAGES, scenario};
use super::{APPROVER, Faults, MERGER, PLANNER, STACK, Stages, Team};
use run_model::reference::RunReference;
use serde_json::json;

/// Runs a story with a status for each estate, and with a combined one.
fn with_both_statuses(stages: Stages, story: impl Fn(&mut Team)) {
    for seed in [0, 1] {
        stacker::grow(STACK, || {
            let mut team = Team::with_stages(seed, &[GUARDED, REVIEWED, OPEN], stages);
            team.deploy();
            story(&mut team);
        });
    }
}

impl Team {
    fn headline(&self, run: &RunReference, estate: usize) -> String {
        let headline = &self.get(&format!("/runs/{}", run.run), estate)["headline"];
        format!("{} by {}", headline["what"].as_str().unwrap(), headline["who"].as_str().unwrap())
    }

    /// Whether a commit has a status for an estate, or a combined one, and that is green.
    fn is_green(&self, commit: usize, estate: usize) -> bool {
        let context = if self.oracle.setup.is_combined {
            "plumbline".to_owned()
        } else {
            format!("plumbline/{}", self.names.for_estate(estate))
        };
        self.host.lock().statuses[&(sha(commit), context)]
    }
}

#[test]
fn a_run_is_named_by_its_own_changes() {
    scenario(Stages { own_approval: true, ..TWO_STAGES }, |team| {
        let broken = team.change("bob", &[GUARDED], BROKEN);
        let change = team.change("ada", &[OPEN], 3);
        team.change("bob", &[GUARDED], 3);
        assert!(team.approve(&team.waiting_of(GUARDED), APPROVER));
        team.work();
        let run = team.only_waiting();
        assert_eq!(team.headline(&run, OPEN), format!("{} by ada", title(change)));
        let rollout = team.rollout(team.describe(&run).commit, APPROVER);
        assert_eq!(rollout["headline"]["what"], title(change));
        assert!(rollout["other_changes"].to_string().contains(&title(broken)), "{rollout}");
    });
}

#[test]
fn a_push_whose_webhook_is_lost_gets_its_status() {
    with_both_statuses(Stages::default(), |team| {
        team.push("ada", "ada", team.changing(&[OPEN], 3));
        team.check_branch();
        assert!(team.is_green(team.head(), OPEN));
    });
}

#[test]
fn declining_a_rollback_leaves_its_commit_green() {
    with_both_statuses(Stages::default(), |team| {
        let good = team.head();
        team.change("ada", &[OPEN], 3);
        team.roll_back_all(good);
        team.work();
        team.reject_only();
        assert!(team.is_green(good, OPEN));
    });
}

#[test]
fn submitting_a_frozen_estate_does_not_turn_its_commit_green() {
    with_both_statuses(Stages::default(), |team| {
        team.freeze(OPEN);
        let commit = team.change("ada", &[OPEN], 3);
        team.submit(PLANNER, OPEN, json!({"ref": "main"}));
        team.work();
        assert!(!team.is_green(commit, OPEN));
    });
}

#[test]
fn a_rollback_is_named_by_what_it_undoes() {
    scenario(Stages::default(), |team| {
        let good = team.head();
        let first = team.change("ada", &[OPEN], 3);
        let second = team.change("bob", &[OPEN], 4);
        team.change("carol", &[GUARDED], 3);
        team.approve_only();
        team.submit(PLANNER, OPEN, json!({"ref": "main"}));
        team.work();
        team.submit(PLANNER, OPEN, json!({"commit": sha(good)}));
        team.work();
        let undone = format!("({}; {})", title(second), title(first));
        let headline = team.headline(&team.only_waiting(), OPEN);
        assert!(headline.starts_with("Rollback") && headline.contains(&undone), "{headline}");
    });
}

#[test]
fn a_rollback_lists_a_change_of_a_file_that_the_estate_no_longer_uses() {
    scenario(Stages::default(), |team| {
        let move_input = |team: &mut Team, location| {
            let head = team.head();
            let mut layout = team.host.lock().git.layout(head);
            layout.locations[OPEN] = location;
            let commit = Commit::new(head, team.tree(), "ada");
            let commit = team.commit(Commit { layout: Some(layout), ..commit });
            let push = team.move_branch("ada", commit);
            team.handle(push);
            commit
        };
        let good = move_input(team, InputLocation::DataFile(1));
        team.push_own("bob", team.with(OPEN, 1, 3));
        let edit = team.head();
        move_input(team, InputLocation::DataFile(2));
        let offer = team.page(PLANNER, &format!("/rollbacks/{}", sha(good)));
        assert!(offer.contains(&title(edit)), "{}", page_text(&offer));
    });
}

#[test]
fn a_superseded_commit_turns_green() {
    with_both_statuses(Stages::default(), |team| {
        let commit = Commit::new(team.head(), team.changing(&[GUARDED], 3), "ada");
        let (number, _) = team.open("ada", commit);
        let merge = team.merge(&[number], MERGER, Method::Squash, 0);
        team.handle(merge);
        let superseded = team.head();
        team.push_own("bob", team.with(GUARDED, 1, 3));
        assert!(!team.is_green(superseded, GUARDED));
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.faults = Faults::EveryWrite;
        team.work();
        assert!(team.is_green(superseded, GUARDED));
        assert_eq!(team.member(superseded, GUARDED)["run"]["status"], "superseded");
        let comment = team.host.lock().comments.last().unwrap().body.clone();
        assert!(comment.contains("Applied with a later commit"), "{comment}");
        assert!(
            team.page(APPROVER, "/")
                .contains("A later commit is applied, which includes or reverts it")
        );
    });
}

#[test]
fn a_rejected_commit_stays_red_and_a_reverted_one_turns_green() {
    with_both_statuses(Stages::default(), |team| {
        let rejected = team.change("ada", &[GUARDED], 3);
        team.reject_only();
        team.push_own("bob", team.with(GUARDED, 1, 3));
        team.approve_only();
        let reverted = team.change("ada", &[GUARDED], 4);
        team.change("ada", &[GUARDED], 3);
        assert!(!team.is_green(rejected, GUARDED) && team.is_green(reverted, GUARDED));
    });
}

#[test]
fn a_queued_commit_shares_the_result_of_its_push() {
    with_both_statuses(Stages::default(), |team| {
        let first = team.commit(Commit::new(team.head(), team.changing(&[GUARDED], 3), "ada"));
        let last = team.commit(Commit::new(first, team.changing(&[GUARDED, OPEN], 3), "bob"));
        for commit in [first, last] {
            let event = team.enqueue(commit);
            team.handle(event);
        }
        assert!(team.is_green(first, GUARDED));
        let push = team.move_branch(MERGER, last);
        team.handle(push);
        let rejected = team.reject_only();
        assert!(!team.is_green(first, GUARDED));
        team.retry(&rejected, MERGER);
        team.work();
        team.approve_only();
        assert!(team.is_green(first, GUARDED));
    });
}

#[test]
fn a_hold_is_shown_until_it_ends() {
    scenario(Stages::default(), |team| {
        let good = team.head();
        team.change("ada", &[OPEN], 3);
        team.submit(PLANNER, OPEN, json!({"commit": sha(good)}));
        team.work();
        team.approve_only();
        let cause = format!("rolled back to {:.7}", sha(good));
        assert_eq!(team.get("/runs", OPEN)["hold"]["cause"], cause);
        for path in ["/", "/estates/open"] {
            assert!(team.page(APPROVER, path).contains(&cause), "{path}");
        }
        let (_, event) = team.open("bob", Commit::new(team.head(), team.with(OPEN, 1, 4), "bob"));
        team.handle(event);
        let comment = team.host.lock().comments.last().unwrap().body.clone();
        assert!(comment.contains(&cause) && comment.contains("revert the change"), "{comment}");

        team.change("ada", &[OPEN], 2);
        assert!(!team.page(APPROVER, "/").contains("on hold"));
    });
}

#[test]
fn the_run_of_a_frozen_estate_says_what_it_waits_for() {
    scenario(Stages::default(), |team| {
        team.freeze(GUARDED);
        let commit = team.change("ada", &[GUARDED], 3);
        assert_eq!(team.member(commit, GUARDED)["waits_for"], "the end of read_only");
        assert!(team.page(APPROVER, "/").contains("after the end of read_only"));
    });
}
