//! Rollouts that are approved once, and commits that are promoted through stages.

use super::files::estate_named;
use super::git::{BROKEN, Commit, ESTATES, GUARDED, OPEN, Person, REVIEWED, Tree, sha};
use super::machine::Stage;
use super::ordering::{DECLINED, FAILED, ROLLED_BACK};
use super::people::Method;
use super::{APPROVER, Faults, MERGER, PLANNER, STACK, Stages, Team, process};
use engine_model::environment::identifiers::Principal;
use run_api::{ApiError, ApiRequest};
use run_model::reference::RunReference;
use serde_json::{Value, json};

/// `guarded`, then `open`, which needs no approval by itself.
pub(super) const TWO_STAGES: Stages =
    Stages { estates: &[&[GUARDED], &[OPEN]], own_approval: false };
/// `open`, then two estates that need the stage's own approval.
const OWN_APPROVAL: Stages =
    Stages { estates: &[&[OPEN], &[GUARDED, REVIEWED]], own_approval: true };

impl Team {
    /// The rollout of a commit as a person sees it. Null if it has none.
    pub(super) fn rollout(&self, commit: usize, person: Person) -> Value {
        let request = ApiRequest {
            method: "GET".into(),
            path: format!("/rollouts/{}", sha(commit)),
            principal: Some(Principal::from_stored(person)),
            ..ApiRequest::default()
        };
        match process::run(self.answer(&request)) {
            Err(ApiError::UnknownRollout { .. }) => Value::Null,
            response => response.unwrap(),
        }
    }

    /// The plans of a rollout that a person is offered, other than overrides.
    pub(super) fn offered(&self, commit: usize, person: Person) -> Vec<Value> {
        let rollout = self.rollout(commit, person);
        let offered = rollout["estates"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|estate| estate["approvable"]["needs_override"] == false);
        let plan = |estate: &Value| {
            json!({
                "estate": estate["estate"],
                "run": estate["run"]["run"],
                "digest": estate["approvable"]["digest"],
            })
        };
        offered.map(plan).collect()
    }

    /// Approves all that a person is offered. Returns the approved estates.
    pub(super) fn approve_rollout(&mut self, commit: usize, person: Person) -> Vec<String> {
        let plans = self.offered(commit, person);
        if plans.is_empty() {
            return Vec::new();
        }
        let response = self.approve_plans(commit, person, &plans);
        response["approved"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|entry| entry["estate"].as_str().unwrap().to_owned())
            .collect()
    }

    /// Approves these plans of a commit's rollout. Returns null if the `api` function dies.
    fn approve_plans(&mut self, commit: usize, person: Person, plans: &[Value]) -> Value {
        let reference = |plan: &Value| -> RunReference {
            serde_json::from_value(
                json!({"run": plan["run"], "estate": plan["estate"], "mode": "deploy"}),
            )
            .unwrap()
        };
        let path = format!("/rollouts/{}/approve", sha(commit));
        let response =
            json!(self.post(person, &path, &json!({"plans": plans})).map(Result::unwrap));
        self.log_event(format!("{person} approves the rollout of {commit}: {response}"));
        for plan in plans {
            let run = self.describe(&reference(plan));
            let is_early = self.state(&reference(plan)).progress.plan.is_none();
            let approved = response["approved"].as_array();
            match (
                approved.map(|entries| entries.iter().any(|entry| entry["run"] == plan["run"])),
                is_early,
            ) {
                (Some(false), _) => {}
                (Some(true), false) => self.oracle.approved(&run, person),
                (None, false) => self.oracle.may_have_approved(&run, person),
                (accepted, true) => self.oracle.approved_early(&run, person, accepted.is_some()),
            }
        }
        response
    }

    /// The branch's content with the first input of these estates changed.
    pub(super) fn changing(&self, estates: &[usize], input: u64) -> Tree {
        let mut tree = self.tree();
        for estate in estates {
            tree[*estate][0] = input;
        }
        tree
    }

    /// Pushes a change and runs its executions. Returns the commit.
    pub(super) fn change(&mut self, author: Person, estates: &[usize], input: u64) -> usize {
        self.push_own(author, self.changing(estates, input));
        self.head()
    }

    pub(super) fn member(&self, commit: usize, estate: usize) -> Value {
        let rollout = self.rollout(commit, APPROVER);
        rollout["estates"]
            .as_array()
            .unwrap()
            .iter()
            .find(|entry| entry["estate"] == ESTATES[estate])
            .unwrap()
            .clone()
    }

