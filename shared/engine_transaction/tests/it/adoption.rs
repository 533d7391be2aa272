//! Adopting and dismissing creates in doubt, and results that were stored separately after a write
//! conflict.

use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::record_format::body::{Candidate, Decided};
use engine_model::state::recorded_objects::ObjectId;
use engine_model::transaction_config::TransactionConfig;
use engine_transaction::estate::{AdoptionError, Estate};
use records::{Key, MemoryStore, RecordStore};
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use test_estates::old_stray;
use test_estates::{NOW, TestClock, address, clock, estate_with, object};
use values::address::ResourceInstance;

struct Fixture {
    store: Arc<MemoryStore>,
    clock: Arc<TestClock>,
    estate: Estate,
    by: Principal,
}

fn fixture() -> Fixture {
    let store = Arc::new(MemoryStore::new());
    let clock = clock();
    let estate = estate_with(store.clone(), clock.clone(), 1);
    Fixture { store, clock, estate, by: Principal::from_stored("grace") }
}

fn body(id: &str, run: &str) -> Value {
    json!({
        "format": 1, "address": "test_thing.a", "kind": "live", "revision": id, "write_id": run,
        "written_at": 1, "written_by": { "transaction": "p", "run": run, "principal": "ada" },
        "object": {
            "provider": "provider[\"registry.terraform.io/hashicorp/test\"]", "schema_version": 3,
            "values": { "id": id }, "sensitive_paths": [], "private": "", "dependencies": [],
            "create_before_destroy": false, "prevent_destroy": false, "status": "ready"
        }
    })
}

impl Fixture {
    async fn put(&self, key: Key, body: &Value) {
        self.store.put_if_absent(&key, body.to_string().into_bytes().into()).await.unwrap();
    }
    async fn record(&self, body: &Value) {
        self.put(self.estate.keys().instance(&address("test_thing.a")).unwrap(), body).await;
    }
    async fn stray(&self, id: &str, run: &str) {
        let run_id = RunId::from_stored(run);
        let key = old_stray(self.estate.keys(), &address("test_thing.a"), &run_id);
        self.put(key, &body(id, run)).await;
    }
    async fn doubt(&self) {
        self.doubt_since(1).await;
    }
    async fn doubt_since(&self, since: i64) {
        self.record(&json!({
            "format": 1, "address": "test_thing.a", "kind": "shell", "revision": "", "write_id": "w",
            "written_at": 1, "written_by": { "run": "r0", "principal": "ada" },
            "doubt": {
                "transaction": "p", "object": "current", "since": since,
                "dependencies": ["test_thing.base"]
            }
        }))
        .await;
    }
    async fn dismiss(&self, address: &ResourceInstance) -> Result<usize, AdoptionError> {
        self.estate.dismiss(address, None, &self.by, &TransactionConfig::default()).await
    }
    async fn values(&self) -> Option<String> {
        let reading = self.estate.read().await.unwrap();
        let state = reading.state.instances.get(&address("test_thing.a"))?;
        state.current.as_ref().map(|object| object.attributes.to_string())
    }
    async fn decisions(&self) -> Vec<Decided> {
        let runs = self.estate.history().await.unwrap();
        runs.into_iter().filter_map(|run| run.decision).map(|decision| decision.decision).collect()
    }
}

#[tokio::test]
async fn a_stray_becomes_the_record_and_the_journal_says_who_decided() {
    let fixture = fixture();
    let a = address("test_thing.a");
    fixture.record(&body("old", "r0")).await;
    fixture.stray("new", "r1").await;
    let before = fixture.estate.read().await.unwrap().version_and_revision(&a).1;
    let adopted = fixture.estate.adopt_stray(&a, None, &fixture.by).await.unwrap();
    assert_eq!(adopted.replaced.unwrap().run.as_str(), "r0");
    let reading = fixture.estate.read().await.unwrap();
    assert!(reading.strays.is_empty());
    assert_ne!(reading.version_and_revision(&a).1, before, "plans from before are stale");
    assert_eq!(reading.records[&a].written_by.principal, fixture.by);
    assert!(fixture.values().await.unwrap().contains("new"));
    assert_eq!(fixture.decisions().await, [Decided::AdoptStray(RunId::from_stored("r1"))]);
    let again = fixture.estate.adopt_stray(&a, None, &fixture.by).await;
    assert!(matches!(again, Err(AdoptionError::NothingOpen { .. })), "{again:?}");
}

