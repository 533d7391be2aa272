//! The fixture for testing the steps of a run in one process, on a directory store.

mod accepted_drift;
mod affected;
mod authors;
mod catalog;
mod confinement;
mod dependencies;
mod dialect;
mod eks;
mod findings;
mod google_federation;
mod hosted;
mod inputs;
mod invocation_cache;
pub(crate) mod jobs;
mod lifecycle;
mod live;
mod long_runner;
mod module_sources;
mod origin;
mod paths;
mod preview;
mod profiles;
mod protection;
mod provider_sources;
mod rendering;
mod revisions;
mod stack_region;
mod state_mirror;
mod state_source;
mod stopping;
mod substitution;
mod sweeps;
mod team;
mod transient;
mod trial;
mod workload;

use async_trait::async_trait;
use engine_model::environment::identifiers::RunId;
use engine_model::record_format::key::EstateName;
use hosted::Hosted;
use jobs::{Started, to_fetch};
use long_runner::{invocation, lambda, stays, unhurried};
use modules::Reach;
use providers::SchemaCache;
use providers::https::HttpsClient;
use providers::plugin::watchdog::WatchdogCommand;
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::jobs::JobAnswer;
use run_control::notify::{Notifier, NotifyError, Report, SweepReport};
use run_control::render::RenderInvocation;
use run_model::author::Author;
use run_model::reference::{
    Answer, EstateReference, Invocation, Mode, Outcome, ReportInvocation, RunReference,
};
use run_model::run::Run;
use run_model::run::StoredRun;
use run_model::source::{Commit, Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::local::Handover;
use run_step::environment::provider_mirror::UnpackedChecksums;
use run_step::error::StepError;
use run_worker::apply::apply_on;
use run_worker::plan::plan_on;
use run_worker::validate::validate_on;
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::{Counter, Nowhere, SetClock};
use test_runs::usual_kind;

const PLUMB: &str = "[estates.network]\ndirectory = \"network\"\n";
const CONFIGURATION: &str = r#"
variable "secret" {
  default   = "canary-8a1f"
  sensitive = true
}
resource "terraform_data" "a" {
  input = "x"
}
resource "terraform_data" "b" {
  input = var.secret
}
"#;
const DEPLOYMENT: &str = r#"
[repositories."github.com/acme/infra"]
webhook_secret = "plumbline/webhook"

[estates.network]
repository = "github.com/acme/infra"
"#;

fn commit() -> Commit {
    Commit {
        repository: "github.com/acme/infra".into(),
        sha: "1a2b".into(),
        branch: "main".into(),
        pull_request: None,
    }
}

pub(crate) struct Scene {
    folder: tempfile::TempDir,
    pub(crate) environment: FunctionEnvironment,
    pub(crate) started: Started,
    answers: Mutex<Vec<String>>,
}

pub(crate) fn scene(deployment: &str) -> Scene {
    let folder = crate::store_folder();
    let root = folder.path();
    std::fs::create_dir_all(root.join("settings")).unwrap();
    let store = root.join("store").display().to_string();
    let environment = FunctionEnvironment {
        variables: [("PLUMB__STORE__DIR__PATH".to_owned(), store)].into_iter().collect(),
        inherited: Vec::new(),
        watchdog: WatchdogCommand { program: PathBuf::from("none"), args: Vec::new() },
        scratch: root.join("scratch"),
        package_room: 1 << 20,
        package_checksums: UnpackedChecksums::default(),
        has_room_for_warming: Arc::default(),
        store_environment: Arc::new(Nowhere),
        clock: Arc::new(SetClock::at(1_000_000)),
        random: Arc::new(Counter::default()),
        schemas: Arc::new(SchemaCache::default()),
        local: None,
        handover: Handover::default(),
    };
    std::fs::write(root.join("deployment"), deployment).unwrap();
    Scene { folder, environment, started: Started::default(), answers: Mutex::default() }
}

/// Polls a step on a stack at least as large as a function's. In an unoptimized build, a step needs
/// most of a test thread's.
pub(crate) fn on_own_stack<T>(step: impl Future<Output = T>) -> impl Future<Output = T> {
    const SIZE: usize = 8 << 20;
    let mut step = Box::pin(step);
    std::future::poll_fn(move |cx| stacker::maybe_grow(SIZE, SIZE, || step.as_mut().poll(cx)))
}

impl Scene {
    pub(crate) async fn settle_in(&self) {
        // Upload the settings as an administrator would.
        let stores = run_store::stores::DeploymentStores {
            project: &self.environment.project().unwrap(),
            root: self.folder.path(),
            store_environment: &*self.environment.store_environment,
        };
        let settings = stores.settings().await.unwrap();
        let text = std::fs::read(self.folder.path().join("deployment")).unwrap();
        let key = records::Key::new("deployment.toml").unwrap();
        settings.put(&key, text.into(), records::PutMode::Overwrite).await.unwrap();
    }

    pub(crate) async fn runs_store(&self) -> Arc<dyn records::RecordStore> {
        let stores = run_store::stores::DeploymentStores {
            project: &self.environment.project().unwrap(),
            root: self.folder.path(),
            store_environment: &*self.environment.store_environment,
        };
        stores.runs().await.unwrap()
    }

    /// Records a run of the branch's head. One that may apply is submitted, because the board gives
    /// a push only one run.
    pub(crate) async fn begin(&self, run: &str, mode: Mode) -> RunReference {
        let Commit { repository, branch, .. } = commit();
        let head = Revision { repository, name: RevisionName::Ref(branch.clone()), branch };
        let source = match mode {
            Mode::Deploy => RunSource::Revision(head),
            _ => RunSource::Commit(commit()),
        };
        self.begin_at(run, mode, source).await
    }

    /// Records the run of the push that has created the branch.
    pub(crate) async fn push(&self) -> RunReference {
        let estate = EstateReference(EstateName::new("network").unwrap());
        let run = run_model::ids::run_of(&commit(), &estate, Mode::Deploy, None);
        self.begin_at(run.as_str(), Mode::Deploy, RunSource::Commit(commit())).await
    }

    async fn begin_at(&self, run: &str, mode: Mode, source: RunSource) -> RunReference {
        self.settle_in().await;
        let author = Author::Login("ada".into());
        let new = NewRun {
            run: RunId::from_stored(run),
            estate: EstateReference(EstateName::new("network").unwrap()),
            kind: usual_kind(mode, &source, &author),
            source,
            before: None,
            author,
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        };
        let states = self.environment.run_states().await.unwrap();
        states.begin_run(states.new_origin(&new)).await.unwrap().0.reference()
    }

    fn record_answer<T: Serialize>(&self, answer: T) -> T {
        let text = serde_json::to_string(&answer).unwrap();
        self.answers.lock().unwrap().push(text);
        answer
    }

    pub(crate) async fn fetch(&self, run: &RunReference, files: &[(&str, &str)]) -> Answer {
        let fetched = self.try_to_fetch(run, files).await;
        self.record_answer(fetched.unwrap())
    }

    async fn try_to_fetch(
        &self,
        run: &RunReference,
        files: &[(&str, &str)],
    ) -> Result<Answer, StepError> {
        self.fetch_from(&Hosted::with(files), run).await
    }

    /// A run that may apply is first put on the board, unless it has its job.
    async fn fetch_from(&self, hosted: &Hosted, run: &RunReference) -> Result<Answer, StepError> {
        let mut run = run.clone();
        if run.mode == Mode::Deploy && run.job.is_none() {
            run = match to_fetch(self.begin_job(hosted, &run).await?) {
                Ok(run) => run,
                Err(end) => return Ok(*end),
            };
        }
        let invocation = Invocation { run };
        let https =
            Arc::new(HttpsClient::new(Duration::from_secs(120)).with_first_pause(Duration::ZERO));
        // The servers that tests fetch from are on this machine.
        let network = ModuleNetwork { https, reach: Reach::Everything };
        run_control::fetch::fetch(&self.environment, hosted, &network, invocation).await
    }

    /// Plans a run that then needs no approval, and returns the response of `plan`. The board
    /// hears of it if the run may apply.
    pub(crate) async fn plan(&self, run: &RunReference) -> Answer {
        let answer = self.record_answer(self.try_to_plan(run).await.unwrap());
        if run.mode == Mode::Deploy {
            let next = self.planned(run, &answer).await;
            match answer {
                Answer::Success { .. } => {
                    assert!(matches!(next, JobAnswer::Apply { .. }), "{next:?}")
                }
                _ => assert!(matches!(next, JobAnswer::Ended { .. }), "{next:?}"),
            }
        }
        answer
    }

    /// Plans a run that then waits for an approval.
    pub(crate) async fn plan_for_approval(&self, run: &RunReference) -> RunReference {
        let answer = self.record_answer(self.try_to_plan(run).await.unwrap());
        self.await_approval(run, &answer).await
    }

    async fn await_approval(&self, run: &RunReference, response: &Answer) -> RunReference {
        match self.planned(run, response).await {
            JobAnswer::AwaitsApproval { run } => run,
            other => panic!("{other:?} {}", self.current_report(run).await.text),
        }
    }

    /// Passes on the response of `plan` that names the plan of `run`.
    async fn render(&self, run: &RunReference) -> JobAnswer {
        let trusted = RunReference { plan: None, ..run.clone() };
        self.planned(&trusted, &Answer::Success { run: run.clone() }).await
    }

    /// Calls only the `plan` function.
    pub(crate) async fn try_to_plan(&self, run: &RunReference) -> Result<Answer, StepError> {
        on_own_stack(plan_on(&self.environment, invocation(run), &unhurried(self))).await.map(stays)
    }

    /// Renders a preview.
    async fn render_response(&self, run: &RunReference, response: serde_json::Value) -> Answer {
        let invocation = RenderInvocation { run: run.clone(), response };
        run_control::render::render(&self.environment, invocation).await.unwrap()
    }

    async fn validate(&self, run: &RunReference) -> Answer {
        self.record_answer(self.try_to_validate(run).await.unwrap())
    }

    async fn try_to_validate(&self, run: &RunReference) -> Result<Answer, StepError> {
        on_own_stack(validate_on(&self.environment, invocation(run), &unhurried(self)))
            .await
            .map(stays)
    }

    pub(crate) async fn apply(&self, run: &RunReference) -> Answer {
        self.record_answer(self.try_to_apply(run).await.unwrap())
    }

    async fn try_to_apply(&self, run: &RunReference) -> Result<Answer, StepError> {
        on_own_stack(apply_on(&self.environment, invocation(run), &lambda(self))).await.map(stays)
    }

    /// Ends a run, and returns its report.
    pub(crate) async fn report(
        &self,
        run: &RunReference,
        outcome: Outcome,
        code: Option<&str>,
    ) -> Report {
        if matches!(run.mode, Mode::Deploy | Mode::Apply) {
            self.end_job(run, outcome, code).await;
        } else {
            let code = code.map(str::to_owned);
            let invocation = ReportInvocation { run: run.clone(), outcome, code, machine: None };
            let no_recipients = async |_| Vec::new();
            let reported = crate::report(&self.environment, invocation, None, no_recipients);
            self.record_answer(reported.await.unwrap().answer);
        }
        self.current_report(run).await
    }

    /// The report that recipients get for a run that has ended, or waits for an approval.
    pub(crate) async fn current_report(&self, run: &RunReference) -> Report {
        let states = self.environment.run_states().await.unwrap();
        let state = states.read_with_rendering(&run.estate, &run.run).await.unwrap();
        let reports = Arc::new(Mutex::new(Vec::new()));
        let notifiers = async |_state: Run| {
            vec![
                Ok(Box::new(Listener(reports.clone())) as Box<dyn Notifier>),
                Err(NotifyError { to: "nobody".into(), problem: "is not there".into() }),
            ]
        };
        let reported =
            run_control::report::notify(&self.environment, state, None, notifiers).await.unwrap();
        assert_eq!(reported.failures.len(), 1, "a failed notification is no reason to fail");
        reports.lock().unwrap().pop().unwrap()
    }

    pub(crate) async fn state(&self, run: &RunReference) -> StoredRun {
        let states = self.environment.run_states().await.unwrap();
        states.stored_run(&run.estate, &run.run).await.unwrap()
    }
}

struct Listener(Arc<Mutex<Vec<Report>>>);

#[async_trait]
impl Notifier for Listener {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        self.0.lock().unwrap().push(report.clone());
        Ok(())
    }
    async fn notify_of_sweep(&self, report: &SweepReport) -> Result<(), NotifyError> {
        panic!("{report:?}");
    }
}

pub(crate) fn success(answer: Answer) -> RunReference {
    match answer {
        Answer::Success { run } => run,
        other => panic!("{other:?}"),
    }
}

pub(crate) const FILES: &[(&str, &str)] =
    &[("plumb.toml", PLUMB), ("network/main.tf", CONFIGURATION)];