    /// Takes steps until the final plan of an estate is about to be rendered.
    pub(super) fn next_planned(&mut self, estate: usize) -> RunReference {
        let is_wanted = |run: &RunReference| {
            run.estate.0.as_str() == ESTATES[estate]
                && run.job.as_ref().is_some_and(|job| !job.is_early)
        };
        loop {
            if let Some(run) = self.machine.planned().into_iter().find(is_wanted) {
                return run;
            }
            assert!(self.step());
        }
    }

    pub(super) fn waiting_of(&self, estate: usize) -> RunReference {
        let name = self.names.for_estate(estate);
        self.waiting().into_iter().find(|run| run.estate.0.as_str() == name).unwrap()
    }

    pub(super) fn text(&self, run: &RunReference) -> String {
        let estate = estate_named(run.estate.0.as_str());
        self.get(&format!("/runs/{}", run.run), estate)["text"].as_str().unwrap().to_owned()
    }

    pub(super) fn first_inputs(&self) -> [u64; 3] {
        [GUARDED, REVIEWED, OPEN].map(|estate| self.inputs(estate)[0])
    }
}

/// Runs a script after all estates were deployed. `reviewed` depends on `guarded`.
pub(super) fn scenario(stages: Stages, script: impl FnOnce(&mut Team)) {
    stacker::grow(STACK, || {
        let mut team = Team::with_stages(0, &[GUARDED, REVIEWED, OPEN], stages);
        team.host.lock().git.is_chained = true;
        team.deploy();
        script(&mut team);
    });
}

#[test]
fn one_approval_covers_an_estate_and_the_one_downstream_although_functions_die() {
    scenario(Stages::default(), |team| {
        team.faults = Faults::EveryWrite;
        let commit = team.change("ada", &[GUARDED, REVIEWED], 3);
        let downstream = team.member(commit, REVIEWED);
        assert_eq!(downstream["waits_for"], "guarded");
        assert_eq!(downstream["early_plan"]["changes"]["change"], 1, "{downstream}");
        while !team.offered(commit, APPROVER).is_empty() {
            team.approve_rollout(commit, APPROVER);
        }
        // The request that has died was not repeated, so it may have left a job to start.
        team.check_branch();
        assert_eq!((team.waiting(), team.first_inputs()), (vec![], [3, 3, 2]));
    });
}

#[test]
fn a_comment_approves_the_early_plans_that_were_shown_before_it() {
    for (stages, steps) in
        [(Stages::default(), [3, 3]), (Stages { own_approval: true, ..TWO_STAGES }, [2, 3])]
    {
        scenario(stages, |team| {
            let tree = team.changing(&[GUARDED, REVIEWED, OPEN], 3);
            let (number, _) = team.open("ada", Commit::new(team.head(), tree, "ada"));
            let push = team.merge(&[number], MERGER, Method::Squash, 0);
            let premature = team.comment(number, MERGER, "plumb approve");
            team.handle(push);
            let shown = team.host.lock().comments.last().unwrap().body.clone();
            assert!(shown.contains("<code>reviewed</code>: Queued: "), "{shown}");
            for refused in [premature, team.comment(number, "ada", "plumb approve")] {
                assert_eq!(team.deliver(refused).unwrap()["approved"], json!([]));
            }
            // A stage with its own approval takes a second comment.
            for open in steps {
                let comment = team.comment(number, MERGER, "plumb approve");
                team.handle(comment);
                assert_eq!(team.first_inputs(), [3, 3, open]);
            }
        });
    }
}

#[test]
fn an_estate_whose_changes_differ_after_its_upstream_has_applied_asks_again() {
    scenario(Stages::default(), |team| {
        team.host.lock().git.reads_upstream = true;
        team.change("ada", &[REVIEWED], 9);
        team.settle();
        let commit = team.change("ada", &[GUARDED, REVIEWED], 3);
        assert_eq!(team.approve_rollout(commit, APPROVER), ["guarded", "reviewed"]);
        team.work();
        assert_eq!(team.first_inputs(), [3, 9, 2]);
        let text = team.text(&team.only_waiting());
        assert!(text.contains("The early approval by heidi does not cover this plan"), "{text}");
        assert!(text.contains("terraform_data.note: update is planned now"), "{text}");
        assert_eq!(team.approve_rollout(commit, APPROVER), ["reviewed"]);
        team.work();
        assert_eq!(team.first_inputs(), [3, 3, 2]);
    });
}

