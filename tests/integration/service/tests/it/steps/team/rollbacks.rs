//! The rollback of several estates with one request.

use super::git::{GUARDED, OPEN, REVIEWED, sha};
use super::holds::with_reader;
use super::{APPROVER, Faults, PLANNER, Stages, Team};
use serde_json::{Value, json};

impl Team {
    /// Submits a rollback of all estates, again if `api` dies.
    pub(super) fn roll_back_all(&mut self, commit: usize) -> Value {
        for estate in [GUARDED, REVIEWED, OPEN] {
            self.oracle.requested(estate, commit);
        }
        self.clock.advance(1);
        let path = format!("/rollbacks/{}", sha(commit));
        let estates = [OPEN, REVIEWED, GUARDED].map(|estate| self.names.for_estate(estate));
        let body = json!({"estates": estates});
        std::iter::repeat_with(|| self.post(PLANNER, &path, &body))
            .flatten()
            .next()
            .unwrap()
            .unwrap()
    }
}

#[test]
fn each_estate_is_rolled_back_once_in_its_turn() {
    with_reader(REVIEWED, Stages::default(), |team| {
        let good = team.head();
        let bad = team.change("ada", &[GUARDED, REVIEWED], 3);
        team.settle();
        let link = format!("rollbacks/{}?rollout={}", sha(good), sha(bad));
        assert!(team.page(PLANNER, &format!("/rollouts/{}", sha(bad))).contains(&link));
        let offer = team.page(PLANNER, &format!("/rollbacks/{}", sha(good)));
        assert!(offer.contains(r#"value="reviewed""#) && !offer.contains(r#"value="open""#));

        let submitted = team.roll_back_all(good);
        assert_eq!(submitted["unaffected"], json!(["open"]));
        assert_eq!(team.roll_back_all(good), submitted, "a repeated request starts more runs");
        // The estate downstream gets as far as it can before the one upstream is even fetched.
        team.slow = submitted["estates"][0]["run"].as_str().map(str::to_owned);
        team.work();
        assert_eq!(team.waiting(), []);
        team.slow = None;
        team.faults = Faults::EveryWrite;
        team.work();
        team.faults = Faults::None;
        for estate in [GUARDED, REVIEWED] {
            assert!(team.approve(&team.waiting_of(estate), APPROVER));
            team.work();
        }
        assert_eq!(team.waiting(), []);
        assert_eq!([GUARDED, REVIEWED, OPEN].map(|estate| team.inputs(estate)), [[2, 2]; 3]);
    });
}

#[test]
fn a_rollback_needs_a_known_commit_and_the_permission() {
    with_reader(REVIEWED, Stages::default(), |team| {
        let body = json!({"estates": ["open"]});
        let status = |person, commit| {
            let path = format!("/rollbacks/{}", sha(commit));
            team.post(person, &path, &body).unwrap().unwrap_err().status()
        };
        assert_eq!(status(PLANNER, 99), 400);
        assert_eq!(status("stranger", team.head()), 403);
    });
}

#[test]
fn an_estate_that_may_still_apply_the_change_is_named() {
    with_reader(REVIEWED, Stages::default(), |team| {
        let good = team.head();
        team.change("ada", &[GUARDED, OPEN], 3);
        let waiting = team.only_waiting().run.to_string();
        let submitted = team.roll_back_all(good);
        assert_eq!(submitted["unaffected"], json!(["reviewed"]));
        let left_out = &submitted["left_out"][0];
        assert_eq!(left_out["estate"], "guarded");
        assert!(left_out["reason"].as_str().unwrap().contains(&waiting), "{left_out}");
    });
}

#[test]
fn a_run_with_options_does_not_count_as_the_rollback() {
    with_reader(REVIEWED, Stages::default(), |team| {
        let good = team.head();
        team.change("ada", &[OPEN], 3);
        let replacing = json!({"commit": sha(good), "replace": ["terraform_data.note"]});
        team.submit(PLANNER, OPEN, replacing);
        team.work();
        let other = team.only_waiting().run.to_string();
        assert_ne!(team.roll_back_all(good)["estates"][0]["run"], other);
    });
}
