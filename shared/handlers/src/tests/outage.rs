//! The store fails during an apply.

use crate::OperationContext;
use crate::apply::{ApplyRequest, PlanToApply, store_outage};
use crate::tests::requests::{files, plan};
use crate::tests::saved_plans::builtin_only;
use crate::tests::usual_requests::to_apply;
use engine_model::environment::Environment;
use engine_model::environment::stop::Stop;
use engine_model::record_format::key::EstateName;
use engine_model::transaction_config::TransactionConfig;
use engine_transaction::estate::Estate;
use engine_transaction::transaction::Spill;
use records::{Key, MemoryStore};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use test_environment::{Counter, SetClock};
use test_kit::HookedStore;

/// Remembers the keys of the results that it is given.
#[derive(Default)]
struct SpareDisk(Mutex<Vec<String>>);

impl Spill for SpareDisk {
    fn keep(&self, key: &Key, _: &[u8]) -> std::io::Result<String> {
        self.0.lock().unwrap().push(key.to_string());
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
async fn a_result_is_saved_and_the_outage_is_reported_once() {
    let store = Arc::new(failing_store());
    let clock = Arc::new(SetClock::at(1_000_000));
    let random = Arc::new(Counter::default());
    let name = EstateName::new("default").unwrap();
    let context = OperationContext {
        estate: Estate::open(store, "", name, clock.clone(), random.clone()).unwrap(),
        contract: None,
        environment: Environment {
            files: files("resource \"terraform_data\" \"a\" {}"),
            working_directory: "/".into(),
            process_directories: None,
            home_directory: None,
            clock,
            random: random.clone(),
            providers: Arc::new(builtin_only(random)),
            hooks: Vec::new(),
            parallelism: 10,
            workspace: "default".into(),
        },
        stop: Stop::new(),
        terms: TransactionConfig::default(),
        locked: Default::default(),
    };
    let plan = PlanToApply::InMemory { plan: Box::new(plan(&context).await.saved), paused: false };
    let disk = Arc::new(SpareDisk::default());
    let request = ApplyRequest { spill: Some(disk.clone()), ..to_apply(plan, "run") };

    let outcome = crate::apply::apply(&context, request, None, None).await.unwrap();

    assert!(store_outage(&outcome).is_some());
    assert_eq!(*disk.0.lock().unwrap(), ["default/r/i/terraform_5fdata.a"]);
    assert!(!outcome.diagnostics.has_errors(), "{:?}", outcome.diagnostics);
}
