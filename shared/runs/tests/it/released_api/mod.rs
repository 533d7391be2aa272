//! A program written against release 443fdb22. It must keep compiling unchanged.

mod frozen_service;
mod project;

use async_trait::async_trait;
use bytes::Bytes;
use engine::estate::Estate;
use engine::existing_state::NewEstate;
use engine::identifiers::{Principal, RunId};
use engine::record::key::EstateName;
use engine::saved_plan::{DEFAULT_EXPIRY, HmacKey};
use engine::transaction::Terms;
use engine::{Ending, Environment, PlanOptions, Stop, Variables};
use language::files::Memory;
use providers::builtin::BuiltinProvider;
use providers::{Provider, ProviderError, ProviderSchema, Providers, Response};
use records::{BulkRead, Entry, Key, MemoryStore, Record, RecordStore, StoreError, Version};
use runs::Workplace;
use runs::apply::{ApplyRequest, PlanToApply};
use runs::plan::PlanRequest;
use runs::source::{self, Modules};
use std::sync::Arc;
use test_environment::{Counter, SetClock};
use values::address::ProviderAddress;

struct OwnStore(MemoryStore);

#[async_trait]
impl RecordStore for OwnStore {
    async fn get(&self, key: &Key) -> Result<Option<Record>, StoreError> {
        self.0.get(key).await
    }
    async fn put_if_version(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        self.0.put_if_version(key, body, expected).await
    }
    async fn put_if_absent(&self, key: &Key, body: Bytes) -> Result<Version, StoreError> {
        self.0.put_if_absent(key, body).await
    }
    async fn delete(&self, key: &Key, expected: &Version) -> Result<(), StoreError> {
        self.0.delete(key, expected).await
    }
    async fn list(&self, prefix: &str) -> Result<Vec<Entry>, StoreError> {
        self.0.list(prefix).await
    }
    async fn get_all(&self, prefix: &str) -> Result<Vec<(Key, Record)>, StoreError> {
        self.0.get_all(prefix).await
    }
    fn location(&self) -> String {
        "own store".into()
    }
    fn bulk_read(&self) -> BulkRead {
        self.0.bulk_read()
    }
    fn max_body_size(&self) -> Option<u64> {
        None
    }
}

struct OwnProvider(BuiltinProvider);

#[async_trait]
impl Provider for OwnProvider {
    fn address(&self) -> &ProviderAddress {
        self.0.address()
    }
    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&self.0)
    }
    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.0.schema().await
    }
    async fn stop(&self) -> Result<(), ProviderError> {
        Ok(())
    }
    async fn close(&self) {}
}

struct OwnProviders(Arc<OwnProvider>);

#[async_trait]
impl Providers for OwnProviders {
    async fn start(&self, _: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        Ok(self.0.clone())
    }
}

#[tokio::test]
async fn a_program_with_its_own_store_and_provider_plans_and_applies() {
    let store = Arc::new(OwnStore(MemoryStore::new()));
    let clock = Arc::new(SetClock::at(1_000_000));
    let random = Arc::new(Counter::default());
    let files: Arc<Memory> =
        Arc::new([("main.tf", "resource \"terraform_data\" \"a\" {}")].into_iter().collect());
    let provider = OwnProvider(BuiltinProvider::new(random.clone(), None));
    let name = EstateName::new("default").unwrap();
    let workplace = Workplace {
        estate: Estate::open(store, "", name, clock.clone(), random.clone()).unwrap(),
        contract: None,
        environment: Environment {
            files: files.clone(),
            working_directory: "/".into(),
            home_directory: None,
            clock,
            random,
            providers: Arc::new(OwnProviders(Arc::new(provider))),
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
    let saved = runs::plan::plan(&workplace, request).await.unwrap().saved;
    assert_eq!(saved.plan.changes.resources[0].action, engine::changes::Action::Create);

    let key = HmacKey::new([7; 32]);
    let bytes = saved.encode(&key).await.unwrap().bytes;
    let request = ApplyRequest {
        plan: PlanToApply::Saved { bytes: &bytes, verifier: &key },
        run: RunId::from_stored("run"),
        principal: Principal::from_stored("ci"),
        approved_by: None,
        deadline: None,
        ephemeral: Variables::new(),
        waivers: &[],
        spill: None,
    };
    let outcome = runs::apply::apply(&workplace, request).await.unwrap();
    assert_eq!(outcome.applied.unwrap().ending, Ending::Done);
}
