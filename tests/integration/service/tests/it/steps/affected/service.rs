//! A deployment with the real API and steps, whose executions run one after the other.

use super::repository::{Repository, sha};
use crate::api::webhooks::{delivery, signature};
use crate::functions::{Functions, is_last};
use crate::steps::{Scene, scene};
use async_trait::async_trait;
use project_settings::secrets::{Secret, SecretError, Secrets};
use run_api::{Api, ApiRequest};
use run_control::jobs::JobAnswer;
use run_model::board::View;
use run_model::carried::Contribution;
use run_model::host_error::RepositoryError;
use run_model::placement::Placement;
use run_model::reference::{EstateReference, Outcome, RunReference};
use run_model::run::Run;
use run_model::status::Status;
use run_step::error::StepError;
use run_store::standing::ShownEstate;
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::sync::{Arc, Mutex};
use test_environment::SetClock;
use vcs::host::{GitHub, RepositoryHosts};
use vcs::repository::Repositories;

pub(super) const SECRET: &str = "secret";
pub(super) const NAME: &str = "github.com/acme/infra";

pub(super) struct Service {
    pub(super) scene: Scene,
    pub(super) repository: Arc<Repository>,
    pub(super) clock: Arc<SetClock>,
    /// The name and input of each execution, oldest first.
    started: Mutex<Vec<(String, Value)>>,
    /// How many of them have been run.
    finished: usize,
}

/// What has followed from a webhook.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub(super) executions: usize,
    pub(super) requests: Vec<String>,
    /// The estates that have got a run.
    pub(super) started: Vec<String>,
    /// Those of them that were not found to be unaffected.
    pub(super) planned: Vec<String>,
}

pub(super) fn reference(estate: &str) -> EstateReference {
    estate.to_owned().try_into().unwrap()
}

impl Service {
    /// A deployment whose branch has these files, and which has seen nothing yet.
    pub(super) async fn new(settings: &str, files: &[(&str, &str)]) -> Service {
        let mut scene = scene("");
        let clock = Arc::new(SetClock::at(1_000_000));
        scene.environment.clock = clock.clone();
        let repository = Arc::new(Repository::default());
        repository.lock().commit(files);
        let service = Service { scene, repository, clock, started: Mutex::default(), finished: 0 };
        service.configure(settings).await;
        service
    }

    pub(super) async fn configure(&self, settings: &str) {
        std::fs::write(self.scene.folder.path().join("deployment"), settings).unwrap();
        self.scene.settle_in().await;
    }

    /// Moves the branch, and returns the commits before and after.
    pub(super) fn advance(&self, changes: &[(&str, &str)]) -> (String, String) {
        let mut content = self.repository.lock();
        let before = content.main;
        let after = content.commit(changes);
        content.main = after;
        (sha(before), sha(after))
    }

    pub(super) async fn deliver_push(&self, changes: &[(&str, &str)]) -> Value {
        let (before, after) = self.advance(changes);
        let files: Vec<&str> = changes.iter().map(|(path, _)| *path).collect();
        let event = json!({
            "ref": "refs/heads/main", "before": before, "after": after,
            "commits": [{"id": after, "message": "Edit", "modified": files}],
        });
        self.deliver("push", event).await
    }

    pub(super) async fn push(&mut self, changes: &[(&str, &str)]) -> Work {
        self.deliver_push(changes).await;
        self.work().await.unwrap()
    }

    /// Replaces the pull request's commit by one that makes these changes to the branch.
    pub(super) async fn deliver_proposal(&self, changes: &[(&str, &str)]) -> Value {
        let event = {
            let mut content = self.repository.lock();
            let before = sha(content.proposed);
            content.proposed = content.commit(changes);
            json!({
                "action": "synchronize",
                "number": 1,
                "before": before,
                "pull_request": content.pull_request(),
            })
        };
        self.deliver("pull_request", event).await
    }

    pub(super) async fn propose(&mut self, changes: &[(&str, &str)]) -> Work {
        self.deliver_proposal(changes).await;
        self.work().await.unwrap()
    }

