//! Sends a [`Scene`]'s requests to the `report` function, as the state machine does for a run that
//! may apply.

use super::hosted::Hosted;
use super::{Scene, on_own_stack};
use async_trait::async_trait;
use aws_config::SdkConfig;
use engine_model::environment::identifiers::Principal;
use project_settings::secrets::{Secret, SecretError, Secrets};
use run_control::dispatch::{Dispatcher, Response};
use run_control::jobs::JobAnswer;
use run_control::order::{BoardClient, read_board};
use run_model::board::{Board, News, View};
use run_model::placement::Placement;
use run_model::reference::{Answer, JobReference, Outcome, RunReference};
use run_step::error::StepError;
use run_store::approval::{self, Decision};
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::sync::{Arc, Mutex};
use test_runs::fake_host::FakeHost;
use vcs::host::RepositoryHosts;
use vcs::repository::Repositories;

/// Keeps the input of each execution that is started, and runs none.
#[derive(Default)]
pub(crate) struct Started(Mutex<Vec<(String, Value)>>);

impl Started {
    /// The input of each execution of a run that the board has started, oldest first.
    pub(crate) fn runs(&self) -> Vec<RunReference> {
        let started = self.0.lock().unwrap();
        let runs = started.iter().filter_map(|(_, input)| input.get("run"));
        runs.map(|run| serde_json::from_value(run.clone()).unwrap()).collect()
    }
}

#[async_trait]
impl Executions for Started {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        let mut started = self.0.lock().unwrap();
        if started.iter().all(|(earlier, _)| earlier != name) {
            started.push((name.to_owned(), input.clone()));
        }
        Ok(())
    }

    async fn succeed(&self, _: &str) -> Result<(), ExecutionError> {
        Err(ExecutionError::NotWaiting)
    }

    async fn fail(&self, _: &str, _: &str) -> Result<(), ExecutionError> {
        Err(ExecutionError::NotWaiting)
    }
}

pub(super) struct AnySecret;

#[async_trait]
impl Secrets for AnySecret {
    async fn read(&self, name: &str) -> Result<Secret, SecretError> {
        Ok(Secret::new(name.to_owned()))
    }
}

impl Scene {
    /// Sends a request to the `report` function. Its notifications go to a host that is discarded.
    pub(crate) async fn dispatch(
        &self,
        repositories: &dyn Repositories,
        request: Value,
    ) -> Result<Response, StepError> {
        self.dispatch_with(&self.started, repositories, request).await
    }

    async fn dispatch_with(
        &self,
        executions: &dyn Executions,
        repositories: &dyn Repositories,
        mut request: Value,
    ) -> Result<Response, StepError> {
        request["machine"] = json!("machine");
        let environment = &self.environment;
        let hosts = &RepositoryHosts {
            app_tokens: Default::default(),
            deployment: environment.deployment().await?,
            secrets: Arc::new(AnySecret),
            https: Arc::new(FakeHost::default()),
            clock: environment.clock.clone(),
        };
        let sdk = &SdkConfig::builder().build();
        let dispatcher =
            Dispatcher { environment, hosts, repositories, executions, sdk, api: None };
        let request = serde_json::from_value(request).unwrap();
        Ok(on_own_stack(dispatcher.handle(request)).await?.0)
    }

    async fn job_answer(
        &self,
        repositories: &dyn Repositories,
        request: Value,
    ) -> Result<JobAnswer, StepError> {
        match self.dispatch(repositories, request).await? {
            Response::Job(answer) => Ok(self.record_answer(answer)),
            other => panic!("{other:?}"),
        }
    }

    /// The state `BeginJob`.
    pub(crate) async fn begin_job(
        &self,
        repositories: &dyn Repositories,
        run: &RunReference,
    ) -> Result<JobAnswer, StepError> {
        self.job_answer(repositories, json!({"begin": run})).await
    }

    /// The state `Planned`, with the response of the `plan` function.
    pub(crate) async fn planned(&self, run: &RunReference, response: &Answer) -> JobAnswer {
        let request = json!({"planned": run, "response": response});
        self.job_answer(&Hosted::with(&[]), request).await.unwrap()
    }

    /// The state `Report`, in the execution that has the run's job or has already reported it.
    pub(super) async fn end_job(&self, run: &RunReference, outcome: Outcome, code: Option<&str>) {
        self.end_job_with(&self.started, run, outcome, code).await;
    }