#[test]
fn a_repeated_approval_of_a_rollout_gets_the_first_response_after_its_runs_have_applied() {
    scenario(Stages::default(), |team| {
        let commit = team.change("ada", &[GUARDED, REVIEWED], 3);
        let plans = team.offered(commit, APPROVER);
        let first = team.approve_plans(commit, APPROVER, &plans);
        team.work();
        assert_eq!(team.first_inputs(), [3, 3, 2]);
        let send = |person: Person, attempt: &str| {
            let request = ApiRequest {
                method: "POST".into(),
                path: format!("/rollouts/{}/approve", sha(commit)),
                headers: [("plumb-attempt".to_owned(), attempt.to_owned())].into(),
                body: json!({"plans": plans}).to_string().into(),
                principal: Some(Principal::from_stored(person)),
                ..ApiRequest::default()
            };
            process::run(team.answer(&request)).unwrap()
        };
        assert_eq!(send(APPROVER, "2"), first);
        assert_eq!(send(APPROVER, "1")["approved"], json!([]));
        assert_eq!(send(MERGER, "2")["approved"], json!([]));
    });
}

#[test]
fn a_run_that_is_cancelled_just_before_its_wait_causes_no_error_of_a_function() {
    scenario(Stages::default(), |team| {
        let push = team.push("ada", "ada", team.changing(&[REVIEWED], 3));
        team.deliver(push);
        let run = team.next_planned(REVIEWED);
        team.cancel(&run, APPROVER);
        team.work();
        assert_eq!(team.state(&run).status().to_string(), "cancelled");
    });
}

#[test]
fn authors_and_people_without_the_permission_cannot_approve_early() {
    scenario(Stages::default(), |team| {
        let commit = Commit::new(team.head(), team.changing(&[GUARDED, REVIEWED], 3), "bob");
        let (number, _) = team.open("ada", commit);
        let push = team.merge(&[number], MERGER, Method::Squash, 0);
        team.handle(push);
        let commit = team.head();
        let plans = team.offered(team.head(), APPROVER);
        for person in ["ada", "bob", PLANNER] {
            assert_eq!(team.offered(commit, person), [] as [Value; 0], "{person}");
            let response = team.approve_plans(commit, person, &plans);
            assert_eq!(response["refused"].as_array().unwrap().len(), 2, "{response}");
        }
        let mut wrong = plans[1].clone();
        wrong["digest"] = plans[0]["digest"].clone();
        assert_eq!(team.approve_plans(commit, MERGER, &[wrong])["approved"], json!([]));
        assert_eq!(team.approve_plans(commit - 1, MERGER, &plans)["approved"], json!([]));
        assert_eq!(team.approve_rollout(commit, MERGER), ["guarded", "reviewed"]);
    });
}

#[test]
fn an_early_approval_ends_after_a_day_and_does_not_pass_to_a_later_commit() {
    scenario(Stages::default(), |team| {
        let commit = team.change("ada", &[GUARDED, REVIEWED], 3);
        assert_eq!(team.approve_rollout(commit, APPROVER), ["guarded", "reviewed"]);
        team.slow = team.member(commit, REVIEWED)["run"]["run"].as_str().map(str::to_owned);
        team.work();
        team.clock.advance(24 * 60 * 60 + 1);
        team.slow = None;
        team.work();
        let text = team.text(&team.only_waiting());
        assert!(text.contains("it is more than a day old"), "{text}");
        team.settle();

        let commit = team.change("ada", &[GUARDED, REVIEWED], 4);
        let plans = team.offered(commit, APPROVER);
        assert_eq!(team.approve_plans(commit, APPROVER, &plans[1..])["refused"], json!([]));
        team.push_own("bob", team.with(REVIEWED, 1, 7));
        assert!(team.approve(&team.waiting_of(GUARDED), APPROVER));
        team.work();
        assert_eq!(team.waiting().len(), 1);
        assert_eq!(team.first_inputs(), [4, 3, 2]);
    });
}

