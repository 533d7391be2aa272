//! The number of S3 requests that plan and apply make, counted at the server.

use crate::OperationContext;
use crate::apply::PlanToApply;
use crate::plan::{PlanKind, PlanOutcome};
use crate::state_edits::edit::Editor;
use crate::state_edits::push::push;
use crate::tests::saved_plans::builtin_only;
use crate::tests::usual_requests::{to_apply, to_plan};
use async_trait::async_trait;
use aws_config::{BehaviorVersion, Region, SdkConfig};
use aws_credential_types::Credentials;
use aws_credential_types::provider::SharedCredentialsProvider;
use backends::StoreEnvironment;
use backends::stores::{StoreDirectories, Stores};
use engine_model::applied::Ending;
use engine_model::environment::Environment;
use engine_model::environment::identifiers::Principal;
use engine_model::environment::random::Random;
use engine_model::environment::stop::Stop;
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::HmacKey;
use engine_model::source::{self, Modules};
use engine_model::state_file;
use engine_model::transaction_config::TransactionConfig;
use engine_transaction::editing::relocate;
use engine_transaction::estate::{Estate, PushRules};
use language::files::{FileSystem, Memory};
use language::module::{LoadInputs, Queries};
use project_settings::Project;
use records::Opening;
use records::kubernetes::{ClusterAccess, ManagedCluster};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use test_environment::{Counter, SetClock};
use test_servers::{BucketServer, Received};

/// Enough instances for a listing to take more than one page.
const INSTANCES: usize = 1100;
const OUTPUTS: usize = 2;
/// How many instances the configurations differ in.
const CHANGED: usize = 3;

pub(crate) struct TestEnvironment;

#[async_trait]
impl StoreEnvironment for TestEnvironment {
    async fn aws(&self, _: Option<&str>) -> SdkConfig {
        let credentials = Credentials::new("AKIAIOSFODNN7EXAMPLE", "secret", None, None, "test");
        SdkConfig::builder()
            .behavior_version(BehaviorVersion::latest())
            .region(Region::new("us-east-1"))
            .credentials_provider(SharedCredentialsProvider::new(credentials))
            .build()
    }

    fn cluster(&self, _: Option<&str>) -> ClusterAccess {
        ClusterAccess::InCluster { server: None }
    }

    fn provider_token(&self, _: &ManagedCluster) -> Option<String> {
        None
    }
}

/// Opens an estate as a new process would, with the stores that `toml` configures.
pub(crate) async fn open_context(
    toml: &str,
    root: &Path,
    files: Arc<dyn FileSystem>,
) -> OperationContext {
    let project = Project::parse(toml, [], None).unwrap();
    let name = EstateName::new("production").unwrap();
    let directories = StoreDirectories { root, beside: root };
    let stores = Stores::open(&project, &name, directories, Opening::Create, &TestEnvironment)
        .await
        .unwrap();
    let clock = Arc::new(SetClock::at(1_000_000));
    // Give each simulated process its own range of random IDs.
    static PROCESSES: AtomicU64 = AtomicU64::new(1);
    let process = PROCESSES.fetch_add(1, Ordering::SeqCst);
    let random: Arc<dyn Random> = Arc::new(Counter::from(process << 32));
    let estate = Estate::open(stores.records, "", name, clock.clone(), random.clone()).unwrap();
    let estate = estate.with_object_writer(stores.object_writer);
    let environment = Environment {
        files,
        working_directory: PathBuf::from("/"),
        process_directories: None,
        home_directory: None,
        clock,
        random: random.clone(),
        providers: Arc::new(builtin_only(random)),
        hooks: Vec::new(),
        parallelism: 10,
        workspace: "default".into(),
    };
    OperationContext {
        estate: estate.with_artifacts(stores.artifacts).with_journals(stores.journals),
        contract: stores.contract,
        environment,
        stop: Stop::new(),
        // A long lease keeps renewals out of the counts, even on a slow machine.
        terms: TransactionConfig { lease: 3600, ..TransactionConfig::default() },
        locked: BTreeMap::new(),
    }
}

pub(crate) fn files(configuration: &str) -> Arc<dyn FileSystem> {
    Arc::new([("main.tf", configuration)].into_iter().collect::<Memory>())
}

pub(crate) async fn plan(context: &OperationContext) -> PlanOutcome {
    let (source, diagnostics) =
        source::read(&LoadInputs::new(&*context.environment.files), Modules::All, Queries::Ignored);
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
    let outcome = crate::plan::plan(context, to_plan(source), PlanKind::Ordinary).await.unwrap();
    assert!(!outcome.diagnostics.has_errors(), "{:?}", outcome.diagnostics);
    outcome
}

