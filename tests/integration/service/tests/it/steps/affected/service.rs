//! A deployment with the real API and steps, whose executions run one after the other.

use super::repository::{Repository, sha};
use crate::api::webhooks::{delivery, signature};
use crate::steps::{Scene, on_own_stack, scene};
use async_trait::async_trait;
use aws_config::SdkConfig;
use engine_model::environment::stop::Deadline;
use jiff::SignedDuration;
use modules::Reach;
use project_settings::secrets::{Secret, SecretError, Secrets};
use run_api::{Api, ApiRequest};
use run_control::dispatch::Dispatcher;
use run_control::fetch::module_installation::ModuleNetwork;
use run_model::host_error::RepositoryError;
use run_model::ledger::Ledger;
use run_model::reference::{Answer, Invocation, Mode, RunReference};
use run_model::run::Run;
use run_model::runner::{Compute, Runner};
use run_step::error::StepError;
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
    /// The waiting runs that were superseded and have yet to end. A run's reference is its task
    /// token.
    superseded: Mutex<Vec<RunReference>>,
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

impl Service {
    /// A deployment whose branch has these files, and which has seen nothing yet.
    pub(super) async fn new(settings: &str, files: &[(&str, &str)]) -> Service {
        let mut scene = scene("");
        let clock = Arc::new(SetClock::at(1_000_000));
        scene.environment.clock = clock.clone();
        let repository = Arc::new(Repository::default());
        repository.lock().commit(files);
        let (started, superseded) = Default::default();
        let service = Service { scene, repository, clock, started, finished: 0, superseded };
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

    pub(super) async fn ledger(&self, estate: &str) -> Ledger {
        let states = self.scene.environment.run_states().await.unwrap();
        states.stored_ledger(&estate.to_owned().try_into().unwrap()).await.unwrap().unwrap()
    }

    /// The estate's newest run that has not ended.
    pub(super) async fn waiting(&self, estate: &str) -> Option<Run> {
        let states = self.scene.environment.run_states().await.unwrap();
        let run = self.ledger(estate).await.runs().last()?.run.clone();
        Some(states.read_run(&estate.to_owned().try_into().unwrap(), &run).await.unwrap())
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
                    work.started.push(estate.clone());
                    if on_own_stack(self.run(run)).await? {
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

    pub(super) async fn fetch(&self, run: &RunReference) -> Result<Answer, StepError> {
        let network = ModuleNetwork { https: self.repository.clone(), reach: Reach::Networks };
        let invocation = Invocation { run: run.clone() };
        on_own_stack(run_control::fetch::fetch(&self.scene.environment, self, &network, invocation))
            .await
    }

    /// Takes a run to its end, or until it waits for an approval. Returns whether its commit was
    /// found to affect it.
    pub(super) async fn run(&self, run: RunReference) -> Result<bool, StepError> {
        let mut answer = self.fetch(&run).await?;
        let is_affected = !matches!(answer, Answer::NothingToDo { .. });
        if let Answer::Success { run } = answer.clone() {
            answer = Box::pin(self.plan_and_apply(run)).await?;
        }
        let (outcome, code) = match &answer {
            Answer::Success { .. } => ("applied", None),
            Answer::NothingToDo { .. } => ("planned", None),
            Answer::ApprovalRequired { .. } => ("waiting", None),
            Answer::Failed { code, .. } => ("failed", Some(code)),
            other => panic!("{other:?}"),
        };
        let run = answer.run();
        let token = (outcome == "waiting").then(|| json!(run).to_string());
        let report = json!({"run": run, "outcome": outcome, "code": code, "task_token": token});
        self.dispatch(report).await?;
        if run.mode == Mode::Deploy && token.is_none() {
            self.dispatch(json!({"order": "follow_up", "run": run})).await?;
        }
        Ok(is_affected)
    }

    async fn plan_and_apply(&self, run: RunReference) -> Result<Answer, StepError> {
        let environment = &self.scene.environment;
        let response = if run.mode == Mode::Plan {
            let now = environment.clock.now();
            let deadline = Deadline::at(now + SignedDuration::from_mins(15));
            let runner = Runner::new(Compute::Lambda, now, deadline);
            let invocation = Invocation { run: run.clone() };
            json!(run_worker::preview::preview_on(environment, invocation, &runner).await?)
        } else {
            self.dispatch(json!({"order": "check", "run": run})).await?;
            let superseded = std::mem::take(&mut *self.superseded.lock().unwrap());
            for run in superseded {
                self.dispatch(json!({"run": run, "outcome": "superseded", "code": null})).await?;
            }
            match self.scene.plan(&run).await {
                answer @ (Answer::Success { .. } | Answer::ApprovalRequired { .. }) => {
                    json!(answer)
                }
                answer => return Ok(answer),
            }
        };
        let rendered = if environment.deployment().await?.approvals(&run.estate.0).by_review {
            let mut answer = self.dispatch(json!({"render": run, "response": response})).await?;
            answer.as_object_mut().unwrap().remove("wait_seconds");
            answer.as_object_mut().unwrap().remove("apply_at_once");
            serde_json::from_value(answer).unwrap()
        } else {
            self.scene.render_response(&run, response).await
        };
        Ok(match rendered {
            Answer::Success { run } => self.scene.try_to_apply(&run).await?,
            answer => answer,
        })
    }

    /// Invokes the `report` function.
    pub(super) async fn dispatch(&self, mut payload: Value) -> Result<Value, StepError> {
        if payload.get("render").is_none() {
            payload["machine"] = json!("machine");
        }
        let environment = &self.scene.environment;
        let sdk = &SdkConfig::builder().build();
        let hosts = &RepositoryHosts {
            app_tokens: Default::default(),
            deployment: environment.deployment().await?,
            secrets: Arc::new(OneSecret),
            https: self.repository.clone(),
            clock: environment.clock.clone(),
        };
        let dispatcher =
            Dispatcher { environment, hosts, repositories: self, executions: self, sdk, api: None };
        let request = serde_json::from_value(payload).unwrap();
        let (response, failures) = on_own_stack(dispatcher.handle(request)).await?;
        assert!(failures.is_empty(), "{failures:?}");
        Ok(json!(response))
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

    async fn fail(&self, token: &str, _: &str) -> Result<(), ExecutionError> {
        self.superseded.lock().unwrap().push(serde_json::from_str(token).unwrap());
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