    pub(crate) async fn end_job_with(
        &self,
        executions: &dyn Executions,
        run: &RunReference,
        outcome: Outcome,
        code: Option<&str>,
    ) {
        let mut run = self.with_job(run).await;
        if let Some(execution) = self.state(&run).await.progress.execution {
            run.job = Some(JobReference { execution, number: 0, is_early: false });
        }
        let request = json!({"run": run, "outcome": outcome, "code": code});
        match self.dispatch_with(executions, &Hosted::with(&[]), request).await.unwrap() {
            Response::Outbox(response) => self.record_answer(response.answer.unwrap()),
            other => panic!("the run has not ended: {other:?}"),
        };
    }

    pub(crate) async fn board(&self) -> Board {
        let states = self.environment.run_states().await.unwrap();
        read_board(&self.environment, &states).await.unwrap()
    }

    /// The run with the job that the board has for it now, if there is one.
    pub(crate) async fn with_job(&self, run: &RunReference) -> RunReference {
        let mut run = run.clone();
        if let Some(job) = self.board().await.jobs().into_iter().find(|job| job.id.run == run.run) {
            let number = job.id.number.into();
            run.job = Some(JobReference { execution: job.execution, number, is_early: false });
        }
        run
    }

    pub(crate) async fn submit(&self, news: News) -> Board {
        let environment = &self.environment;
        let states = environment.run_states().await.unwrap();
        let deployment = environment.deployment().await.unwrap();
        let client =
            BoardClient::new(environment, &states, &deployment, &self.started, "test".to_owned());
        client.submit(&[news]).await.unwrap()
    }

    /// Approves a waiting run as `api` does, and begins the execution that this starts.
    pub(crate) async fn approve(&self, run: &RunReference) {
        self.record_approval(run).await;
        self.admit(run).await;
    }

    /// The first half of an approval, of which the board knows nothing.
    pub(super) async fn record_approval(&self, run: &RunReference) {
        let states = self.environment.run_states().await.unwrap();
        let plan = run.plan.as_ref().unwrap();
        let grace = Principal::from_stored("grace");
        approval::record(&states, &run.estate, &run.run, plan, Decision::Approved, &grace)
            .await
            .unwrap();
    }

    /// The second half of an approval.
    pub(super) async fn admit(&self, run: &RunReference) {
        let states = self.environment.run_states().await.unwrap();
        let deployment = self.environment.deployment().await.unwrap();
        let state = states.read_run(&run.estate, &run.run).await.unwrap();
        let board = self.board().await;
        let placement = Placement::new(&View::new(&board), &deployment, &state.request);
        let shown = placement.expect("the run has ended").shown.expect("the run has no plan");
        self.submit(News::Approved { estate: run.estate.clone(), run: run.run.clone(), shown })
            .await;
        let answer = self.resume(run).await;
        assert!(matches!(answer, JobAnswer::Validate { .. }), "{answer:?}");
    }

    /// Begins the last execution that was started for a run.
    pub(crate) async fn resume(&self, run: &RunReference) -> JobAnswer {
        let started = self.started.runs().into_iter().rfind(|started| started.run == run.run);
        let started = started.expect("no execution was started");
        self.begin_job(&Hosted::with(&[]), &started).await.unwrap()
    }

    /// Declines a waiting run, and reports it.
    pub(crate) async fn decline(&self, run: &RunReference) {
        self.submit(News::Declined { estate: run.estate.clone(), run: run.run.clone() }).await;
        let answer = self.resume(run).await;
        let JobAnswer::Ended { run, outcome, code } = answer else { panic!("{answer:?}") };
        self.end_job(&run, outcome, code.as_deref()).await;
    }
}

/// The run to fetch, or the end of a run that `BeginJob` has not let through.
pub(super) fn to_fetch(answer: JobAnswer) -> Result<RunReference, Box<Answer>> {
    let end = match answer {
        JobAnswer::Fetch { run } => return Ok(run),
        JobAnswer::Ended { run, code: None, .. } => Answer::NothingToDo { run },
        JobAnswer::Ended { run, code: Some(code), .. } => Answer::Failed { run, code },
        other => panic!("the run is not fetched: {other:?}"),
    };
    Err(Box::new(end))
}
