//! `plans.expiry`: how long plans, early approvals and reviews stay valid.

use super::git::{Commit, GUARDED, REVIEWED};
use super::people::Method;
use super::rollouts::scenario;
use super::{APPROVER, MERGER, Stages, Team, process};
use run_model::status::Status;

const DAY: i64 = 24 * 60 * 60;

fn with_a_week(script: impl FnOnce(&mut Team)) {
    scenario(Stages::default(), |team| {
        let settings = team.oracle.setup.settings(team.names) + "\n[plans]\nexpiry = '7d'\n";
        std::fs::write(team.scene.folder.path().join("deployment"), settings).unwrap();
        process::run(team.scene.settle_in());
        script(team);
    });
}

#[test]
fn a_plan_is_applied_after_six_days_but_not_after_its_limit() {
    with_a_week(|team| {
        team.change("ada", &[GUARDED], 3);
        let run = team.only_waiting();
        team.clock.advance(6 * DAY);
        team.schedule();
        team.work();
        assert!(team.page(APPROVER, "/").contains("class=\"review\""));
        assert!(team.approve(&run, APPROVER));
        team.work();
        assert_eq!(team.inputs(GUARDED)[0], 3);
        team.settle();

        // The plan's own expiry holds even if no check has noticed it.
        team.change("ada", &[GUARDED], 4);
        let run = team.only_waiting();
        team.clock.advance(7 * DAY + 1);
        team.approve(&run, APPROVER);
        team.work();
        assert_eq!(team.inputs(GUARDED)[0], 3);
        assert!(team.text(&run).contains("expired"), "{}", team.text(&run));

        team.change("ada", &[GUARDED], 5);
        let run = team.only_waiting();
        team.clock.advance(7 * DAY);
        team.check_branch();
        assert_eq!((team.state(&run).status(), team.waiting()), (Status::TimedOut, vec![]));
    });
}

#[test]
fn an_early_approval_lasts_as_long_as_a_plan() {
    with_a_week(|team| {
        for (input, wait) in [(3, 6 * DAY), (4, 7 * DAY + 1)] {
            let commit = team.change("ada", &[GUARDED, REVIEWED], input);
            assert_eq!(team.approve_rollout(commit, APPROVER), ["guarded", "reviewed"]);
            team.slow = team.member(commit, REVIEWED)["run"]["run"].as_str().map(str::to_owned);
            team.work();
            team.clock.advance(wait);
            team.slow = None;
            team.work();
            assert_eq!(team.inputs(REVIEWED)[0], 3);
        }
        let text = team.text(&team.only_waiting());
        assert!(text.contains("it is more than 7 days old"), "{text}");
    });
}

#[test]
fn a_review_lasts_as_long_as_a_plan() {
    with_a_week(|team| {
        for (input, wait) in [(3, 6 * DAY), (4, 8 * DAY)] {
            let commit = Commit::new(team.head(), team.changing(&[REVIEWED], input), "ada");
            let number = team.reviewed(commit, "bob");
            let push = team.merge(&[number], MERGER, Method::Squash, 0);
            team.clock.advance(wait);
            team.handle(push);
            assert_eq!(team.inputs(REVIEWED)[0], 3);
        }
        let text = team.text(&team.only_waiting());
        assert!(text.contains("the merge is more than 7 days old"), "{text}");
    });
}
