//! The fixture for tests of drift findings: one applied estate, with its drift checks and API
//! requests.

use crate::steps::jobs::AnySecret;
use crate::steps::{DEPLOYMENT, PLUMB, Scene, scene, success};
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::saved_plan::SavedPlan;
use run_api::{Api, ApiRequest, ApiResponse};
use run_control::jobs::JobAnswer;
use run_control::notify::Report;
use run_model::reference::{Answer, Mode, Outcome, RunReference};
use run_store::artifact::put_by_digest;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use test_environment::SetClock;
use views::findings::{Finding, FindingKind};

const PRINCIPALS: &str = r#"
[principals.grace]
estates = ["*"]
actions = ["read", "plan", "approve", "target", "refresh", "acknowledge"]
git_logins = ["grace"]
"#;

pub(super) struct Estate {
    pub(super) scene: Scene,
    pub(super) clock: Arc<SetClock>,
    /// The runs that the test has begun, or has seen start.
    known: Mutex<BTreeSet<RunId>>,
}

pub(super) fn changed(name: &str) -> Finding {
    let finding =
        Finding::new(FindingKind::Changed, &format!("terraform_data.{name}"), Some("input"), 0);
    Finding { fingerprint: "real".to_owned(), ..finding }
}

/// Makes a plan say that an instance's `input` was recorded as `recorded`, and has changed outside.
pub(super) fn add_drift(saved: &mut SavedPlan, name: &str, recorded: &str) {
    let change = saved
        .plan
        .changes
        .resources
        .iter()
        .find(|change| &*change.address.resource.name == name)
        .unwrap()
        .clone();
    let members = change.before.as_map().unwrap().iter().map(|(name, value)| match &**name {
        "input" => (name.clone(), values::Value::string(recorded)),
        _ => (name.clone(), value.clone()),
    });
    let before = values::Value::object(members);
    let after = change.before.clone();
    saved.plan.drift.push(ResourceInstanceChange {
        action: Action::Update,
        before,
        after,
        ..change
    });
}

impl Estate {
    /// An estate with these lines in its table of `deployment.toml`, after `main` was applied.
    pub(super) async fn applied(settings: &str, main: &str) -> Estate {
        let mut scene = scene("");
        let clock = Arc::new(SetClock::at(1_000_000));
        scene.environment.clock = clock.clone();
        let estate = Estate { scene, clock, known: Mutex::default() };
        estate.configure(settings).await;
        let run = estate.plan(&estate.begin(Mode::Deploy).await, main, |_| {}).await;
        estate.approve_and_apply(&run).await;
        estate
    }

    pub(super) async fn configure(&self, settings: &str) {
        let text = format!("{DEPLOYMENT}{settings}\n{PRINCIPALS}");
        std::fs::write(self.scene.folder.path().join("deployment"), text).unwrap();
        self.scene.settle_in().await;
    }

    pub(super) async fn begin(&self, mode: Mode) -> RunReference {
        self.clock.advance(1);
        let run = RunId::new(&*self.scene.environment.random);
        self.known.lock().unwrap().insert(run.clone());
        self.scene.begin(run.as_str(), mode).await
    }

    /// Fetches and plans a run, and signs the plan after `change`. It is not rendered yet.
    pub(super) async fn plan(
        &self,
        run: &RunReference,
        main: &str,
        change: impl FnOnce(&mut SavedPlan),
    ) -> RunReference {
        let answer = self.try_to_plan(run, main).await;
        assert!(answer.run().plan.is_some(), "{answer:?}");
        let key = self.scene.environment.key().await.unwrap();
        self.scene.with_changed_plan(answer.run(), &key, change).await
    }

    pub(super) async fn try_to_plan(&self, run: &RunReference, main: &str) -> Answer {
        let files = [("plumb.toml", PLUMB), ("network/main.tf", main)];
        self.scene.try_to_plan(&success(self.scene.fetch(run, &files).await)).await.unwrap()
    }

