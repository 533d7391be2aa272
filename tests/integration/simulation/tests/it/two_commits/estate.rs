//! An estate and its cloud in memory. Plans are made and applied through the handlers.

use super::cloud::{Cloud, NextCall, cloud_providers};
use super::files::Files;
use super::kill::Kill;
use backends::RunError;
use engine_model::environment::Environment;
use engine_model::environment::clock::Clock;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::environment::random::Random;
use engine_model::environment::stop::Stop;
use engine_model::plan::clean::SuspectedDrift;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::record_format::body::Phase;
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::{DEFAULT_EXPIRY, HmacKey, PlannedCommit, SavedPlan};
use engine_model::source::{self, Modules};
use engine_model::source_commit::SourceCommit;
use engine_model::state::State;
use engine_model::state::existing_state::NewEstate;
use engine_model::target::Target;
use engine_model::transaction_config::TransactionConfig;
use engine_model::verdict::{RejectCode, Stage, Verdict};
use engine_transaction::editing::relocate;
use engine_transaction::estate::{Estate, EstateReading};
use engine_transaction::transaction::TransactionError;
use handlers::OperationContext;
use handlers::apply::{ApplyOutcome, ApplyRequest, CheckedOut, MergedConfiguration, PlanToApply};
use handlers::plan::{MissingEstate, PlanKind, PlanRequest};
use handlers::refresh::RefreshSettings;
use handlers::state_edits::edit::Editor;
use language::files::Memory;
use language::module::{LoadInputs, Queries};
use language::variables::{InputValue, ValueSource};
use records::{Key, MemoryStore, RecordStore};
use simulation::dice::Dice;
use std::collections::BTreeMap;
use std::future::ready;
use std::pin::Pin;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_kit::{HookedStore, StoreCall};
use values::Value;

struct Seeded(Mutex<Dice>);

impl Random for Seeded {
    fn fill(&self, bytes: &mut [u8]) {
        let mut dice = self.0.lock().unwrap();
        bytes.fill_with(|| dice.roll().to_le_bytes()[0]);
    }
}

/// Time stands still, so that nothing can tell the two plans apart by it.
struct StoppedClock {
    now: i64,
    pauses: AtomicUsize,
}

impl Clock for StoppedClock {
    fn now(&self) -> jiff::Timestamp {
        jiff::Timestamp::from_second(self.now).unwrap()
    }

    fn elapsed(&self) -> Duration {
        Duration::ZERO
    }

    /// The short pauses of a transaction that waits for another one end at once. Heartbeats never
    /// come.
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        assert!(self.pauses.fetch_add(1, Ordering::Relaxed) < 10_000, "an apply waits for ever");
        if duration < Duration::from_secs(1) {
            Box::pin(tokio::task::yield_now())
        } else {
            Box::pin(std::future::pending())
        }
    }
}

/// Delays each request for a random number of turns, so that those of concurrent applies
/// interleave.
struct Interleaving {
    records: Arc<MemoryStore>,
    random: Arc<Seeded>,
    /// Every delay is shorter than this.
    delay: AtomicUsize,
    /// The successful writes, in order. A delete has no body.
    writes: Mutex<Vec<StoreCall>>,
}

impl Interleaving {
    async fn turn(&self) {
        let turns = self.random.0.lock().unwrap().below(self.delay.load(Ordering::Relaxed));
        for _ in 0..turns {
            tokio::task::yield_now().await;
        }
    }

    fn log(&self, call: StoreCall) {
        if call.method.is_write() {
            self.writes.lock().unwrap().push(call);
        }
    }

    fn hooked(self: &Arc<Self>) -> HookedStore<Arc<MemoryStore>> {
        let for_delays = self.clone();
        let for_log = self.clone();
        HookedStore::new(self.records.clone())
            .before(move |_| {
                let interleaving = for_delays.clone();
                async move {
                    interleaving.turn().await;
                    Ok(())
                }
            })
            .after(move |call, _| {
                for_log.log(call);
                ready(())
            })
    }
}

pub(super) struct MemoryEstate {
    store: Arc<Interleaving>,
    cloud: Arc<Mutex<Cloud>>,
    /// The time in seconds. It advances only after a kill.
    now: AtomicI64,
}

impl MemoryEstate {
    pub(super) fn new(dice: Dice) -> MemoryEstate {
        let random = Arc::new(Seeded(Mutex::new(dice)));
        let records = Arc::default();
        let writes = Mutex::default();
        let store = Arc::new(Interleaving { records, random, delay: AtomicUsize::new(1), writes });
        MemoryEstate { store, cloud: Arc::default(), now: AtomicI64::new(1_000_000) }
    }

