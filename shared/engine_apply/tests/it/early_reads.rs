//! Objects are read before the walk reaches them, and the plan is the same.

use crate::cloud::{Call, Cloud, Kind, LATENCY, most_at_once};
use crate::harness::{TestEstate, memory};
use engine_model::plan::PlanMode;
use engine_model::plan::clean::{CleanIndex, RefreshScope};
use engine_model::plan::options::{PlanOptions, Variables};
use engine_transaction::estate::EstateReading;
use proptest::prelude::*;
use providers::limits::{CallLimit, CallLimits, RefreshConcurrency};
use std::num::{NonZeroU32, NonZeroUsize};
use std::sync::Arc;
use std::time::Duration;

const TYPES: [&str; 3] = ["aws_s3_thing", "aws_iam_thing", "acme_s3_thing"];

/// A chain of resources, each of which refers to the one before.
fn chain(ty: &str, length: usize) -> String {
    let link = |at: usize| {
        let value =
            at.checked_sub(1).map_or("\"first\"".to_owned(), |on| format!("{ty}.r{on}.name"));
        format!("resource \"{ty}\" \"r{at}\" {{\n name = \"r{at}\"\n value = {value}\n}}\n")
    };
    (0..length).map(link).collect()
}

fn applied(text: &str) -> (Cloud, TestEstate) {
    let cloud = Cloud::default();
    let estate = cloud.estate(CallLimits::default());
    cloud.run(estate.apply(text));
    cloud.take_calls();
    (cloud, estate)
}

fn call<'c>(calls: &'c [Call], name: &str) -> &'c Call {
    calls.iter().find(|call| call.name == name).unwrap()
}

#[test]
fn a_chain_is_read_at_once() {
    let text = chain("aws_s3_thing", 8);
    let (cloud, estate) = applied(&text);
    cloud.run(estate.plan(&text));
    assert_eq!(most_at_once(&cloud.take_calls()), 8);
}

/// Such a refresh may write a file that the next one reads.
#[test]
fn other_providers_refresh_in_dependency_order() {
    let text = chain("archive_s3_thing", 4);
    let (cloud, estate) = applied(&text);
    cloud.run(estate.plan(&text));
    assert_eq!(most_at_once(&cloud.take_calls()), 1);
}

#[test]
fn a_read_waits_for_a_data_source_that_may_prepare_this_machine() {
    let text = r#"
        data "tunnel_lookup" "open" { name = "tunnel" }
        data "aws_lookup" "caller" { name = "caller" }
        locals { through = data.tunnel_lookup.open.name }
        resource "aws_s3_thing" "behind" {
          name  = "behind"
          value = local.through
        }
        resource "aws_s3_thing" "free" {
          name  = "free"
          value = data.aws_lookup.caller.name
        }
    "#;
    let (cloud, estate) = applied(text);
    cloud.run(estate.plan(text));
    let calls = cloud.take_calls();
    assert!(call(&calls, "behind").started >= call(&calls, "tunnel").ended);
    assert!(call(&calls, "free").started < call(&calls, "caller").ended);
}

