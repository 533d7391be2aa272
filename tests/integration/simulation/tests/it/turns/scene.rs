//! An estate in memory, and the processes that apply plans to it through the handlers.

use super::cloud::{ATTACHMENT, Cloud, THING};
use engine_model::applied::Ending;
use engine_model::durations::DurationSettings;
use engine_model::environment::Environment;
use engine_model::environment::clock::Clock;
use engine_model::environment::hooks::Hook;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::environment::random::Random;
use engine_model::environment::stop::{Deadline, Stop};
use engine_model::plan::clean::SuspectedDrift;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::{DEFAULT_EXPIRY, HmacKey, SavedPlan};
use engine_model::source::{self, Modules};
use engine_model::state::existing_state::NewEstate;
use engine_model::transaction_config::TransactionConfig;
use engine_model::turns::TurnPolicy;
use engine_transaction::estate::Estate;
use handlers::OperationContext;
use handlers::apply::{ApplyOutcome, ApplyRequest, CallTiming, PlanToApply};
use handlers::plan::{MissingEstate, PlanKind, PlanRequest};
use handlers::refresh::RefreshSettings;
use language::files::Memory;
use language::module::{LoadInputs, Queries};
use records::{Key, MemoryStore, Method, Record, RecordStore, StoreError};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_kit::{HookedStore, StoreCall};
use values::address::ResourceInstance;

const TURNS: &str = "default/u/";

/// The store, the source of randomness and the observer of all processes.
#[derive(Default)]
pub(super) struct Shared {
    records: Arc<MemoryStore>,
    counter: AtomicU64,
    /// The methods of the requests for turns.
    pub(super) requests: Mutex<Vec<&'static str>>,
    /// How many more deletes of turns fail.
    pub(super) failing_deletes: AtomicU64,
    pub(super) waits: Mutex<Vec<String>>,
}

impl Shared {
    fn store(self: &Arc<Self>) -> HookedStore<Arc<MemoryStore>> {
        let shared = self.clone();
        HookedStore::new(self.records.clone()).before(move |call| ready(shared.admit(&call)))
    }

    /// Logs a request for a turn, unless it is one of the deletes that fail.
    fn admit(&self, call: &StoreCall) -> Result<(), StoreError> {
        if !call.target.starts_with(TURNS) {
            return Ok(());
        }
        if call.method == Method::Delete && self.failing_deletes.load(Ordering::SeqCst) > 0 {
            self.failing_deletes.fetch_sub(1, Ordering::SeqCst);
            return Err(call.unanswered());
        }
        let method = match call.method {
            Method::Get => "get",
            Method::List | Method::GetAll => "list",
            Method::Put | Method::PutIfAbsent | Method::PutIfVersion => "put",
            Method::Delete => "delete",
        };
        self.requests.lock().unwrap().push(method);
        Ok(())
    }

    pub(super) async fn turns(&self) -> Vec<(Key, Record)> {
        self.records.get_all(TURNS).await.unwrap()
    }
}

impl Random for Shared {
    fn fill(&self, bytes: &mut [u8]) {
        let digest = Sha256::digest(self.counter.fetch_add(1, Ordering::SeqCst).to_le_bytes());
        for (byte, next) in bytes.iter_mut().zip(digest.iter().cycle()) {
            *byte = *next;
        }
    }
}

impl Hook for Shared {
    fn waiting_for_turn(&self, _: Option<&ResourceInstance>, reason: &str) {
        self.waits.lock().unwrap().push(reason.to_owned());
    }
}

#[derive(Default)]
pub(super) struct Scene {
    pub(super) cloud: Cloud,
    pub(super) shared: Arc<Shared>,
    pub(super) policy: TurnPolicy,
}

