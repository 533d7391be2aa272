//! An apply that pauses has the same result as one that runs through.

mod cloud;
mod limits;
mod parents;
mod property;
mod reads;
mod refresh_window;
mod updates;
mod validation_reads;

use crate::OperationContext;
use crate::apply::{ApplyOutcome, ApplyRequest, CallTiming, PlanToApply, apply};
use crate::plan::{PlanKind, PlanRequest};
use crate::refresh::{IndexAccess, RefreshSettings};
use crate::tests::usual_requests::{to_apply, to_plan};
use cloud::{Cloud, World};
use engine_model::environment::Environment;
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use engine_model::environment::stop::{Deadline, Stop};
use engine_model::plan::clean::RefreshScope;
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::HmacKey;
use engine_model::source::{self, Modules};
use engine_model::transaction_config::TransactionConfig;
use engine_transaction::estate::Estate;
use language::files::Memory;
use language::module::{LoadInputs, Queries};
use records::{MemoryStore, RecordStore};
use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;
use test_environment::{Counter, SetClock};

/// The length of an invocation, and a call duration that exceeds its first third. New work starts
/// only in that third.
const INVOCATION: i64 = 900;
const PAST_THE_FIRST_THIRD: i64 = 310;

struct Fixture {
    context: OperationContext,
    store: Arc<MemoryStore>,
    cloud: Cloud,
    key: HmacKey,
    /// The estimate of every call, in seconds.
    estimate: u64,
    handover: Duration,
}

impl Fixture {
    fn new(parallelism: usize) -> Fixture {
        let store = Arc::new(MemoryStore::new());
        let clock = Arc::new(SetClock::at(1_000_000));
        let random: Arc<dyn Random> = Arc::new(Counter::default());
        let name = EstateName::new("default").unwrap();
        let cloud = Cloud { world: Arc::default(), clock: clock.clone() };
        let context = OperationContext {
            estate: Estate::open(store.clone(), "", name, clock.clone(), random.clone()).unwrap(),
            contract: None,
            environment: Environment {
                files: Arc::new(Memory::default()),
                working_directory: "/".into(),
                process_directories: None,
                home_directory: None,
                clock,
                random,
                providers: Arc::new(cloud.providers()),
                hooks: Vec::new(),
                parallelism,
                workspace: "default".into(),
            },
            stop: Stop::new(),
            terms: TransactionConfig::default(),
            locked: BTreeMap::new(),
        };
        let key = HmacKey::new([7; 32]);
        Fixture { context, store, cloud, key, estimate: 1, handover: Duration::ZERO }
    }

    fn world(&self) -> MutexGuard<'_, World> {
        self.cloud.world.lock().unwrap()
    }

    async fn plan(&mut self, configuration: &str) -> Vec<u8> {
        let files = Arc::new([("main.tf", configuration)].into_iter().collect::<Memory>());
        let (source, diagnostics) =
            source::read(&LoadInputs::new(&*files), Modules::All, Queries::Ignored);
        assert!(diagnostics.is_empty(), "{diagnostics:?}\n{configuration}");
        self.context.environment.files = files;
        let refresh = RefreshSettings { scope: RefreshScope::All, access: IndexAccess::ReadWrite };
        let request = PlanRequest { refresh, ..to_plan(source) };
        let planned = crate::plan::plan(&self.context, request, PlanKind::Ordinary).await.unwrap();
        assert!(!planned.diagnostics.has_errors(), "{:?}\n{configuration}", planned.diagnostics);
        planned.saved.encode(&self.key).await.unwrap().bytes.to_vec()
    }

    /// Runs one invocation with an empty disk. Its first provider call takes `first_call` seconds.
    async fn invoke(&self, plan: &[u8], first_call: i64) -> ApplyOutcome {
        self.world().disk.clear();
        self.world().next_call = first_call;
        let started = self.cloud.clock.now();
        let end = started + jiff::SignedDuration::from_secs(INVOCATION);
        let plan = PlanToApply::Saved { bytes: plan, verifier: &self.key };
        let estimate = Duration::from_secs(self.estimate);
        let settings =
            ["cloud_thing", "local_file"].map(|ty| (ty.to_owned(), estimate)).into_iter().collect();
        let timing = Some(CallTiming { started, settings, handover: self.handover });
        let request =
            ApplyRequest { deadline: Some(Deadline::at(end)), timing, ..to_apply(plan, "run") };
        Box::pin(apply(&self.context, request, None, None)).await.unwrap()
    }

    async fn apply(&mut self, configuration: &str) {
        let plan = self.plan(configuration).await;
        let outcome = self.invoke(&plan, 1).await;
        assert!(!outcome.is_to_be_continued() && errors(&outcome).is_empty(), "{outcome:?}");
    }
}