#[tokio::test]
async fn of_several_strays_one_has_to_be_named() {
    let fixture = fixture();
    let a = address("test_thing.a");
    fixture.stray("one", "r1").await;
    fixture.stray("two", "r2b").await;
    let prefix = RunId::from_stored("r");
    let config = Default::default();
    let ambiguous = fixture.estate.dismiss(&a, Some(&prefix), &fixture.by, &config).await;
    assert!(matches!(ambiguous, Err(AdoptionError::SeveralStrays { .. })), "{ambiguous:?}");
    let several = fixture.estate.adopt_stray(&a, None, &fixture.by).await;
    assert!(matches!(several, Err(AdoptionError::SeveralStrays { .. })), "{several:?}");
    let run = RunId::from_stored("r2");
    fixture.estate.adopt_stray(&a, Some(&run), &fixture.by).await.unwrap();
    assert!(fixture.values().await.unwrap().contains("two"));
    assert_eq!(fixture.dismiss(&a).await.unwrap(), 1);
    assert!(fixture.estate.read().await.unwrap().strays.is_empty());
}

#[tokio::test]
async fn strays_of_both_layouts_are_found_and_those_of_other_instances_stay() {
    let fixture = fixture();
    let a = address("test_thing.a");
    let run = RunId::from_stored("r2");
    fixture.stray("released", "r1").await;
    for name in ["test_thing.a", "test_thing.b"] {
        let mut body = body(name, "r2");
        body["address"] = name.into();
        fixture.put(fixture.estate.keys().stray(&address(name), &run).unwrap(), &body).await;
    }
    assert_eq!(fixture.dismiss(&a).await.unwrap(), 2);
    assert_eq!(fixture.estate.read().await.unwrap().strays.len(), 1);
}

#[tokio::test]
async fn a_doubt_is_settled_by_an_object_or_by_its_own_result_or_dismissed() {
    let a = address("test_thing.a");
    let adopted = fixture();
    adopted.doubt().await;
    let unnamed = adopted.estate.adopt_stray(&a, None, &adopted.by).await;
    assert!(matches!(unnamed, Err(AdoptionError::IdentityNeeded { .. })), "{unnamed:?}");
    adopted.estate.adopt_object(&a, "i-1", &object("i-1"), &adopted.by).await.unwrap();
    let reading = adopted.estate.read().await.unwrap();
    assert_eq!(reading.records[&a].doubt, None);
    assert!(adopted.values().await.unwrap().contains("i-1"));
    let recorded = reading.state.instances[&a].current.as_ref().unwrap();
    let made_of: Vec<String> = recorded.dependencies.iter().map(ToString::to_string).collect();
    assert_eq!(made_of, ["module.a.test_thing.base", "test_thing.base"]);
    let occupied = adopted.estate.adopt_object(&a, "i-2", &object("i-2"), &adopted.by).await;
    assert!(matches!(occupied, Err(AdoptionError::NothingOpen { .. })), "{occupied:?}");

    let by_result = fixture();
    by_result.doubt().await;
    by_result.stray("i-1", "r1").await;
    by_result.estate.adopt_stray(&a, None, &by_result.by).await.unwrap();
    assert_eq!(by_result.estate.read().await.unwrap().records[&a].doubt, None);

    let dismissed = fixture();
    dismissed.doubt().await;
    assert_eq!(dismissed.dismiss(&a).await.unwrap(), 1);
    assert_eq!(dismissed.estate.read().await.unwrap().records[&a].doubt, None);
    assert_eq!(dismissed.decisions().await, [Decided::DismissDoubt]);
}

#[tokio::test]
async fn a_doubt_is_not_dismissed_while_its_create_may_still_come_to_pass() {
    let fixture = fixture();
    let a = address("test_thing.a");
    fixture.doubt_since(NOW).await;
    let TransactionConfig { margin, skew, .. } = TransactionConfig::default();
    for seconds in [0, margin, margin + skew] {
        fixture.clock.0.store(NOW + seconds, Ordering::Relaxed);
        let refused = fixture.dismiss(&a).await.unwrap_err();
        let AdoptionError::TooEarly { until, .. } = &refused else { panic!("{refused}") };
        assert_eq!(*until, NOW + margin + skew + 1);
        assert!(refused.to_string().contains("until 2023-11-14T22:13:56Z"), "{refused}");
    }
    assert!(fixture.decisions().await.is_empty(), "nothing is noted that is not done");
    fixture.clock.0.store(NOW + margin + skew + 1, Ordering::Relaxed);
    assert_eq!(fixture.dismiss(&a).await.unwrap(), 1);
    assert_eq!(fixture.decisions().await, [Decided::DismissDoubt]);
}

