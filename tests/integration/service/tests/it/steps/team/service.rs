//! A deployment and its repository host in one process, with seeded faults. It has no estates or
//! people of its own. [`executions`](super::executions) takes its steps.

use super::super::live::LOG_INTERVAL;
use super::super::{Scene, scene};
use super::git::Person;
use super::host::Host;
use super::machine::Machine;
use super::process::{self, Crash};
use super::roles::Role;
use engine_model::environment::clock::Clock;
use engine_model::environment::identifiers::Principal;
use jiff::Timestamp;
use run_api::{Api, ApiError, ApiRequest};
use run_model::board::{self, Board, Task, View};
use run_model::deployment::HostKind;
use run_model::placement::Placement;
use run_model::reference::RunReference;
use run_model::run::Run;
use run_model::status::Status;
use run_step::environment::function::FunctionEnvironment;
use run_store::board::BoardStore;
use run_store::states::RunStateError;
use serde_json::Value;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use test_environment::SetClock;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Faults {
    None,
    /// Webhooks are lost, the host fails and functions die, at random.
    Random,
    /// Every function dies after its first write, its retry after the second, and so on until it
    /// finishes.
    EveryWrite,
}

/// A clock that skips pauses, and on which no time limit is reached.
struct PatientClock(Arc<SetClock>);

impl Clock for PatientClock {
    fn now(&self) -> Timestamp {
        self.0.now()
    }
    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let clock = self.0.clone();
        Box::pin(async move {
            if duration > Duration::from_mins(5) {
                std::future::pending::<()>().await;
            }
            // A step's live log would otherwise read and write in every turn.
            let turns = if duration == LOG_INTERVAL { 200 } else { 1 };
            for _ in 0..turns {
                tokio::task::yield_now().await;
            }
            clock.advance(duration.as_secs().try_into().unwrap());
        })
    }
}

pub(super) struct Service {
    /// Its environment may use every key, so it is for the test itself and not for functions.
    pub(super) scene: Scene,
    pub(super) api_environment: FunctionEnvironment,
    pub(super) clock: Arc<SetClock>,
    pub(super) host: Arc<Host>,
    pub(super) machine: Arc<Machine>,
    pub(super) random: Cell<u64>,
    pub(super) faults: Faults,
    /// A run whose executions take no step for now.
    pub(super) slow: Option<String>,
    /// How often each function has died, by its name and subject.
    pub(super) crashes: RefCell<BTreeMap<(&'static str, String), usize>>,
    /// The events so far, which are printed if the test fails.
    pub(super) log: RefCell<Vec<String>>,
}

impl Service {
    /// A service that has no settings yet.
    pub(super) fn new(seed: u64, host: HostKind) -> Service {
        let mut scene = scene("");
        let clock = Arc::new(SetClock::at(1_000_000));
        scene.environment.clock = Arc::new(PatientClock(clock.clone()));
        Service {
            api_environment: Role::Api.restrict(&scene.environment),
            scene,
            host: Arc::new(Host::new(host, clock.clone())),
            clock,
            machine: Arc::default(),
            random: Cell::new(seed),
            faults: Faults::None,
            slow: None,
            crashes: RefCell::default(),
            log: RefCell::default(),
        }
    }

    pub(super) fn environment_of(&self, role: Role) -> FunctionEnvironment {
        role.restrict(&self.scene.environment)
    }

    pub(super) fn upload(&self, settings: &str) {
        std::fs::write(self.scene.folder.path().join("deployment"), settings).unwrap();
        process::run(self.scene.settle_in());
    }

    /// A number below `end`, from a linear congruential generator.
    pub(super) fn pick(&self, end: usize) -> usize {
        let next = self.random.get().wrapping_mul(6_364_136_223_846_793_005);
        self.random.set(next.wrapping_add(1_442_695_040_888_963_407));
        usize::try_from(self.random.get() >> 33).unwrap() % end
    }

    pub(super) fn fails(&self, one_in: usize) -> bool {
        self.faults == Faults::Random && self.pick(one_in) == 0
    }

    pub(super) fn log_event(&self, line: String) {
        self.log.borrow_mut().push(format!("{} {line}", self.clock.seconds()));
    }

