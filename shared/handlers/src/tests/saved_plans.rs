//! Plan, validate and apply on an estate in memory.

use crate::OperationContext;
use crate::apply::{ApplyOutcome, PlanToApply};
use crate::plan::{PlanKind, PlanOutcome};
use crate::tests::usual_requests::{to_apply, to_plan};
use backends::RunError;
use engine_model::environment::Environment;
use engine_model::environment::random::Random;
use engine_model::environment::stop::Stop;
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::HmacKey;
use engine_model::source::{self, Modules};
use engine_model::transaction_config::TransactionConfig;
use engine_model::verdict::{Stage, Verdict};
use engine_transaction::estate::Estate;
use language::files::{FileSystem, Memory};
use language::module::{LoadInputs, Queries};
use providers::builtin::BuiltinProvider;
use records::{CountingStore, MemoryStore, Method, RecordStore};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use test_environment::{Counter, SetClock};
use test_kit::TestProviders;

const CONFIGURATION: &str = "resource \"terraform_data\" \"a\" {\n  input = \"x\"\n}\n";

pub(super) fn builtin_only(random: Arc<dyn Random>) -> TestProviders {
    TestProviders::default().with_instance(BuiltinProvider::new(random, None))
}

pub(super) struct Fixture {
    pub(super) context: OperationContext,
    store: Arc<CountingStore<MemoryStore>>,
    clock: Arc<SetClock>,
    files: Arc<dyn FileSystem>,
    pub(super) key: HmacKey,
}

pub(super) fn fixture(configuration: &str) -> Fixture {
    let store = Arc::new(CountingStore::new(MemoryStore::new()));
    let clock = Arc::new(SetClock::at(1_000_000));
    let random: Arc<dyn Random> = Arc::new(Counter::default());
    let files: Arc<dyn FileSystem> =
        Arc::new([("main.tf", configuration)].into_iter().collect::<Memory>());
    let name = EstateName::new("default").unwrap();
    let estate = Estate::open(store.clone(), "", name, clock.clone(), random.clone()).unwrap();
    let environment = Environment {
        files: files.clone(),
        working_directory: PathBuf::from("/"),
        process_directories: None,
        home_directory: None,
        clock: clock.clone(),
        random: random.clone(),
        providers: Arc::new(builtin_only(random)),
        hooks: Vec::new(),
        parallelism: 10,
        workspace: "default".into(),
    };
    let context = OperationContext {
        estate,
        contract: None,
        environment,
        stop: Stop::new(),
        terms: TransactionConfig::default(),
        locked: BTreeMap::new(),
    };
    Fixture { context, store, clock, files, key: HmacKey::new([7; 32]) }
}

impl Fixture {
    /// The same estate with another configuration.
    fn configured(self, configuration: &str) -> Fixture {
        let files: Arc<dyn FileSystem> =
            Arc::new([("main.tf", configuration)].into_iter().collect::<Memory>());
        let environment = Environment { files: files.clone(), ..self.context.environment };
        Fixture { context: OperationContext { environment, ..self.context }, files, ..self }
    }

    async fn plan(&self) -> PlanOutcome {
        let (source, diagnostics) =
            source::read(&LoadInputs::new(&*self.files), Modules::All, Queries::Ignored);
        assert!(diagnostics.is_empty(), "{diagnostics:?}");
        crate::plan::plan(&self.context, to_plan(source), PlanKind::Ordinary).await.unwrap()
    }

    async fn saved(&self) -> Vec<u8> {
        self.plan().await.saved.encode(&self.key).await.unwrap().bytes.to_vec()
    }

    async fn apply(&self, plan: PlanToApply<'_>, run: &str) -> Result<ApplyOutcome, RunError> {
        crate::apply::apply(&self.context, to_apply(plan, run), None, None).await
    }

    pub(super) async fn apply_saved(
        &self,
        bytes: &[u8],
        run: &str,
    ) -> Result<ApplyOutcome, RunError> {
        self.apply(PlanToApply::Saved { bytes, verifier: &self.key }, run).await
    }

    async fn keys(&self, prefix: &str) -> usize {
        self.store.list(prefix).await.unwrap().len()
    }
}

fn rejecting(verdicts: &[Verdict]) -> Vec<Stage> {
    verdicts.iter().filter(|verdict| verdict.is_reject()).map(|verdict| verdict.stage).collect()
}