fn errors(outcome: &ApplyOutcome) -> String {
    let errors = outcome.diagnostics.iter().filter(|diagnostic| diagnostic.is_error());
    let rejects = outcome
        .verdicts
        .iter()
        .filter(|verdict| verdict.is_reject())
        .map(|verdict| verdict.message.clone());
    errors.map(|error| format!("{}: {}", error.summary, error.detail)).chain(rejects).collect()
}

/// A configuration of `count` resources, each of which depends on the previous one.
fn chain(count: usize, arguments: &str) -> String {
    let thing = |n: usize| {
        let after = n
            .checked_sub(1)
            .map(|previous| format!("parent = cloud_thing.t{previous}.id"))
            .unwrap_or_default();
        format!("resource \"cloud_thing\" \"t{n}\" {{\nname = \"t{n}\"\n{after}\n{arguments}\n}}\n")
    };
    (0..count).map(thing).collect()
}

fn sharing_a_password(count: usize) -> String {
    "ephemeral \"cloud_password\" \"p\" { name = \"p\" }\n".to_owned()
        + &chain(count, "password = ephemeral.cloud_password.p.id")
}

#[tokio::test]
async fn nothing_is_written_for_a_plan_that_does_not_fit() {
    let long_runner = Duration::from_secs(60);
    for (configuration, estimate, handover, named) in [
        (chain(1, ""), 1000, Duration::ZERO, "cloud_thing.t0 may take 16m40s"),
        (sharing_a_password(4), 300, Duration::ZERO, "ephemeral.cloud_password.p"),
        (chain(4, ""), 300, long_runner, "as a whole may take 20m;"),
    ] {
        let mut fixture = Fixture { estimate, handover, ..Fixture::new(10) };
        let plan = fixture.plan(&configuration).await;
        let before = fixture.store.list("").await.unwrap();
        let outcome = fixture.invoke(&plan, 1).await;
        assert!(outcome.long_calls[0].to_string().contains(named), "{}", outcome.long_calls[0]);
        assert_eq!(fixture.store.list("").await.unwrap(), before);
        assert_eq!(0, fixture.world().calls);
    }
}

#[tokio::test]
async fn without_a_long_runner_many_short_calls_pause() {
    let mut fixture = Fixture { estimate: 300, ..Fixture::new(10) };
    let plan = fixture.plan(&chain(4, "")).await;
    let paused = fixture.invoke(&plan, PAST_THE_FIRST_THIRD).await;
    assert!(paused.is_to_be_continued() && paused.long_calls.is_empty());
    assert_eq!(errors(&fixture.invoke(&plan, 1).await), "");
    assert_eq!(fixture.world().things.len(), 4);
}

#[tokio::test]
async fn a_hand_over_waits_for_the_group_that_has_started() {
    let mut fixture = Fixture::new(10);
    let last =
        "resource \"cloud_thing\" \"last\" {\nname = \"last\"\nparent = cloud_thing.t2.id\n}";
    let plan = fixture.plan(&(sharing_a_password(3) + last)).await;
    let stop = fixture.context.stop.clone();
    fixture.world().meanwhile = Some(Box::new(move || stop.hand_over()));
    assert!(fixture.invoke(&plan, 1).await.is_to_be_continued());
    assert_eq!(fixture.world().things.len(), 3);
}