    /// Renders a plan, approves it if it waits, and applies it.
    pub(super) async fn approve_and_apply(&self, run: &RunReference) {
        if let JobAnswer::AwaitsApproval { run } = self.scene.render(run).await {
            self.scene.approve(&run).await;
        }
        self.apply(run).await;
    }

    pub(super) async fn apply(&self, run: &RunReference) -> Report {
        success(self.scene.apply(run).await);
        self.scene.report(run, Outcome::Applied, None).await
    }

    /// Reports a check of the whole estate twice, as after a crash. Returns the run that follows
    /// from it.
    pub(super) async fn finds(&self, findings: &[Finding]) -> Option<RunReference> {
        self.ends_check(Outcome::Planned, findings).await
    }

    /// Like [`Estate::finds`]. A failed check is incomplete.
    pub(super) async fn ends_check(
        &self,
        outcome: Outcome,
        findings: &[Finding],
    ) -> Option<RunReference> {
        let run = self.begin(Mode::Drift).await;
        let at = self.scene.environment.clock.seconds();
        let findings = findings.iter().map(|finding| Finding { since: at, ..finding.clone() });
        let check = json!({
            "at": at,
            "findings": findings.collect::<Vec<_>>(),
            "is_incomplete": outcome == Outcome::Failed,
        })
        .to_string();
        let stores = self.scene.environment.stores(&run.estate.0).await.unwrap();
        let check = put_by_digest(&*stores.artifacts, "notes", check.into()).await.unwrap();
        self.scene.change(&run, |state| state.progress.findings = Some(check.clone())).await;
        for _ in 0..2 {
            self.scene.end_job(&run, outcome, None).await;
        }
        self.started()
    }

    /// Repeats the report of a run that has ended, and returns the run that follows from it. There
    /// must be at most one.
    pub(super) async fn follow_up(&self, run: &RunReference) -> Option<RunReference> {
        assert!(self.scene.state(run).await.status().is_final());
        self.scene.end_job(run, Outcome::Applied, None).await;
        self.started()
    }

    /// The one run that was started since the last call, if there is one.
    pub(super) fn started(&self) -> Option<RunReference> {
        let mut known = self.known.lock().unwrap();
        let mut started = self.scene.started.runs();
        started.retain(|run| known.insert(run.run.clone()));
        assert!(started.len() <= 1, "{started:?}");
        started.pop()
    }

    /// Sends a request as an approver. `path` may have a query.
    pub(super) async fn request(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> ApiResponse {
        let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        let request = ApiRequest {
            method: if body.is_empty() { "GET" } else { "POST" }.into(),
            path: path.into(),
            query: query.split_once('=').into_iter().map(owned).collect(),
            headers: headers.iter().copied().chain([("host", "api.example")]).map(owned).collect(),
            body: body.to_owned().into(),
            principal: Some(Principal::from_stored("grace")),
            ..ApiRequest::default()
        };
        let api =
            Api::open(&self.scene.environment, &self.scene.started, &AnySecret).await.unwrap();
        api.handle(&request).await.unwrap()
    }

    pub(super) async fn get(&self, path: &str) -> Value {
        serde_json::from_str(&self.request(path, &[], "").await.body).unwrap()
    }

    pub(super) async fn page(&self, path: &str) -> String {
        self.request(path, &[("accept", "text/html")], "").await.body
    }

    pub(super) async fn shown(&self, run: &RunReference) -> Value {
        self.get(&format!("/runs/{}?estate=network", run.run)).await
    }

    pub(super) async fn acknowledge(&self, finding: &Finding) {
        let body = json!({"fingerprint": finding.fingerprint, "reason": "Known", "days": 1});
        let path = format!("/estates/network/findings/{}/acknowledge", finding.id);
        self.request(&path, &[], &body.to_string()).await;
    }
}