#[test]
fn after_an_error_the_reads_that_the_walk_will_not_reach_are_withdrawn_and_not_reported() {
    let text = chain("aws_s3_thing", 60);
    let (cloud, estate) = applied(&text);
    cloud.state().denied.extend((0..60).map(|at| format!("r{at}")));
    assert_eq!(cloud.run(estate.errors(&text)), ["Access denied"]);
    assert!(cloud.take_calls().len() <= 20);
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Edit {
    None,
    Value,
    Count(usize),
    Renamed,
    Deleted,
    Forgotten,
}

#[derive(Clone, Debug)]
struct Block {
    ty: &'static str,
    count: usize,
    /// Selects an earlier block, which is left out if it is gone.
    refers_to: Option<usize>,
    uses_lookup: Option<&'static str>,
    edit: Edit,
    /// For each instance: its latency in tenths of a second, and what has happened to it.
    objects: Vec<(u32, u8)>,
}

#[derive(Clone, Copy, Debug)]
enum Request {
    Mode(PlanMode),
    Target(usize),
    Exclude(usize),
    NoRefresh,
    Changed,
}

fn block() -> impl Strategy<Value = Block> {
    let edit = prop_oneof![
        4 => Just(Edit::None),
        2 => Just(Edit::Value),
        1 => (0..5_usize).prop_map(Edit::Count),
        1 => Just(Edit::Renamed),
        1 => Just(Edit::Deleted),
        1 => Just(Edit::Forgotten),
    ];
    let lookup = prop::option::weighted(0.3, prop::sample::select(vec!["aws", "tunnel"]));
    let objects = prop::collection::vec((1..25_u32, 0..40_u8), 4);
    let ty = prop::sample::select(TYPES.to_vec());
    (ty, 1..5_usize, prop::option::of(0..8_usize), lookup, edit, objects).prop_map(
        |(ty, count, refers_to, uses_lookup, edit, objects)| Block {
            ty,
            count,
            refers_to,
            uses_lookup,
            edit,
            objects,
        },
    )
}

fn request() -> impl Strategy<Value = Request> {
    prop_oneof![
        3 => Just(Request::Mode(PlanMode::Normal)),
        1 => Just(Request::Mode(PlanMode::RefreshOnly)),
        1 => Just(Request::Mode(PlanMode::Destroy)),
        2 => (0..8_usize).prop_map(Request::Target),
        1 => (0..8_usize).prop_map(Request::Exclude),
        1 => Just(Request::NoRefresh),
        2 => Just(Request::Changed),
    ]
}

fn text(blocks: &[Block], edited: bool) -> String {
    let edit = |at: usize| if edited { blocks[at].edit } else { Edit::None };
    let name = |at: usize| format!("{}{at}", if edit(at) == Edit::Renamed { "new" } else { "r" });
    let mut text = "data \"aws_lookup\" \"it\" { name = \"a\" }\ndata \"tunnel_lookup\" \"it\" { name = \"t\" }\n".to_owned();
    for (at, Block { ty, count, refers_to, uses_lookup, .. }) in blocks.iter().enumerate() {
        let mut count = *count;
        let mut value = String::new();
        match edit(at) {
            Edit::None => {}
            Edit::Value => value += "edited",
            Edit::Count(other) => count = other,
            Edit::Renamed => {
                text += &format!("moved {{\n from = {ty}.r{at}\n to = {ty}.new{at}\n}}\n")
            }
            Edit::Deleted => continue,
            Edit::Forgotten => {
                text += &format!(
                    "removed {{\n from = {ty}.r{at}\n lifecycle {{ destroy = false }}\n}}\n"
                );
                continue;
            }
        }
        let earlier = refers_to.and_then(|on| on.checked_rem(at));
        if let Some(on) = earlier.filter(|on| !matches!(edit(*on), Edit::Deleted | Edit::Forgotten))
        {
            value += &format!("${{join(\"\", {}.{}[*].value)}}", blocks[on].ty, name(on));
        }
        if let Some(provider) = uses_lookup {
            value += &format!("${{data.{provider}_lookup.it.name}}");
        }
        text += &format!(
            "resource \"{ty}\" \"{}\" {{\n count = {count}\n name = \"{at}-${{count.index}}\"\n value = \"{value}\"\n}}\n",
            name(at)
        );
    }
    text
}

/// The result of a plan, and the names of the objects that it refreshed.
#[derive(Debug, PartialEq)]
struct Observed {
    plan: String,
    diagnostics: Vec<String>,
    failed: bool,
    read: Vec<String>,
}

async fn observe(
    cloud: &Cloud,
    estate: &TestEstate,
    blocks: &[Block],
    request: Request,
) -> Observed {
    let before = text(blocks, false);
    let after = text(blocks, true);
    estate.apply(&before).await;
    let mut state = estate.state();
    // An instance without a version is never skipped.
    for instance in state.instances.values_mut() {
        Arc::make_mut(instance).version = Some(records::Version::new("1"));
    }
    let state = Arc::new(state);
    let plan = async |text: &str, options, scope, index| {
        let files = [("main.tf", text)];
        let not_refreshing = PlanOptions { refresh: false, ..PlanOptions::default() };
        let (configuration, ..) = estate.plan_with(&files, &[], not_refreshing).await;
        let context = estate.context(memory(&files));
        let variables = Variables::default();
        Box::pin(context.plan_observing(
            &configuration,
            variables,
            Arc::new(EstateReading { state: state.clone(), ..EstateReading::default() }),
            options,
            scope,
            index,
        ))
        .await
    };
    let mut options = PlanOptions::default();
    let mut scope = RefreshScope::All;
    let mut index = CleanIndex::default();
    let first_of = |at: usize| {
        let at = at % blocks.len();
        vec![format!("{}.r{at}[0]", blocks[at].ty).parse().unwrap()]
    };
    match request {
        Request::Mode(mode) => options.mode = mode,
        Request::Target(at) => options.targets = first_of(at),
        Request::Exclude(at) => options.excludes = first_of(at),
        Request::NoRefresh => options.refresh = false,
        Request::Changed => {
            index = plan(&before, options.clone(), scope, index).await.observed;
            scope = RefreshScope::Changed { max_age: Duration::from_secs(60) };
        }
    }
    for (at, block) in blocks.iter().enumerate() {
        for (key, (tenths, fate)) in block.objects.iter().enumerate() {
            let mut cloud = cloud.state();
            let name = format!("{at}-{key}");
            cloud.latencies.insert(name.clone(), LATENCY * *tenths);
            match fate {
                0 => cloud.denied.insert(name),
                1..4 => cloud.gone.insert(name),
                4..10 => cloud.drifted.insert(name),
                _ => false,
            };
        }
    }
    cloud.take_calls();
    let observed = plan(&after, options, scope, index).await;
    let mut read: Vec<_> = cloud
        .take_calls()
        .into_iter()
        .filter(|call| call.kind == Kind::Refresh)
        .map(|call| call.name)
        .collect();
    let mut diagnostics: Vec<_> = observed
        .diagnostics
        .iter()
        .map(|diagnostic| {
            format!("{} {} {:?}", diagnostic.summary, diagnostic.detail, diagnostic.address)
        })
        .collect();
    read.sort();
    diagnostics.sort();
    let plan = &observed.plan;
    Observed {
        plan: format!(
            "{:?}",
            (&plan.changes.resources, &plan.drift, &plan.refreshed, &plan.reads, plan.complete)
        ),
        diagnostics,
        failed: observed.diagnostics.has_errors(),
        read,
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 96,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// With a parallelism of 1, the walk makes every read itself.
    #[test]
    fn plans_are_the_same_with_and_without_early_reads_at_any_concurrency(
        blocks in prop::collection::vec(block(), 1..8),
        request in request(),
        parallelism in 2..40_usize,
        adapts in any::<bool>(),
        (concurrency, rate) in (0..3_usize, 0..3_u32),
    ) {
        let observed = |parallelism, limits| {
            let cloud = Cloud::default();
            let mut estate = cloud.estate(limits);
            estate.parallelism = parallelism;
            cloud.run(observe(&cloud, &estate, &blocks, request))
        };
        let limits = vec![
            CallLimit {
                types: vec!["*_s3_*".into()],
                concurrency: NonZeroUsize::new(concurrency),
                ..CallLimit::default()
            },
            CallLimit {
                provider: Some("aws".into()),
                calls_per_second: NonZeroU32::new(rate),
                ..CallLimit::default()
            },
        ];
        let refreshes =
            if adapts { RefreshConcurrency::Adaptive } else { RefreshConcurrency::Fixed };
        let mut without_early_reads = observed(1, CallLimits::default());
        let mut with_early_reads = observed(parallelism, CallLimits { limits, refreshes });
        if without_early_reads.failed {
            // Reads that had started before the error are the only difference.
            with_early_reads.read.retain(|name| without_early_reads.read.contains(name));
            // This request may walk again, so such a read can repeat one of an earlier walk.
            if matches!(request, Request::Changed) {
                with_early_reads.read.dedup();
                without_early_reads.read.dedup();
            }
        }
        prop_assert_eq!(with_early_reads, without_early_reads);
    }
}