impl Scene {
    pub(super) async fn plan(&self, user: &'static str, blocks: &[&str]) -> Apply {
        let cloud = Arc::new(self.cloud.clone());
        let shared = &self.shared;
        let name = EstateName::new("default").unwrap();
        let store = Arc::new(shared.store());
        let estate = Estate::open(store, "", name, cloud.clone(), shared.clone()).unwrap();
        let files: Memory = [("main.tf", &*blocks.concat())].into_iter().collect();
        let context = OperationContext {
            estate: estate.taking_turns(self.policy),
            contract: None,
            environment: Environment {
                files: Arc::new(files),
                working_directory: "/".into(),
                process_directories: None,
                home_directory: None,
                clock: cloud.clone(),
                random: shared.clone(),
                providers: Arc::new(cloud.providers()),
                hooks: vec![shared.clone()],
                parallelism: 2,
                workspace: "default".into(),
            },
            stop: Stop::new(),
            terms: TransactionConfig::default(),
            locked: BTreeMap::new(),
        };
        let request = PlanRequest {
            source: source::read(
                &LoadInputs::new(&*context.environment.files),
                Modules::All,
                Queries::Ignored,
            )
            .0,
            variables: Variables::new(),
            options: PlanOptions::default(),
            new_estate: NewEstate::NotDeclared,
            missing_estate: MissingEstate::Create,
            expiry: DEFAULT_EXPIRY,
            refresh: RefreshSettings::WITHOUT_INDEX,
            suspected_drift: SuspectedDrift::default(),
            commit: None,
        };
        let outcome =
            Box::pin(handlers::plan::plan(&context, request, PlanKind::Ordinary)).await.unwrap();
        assert!(outcome.saved.plan.complete, "{blocks:?}\n{:?}", outcome.diagnostics);
        Apply { who: user, plan: outcome.saved, context, is_saved: true, time_limit: None }
    }

    /// Starts `work` after some seconds.
    pub(super) async fn after<T>(&self, seconds: u64, work: impl Future<Output = T>) -> T {
        self.cloud.sleep(Duration::from_secs(seconds)).await;
        work.await
    }

    /// Applies the second plan two seconds after the first has begun. Both must succeed.
    pub(super) async fn both(&self, first: &Apply, second: &Apply) {
        tokio::join!(first.succeed(), self.after(2, second.succeed()));
        assert!(self.shared.turns().await.is_empty());
    }

    pub(super) fn takes(&self, name: &'static str, seconds: u64) {
        self.cloud.state().seconds.insert(name, seconds);
    }

    /// The seconds between the starts of the last calls for two objects.
    pub(super) fn between(&self, earlier: &str, later: &str) -> u64 {
        let began = &self.cloud.state().began;
        began[later].checked_sub(began[earlier]).unwrap()
    }
}

/// A plan, and how it is applied.
pub(super) struct Apply {
    who: &'static str,
    pub(super) plan: SavedPlan,
    pub(super) context: OperationContext,
    pub(super) is_saved: bool,
    pub(super) time_limit: Option<Duration>,
}

impl Apply {
    pub(super) async fn invoke(&self) -> ApplyOutcome {
        let key = HmacKey::new([7; 32]);
        let mut context = self.context.clone();
        let bytes = self.plan.encode(&key).await.unwrap().bytes;
        let plan = if self.is_saved {
            PlanToApply::Saved { bytes: &bytes, verifier: &key }
        } else {
            PlanToApply::InMemory { plan: Box::new(self.plan.clone()), paused: false }
        };
        if self.time_limit.is_some() {
            context.stop = Stop::new();
        }
        let estimates = [ATTACHMENT, THING].map(|ty| (ty.to_owned(), Duration::from_secs(30)));
        let settings = DurationSettings::from_iter(estimates);
        let started = context.environment.clock.now();
        let request = ApplyRequest {
            plan,
            checked_out: None,
            run: RunId::from_stored(format!("of-{}", self.who)),
            principal: Principal::from_stored(self.who),
            approved_by: None,
            deadline: self.time_limit.map(|limit| Deadline::at(started + limit)),
            ephemeral: Variables::new(),
            waivers: &[],
            spill: None,
            timing: Some(CallTiming { started, settings, handover: Duration::ZERO }),
        };
        Box::pin(handlers::apply::apply(&context, request, None, None)).await.unwrap()
    }

    /// Invokes the apply until it has succeeded. Returns how often it paused.
    pub(super) async fn succeed(&self) -> usize {
        let mut pauses = 0;
        loop {
            let ApplyOutcome { applied, diagnostics, verdicts, long_calls, .. } =
                Box::pin(self.invoke()).await;
            assert!(!diagnostics.has_errors(), "{diagnostics:?}");
            assert!(long_calls.is_empty(), "{long_calls:?}");
            match applied.map(|applied| applied.ending) {
                Some(Ending::Done) => return pauses,
                Some(Ending::Continue) => pauses += 1,
                ending => panic!("{ending:?}: {verdicts:?}"),
            }
        }
    }
}