#[test]
fn an_early_approval_does_not_continue_an_apply_that_was_stopped_later() {
    scenario(Stages::default(), |team| {
        team.change("ada", &[REVIEWED], 3);
        let first = team.only_waiting();
        assert!(team.approve(&first, APPROVER));
        team.slow = Some(team.next_apply(REVIEWED).unwrap().run.to_string());
        let commit = team.change("ada", &[GUARDED, REVIEWED], 4);
        assert_eq!(team.approve_rollout(commit, APPROVER), ["guarded", "reviewed"]);
        team.stop(&first, PLANNER);
        team.slow = None;
        team.work();
        assert_eq!(team.first_inputs(), [4, 2, 2]);
        let text = team.text(&team.only_waiting());
        assert!(text.contains("the estate is on hold"), "{text}");
    });
}

#[test]
fn an_early_plan_that_fails_does_not_end_its_run() {
    stacker::grow(STACK, || {
        let mut team = Team::new(0, &[GUARDED, REVIEWED]);
        team.host.lock().git.is_chained = true;
        team.host.lock().git.reads_upstream = true;
        let commit = team.change("ada", &[GUARDED, REVIEWED], 3);
        let downstream = team.member(commit, REVIEWED);
        assert!(downstream["early_plan"]["problem"].is_string(), "{downstream}");
        assert_eq!(&downstream["run"]["status"], &json!("fetched"));
        assert_eq!(&downstream["run"]["code"], &Value::Null);
        team.settle();
        assert_eq!(team.inputs(REVIEWED), [3, 1]);
    });
}

#[test]
fn a_stage_with_its_own_approval_is_approved_once_and_only_after_the_earlier_one() {
    scenario(OWN_APPROVAL, |team| {
        let proposal =
            Commit::new(team.head(), team.changing(&[GUARDED, REVIEWED, OPEN], 3), "ada");
        let number = team.reviewed(proposal, MERGER);
        let push = team.merge(&[number], MERGER, Method::Squash, 0);
        team.deliver(push);
        team.slow = Some(team.next_apply(OPEN).unwrap().run.to_string());
        team.work();
        let commit = team.head();
        let held = team.member(team.head(), GUARDED);
        assert_eq!(&held["waits_for"], &json!("stage s0"));
        assert_eq!(&held["early_plan"]["changes"]["change"], &json!(1));
        assert!(held["approval_refusal"].as_str().unwrap().contains("its own approval"), "{held}");
        team.slow = None;
        team.work();
        assert_eq!(team.first_inputs(), [2, 2, 3]);
        let order: Vec<Value> = team.rollout(commit, APPROVER)["estates"]
            .as_array()
            .unwrap()
            .iter()
            .map(|entry| entry["estate"].clone())
            .collect();
        assert_eq!(order, ["open", "guarded", "reviewed"]);
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.work();
        assert_eq!(team.first_inputs(), [3, 2, 3], "a review does not approve this stage");
        team.settle();

        let commit = team.change("ada", &[GUARDED, REVIEWED, OPEN], 4);
        assert_eq!(team.approve_rollout(commit, APPROVER), ["guarded", "reviewed"]);
        team.work();
        assert_eq!(team.first_inputs(), [4, 4, 4]);
    });
}

#[test]
fn only_an_override_goes_past_a_stage() {
    scenario(TWO_STAGES, |team| {
        let rejected = team.change("ada", &[GUARDED, OPEN], 3);
        assert!(team.reject(&team.only_waiting(), APPROVER));
        team.work();
        assert_eq!(team.member(rejected, OPEN)["waits_for"], "stage s0");

        team.push_own("bob", team.with(OPEN, 1, 4));
        let commit = team.head();
        team.check_waits(OPEN);
        team.submit_head(OPEN);
        let run = team.only_waiting();
        let text = team.text(&run);
        assert!(
            text.contains(&format!("guarded (stage s0) has not applied {}", &sha(rejected)[..7])),
            "{text}"
        );
        assert_eq!(
            team.member(commit, OPEN)["run"]["promotion"]["gaps"][0]["commits"][0]["sha"],
            sha(rejected)
        );
        assert!(!team.approve(&run, APPROVER));
        assert_eq!(team.approve_rollout(commit, APPROVER), [] as [String; 0]);
        let plan = run.plan.as_ref().unwrap();
        let body = json!({"estate": run.estate, "run": run.run, "plan_digest": plan.plan_digest});

        let applied = team.post(APPROVER, &format!("/plans/{}/apply", plan.id), &body).unwrap();
        assert!(matches!(applied, Err(ApiError::NeedsOverride { .. })), "{applied:?}");
        assert!(team.approve_overriding(&run, APPROVER));
        team.work();
        assert_eq!(team.inputs(OPEN), [3, 4]);
    });
}

