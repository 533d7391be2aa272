//! A program that embeds the engine loses its store during an apply.

use engine::estate::{Estate, Spill};
use engine::existing_state::NewEstate;
use engine::identifiers::{Principal, RunId};
use engine::record::key::EstateName;
use engine::saved_plan::DEFAULT_EXPIRY;
use engine::transaction::Terms;
use engine::{Environment, PlanOptions, Stop, Variables};
use language::files::Memory;
use providers::builtin::BuiltinProvider;
use providers::{Provider, ProviderError, Providers};
use records::{Key, MemoryStore};
use runs::Workplace;
use runs::apply::{ApplyRequest, PlanToApply};
use runs::plan::PlanRequest;
use runs::source::{self, Modules};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use test_environment::{Counter, SetClock};
use test_kit::HookedStore;
use values::address::ProviderAddress;

struct Builtin(Arc<BuiltinProvider>);

#[async_trait::async_trait]
impl Providers for Builtin {
    async fn start(&self, _: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        Ok(self.0.clone())
    }
}

struct SpareDisk;

impl Spill for SpareDisk {
    fn keep(&self, _: &Key, _: &[u8]) -> std::io::Result<String> {
        Ok("/spare/result".into())
    }
}

/// A store that fails from the first write of a created object on.
fn failing_store() -> HookedStore<MemoryStore> {
    let is_down = AtomicBool::new(false);
    HookedStore::new(MemoryStore::new()).before(move |call| {
        let body = call.body.as_ref().and_then(|body| serde_json::from_slice(body).ok());
        if body.is_some_and(|body: serde_json::Value| body["object"].is_object()) {
            is_down.store(true, Ordering::Relaxed);
        }
        let error = records::StoreError::Unanswered { key: Key::new("any").unwrap(), source: None };
        std::future::ready(if is_down.load(Ordering::Relaxed) { Err(error) } else { Ok(()) })
    })
}

#[tokio::test]
async fn the_caller_learns_where_a_result_is_saved() {
    let store = Arc::new(failing_store());
    let clock = Arc::new(SetClock::at(1_000_000));
    let random = Arc::new(Counter::default());
    let files: Arc<Memory> =
        Arc::new([("main.tf", "resource \"terraform_data\" \"a\" {}")].into_iter().collect());
    let provider = Arc::new(BuiltinProvider::new(random.clone(), None));
    let name = EstateName::new("default").unwrap();
    let context = Workplace {
        estate: Estate::open(store, "", name, clock.clone(), random.clone()).unwrap(),
        contract: None,
        environment: Environment {
            files: files.clone(),
            working_directory: "/".into(),
            home_directory: None,
            clock,
            random,
            providers: Arc::new(Builtin(provider)),
            hooks: Vec::new(),
            parallelism: 10,
            workspace: "default".into(),
        },
        stop: Stop::new(),
        terms: Terms::default(),
        locked: Default::default(),
    };
    let request = PlanRequest {
        source: source::from_directory(&*files, Modules::All).0,
        variables: Variables::new(),
        options: PlanOptions::default(),
        new_estate: NewEstate::NotDeclared,
        expiry: DEFAULT_EXPIRY,
    };
    let plan = Box::new(runs::plan::plan(&context, request).await.unwrap().saved);
    let request = ApplyRequest {
        plan: PlanToApply::InMemory { plan, paused: false },
        run: RunId::from_stored("run"),
        principal: Principal::from_stored("ci"),
        approved_by: None,
        deadline: None,
        ephemeral: Variables::new(),
        waivers: &[],
        spill: Some(Arc::new(SpareDisk)),
    };

    let outcome = runs::apply::apply(&context, request).await.unwrap();

    assert!(outcome.unended.is_some());
    let diagnostics = outcome.diagnostics;
    assert!(
        diagnostics.iter().any(|error| error.detail.contains("/spare/result")),
        "{diagnostics:?}"
    );
}
