//! Tests of the HTTP API on a directory store: permissions, requests and their effects.

mod authors;
pub(crate) mod board;
mod browsers;
mod comments;
mod controls;
pub(crate) mod description;
mod findings;
mod login;
mod many_estates;
mod pages;
mod people;
mod repository_names;
mod schedules;
mod throttling;
mod time_limit;
mod torn_off;
mod trial;
mod uploads;
pub(crate) mod webhooks;

use async_trait::async_trait;
use board::BoardWriter;
use bytes::Bytes;
use engine_model::environment::identifiers::{PlanId, Principal, RunId};
use engine_model::record_format::key::EstateName;
use project_settings::secrets::{Secret, SecretError, SecretErrorKind, Secrets};
use providers::SchemaCache;
use providers::plugin::watchdog::WatchdogCommand;
use records::{Key, PutMode};
use run_api::{Api, ApiRequest, ApiResponse};
use run_model::artifact::ArtifactReference;
use run_model::board::{PlanResult, Task, View};
use run_model::origin::Origin;
use run_model::placement::Placement;
use run_model::reference::{EstateReference, PlanReference};
use run_model::run::StoredRun;
use run_model::status::Status;
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::local::Handover;
use run_step::environment::provider_mirror::UnpackedChecksums;
use run_store::artifact::put_by_digest;
use run_store::board::BoardStore;
use run_store::stores::DeploymentStores;
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use test_environment::{Counter, Nowhere, SetClock};
use test_runs::forge_status;
use views::run_report::{Counts, PlanReport, StepReport};

const SECRET: &str = "it's a secret";
const DIGEST: &str = "5eb63bbbe01eeda093cb22bb8f5acdc3";
const ADA: &str = "arn:aws:iam::111122223333:user/ada";
const GRACE: &str = "arn:aws:iam::111122223333:user/grace";
const READER: &str = "arn:aws:iam::111122223333:user/reader";
const DEPLOYMENT: &str = r#"
[repositories."github.com/acme/infra"]
webhook_secret = "github"
[repositories."gitea.example/acme/infra"]
api = "https://gitea.example/git/api/v1"
[repositories."gitlab.com/acme/platform/infra"]
webhook_secret = "gitlab"
[repositories."github.com/acme/open"]
webhook_secret = "none"

[estates.network]
repository = "github.com/acme/infra"
paths = ["network"]
[estates.service]
repository = "github.com/acme/infra"
paths = ["service"]
[estates.platform]
repository = "gitlab.com/acme/platform/infra"

[principals."arn:aws:iam::111122223333:user/ada"]
estates = ["network", "platform"]
actions = ["read", "plan", "approve", "apply", "cancel"]
git_logins = ["ada"]
[principals."arn:aws:iam::111122223333:user/grace"]
estates = ["*"]
actions = ["read", "approve", "apply"]
git_logins = ["grace"]
[principals."arn:aws:iam::111122223333:user/reader"]
estates = ["network"]
actions = ["read"]
[principals.ci]
estates = ["network"]
actions = ["plan", "upload"]
"#;

/// Records the calls to the state machine.
#[derive(Default)]
struct RecordedRequests(Mutex<Vec<String>>);

#[async_trait]
impl Executions for RecordedRequests {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        assert!(input.to_string().len() < 8_192);
        if let Some(request) = input.get("reconcile") {
            assert_eq!(request["id"], name);
            self.0.lock().unwrap().push("reconcile".to_owned());
            return Ok(());
        }
        if let Some(id) = input.get("start_runs") {
            assert_eq!(id, name);
            self.0.lock().unwrap().push("start runs".to_owned());
            return Ok(());
        }
        let id = input.get("drift").map_or(&input["run"]["run"], |sweep| &sweep["id"]);
        assert_eq!(input["run"]["job"].get("execution").unwrap_or(id), name);
        self.0.lock().unwrap().push(format!("start {name}"));
        Ok(())
    }
    async fn succeed(&self, task_token: &str) -> Result<(), ExecutionError> {
        self.0.lock().unwrap().push(format!("succeed {task_token}"));
        Ok(())
    }
    async fn fail(&self, task_token: &str, error: &str) -> Result<(), ExecutionError> {
        self.0.lock().unwrap().push(format!("fail {task_token} {error}"));
        Ok(())
    }
}