/// The settings of a store in the server's bucket.
fn store_in(server: &BucketServer) -> String {
    format!(
        "[store.s3]\nbucket = \"records\"\nbucket_owner = \"{}\"\nendpoint = \"{}\"\npath_style = true\n",
        BucketServer::OWNER,
        server.endpoint()
    )
}

/// Opens an estate in the server's bucket, as a new process would.
async fn estate(server: &BucketServer, generation: &str) -> OperationContext {
    let toml = store_in(server);
    let configuration = format!(
        r#"
resource "terraform_data" "many" {{
  count = {INSTANCES}
  input = count.index < {CHANGED} ? "{generation}" : "same"
}}
output "changing" {{
  value = terraform_data.many[0].output
}}
output "staying" {{
  value = length(terraform_data.many)
}}
"#
    );
    open_context(&toml, Path::new("/"), files(&configuration)).await
}

/// Plans, saves the plan, and applies it as a separate process would.
async fn apply(server: &BucketServer, generation: &str) -> Costs {
    let key = HmacKey::new([7; 32]);
    let bytes = plan(&estate(server, generation).await).await.saved.encode(&key).await.unwrap();
    let context = estate(server, generation).await;
    server.take_received();
    let plan = PlanToApply::Saved { bytes: &bytes.bytes, verifier: &key };
    let outcome =
        crate::apply::apply(&context, to_apply(plan, generation), None, None).await.unwrap();
    let applied = outcome.applied.unwrap_or_else(|| panic!("{:?}", outcome.verdicts));
    assert_eq!(applied.ending, Ending::Done, "{:?}", outcome.diagnostics);
    Costs::from_server(server)
}

/// Requests by kind. Probes, which check that a non-AWS server honours conditional writes, are not
/// counted.
#[derive(Debug, Default)]
struct Costs {
    lists: usize,
    /// Keys of objects that were read, below `records/production/` or `artifacts/production/`.
    reads: Vec<String>,
    /// Keys of objects that were written or deleted, in the same form.
    writes: Vec<String>,
    contract: BTreeSet<&'static str>,
}

impl Costs {
    fn from_server(server: &BucketServer) -> Costs {
        let mut costs = Costs::default();
        let is_probe = |received: &Received| received.key.contains("~probe/");
        for received in server.take_received().into_iter().filter(|request| !is_probe(request)) {
            let owner = received.headers.get("x-amz-expected-bucket-owner").map(String::as_str);
            assert_eq!(owner, Some(BucketServer::OWNER), "{received:?}");
            let key = received.key.replacen("/production", "", 1);
            match received.setting() {
                Some(setting) => {
                    assert!(costs.contract.insert(setting), "{setting} was read twice")
                }
                None if received.is_list() => costs.lists += 1,
                None if received.is_read() => costs.reads.push(key),
                None if received.is_write() => costs.writes.push(key),
                None => panic!("{received:?}"),
            }
        }
        costs.reads.sort();
        costs
    }

    fn instance_keys(keys: &[String]) -> Vec<&String> {
        keys.iter().filter(|key| key.starts_with("records/r/i/")).collect()
    }
}