    /// Invokes a function. `None` if it dies.
    pub(super) fn invoke<T>(
        &self,
        name: &'static str,
        subject: &str,
        function: impl Future<Output = T>,
    ) -> Option<T> {
        let key = (name, subject.to_owned());
        let crash = match self.faults {
            Faults::EveryWrite => {
                Crash { writes: 1 + self.crashes.borrow().get(&key).unwrap_or(&0), turns: 0 }
            }
            _ if self.fails(3) => {
                let most = if name == "apply" { 32 } else { 16 };
                Crash { writes: 1 + self.pick(1 + self.pick(most)), turns: self.pick(3) }
            }
            _ => return Some(process::run(function)),
        };
        let output = process::run_until(crash, self.scene.folder.path(), function);
        if output.is_none() {
            self.log_event(format!("{name} of {subject} dies: {crash:?}"));
            *self.crashes.borrow_mut().entry(key).or_default() += 1;
        }
        output
    }

    pub(super) async fn api(&self) -> Api<'_> {
        Api::open(&self.api_environment, &*self.machine, &*self.machine).await.unwrap()
    }

    pub(super) async fn answer(&self, request: &ApiRequest) -> Result<Value, ApiError> {
        let api = Api::open(&self.api_environment, &*self.machine, &*self.machine).await?;
        Ok(serde_json::from_str(&api.handle(request).await?.body).unwrap())
    }

    /// Sends a POST request to the API. Returns `None` if the `api` function dies.
    pub(super) fn post(
        &self,
        person: Person,
        path: &str,
        body: &Value,
    ) -> Option<Result<Value, ApiError>> {
        let request = ApiRequest {
            method: "POST".into(),
            path: path.into(),
            body: body.to_string().into(),
            principal: Some(Principal::from_stored(person)),
            ..ApiRequest::default()
        };
        self.invoke("api", path, self.answer(&request))
    }

    pub(super) fn state(&self, run: &RunReference) -> Run {
        self.find(run).unwrap()
    }

    /// `None` if the board has started the run, and no step has recorded it yet.
    pub(super) fn find(&self, run: &RunReference) -> Option<Run> {
        let read = async {
            let states = self.scene.environment.run_states().await.unwrap();
            states.read_with_rendering(&run.estate, &run.run).await
        };
        match process::run(read) {
            Err(RunStateError::Absent { .. }) => None,
            state => Some(state.unwrap()),
        }
    }

    async fn board(&self) -> Board {
        let states = self.scene.environment.run_states().await.unwrap();
        BoardStore::new(&states).read_or_empty().await.unwrap()
    }

    /// The unfinished runs that may apply, as the API shows them. A request could start other runs.
    pub(super) fn open_runs(&self) -> Vec<Run> {
        process::run(async {
            let board = self.board().await;
            let mut runs = Vec::new();
            if board.open_runs().next().is_none() {
                return runs;
            }
            let states = self.scene.environment.run_states().await.unwrap();
            let deployment = self.scene.environment.deployment().await.unwrap();
            let view = View::new(&board);
            for (estate, id) in board.open_runs() {
                let mut run = match states.read_with_rendering(estate, id).await {
                    Err(RunStateError::Absent { .. }) => continue,
                    run => run.unwrap(),
                };
                Placement::new(&view, &deployment, &run.request).unwrap().lay_over(&mut run);
                runs.push(run);
            }
            runs
        })
    }

    /// The runs that wait for an approval.
    pub(super) fn waiting(&self) -> Vec<RunReference> {
        let runs = self.open_runs();
        let waiting = runs.iter().filter(|run| run.status() == Status::WaitingForApproval);
        waiting.map(Run::reference).collect()
    }

    /// The runs that wait for another estate, or for the end of a freeze, and not for a person.
    pub(super) fn queued(&self) -> Vec<RunReference> {
        let mut runs = self.open_runs();
        runs.retain(|run| {
            run.status() != Status::WaitingForApproval
                && (run.progress.waiting_for.is_some() || run.progress.is_paused)
        });
        runs.iter().map(Run::reference).collect()
    }

    /// How a run has ended, while its report is outstanding.
    pub(super) fn unreported_end(&self, run: &RunReference) -> Option<board::Outcome> {
        process::run(self.board()).jobs().into_iter().find_map(|job| match job.task {
            Task::Report(outcome) if job.id.run == run.run => Some(outcome),
            _ => None,
        })
    }

    /// Triggers the scheduled comparison of each branch with its estates' applied commits.
    pub(super) fn schedule(&self) {
        self.clock.advance(1);
        let occasion = self.clock.seconds().to_string();
        process::run(async { self.api().await.reconcile(&occasion).await }).unwrap();
    }

    /// Completes the interrupted requests, as a server does when it starts.
    pub(super) fn restart(&self) {
        process::run(async { self.api().await.finish_all().await }).unwrap();
        self.schedule();
    }
}