#[test]
fn a_targeted_run_needs_an_override_too() {
    scenario(TWO_STAGES, |team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        team.reject_only();
        team.submit(PLANNER, OPEN, json!({"targets": ["terraform_data.a"]}));
        team.work();
        assert!(!team.approve(&team.waiting_of(OPEN), APPROVER));
        assert!(team.approve_overriding(&team.waiting_of(OPEN), APPROVER));
    });
}

#[test]
fn a_failure_in_a_stage_costs_one_approval() {
    scenario(TWO_STAGES, |team| {
        for (input, waits_for_override) in [(3, false), (5, true)] {
            let mut tree = team.changing(&[OPEN], input);
            let before = team.inputs(OPEN)[0];
            tree[GUARDED][0] = BROKEN;
            team.push_own("ada", tree);
            if waits_for_override {
                team.submit(PLANNER, OPEN, json!({"ref": "main"}));
                team.work();
            }
            assert_eq!(team.waiting().len(), usize::from(waits_for_override));
            team.change("ada", &[GUARDED, OPEN], input + 10);
            assert_eq!(team.inputs(OPEN)[0], before);
            assert!(team.approve(&team.waiting_of(GUARDED), APPROVER));
            team.work();
            assert_eq!(team.inputs(OPEN)[0], before);
            team.approve_held(OPEN, &[FAILED]);
            assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], team.tree()[OPEN]));
        }
    });
}

#[test]
fn a_stage_waits_only_for_its_own_pushes() {
    scenario(TWO_STAGES, |team| {
        team.change("ada", &[GUARDED], 7);
        team.change("ada", &[OPEN], 7);
        assert_eq!(team.first_inputs(), [2, 2, 7]);
        team.settle();

        team.change("ada", &[GUARDED, OPEN], 3);
        let commit = team.change("ada", &[OPEN], 4);
        assert_eq!(team.member(commit, OPEN)["waits_for"], "stage s0");
        team.settle();

        let push = team.push("ada", "ada", team.changing(&[OPEN], 5));
        team.deliver(push);
        team.step();
        team.slow = Some(team.machine.at(&Stage::Fetch).pop().unwrap().run.to_string());
        team.push("ada", "ada", team.changing(&[GUARDED], 5));
        team.submit(PLANNER, GUARDED, json!({"ref": "main"}));
        team.work();
        team.slow = None;
        team.work();
        assert_eq!(team.first_inputs(), [3, 2, 5]);
    });
}

#[test]
fn a_later_stage_waits_for_the_earlier_stage_s_run_of_a_lost_push() {
    scenario(TWO_STAGES, |team| {
        team.push("ada", "ada", team.changing(&[GUARDED, OPEN], 3));
        let push = team.push("ada", "ada", team.with(OPEN, 1, 4));
        team.handle(push);
        assert_eq!(team.inputs(OPEN), [2, 2]);
        assert_eq!(team.member(team.head(), OPEN)["waits_for"], "stage s0");
        team.approve_only();
        assert_eq!(team.inputs(OPEN), [3, 4]);
    });
}

#[test]
fn an_approver_learns_that_the_earlier_stage_has_rolled_the_commit_back() {
    scenario(OWN_APPROVAL, |team| {
        let before = team.head();
        team.change("ada", &[GUARDED, OPEN], 3);
        team.submit(PLANNER, OPEN, json!({"commit": sha(before)}));
        team.work();
        assert!(team.approve(&team.waiting_of(OPEN), APPROVER));
        team.work();
        let run = team.only_waiting();
        assert!(!team.approve_overriding(&run, APPROVER), "the approval was given without knowing");
        team.check_held(GUARDED, &[ROLLED_BACK]);
        assert!(team.approve(&run, APPROVER));
        team.work();
        team.check_waits(GUARDED);
    });
}

#[test]
fn an_earlier_stage_that_depends_on_a_later_one_does_not_deadlock() {
    scenario(Stages { estates: &[&[REVIEWED], &[GUARDED]], own_approval: false }, |team| {
        team.change("ada", &[GUARDED, REVIEWED], 3);
        team.approve_held(GUARDED, &["goes ahead of reviewed, which is in an earlier stage"]);
        team.settle();
        assert_eq!(team.first_inputs(), [3, 3, 2]);
    });
}