/// The number of pages in a listing of the instances and outputs.
const PAGES: usize = (INSTANCES + OUTPUTS).div_ceil(1000);
const UNCHANGED: [&str; 3] = ["records/estate", "records/estate", "records/snapshot"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_are_as_few_as_is_promised() {
    let server = BucketServer::start();

    // The first plan creates the estate, lists it, and checks the store's contract.
    let planned = plan(&estate(&server, "one").await).await;
    assert_eq!(planned.plan().changes.resources.len(), INSTANCES);
    let contact = Costs::from_server(&server);
    assert_eq!(contact.contract.len(), 5, "{contact:?}");
    assert_eq!(contact.writes, ["records/estate"], "{contact:?}");
    assert!(contact.lists <= 2 && contact.reads.len() <= 5, "{contact:?}");

    let made = apply(&server, "one").await;
    let limit = INSTANCES + 2 * INSTANCES + OUTPUTS + 10;
    assert!(made.writes.len() <= limit, "{} of {limit}", made.writes.len());

    // Planning an unchanged estate reads no instance record, and does not check the contract.
    let unchanged = plan(&estate(&server, "one").await).await;
    assert!(unchanged.plan().changes.is_empty());
    let cost = Costs::from_server(&server);
    assert_eq!(cost.lists, PAGES, "{cost:?}");
    assert_eq!(&cost.reads[..], &UNCHANGED.map(String::from)[..], "{cost:?}");
    assert!(cost.writes.is_empty() && cost.contract.is_empty(), "{cost:?}");

    // An apply writes each changed record three times: to claim it, and before and after its
    // provider call.
    let cost = apply(&server, "two").await;
    let limit = CHANGED + 2 * CHANGED + 1 + 10;
    assert!(cost.writes.len() <= limit, "{} of {limit}: {cost:?}", cost.writes.len());
    let changed: BTreeSet<&String> = Costs::instance_keys(&cost.writes).into_iter().collect();
    assert_eq!(changed.len(), CHANGED, "{cost:?}");
    assert!(Costs::instance_keys(&cost.reads).iter().all(|key| changed.contains(key)), "{cost:?}");
    assert_eq!(cost.contract.len(), 5, "{cost:?}");

    // The next plan reads only the records that the apply changed.
    let planned = plan(&estate(&server, "two").await).await;
    assert!(planned.plan().changes.is_empty());
    let cost = Costs::from_server(&server);
    assert_eq!(cost.lists, PAGES, "{cost:?}");
    let instance_reads = Costs::instance_keys(&cost.reads);
    assert_eq!(instance_reads.len(), CHANGED, "{cost:?}");
    // The output that changed is a record too.
    assert_eq!(cost.reads.len(), UNCHANGED.len() + CHANGED + 1, "{cost:?}");
    assert!(cost.writes.is_empty(), "{cost:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_reads_no_record_that_it_has_seen() {
    let server = BucketServer::start();
    let toml = store_in(&server);
    let configuration = files("resource \"terraform_data\" \"a\" { count = 20 }");
    let context = open_context(&toml, Path::new("/"), configuration.clone()).await;
    let plan = PlanToApply::InMemory { plan: Box::new(plan(&context).await.saved), paused: false };
    server.take_received();
    crate::apply::apply(&context, to_apply(plan, "first"), None, None).await.unwrap();
    let cost = Costs::from_server(&server);
    assert_eq!(Costs::instance_keys(&cost.reads), [""; 0]);

    let context = open_context(&toml, Path::new("/"), configuration).await;
    let principal = Principal::from_stored("ada");
    let editor =
        Editor { estate: &context.estate, contract: None, terms: context.terms, principal };
    let [from, to] = ["terraform_data.a", "terraform_data.b"].map(|at| at.parse().unwrap());
    let moved = editor.edit(|reading| relocate(reading, &from, &to)).await.unwrap();
    assert!(moved.errors.is_empty());
    let cost = Costs::from_server(&server);
    assert_eq!(Costs::instance_keys(&cost.writes).len(), 4 * 20);
    assert_eq!(Costs::instance_keys(&cost.reads), [""; 0]);
    // The claims of the first apply do not each cost a read of its transaction.
    assert!(cost.reads.len() < 15, "{cost:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_apply_after_a_push_writes_only_the_records_that_change() {
    let open = async |server: &BucketServer, first: &str| {
        let configuration = format!(
            r#"resource "terraform_data" "a" {{
  count = 20
  input = count.index == 0 ? "{first}" : "same"
}}"#
        );
        open_context(&store_in(server), Path::new("/"), files(&configuration)).await
    };
    let apply = async |context: &OperationContext| {
        let plan = Box::new(plan(context).await.saved);
        let request = to_apply(PlanToApply::InMemory { plan, paused: false }, "run");
        crate::apply::apply(context, request, None, None).await.unwrap();
    };
    let earlier_server = BucketServer::start();
    let earlier = open(&earlier_server, "one").await;
    apply(&earlier).await;
    let file = state_file::write(&earlier.estate.read().await.unwrap().state, "1.15.5").unwrap();

    let server = BucketServer::start();
    let context = open(&server, "two").await;
    let principal = Principal::from_stored("ada");
    let editor =
        Editor { estate: &context.estate, contract: None, terms: context.terms, principal };
    push(&editor, "terraform.tfstate", &file, PushRules::Forced).await.unwrap();
    server.take_received();
    apply(&context).await;
    let cost = Costs::from_server(&server);
    let written: BTreeSet<&String> = Costs::instance_keys(&cost.writes).into_iter().collect();
    assert_eq!(written.len(), 1, "{written:?}");
}