    /// Repeats all writes, so that the copy has the versions that plans have seen.
    pub(super) async fn copy(&self, dice: Dice) -> MemoryEstate {
        let copy = MemoryEstate::new(dice);
        let writes = self.store.writes.lock().unwrap().clone();
        let records = &copy.store.records;
        for write in writes {
            let key = write.key();
            let expected = write.expected.unwrap();
            if let Some(body) = write.body {
                records.put_if_version(&key, body, &expected).await.unwrap();
            } else {
                records.delete(&key, &expected).await.unwrap();
            }
        }
        *copy.cloud.lock().unwrap() = self.cloud();
        copy
    }

    pub(super) fn cloud(&self) -> Cloud {
        self.cloud.lock().unwrap().clone()
    }

    pub(super) fn change_cloud(&self, change: impl FnOnce(&mut Cloud)) {
        change(&mut self.cloud.lock().unwrap());
    }

    pub(super) async fn wait_until(&self, condition: impl Fn(&Cloud) -> bool) {
        while !condition(&self.cloud.lock().unwrap()) {
            tokio::task::yield_now().await;
        }
    }

    pub(super) fn delay_requests(&self) {
        self.store.delay.store(12, Ordering::Relaxed);
    }

    /// Applies two plans concurrently. Each may start late.
    pub(super) async fn apply_at_once(&self, plans: &[SavedPlan; 2]) -> [Vec<Verdict>; 2] {
        self.delay_requests();
        let apply = async |plan: &SavedPlan| {
            let requests = self.store.random.0.lock().unwrap().below(50).saturating_sub(25);
            for _ in 0..requests {
                self.store.turn().await;
            }
            self.apply(plan).await
        };
        tokio::join!(apply(&plans[0]), apply(&plans[1])).into()
    }

    /// Applies `inner` during the first change of `outer`. Returns the verdicts that refuse it.
    pub(super) async fn apply_during(&self, outer: &SavedPlan, inner: &SavedPlan) -> Vec<Verdict> {
        self.change_cloud(|cloud| cloud.next_change = NextCall::WillWait);
        let inner = async {
            self.wait_until(|cloud| cloud.next_change == NextCall::Waits).await;
            let refusals = self.apply(inner).await;
            self.change_cloud(|cloud| cloud.next_change = NextCall::Passes);
            refusals
        };
        tokio::join!(async { assert_eq!(self.apply(outer).await, []) }, inner).1
    }

    /// Runs `state mv`.
    pub(super) async fn move_instance(&self, from: &str, to: &str) {
        let OperationContext { estate, terms, .. } = self.context(Memory::default());
        let principal = Principal::from_stored("ada");
        let editor = Editor { estate: &estate, contract: None, terms, principal };
        let [from, to] = [from, to].map(|address| Target::Instance(address.parse().unwrap()));
        let decide = |reading: &EstateReading| relocate(reading, &from, &to);
        Box::pin(editor.edit(decide)).await.unwrap();
    }

    /// The keys of the successful writes, in the order in which they ended.
    pub(super) fn written(&self) -> Vec<Key> {
        self.store.writes.lock().unwrap().iter().map(StoreCall::key).collect()
    }

    fn context(&self, files: Memory) -> OperationContext {
        self.context_with(Arc::new(self.store.hooked()), files)
    }

    fn context_with(&self, store: Arc<dyn RecordStore>, files: Memory) -> OperationContext {
        let now = self.now.load(Ordering::Relaxed);
        let clock = Arc::new(StoppedClock { now, pauses: AtomicUsize::default() });
        let random = self.store.random.clone();
        let name = EstateName::new("default").unwrap();
        let estate = Estate::open(store, "", name, clock.clone(), random.clone()).unwrap();
        let environment = Environment {
            files: Arc::new(files),
            working_directory: "/".into(),
            process_directories: None,
            home_directory: None,
            clock,
            random,
            providers: Arc::new(cloud_providers(self.cloud.clone())),
            hooks: Vec::new(),
            parallelism: 10,
            workspace: "default".into(),
        };
        OperationContext {
            estate,
            contract: None,
            environment,
            stop: Stop::new(),
            terms: TransactionConfig::default(),
            locked: BTreeMap::new(),
        }
    }

    pub(super) async fn state(&self) -> Arc<State> {
        self.context(Memory::default()).estate.read().await.unwrap().state
    }

    pub(super) async fn plan(&self, files: &Files) -> SavedPlan {
        self.plan_commit(files, None).await.0
    }

    /// Returns the plan and the text of its warnings.
    pub(super) async fn plan_commit(
        &self,
        files: &Files,
        commit: Option<SourceCommit>,
    ) -> (SavedPlan, String) {
        self.plan_with(files, commit.map(Into::into), Variables::new()).await
    }