    pub(super) async fn deliver(&self, kind: &str, mut event: Value) -> Value {
        event["repository"] = json!({"full_name": "acme/infra"});
        event["sender"] = json!({"login": "ada"});
        let text = event.to_string();
        self.send(&delivery(kind, &text, Some(signature(SECRET, &text)))).await
    }

    pub(super) async fn send(&self, request: &ApiRequest) -> Value {
        self.clock.advance(61);
        let api = Api::open(&self.scene.environment, self, &OneSecret).await.unwrap();
        serde_json::from_str(&api.handle(request).await.unwrap().body).unwrap()
    }

    pub(super) async fn start_check(&self) {
        self.clock.advance(5 * 60);
        let api = Api::open(&self.scene.environment, self, &OneSecret).await.unwrap();
        api.reconcile(&self.scene.environment.clock.seconds().to_string()).await.unwrap();
    }

    /// Runs the scheduled check of the branch, and what follows from it.
    pub(super) async fn check(&mut self) -> Work {
        self.start_check().await;
        self.work().await.unwrap()
    }

    /// An estate as pages show it.
    pub(super) async fn shown(&self, estate: &str) -> ShownEstate {
        let environment = &self.scene.environment;
        let states = environment.run_states().await.unwrap();
        let deployment = environment.deployment().await.unwrap();
        let board = self.scene.board().await;
        states.shown_estate(&deployment, &View::new(&board), &reference(estate)).await.unwrap()
    }

    pub(super) async fn applied_commit(&self, estate: &str) -> Option<String> {
        self.shown(estate).await.standing.applied_commit
    }

    /// The estate's newest open run, if that waits for an approval.
    pub(super) async fn waiting(&self, estate: &str) -> Option<Run> {
        let environment = &self.scene.environment;
        let states = environment.run_states().await.unwrap();
        let board = self.scene.board().await;
        let view = View::new(&board);
        let estate = reference(estate);
        let id = view.estate(&estate)?.runs.pop()?;
        let mut run = states.read_with_rendering(&estate, id).await.unwrap();
        let deployment = environment.deployment().await.unwrap();
        Placement::new(&view, &deployment, &run.request)?.lay_over(&mut run);
        (run.status() == Status::WaitingForApproval).then_some(run)
    }

    /// The unapplied commits in the plan of an open run.
    pub(super) async fn contributions(&self, run: &Run) -> Vec<Contribution> {
        let environment = &self.scene.environment;
        let states = environment.run_states().await.unwrap();
        let deployment = environment.deployment().await.unwrap();
        let board = self.scene.board().await;
        let view = View::new(&board);
        let history = states.history(&deployment, &run.estate).await.unwrap();
        history.on(&view).contributions(&view.run(&run.estate, &run.id).unwrap())
    }

    /// Deletes all that the deployment knows about its branches and its estates' commits.
    pub(super) async fn forget_history(&self) {
        let store = self.scene.runs_store().await;
        for prefix in ["~board/", "~ledger/"] {
            for entry in store.list(prefix).await.unwrap() {
                store.delete(&entry.key, &entry.version).await.unwrap();
            }
        }
    }

    pub(super) fn pass_days(&self, days: i64) {
        self.clock.advance(days * 24 * 60 * 60);
    }

    /// The inputs of the executions that have not been run.
    pub(super) fn pending(&self) -> Vec<Value> {
        let started = self.started.lock().unwrap();
        started[self.finished..].iter().map(|(_, input)| input.clone()).collect()
    }

    /// Runs all executions. After an error, the next call repeats the one that has failed.
    pub(super) async fn work(&mut self) -> Result<Work, StepError> {
        let mut work = Work::default();
        while let Some(input) = self.pending().into_iter().next() {
            match input.get("run") {
                Some(run) => {
                    let run: RunReference = serde_json::from_value(run.clone()).unwrap();
                    let estate = run.estate.0.to_string();
                    if self.is_first_execution(&run) {
                        work.started.push(estate.clone());
                    }
                    if Box::pin(self.run(run)).await? {
                        work.planned.push(estate);
                    }
                }
                None => {
                    self.dispatch(input).await?;
                }
            }
            self.finished += 1;
            work.executions += 1;
        }
        work.requests = std::mem::take(&mut self.repository.lock().requests);
        Ok(work)
    }