#[tokio::test]
async fn users_of_an_ephemeral_value_that_were_separated_fail_and_are_named() {
    let mut fixture = Fixture::new(10);
    let plan = fixture.plan(&sharing_a_password(2)).await;
    assert!(fixture.invoke(&plan, INVOCATION - 30).await.is_to_be_continued());
    fixture.context.stop = Stop::new();
    let errors = errors(&fixture.invoke(&plan, 1).await);
    let (received, refused) = errors.split_once("were not made").unwrap();
    assert!(received.contains("cloud_thing.t0") && refused.contains("cloud_thing.t1"), "{errors}");
    assert_eq!(fixture.world().things.len(), 1);
}

#[tokio::test]
async fn a_file_that_is_gone_after_an_overrun_stops_what_may_read_it() {
    let mut fixture = Fixture::new(10);
    let file = "resource \"local_file\" \"f\" { name = \"f\" }\n";
    let plan = fixture.plan(&(chain(1, "depends_on = [local_file.f]") + file)).await;
    assert!(fixture.invoke(&plan, INVOCATION - 30).await.is_to_be_continued());
    fixture.context.stop = Stop::new();
    let errors = errors(&fixture.invoke(&plan, 1).await);
    assert!(errors.contains("the file of local_file.f"), "{errors}");
    assert!(fixture.world().things.is_empty());
}

#[tokio::test]
async fn a_run_that_has_committed_reports_the_same_result_again() {
    for (arguments, succeeds) in [("", true), ("file = \"missing\"", false)] {
        let mut fixture = Fixture::new(10);
        let plan = fixture.plan(&chain(2, arguments)).await;
        let first = fixture.invoke(&plan, 1).await;
        let calls = fixture.world().calls;
        // The plan has expired by now.
        fixture.cloud.clock.advance(engine_model::saved_plan::DEFAULT_EXPIRY);
        let again = fixture.invoke(&plan, 1).await;
        assert_eq!(errors(&again).is_empty(), succeeds, "{}", errors(&again));
        assert_eq!(errors(&again).contains("cloud_thing.t0"), !succeeds);
        assert_eq!(again.applied.unwrap().summary, first.applied.unwrap().summary);
        assert_eq!(again.progress.members.len(), 2);
        assert_eq!(fixture.world().calls, calls);
    }
}

#[tokio::test]
async fn a_provider_counts_as_a_user_only_of_a_value_that_a_resource_gets_too() {
    let login = "ephemeral \"cloud_password\" \"p\" { name = \"p\" }\nprovider \"cloud\" {\nalias = \"b\"\ntoken = ephemeral.cloud_password.p.id\n}\n";
    let server = "resource \"cloud_thing\" \"server\" {\nname = \"server\"\npassword = ephemeral.cloud_password.p.id\n}\n";
    for (server, pauses) in [("", true), (server, false)] {
        let mut fixture = Fixture::new(1);
        let plan = fixture.plan(&(chain(2, "provider = cloud.b") + login + server)).await;
        assert_eq!(fixture.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued(), pauses);
    }
}

#[tokio::test]
async fn a_failure_before_a_call_does_not_hold_back_a_file_for_ever() {
    let mut fixture = Fixture { estimate: 300, ..Fixture::new(10) };
    let failing = "lifecycle {\nprecondition {\ncondition = uuid() == path.module\nerror_message = \"No.\"\n}\n}";
    let file = "resource \"local_file\" \"f\" { name = \"f\" }\noutput \"f\" { value = local_file.f.id }\n";
    let plan = fixture.plan(&(chain(4, failing) + file)).await;
    assert!(fixture.invoke(&plan, 1).await.is_to_be_continued());
    assert!(!fixture.invoke(&plan, 1).await.is_to_be_continued());
    assert_eq!(fixture.world().disk.len(), 1);
}

#[tokio::test]
async fn a_generated_value_in_for_each_survives_a_pause() {
    let mut fixture = Fixture::new(1);
    let things = "resource \"cloud_thing\" \"t\" {\nfor_each = zipmap([\"a\", \"b\"], [for s in [timestamp()] : [s, s]][0])\nname = each.key\nstamp = each.value\n}";
    let plan = fixture.plan(things).await;
    assert!(fixture.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    assert_eq!(errors(&fixture.invoke(&plan, 1).await), "");
    let things = &fixture.world().things;
    assert_eq!(things["a/"]["stamp"], things["b/"]["stamp"]);
}