#[tokio::test]
async fn what_a_transaction_has_claimed_is_left_alone() {
    let fixture = fixture();
    let a = address("test_thing.a");
    let mut claimed = body("old", "r0");
    claimed["claim"] = json!({
        "transaction": "p", "attempt": 1, "object": "current", "action": "update", "state": "claimed"
    });
    fixture.record(&claimed).await;
    fixture.stray("new", "r1").await;
    let key = fixture
        .estate
        .keys()
        .transaction(&engine_model::environment::identifiers::PlanId::from_stored("p"))
        .unwrap();
    fixture
        .put(key, &json!({
            "format": 1, "write_id": "w", "plan": "p", "plan_digest": "d", "run": "r9", "principal": "ada",
            "attempt": 1, "lease_until": 1, "phase": "executing", "expires": 9_999_999_999_i64
        }))
        .await;
    let refused = fixture.estate.adopt_stray(&a, None, &fixture.by).await;
    assert!(matches!(refused, Err(AdoptionError::Claimed { .. })), "{refused:?}");
    let refused = fixture.dismiss(&a).await;
    assert!(matches!(refused, Err(AdoptionError::Claimed { .. })), "{refused:?}");
    assert!(fixture.decisions().await.is_empty(), "nothing is noted that is not done");
}

#[tokio::test]
async fn a_kept_file_becomes_the_record_where_it_belongs() {
    let fixture = fixture();
    let a = address("test_thing.a");
    let b = address("test_thing.b");
    let kept = body("kept", "r1").to_string();
    let other = fixture.estate.adopt_file(&b, "kept.json", kept.as_bytes(), &fixture.by).await;
    assert!(matches!(other, Err(AdoptionError::OtherFile { .. })), "{other:?}");
    let damaged = fixture.estate.adopt_file(&a, "kept.json", b"{}", &fixture.by).await;
    assert!(matches!(damaged, Err(AdoptionError::OtherFile { .. })), "{damaged:?}");
    fixture.estate.adopt_file(&a, "kept.json", kept.as_bytes(), &fixture.by).await.unwrap();
    assert!(fixture.values().await.unwrap().contains("kept"));
}

#[tokio::test]
async fn an_object_that_another_instance_records_is_neither_offered_nor_adopted() {
    let a = address("test_thing.a");
    let b = address("test_thing.b");
    let candidate = |id: &str| {
        Candidate::found(Some(id.into()), String::new())
            .identified(ObjectId::from_stored(&object(id)))
    };
    let own_provider = object("i-1").provider.to_string();
    // Under another provider, the same ID may belong to another object.
    for (provider, is_same) in
        [(own_provider.as_str(), true), ("provider[\"example.com/other/test\"]", false)]
    {
        let fixture = fixture();
        let mut neighbour = body("i-1", "r1");
        fixture
            .record(&json!({
                "format": 1, "address": "test_thing.a", "kind": "shell", "revision": "",
                "write_id": "w", "written_at": 1, "written_by": { "run": "r0", "principal": "ada" },
                "doubt": { "transaction": "p", "object": "current", "since": 1 },
                "doubt_details": { "transaction": "p", "candidates": [candidate("i-1")] }
            }))
            .await;
        neighbour["address"] = json!("test_thing.b");
        neighbour["object"]["provider"] = json!(provider);
        fixture.put(fixture.estate.keys().instance(&b).unwrap(), &neighbour).await;
        assert_eq!(fixture.estate.read().await.unwrap().candidates(&a).is_empty(), is_same);
        let adopted = fixture.estate.adopt_object(&a, "i-1", &object("i-1"), &fixture.by).await;
        assert_eq!(matches!(adopted, Err(AdoptionError::RecordedElsewhere { .. })), is_same);
        assert_eq!(fixture.values().await.is_none(), is_same);
    }
}