    fn is_first_execution(&self, run: &RunReference) -> bool {
        let started = self.started.lock().unwrap();
        started[..self.finished].iter().all(|(_, input)| input["run"]["run"] != run.run.as_str())
    }

    /// Runs the executions that are not runs, and leaves the runs to the caller.
    pub(super) async fn take_runs(&mut self) -> Vec<RunReference> {
        let mut runs = Vec::new();
        while let Some(input) = self.pending().into_iter().next() {
            match input.get("run") {
                Some(run) => runs.push(serde_json::from_value(run.clone()).unwrap()),
                None => {
                    self.dispatch(input).await.unwrap();
                }
            }
            self.finished += 1;
        }
        runs
    }

    /// Takes a run's execution up to its plan.
    pub(super) async fn fetch(&self, run: RunReference) -> JobAnswer {
        let hosts = self.hosts().await;
        let functions = self.functions(&hosts);
        let fetched = functions.step(functions.begin(run).await.unwrap()).await.unwrap();
        assert!(matches!(fetched, JobAnswer::Plan { .. }), "{fetched:?}");
        fetched
    }

    /// Performs one state of an execution, and returns the next.
    pub(super) async fn step(&self, state: JobAnswer) -> JobAnswer {
        self.functions(&self.hosts().await).step(state).await.unwrap()
    }

    /// Takes a run's execution to its end. Returns whether it has fetched a commit, and has not
    /// found that to leave it unaffected.
    pub(super) async fn run(&self, run: RunReference) -> Result<bool, StepError> {
        let hosts = self.hosts().await;
        let functions = self.functions(&hosts);
        let mut state = functions.begin(run).await?;
        let mut is_affected = false;
        while !is_last(&state) {
            let is_fetch = matches!(state, JobAnswer::Fetch { .. });
            state = Box::pin(functions.step(state)).await?;
            is_affected |=
                is_fetch && !matches!(state, JobAnswer::Ended { outcome: Outcome::Planned, .. });
        }
        Ok(is_affected)
    }

    /// Invokes the `report` function.
    pub(super) async fn dispatch(&self, payload: Value) -> Result<Value, StepError> {
        self.functions(&self.hosts().await).report(payload).await
    }

    async fn hosts(&self) -> RepositoryHosts {
        let environment = &self.scene.environment;
        RepositoryHosts {
            app_tokens: Default::default(),
            deployment: environment.deployment().await.unwrap(),
            secrets: Arc::new(OneSecret),
            https: self.repository.clone(),
            clock: environment.clock.clone(),
        }
    }

    fn functions<'a>(&'a self, hosts: &'a RepositoryHosts) -> Functions<'a> {
        let environment = &self.scene.environment;
        Functions { environment, hosts, repositories: self, executions: self }
    }
}

/// The repository has the same content under every name.
#[async_trait]
impl Repositories for Service {
    async fn open(&self, _: &str) -> Result<Arc<dyn vcs::repository::Repository>, RepositoryError> {
        Ok(Arc::new(GitHub::new(self.repository.clone(), NAME, None, None)))
    }
}

#[async_trait]
impl Executions for Service {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        let mut started = self.started.lock().unwrap();
        if started.iter().all(|(started_name, _)| started_name != name) {
            started.push((name.to_owned(), input.clone()));
        }
        Ok(())
    }

    async fn succeed(&self, _: &str) -> Result<(), ExecutionError> {
        Ok(())
    }

    async fn fail(&self, _: &str, _: &str) -> Result<(), ExecutionError> {
        Ok(())
    }
}

pub(super) struct OneSecret;

#[async_trait]
impl Secrets for OneSecret {
    async fn read(&self, _name: &str) -> Result<Secret, SecretError> {
        Ok(Secret::new(SECRET))
    }
}
