//! The decisions that depend on an estate's ledger: which runs a push supersedes, which commit it
//! is compared with, and rollbacks.

use super::rig::{FILES, Rig, rig, rig_with};
use crate::steps::success;
use async_trait::async_trait;
use engine_model::environment::identifiers::{Principal, RunId};
use run_control::order::{Coordinator, OrderAction, OrderAnswer, OrderInvocation};
use run_model::approvers::{Occasion, Refusal};
use run_model::author::Author;
use run_model::kind::RunKind;
use run_model::order::Cause;
use run_model::reference::{Answer, Outcome, RunReference};
use run_model::run::StoredRun;
use run_model::source::{Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_model::status::Status;
use run_store::approval;
use run_store::approval::ApprovalError;
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::sync::Mutex;
use test_runs::fake_host::{GITHUB, sha};
use test_runs::forge_status;

const NETWORK: &[(&str, &str)] = &[("network/main.tf", "network/main.tf")];
const README: &[(&str, &str)] = &[("README.md", "README.md")];

/// Records the executions that are woken.
#[derive(Default)]
struct Machine(Mutex<Vec<String>>);

#[async_trait]
impl Executions for Machine {
    async fn start(&self, name: &str, _input: &Value) -> Result<(), ExecutionError> {
        panic!("{name} was started");
    }
    async fn succeed(&self, token: &str) -> Result<(), ExecutionError> {
        self.0.lock().unwrap().push(token.to_owned());
        Ok(())
    }
    async fn fail(&self, token: &str, error: &str) -> Result<(), ExecutionError> {
        self.succeed(&format!("{token} {error}")).await
    }
}

impl Rig {
    async fn set(&self, run: &RunReference, status: Status) {
        let states = self.scene.environment.run_states().await.unwrap();
        let token = (status == Status::WaitingForApproval).then(|| "older".to_owned());
        let set = |state: &mut StoredRun| {
            forge_status(state, status);
            state.progress.task_token = token.clone();
        };
        states.change_run(&run.estate, &run.run, set).await.unwrap();
    }

    /// Returns the response, and the executions that were woken.
    async fn order(&self, order: OrderAction, run: &RunReference) -> (OrderAnswer, Vec<String>) {
        let machine = Machine::default();
        let run = run.clone();
        let task_token = Some("newer".to_owned());
        let coordinator = Coordinator::open(&self.scene.environment, &machine).await.unwrap();
        let answer =
            coordinator.handle(OrderInvocation { order, run, machine: String::new(), task_token });
        (answer.await.unwrap(), machine.0.lock().unwrap().clone())
    }

    /// Begins a run of a commit of `network` that no push has started.
    pub(super) async fn submit(&self, digit: char, cause: Option<Cause>) -> RunReference {
        let repository = GITHUB.to_owned();
        let branch = "main".to_owned();
        let states = self.scene.environment.run_states().await.unwrap();
        let mut origin = states.new_origin(&NewRun {
            run: RunId::new(&*self.scene.environment.random),
            estate: "network".to_owned().try_into().unwrap(),
            kind: if cause.is_some() { RunKind::FollowUp } else { RunKind::Submitted },
            source: RunSource::Revision(Revision {
                repository,
                branch,
                name: RevisionName::Hash(sha(digit)),
            }),
            before: None,
            author: Author::Principal(Principal::from_stored("bob")),
            authors: [].into(),
            bundle: None,
            plan: None,
        });
        origin.cause = cause;
        states.begin_run(origin).await.unwrap().0.reference()
    }

    async fn is_skipped(&self, before: char, after: char) -> bool {
        let answer = self.fetch(&self.push("network", before, after).await).await.unwrap();
        matches!(answer, Answer::NothingToDo { .. })
    }
}

#[tokio::test]
async fn a_newer_push_supersedes_an_unapproved_run_and_waits_for_an_approved_one() {
    use Status::{Applying, Approved, Fetched, Planned, Validated, WaitingForApproval};
    for status in [Fetched, Planned, WaitingForApproval, Approved, Validated, Applying] {
        let rig = rig(GITHUB).await;
        rig.follows('a', 'b', NETWORK);
        let older = rig.fetched_push("network", '0', 'a').await;
        rig.set(&older, status).await;
        let newer = rig.fetched_push("network", 'a', 'b').await;
        let (answer, woken) = rig.order(OrderAction::Check, &newer).await;
        let is_approved = matches!(status, Approved | Validated | Applying);
        assert_eq!(
            rig.scene.state(&older).await.superseded_by().is_none(),
            is_approved,
            "{status}"
        );
        assert_eq!(woken == ["older Superseded"], status == WaitingForApproval, "{status}");
        assert_eq!(answer == OrderAnswer::Waiting, is_approved, "{status}");
        if is_approved {
            assert!(rig.order(OrderAction::Wait, &newer).await.1.is_empty());
            rig.scene.report(&older, Outcome::Failed, None).await;
            assert_eq!(rig.order(OrderAction::FollowUp, &older).await.1, ["newer"]);
            assert_eq!(rig.order(OrderAction::Check, &newer).await.0, OrderAnswer::Success);
        }
    }
}

#[tokio::test]
async fn a_run_for_new_upstream_outputs_supersedes_the_plan_with_the_old_ones() {
    let rig = rig(GITHUB).await;
    let older = rig.fetched_push("network", '0', 'a').await;
    rig.set(&older, Status::WaitingForApproval).await;
    let cause =
        json!({"reason": "outputs_changed", "estate": "service", "run": "r", "rollout": "r"});
    let newer = rig.submit('a', serde_json::from_value(cause).unwrap()).await;
    let newer = success(rig.fetch(&newer).await.unwrap());
    assert_eq!(rig.order(OrderAction::Check, &newer).await.1, ["older Superseded"]);
}

#[tokio::test]
async fn a_push_is_measured_from_the_last_run_and_a_rejected_commit_is_not_retried() {
    let rig = rig(GITHUB).await;
    rig.scene.report(&rig.fetched_push("network", '0', 'a').await, Outcome::Applied, None).await;
    // The delivery of b is lost.
    for (before, after, files) in
        [('a', 'b', NETWORK), ('a', 'c', NETWORK), ('b', 'c', README), ('c', 'd', README)]
    {
        rig.follows(before, after, files);
    }
    rig.scene.report(&rig.fetched_push("network", 'b', 'c').await, Outcome::Declined, None).await;
    assert!(rig.is_skipped('a', 'c').await, "the same commit");
    rig.head('d');
    assert!(rig.is_skipped('c', 'd').await, "a commit that does not affect the estate");
}

#[tokio::test]
async fn an_older_commit_is_a_rollback_and_one_of_unknown_order_is_refused() {
    let rig = rig_with(GITHUB, "[approvals]\nrequired = false").await;
    rig.scene.report(&rig.fetched_push("network", '0', 'b').await, Outcome::Applied, None).await;
    for (before, after) in [('a', 'b'), ('a', 'd'), ('c', 'd')] {
        rig.follows(before, after, NETWORK);
    }
    rig.head('d');
    rig.archive('a', &[FILES[0], ("network/main.tf", "resource \"terraform_data\" \"a\" {}")]);
    let rollback = success(rig.fetch(&rig.submit('a', None).await).await.unwrap());
    let Answer::ApprovalRequired { run } = rig.scene.plan(&rollback).await else { panic!() };
    assert!(rig.scene.report(&run, Outcome::Waiting, None).await.text.contains(&sha('b')));
    let refused = rig.fetch(&rig.submit('c', None).await).await.unwrap();
    assert!(matches!(&refused, Answer::Failed { code, .. } if code == "source"), "{refused:?}");
}

#[tokio::test]
async fn principals_with_a_login_in_common_are_one_person() {
    let principal = |name: &str, logins: &str| {
        format!(
            "[principals.{name}]\nestates = ['*']\nactions = ['approve']\ngit_logins = [{logins}]\n"
        )
    };
    let people = [
        ("bob", "'bob', 'b@example.com'"),
        ("role", "'B@example.com', 'rob'"),
        ("browser", "'rob'"),
        ("grace", "'grace'"),
    ];
    let rig =
        rig_with(GITHUB, &people.map(|(name, logins)| principal(name, logins)).concat()).await;
    rig.head('a');
    rig.archive('a', &[FILES[0], ("network/main.tf", "resource \"terraform_data\" \"a\" {}")]);
    let run =
        rig.scene.plan(&success(rig.fetch(&rig.submit('a', None).await).await.unwrap())).await;
    let digest = rig.scene.report(run.run(), Outcome::Waiting, None).await.plan_digest.unwrap();
    let environment = &rig.scene.environment;
    let state = rig.scene.state(run.run()).await;
    let states = environment.run_states().await.unwrap();
    let deployment = environment.deployment().await.unwrap();
    let state = states.verify(state).await.unwrap();
    approval::waiting_plan(&state, &digest).unwrap();
    for (name, _) in people {
        let principal = Principal::from_stored(name);
        let checked =
            approval::check(&states, &deployment, &state, &principal, Occasion::Waiting).await;
        assert_eq!(
            matches!(checked, Err(ApprovalError::Refused(Refusal::OwnChange { .. }))),
            name != "grace",
            "{name}"
        );
    }
}
