//! A deployment with the records of an earlier release. It requires no approvals, and every plan
//! has changes, so only the board can keep one from being applied.

use super::hosts::served_by;
use super::rig::{Rig, rig_with_repository};
use records::Key;
use run_control::jobs::JobAnswer;
use run_model::board::View;
use run_model::placement::Placement;
use run_model::reference::{Answer, EstateReference, RunReference};
use run_model::run::Run;
use serde_json::{Value, json};
use state_machine::executions::Executions;
use std::cell::Cell;
use test_runs::fake_host::GITHUB;

const MAIN: &str = "resource \"terraform_data\" \"a\" {}";
const FILES: &[(&str, &str)] = &[
    ("plumb.toml", PROJECT),
    ("network/main.tf", MAIN),
    ("platform/main.tf", MAIN),
    ("service/main.tf", MAIN),
];
const PROJECT: &str = "[estates.network]\ndirectory = 'network'\n\
                       [estates.platform]\ndirectory = 'platform'\n\
                       [estates.service]\ndirectory = 'service'\n";

pub(super) fn estate(name: &str) -> EstateReference {
    name.to_owned().try_into().unwrap()
}

pub(super) struct Upgraded {
    pub(super) rig: Rig,
    /// How many of the started executions have run.
    executed: Cell<usize>,
}

impl Upgraded {
    pub(super) async fn new(settings: &str, records: &Value, head: char) -> Upgraded {
        let settings = format!("{settings}[approvals]\nrequired = false");
        let rig = rig_with_repository(GITHUB, "webhook_secret = 'hook'\n", &settings).await;
        let store = rig.scene.runs_store().await;
        for (key, body) in records.as_object().unwrap() {
            let key = Key::new(key.clone()).unwrap();
            store.put_if_absent(&key, body.to_string().into()).await.unwrap();
        }
        rig.head(head);
        for commit in 'a'..='d' {
            rig.archive(commit, FILES);
        }
        Upgraded { rig, executed: Cell::new(0) }
    }

    /// Sends a request to the `report` function.
    pub(super) async fn dispatch(&self, request: Value) -> Value {
        let hosts = served_by(&self.rig.host, &self.rig.scene.environment).await;
        json!(self.rig.scene.dispatch(&hosts, request).await.unwrap())
    }

    /// Runs the scheduled check and all executions. Returns the runs that may apply now.
    pub(super) async fn check(&self) -> Vec<RunReference> {
        self.dispatch(json!({"reconcile": {"id": "check", "branch": null}})).await;
        self.execute().await
    }

    /// Pushes a change of one estate. Returns the runs that may apply now.
    pub(super) async fn push(&self, estate: &str, before: char, after: char) -> Vec<RunReference> {
        self.rig.clock.advance(600);
        let file = format!("{estate}/main.tf");
        self.rig.follows(before, after, &[(&file, &file)]);
        self.rig.archive(after, FILES);
        self.rig.head(after);
        self.check().await
    }

    /// Gives a run the execution that earlier releases named after it, which is under way.
    pub(super) async fn name_execution_after(&self, run: &RunReference) {
        let input = json!({"run": run});
        self.rig.scene.started.start(run.run.as_str(), &input).await.unwrap();
        self.executed.set(self.executed.get() + 1);
    }

    /// Takes each new execution to its end or its apply, and returns the runs of the latter.
    pub(super) async fn execute(&self) -> Vec<RunReference> {
        let mut admitted = Vec::new();
        while let Some(run) = self.rig.scene.started.runs().get(self.executed.get()) {
            self.executed.set(self.executed.get() + 1);
            admitted.extend(Box::pin(self.execute_one(run)).await);
        }
        admitted
    }

    async fn execute_one(&self, run: &RunReference) -> Option<RunReference> {
        let scene = &self.rig.scene;
        let mut next = self.dispatch(json!({"begin": run})).await;
        loop {
            let request = match serde_json::from_value(next).unwrap() {
                JobAnswer::Fetch { run } => match self.rig.fetch(&run).await.unwrap() {
                    Answer::Success { run } => self.plan(&run).await,
                    other => panic!("{other:?}: {}", scene.current_report(&run).await.text),
                },
                JobAnswer::Plan { run } => self.plan(&run).await,
                JobAnswer::Validate { run } | JobAnswer::Apply { run } => return Some(run),
                JobAnswer::Ended { run, outcome, code } => {
                    self.dispatch(json!({"run": run, "outcome": outcome, "code": code})).await;
                    return None;
                }
                JobAnswer::AwaitsApproval { .. } | JobAnswer::Done => return None,
            };
            next = self.dispatch(request).await;
        }
    }

    /// Returns the request that follows the plan. An early plan is left out.
    async fn plan(&self, run: &RunReference) -> Value {
        if run.job.as_ref().unwrap().is_early {
            return json!({"planned": run, "response": {}});
        }
        json!({"planned": run, "response": self.rig.scene.try_to_plan(run).await.unwrap()})
    }

    /// An estate's open run, as the API shows it.
    pub(super) async fn open_run(&self, name: &str) -> Option<Run> {
        let environment = &self.rig.scene.environment;
        let board = self.rig.scene.board().await;
        let view = View::new(&board);
        let id = *view.estate(&estate(name)).unwrap().runs.last()?;
        let states = environment.run_states().await.unwrap();
        let mut run = states.read_run(&estate(name), id).await.unwrap();
        let deployment = environment.deployment().await.unwrap();
        Placement::new(&view, &deployment, &run.request).unwrap().lay_over(&mut run);
        Some(run)
    }

    /// For example `at a: rolled_back`, with the applied commit and the kinds of the estate's hold.
    /// The hold on all changes from before the upgrade is named only if there is no other.
    pub(super) async fn standing(&self, name: &str) -> String {
        let environment = &self.rig.scene.environment;
        let states = environment.run_states().await.unwrap();
        let deployment = environment.deployment().await.unwrap();
        let board = self.rig.scene.board().await;
        let shown = states.shown_estate(&deployment, &View::new(&board), &estate(name)).await;
        let shown = shown.unwrap();
        let mut kinds = Vec::new();
        for reason in shown.hold.iter() {
            kinds.push(json!(reason)["kind"].as_str().unwrap().to_owned());
        }
        kinds.dedup();
        if kinds.len() > 1 {
            kinds.retain(|kind| kind != "open_change");
        }
        let applied = shown.standing.applied_commit.unwrap_or_else(|| "-".to_owned());
        let hold = if kinds.is_empty() { "not held".to_owned() } else { kinds.join(", ") };
        format!("at {applied:.1}: {hold}")
    }
}