#[test]
fn a_rejected_and_reverted_change_is_held() {
    scenario(TWO_STAGES, |team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        team.reject_only();
        team.change(MERGER, &[GUARDED], 2);
        let run = team.check_held(OPEN, &[DECLINED]);
        assert!(!team.approve(&run, "ada"));
        assert!(team.approve(&run, MERGER), "fixing a stage makes no one an author");
    });
}

#[test]
fn a_rollback_in_the_earlier_stage_counts_even_if_it_is_undone() {
    scenario(OWN_APPROVAL, |team| {
        let before = team.head();
        team.change("ada", &[GUARDED, OPEN], 3);
        team.push_own("ada", team.with(GUARDED, 1, 4));
        let run = team.only_waiting();
        team.submit(PLANNER, OPEN, json!({"commit": sha(before)}));
        team.work();
        assert!(team.approve(&team.waiting_of(OPEN), APPROVER));
        team.work();
        assert!(!team.approve(&run, APPROVER), "its commit includes the one that is undone");
        team.check_held(GUARDED, &[ROLLED_BACK]);
        team.push_own("ada", team.with(GUARDED, 1, 5));
        team.check_waits(GUARDED);
        team.submit_head(OPEN);
        team.approve_held(OPEN, &["It was rolled back"]);
        team.approve_held(GUARDED, &[ROLLED_BACK]);
        assert_eq!(team.first_inputs()[GUARDED], 3);
    });
}

#[test]
fn a_rollback_during_the_final_plan_ends_an_early_approval() {
    scenario(Stages { estates: &[&[OPEN], &[GUARDED]], own_approval: false }, |team| {
        let before = team.head();
        let push = team.push("ada", "ada", team.changing(&[GUARDED, OPEN], 3));
        team.deliver(push);
        team.slow = Some(team.next_apply(OPEN).unwrap().run.to_string());
        team.work();
        assert_eq!(team.approve_rollout(team.head(), APPROVER), ["guarded"]);
        team.slow = None;
        while team.machine.at(&Stage::Plan).is_empty() {
            assert!(team.step());
        }
        team.slow = Some(team.machine.at(&Stage::Plan)[0].run.to_string());
        team.submit(PLANNER, OPEN, json!({"commit": sha(before)}));
        team.work();
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.work();
        team.slow = None;
        team.work();
        assert!(team.text(&team.only_waiting()).contains(ROLLED_BACK));
    });
}

#[test]
fn an_empty_refresh_does_not_pass_a_stage() {
    scenario(TWO_STAGES, |team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        let path = "/runs";
        let body = json!({"estate": "open", "apply": true, "refresh_only": true});
        let run = team.post(PLANNER, path, &body).unwrap().unwrap()["run"].clone();
        team.work();
        let run = team.get(&format!("{path}/{}", run.as_str().unwrap()), OPEN);
        assert_eq!(run["status"], "nothing_to_do", "{run}");
        let list = team.get(path, OPEN);
        assert_eq!(list["applied_commit"], sha(team.head() - 1));
        assert_eq!(list["behind"], 1);
        assert_eq!(team.inputs(OPEN), [2, 2]);
    });
}

#[test]
fn a_submitted_run_takes_the_place_of_its_push_s_run() {
    scenario(Stages::default(), |team| {
        let commit = team.change("ada", &[GUARDED], 3);
        let pushed = team.only_waiting();
        team.submit_head(GUARDED);
        assert_eq!(team.state(&pushed).status().to_string(), "superseded");
        assert_eq!(team.member(commit, GUARDED)["run"]["run"], team.only_waiting().run.as_str());
    });
}

#[test]
fn an_older_commit_undoes_a_targeted_apply_as_a_rollback() {
    scenario(TWO_STAGES, |team| {
        let older = team.head();
        let before = team.inputs(GUARDED);
        let mut tree = team.tree();
        tree[GUARDED] = [3, 3];
        team.push_own("ada", tree);
        let push = team.only_waiting();
        let targeted = json!({"targets": ["terraform_data.a"]});
        let rollback = json!({"commit": sha(older)});
        for (request, inputs) in [(targeted, [3, before[1]]), (rollback, before)] {
            team.submit(PLANNER, GUARDED, request);
            team.work();
            let run = team.waiting().into_iter().find(|run| run.run != push.run).unwrap();
            assert!(team.approve(&run, APPROVER));
            team.work();
            assert_eq!(team.inputs(GUARDED), inputs);
        }
        assert!(team.oracle.counts.contains_key("rollbacks of a part"));
    });
}