#[tokio::test]
async fn a_saved_plan_is_validated_and_applied_once() {
    let fixture = fixture(CONFIGURATION);
    let bytes = fixture.saved().await;
    let validated = crate::validate::validate(
        &fixture.context,
        &bytes,
        &fixture.key,
        engine_model::plan::options::Variables::new(),
        &[],
    )
    .await
    .unwrap();
    assert!(validated.passes, "{:?}", validated.verdicts);
    assert_eq!(fixture.keys("default/r/").await, 0, "validating wrote");

    let applied = fixture.apply_saved(&bytes, "first").await.unwrap();
    assert_eq!(applied.applied.unwrap().summary.add, 1);
    assert_eq!(fixture.keys("default/r/i/").await, 1);
    assert!(fixture.plan().await.plan().changes.is_empty());

    let again = fixture.apply_saved(&bytes, "second").await.unwrap();
    assert!(again.applied.is_none());
    assert_eq!(rejecting(&again.verdicts), [Stage::Authenticity]);
}

#[tokio::test]
async fn nothing_is_written_for_a_plan_that_is_not_ours() {
    let fixture = fixture(CONFIGURATION);
    let foreign = HmacKey::new([8; 32]);
    let bytes = fixture.plan().await.saved.encode(&foreign).await.unwrap().bytes;
    let before = fixture.store.list("").await.unwrap();
    let refused = fixture.apply_saved(&bytes, "run").await.unwrap();
    assert!(refused.applied.is_none());
    assert_eq!(rejecting(&refused.verdicts), [Stage::Authenticity]);
    assert_eq!(fixture.store.list("").await.unwrap(), before);
}

#[tokio::test]
async fn a_plan_expires() {
    let fixture = fixture(CONFIGURATION);
    let bytes = fixture.saved().await;
    fixture.clock.advance(engine_model::saved_plan::DEFAULT_EXPIRY);
    let refused = fixture.apply_saved(&bytes, "run").await.unwrap();
    assert_eq!(rejecting(&refused.verdicts), [Stage::Authenticity]);
}

#[tokio::test]
async fn of_two_plans_of_one_instance_the_later_is_stale() {
    let fixture = fixture(CONFIGURATION);
    let first = fixture.saved().await;
    let second = fixture.saved().await;
    fixture.apply_saved(&first, "one").await.unwrap();
    let refused = fixture.apply_saved(&second, "two").await.unwrap();
    assert!(refused.applied.is_none());
    assert!(rejecting(&refused.verdicts).contains(&Stage::Records));
    let header = fixture.context.estate.read_header().await.unwrap().unwrap();
    assert!(header.under_way.is_empty(), "a rejected transaction is still under way");
}

#[tokio::test]
async fn a_plan_in_memory_is_applied_without_having_been_written_down() {
    let fixture = fixture(CONFIGURATION);
    let plan = Box::new(fixture.plan().await.saved);
    let outcome =
        fixture.apply(PlanToApply::InMemory { plan, paused: false }, "run").await.unwrap();
    assert_eq!(outcome.applied.unwrap().ending, engine_model::applied::Ending::Done);
    assert_eq!(fixture.keys("default/j/").await, 1);
}

#[tokio::test]
async fn an_apply_costs_few_writes_for_each_change_and_no_reads_for_what_stays() {
    const COUNT: u64 = 60;
    let configuration = |last: &str| {
        format!(
            "resource \"terraform_data\" \"many\" {{\n  count = {COUNT}\n  input = count.index < {} ? \"first\" : \
             {last:?}\n}}\noutput \"all\" {{\n  value = terraform_data.many[*].output\n}}\n",
            COUNT - 1
        )
    };
    let fixture = fixture(&configuration("first"));
    let bytes = fixture.saved().await;
    fixture.store.reset();
    fixture.apply_saved(&bytes, "create").await.unwrap();
    let counts = fixture.store.reset();
    assert!(counts.writes() <= 3 * COUNT + 1 + 10, "{counts}");

    let fixture = fixture.configured(&configuration("second"));
    let bytes = fixture.saved().await;
    fixture.store.reset();
    let applied = fixture.apply_saved(&bytes, "update").await.unwrap();
    assert_eq!(applied.applied.unwrap().summary.change, 1);
    let counts = fixture.store.reset();
    assert!(counts.writes() <= 3 + 1 + 10, "{counts}");
    // Two bulk reads (to verify, and for the history) and one list (of old transactions to clean
    // up). Only the estate, the transaction and the changed instance are read individually.
    assert_eq!(counts.of(Method::GetAll), 2, "{counts}");
    assert_eq!(counts.of(Method::List), 1, "{counts}");
    assert!(counts.of(Method::Get) <= 11, "{counts}");
}

#[tokio::test]
async fn state_elsewhere_is_refused_before_anything_is_written() {
    let fixture = fixture("terraform {\n  backend \"s3\" {}\n}\n");
    let (source, _) =
        source::read(&LoadInputs::new(&*fixture.files), Modules::All, Queries::Ignored);
    let refused = crate::plan::plan(&fixture.context, to_plan(source), PlanKind::Ordinary).await;
    assert!(matches!(refused, Err(RunError::ExistingState(_))));
    assert_eq!(fixture.keys("").await, 0);
}