struct Vault;

#[async_trait]
impl Secrets for Vault {
    async fn read(&self, name: &str) -> Result<Secret, SecretError> {
        match name {
            "github" | "gitlab" => Ok(Secret::new(SECRET)),
            "none" => Ok(Secret::new("")),
            name => Err(SecretError {
                name: name.to_owned(),
                problem: "is not there".to_owned(),
                kind: SecretErrorKind::Permanent,
            }),
        }
    }
}

struct Scene {
    folder: tempfile::TempDir,
    environment: FunctionEnvironment,
    clock: Arc<SetClock>,
    executions: RecordedRequests,
}

async fn scene() -> Scene {
    let folder = crate::store_folder();
    let store = folder.path().join("store").display().to_string();
    let clock = Arc::new(SetClock::at(1_000_000));
    let environment = FunctionEnvironment {
        variables: [("PLUMB__STORE__DIR__PATH".to_owned(), store)].into_iter().collect(),
        inherited: Vec::new(),
        watchdog: WatchdogCommand { program: PathBuf::from("none"), args: Vec::new() },
        scratch: folder.path().join("scratch"),
        package_room: 0,
        package_checksums: UnpackedChecksums::default(),
        has_room_for_warming: Arc::default(),
        store_environment: Arc::new(Nowhere),
        clock: clock.clone(),
        random: Arc::new(Counter::default()),
        schemas: Arc::new(SchemaCache::default()),
        local: None,
        handover: Handover::default(),
    };
    let project = environment.project().unwrap();
    let stores =
        DeploymentStores { project: &project, root: folder.path(), store_environment: &Nowhere };
    let settings = stores.settings().await.unwrap();
    let key = Key::new("deployment.toml").unwrap();
    settings.put(&key, DEPLOYMENT.into(), PutMode::Overwrite).await.unwrap();
    let states = environment.run_states().await.unwrap();
    for estate in ["network", "service"] {
        crate::planned::record(&states, estate, "0", &[estate]).await;
    }
    Scene { folder, environment, clock, executions: RecordedRequests::default() }
}

impl Scene {
    async fn answer(&self, request: &ApiRequest) -> ApiResponse {
        let api = Api::open(&self.environment, &self.executions, &Vault).await.unwrap();
        let response = api.handle(request).await.unwrap_or_else(|error| error.response(request));
        description::check_response(request, &response);
        response
    }

    fn request(&self, user: &str, path: &str, body: Value) -> ApiRequest {
        ApiRequest {
            method: "POST".into(),
            path: path.into(),
            body: Bytes::from(body.to_string()),
            principal: Some(Principal::from_stored(user)),
            ..ApiRequest::default()
        }
    }

    async fn post(&self, user: &str, path: &str, body: Value) -> ApiResponse {
        self.answer(&self.request(user, path, body)).await
    }

    async fn get(&self, user: Option<&str>, path: &str, estate: Option<&str>) -> ApiResponse {
        let query = estate.map(|estate| ("estate".to_owned(), estate.to_owned()));
        let request = ApiRequest {
            method: "GET".into(),
            path: path.into(),
            query: query.into_iter().collect(),
            principal: user.map(Principal::from_stored),
            ..ApiRequest::default()
        };
        self.answer(&request).await
    }

    /// Requests a page as a browser does.
    async fn page(&self, user: &str, path: &str, estate: Option<&str>) -> ApiResponse {
        let header = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let query = estate.map(|estate| ("estate".to_owned(), estate.to_owned()));
        let request = ApiRequest {
            method: "GET".into(),
            path: path.into(),
            query: query.into_iter().collect(),
            headers: [header("accept", "text/html,*/*;q=0.8"), header("host", "api.example")]
                .into(),
            principal: Some(Principal::from_stored(user)),
            ..ApiRequest::default()
        };
        self.answer(&request).await
    }

    fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.executions.0.lock().unwrap())
    }

    /// Like [`Scene::take_requests`], with the task that the board has for each new execution.
    async fn take_tasks(&self) -> Vec<String> {
        let states = self.environment.run_states().await.unwrap();
        let board = BoardStore::new(&states).read().await.unwrap();
        let mut tasks = Vec::new();
        for request in self.take_requests() {
            let job = request.strip_prefix("start ").and_then(|name| board.job_of(name));
            tasks.push(match job.map(|job| (job.task, job.id.run)) {
                Some((Task::Apply { is_approved: true, .. }, run)) => format!("apply {run}"),
                Some((Task::Report(outcome), run)) => format!("report {run} {outcome:?}"),
                _ => request,
            });
        }
        tasks
    }

    async fn state(&self, run: &str, estate: &str) -> StoredRun {
        let states = self.environment.run_states().await.unwrap();
        states.stored_run(&reference(estate), &RunId::from_stored(run)).await.unwrap()
    }

    /// Puts a run into the state in which `report` leaves it while it waits for approval.
    async fn wait(&self, run: &str, estate: &str) {
        let states = self.environment.run_states().await.unwrap();
        let state = self.state(run, estate).await;
        let writer = BoardWriter { environment: &self.environment, states: &states };
        let on_board = writer.plan(&state, PlanResult::Changes).await.expect("it is not planning");
        let plan = PlanReference {
            id: PlanId::from_stored("p1"),
            plan_digest: DIGEST.into(),
            artifact: ArtifactReference { key: "network/plans/p1".into(), digest: "0".into() },
        };
        // The rendered plan that this digest names is missing until `Scene::store_plan` stores it.
        let digest = run_model::artifact::digest(&plan_part("p1"));
        let rendering = json!({
            "plan": plan,
            "changes": {"add": 4, "change": 0, "destroy": 1, "import": 0},
            "has_changes": true,
            "needs_approval": true,
            "rendered": 1_000_000,
            "part": {"key": format!("~rendered/{digest}"), "digest": digest},
            "notes_before": 0,
            "on_board": on_board,
        });
        let rendering = serde_json::from_value(rendering).unwrap();
        states.record_rendering(&state.estate, &state.id, rendering).await.unwrap();
        let board = writer.submit(&[]).await;
        let view = View::new(&board);
        let deployment = self.environment.deployment().await.unwrap();
        let warn = |origin: &mut Origin| {
            Placement::new(&view, &deployment, origin).unwrap().copy_to(origin);
        };
        states.change_origin(&state.estate, &state.id, warn).await.unwrap();
        let read = states.read_run(&state.estate, &state.id).await.unwrap();
        let authors =
            run_store::approval::authors(&states, &deployment, &view, &read).await.unwrap();
        let wait = |state: &mut StoredRun| {
            state.progress.plan_authors = Some(authors.clone());
            forge_status(state, Status::WaitingForApproval);
            state.progress.plan = Some(plan.clone());
        };
        states.change_run(&reference(estate), &RunId::from_stored(run), wait).await.unwrap();
    }

    /// Stores the plan with the ID `plan` for the run's page, both as the rendered plan and as a
    /// step's output. The waiting run expects the plan `p1`.
    async fn store_plan(&self, run: &str, estate: &str, plan: &str) {
        let part = plan_part(plan);
        let estate = reference(estate);
        let stores = self.environment.stores(&estate.0).await.unwrap();
        put_by_digest(&*stores.artifacts, "~rendered", part.clone().into()).await.unwrap();
        let part = put_by_digest(&*stores.artifacts, "notes", part.into()).await.unwrap();
        let states = self.environment.run_states().await.unwrap();
        let set_parts = |state: &mut StoredRun| state.progress.parts = vec![part.clone()];
        states.change_run(&estate, &RunId::from_stored(run), set_parts).await.unwrap();
    }
}

fn plan_part(id: &str) -> Vec<u8> {
    let counts = Counts { create: 4, destroy: 1, ..Counts::default() };
    let plan = PlanReport { id: Some(id.to_owned()), counts, ..PlanReport::default() };
    serde_json::to_vec(&StepReport { plan: Some(plan), ..StepReport::new() }).unwrap()
}

fn reference(estate: &str) -> EstateReference {
    EstateReference(EstateName::new(estate).unwrap())
}

fn body(response: &ApiResponse) -> Value {
    serde_json::from_str(&response.body).unwrap_or_else(|_| json!(response.body))
}