    pub(super) async fn plan_with_variables(
        &self,
        files: &Files,
        commit: Option<SourceCommit>,
        values: impl Iterator<Item = (String, u64)>,
    ) -> SavedPlan {
        let mut variables = Variables::new();
        for (name, number) in values {
            let value = Value::from(number.to_string());
            variables.insert(name.into(), InputValue { value, source: ValueSource::CommandLine });
        }
        self.plan_with(files, commit.map(Into::into), variables).await.0
    }

    pub(super) async fn plan_with(
        &self,
        files: &Files,
        commit: Option<PlannedCommit>,
        variables: Variables,
    ) -> (SavedPlan, String) {
        let context = self.context(files.iter().map(|(path, text)| (&**path, &**text)).collect());
        let (source, diagnostics) = source::read(
            &LoadInputs::new(&*context.environment.files),
            Modules::All,
            Queries::Ignored,
        );
        assert!(!diagnostics.has_errors(), "{files:?}\n{diagnostics:?}");
        let request = PlanRequest {
            source,
            variables,
            options: PlanOptions::default(),
            new_estate: NewEstate::NotDeclared,
            missing_estate: MissingEstate::Create,
            expiry: DEFAULT_EXPIRY,
            refresh: RefreshSettings::WITHOUT_INDEX,
            suspected_drift: SuspectedDrift::default(),
            commit,
        };
        let outcome =
            Box::pin(handlers::plan::plan(&context, request, PlanKind::Ordinary)).await.unwrap();
        assert!(outcome.saved.plan.complete, "{files:?}\n{:?}", outcome.diagnostics);
        (outcome.saved, format!("{:?}", outcome.diagnostics))
    }

    /// Saves and applies a plan. Returns the verdicts that refuse it.
    pub(super) async fn apply(&self, plan: &SavedPlan) -> Vec<Verdict> {
        self.apply_from(plan, None).await
    }

    /// Like `apply`, in a job that has this checkout.
    pub(super) async fn apply_from(
        &self,
        plan: &SavedPlan,
        checked_out: Option<CheckedOut>,
    ) -> Vec<Verdict> {
        let context = self.context(Memory::default());
        let outcome = match apply_as("run", &context, plan, checked_out).await {
            // Another apply has taken a killed one over, just as that was tried again.
            Err(RunError::Transaction(
                error @ TransactionError::Used { phase: Phase::Fenced, .. },
            )) => {
                let code = RejectCode::Unauthentic;
                return vec![Verdict::reject(Stage::Authenticity, code, error.to_string())];
            }
            result => result.unwrap(),
        };
        assert!(!outcome.diagnostics.has_errors(), "{:?}", outcome.diagnostics);
        outcome.verdicts.into_iter().filter(Verdict::is_reject).collect()
    }

    pub(super) async fn try_apply(&self, plan: &SavedPlan) -> ApplyOutcome {
        apply_as("run", &self.context(Memory::default()), plan, None).await.unwrap()
    }

    /// Kills an apply, and lets its lease end. Returns whether it had passed its checks.
    pub(super) async fn apply_and_kill(&self, plan: &SavedPlan, point: usize) -> bool {
        let kill = Kill::at(point);
        let context =
            self.context_with(Arc::new(kill.wrap(self.store.hooked())), Memory::default());
        let has_passed_checks = kill.run(Box::pin(apply_as("killed", &context, plan, None))).await;
        self.now.fetch_add(600, Ordering::Relaxed);
        has_passed_checks
    }
}

/// The checkout of a job, as the CLI passes it on.
pub(super) fn checked_out(commit: SourceCommit, files: &Files, plan: &SavedPlan) -> CheckedOut {
    let files: Memory = files.iter().map(|(path, text)| (&**path, &**text)).collect();
    let (source, _) = source::read(&LoadInputs::new(&files), Modules::All, Queries::Ignored);
    let planned = PlannedCommit::from_plan(plan).unwrap().commit;
    let merged =
        MergedConfiguration { configuration: source.configuration, variables: Variables::new() };
    CheckedOut { merged: commit.may_be_merge_of(&planned).then_some(merged), commit }
}

async fn apply_as(
    run: &str,
    context: &OperationContext,
    plan: &SavedPlan,
    checked_out: Option<CheckedOut>,
) -> Result<ApplyOutcome, RunError> {
    let key = HmacKey::new([7; 32]);
    let bytes = plan.encode(&key).await.unwrap().bytes;
    let request = ApplyRequest {
        plan: PlanToApply::Saved { bytes: &bytes, verifier: &key },
        checked_out,
        run: RunId::from_stored(format!("{run}-{}", plan.id)),
        principal: Principal::from_stored("ada"),
        approved_by: None,
        deadline: None,
        ephemeral: Variables::new(),
        waivers: &[],
        spill: None,
        timing: None,
    };
    Box::pin(handlers::apply::apply(context, request, None, None)).await
}
