//! How many calls providers get: the adaptive concurrency of refreshes, and the user's limits.

use crate::cloud::{Call, Cloud, Kind, LATENCY, many, most_at_once};
use crate::harness::memory;
use engine_apply::applying::ApplyOptions;
use engine_model::plan::PlanMode;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_transaction::transaction::Progress;
use providers::limits::{CallLimit, CallLimits, RefreshConcurrency};
use std::num::{NonZeroU32, NonZeroUsize};
use std::sync::Arc;
use std::time::Duration;

const BUCKET: &str = "aws_s3_thing";
const ROLE: &str = "aws_iam_thing";

fn with(refreshes: RefreshConcurrency) -> CallLimits {
    CallLimits { refreshes, limits: Vec::new() }
}

/// The calls of an apply, and those of a plan after `then`.
fn calls(
    limits: CallLimits,
    text: &str,
    then: impl FnOnce(&Cloud),
) -> (Vec<Call>, Vec<Call>, Cloud) {
    let cloud = Cloud::default();
    let estate = cloud.estate(limits);
    cloud.run(estate.apply(text));
    let applied = cloud.take_calls();
    then(&cloud);
    assert!(cloud.run(estate.plan(text)).changes.is_empty());
    (applied, cloud.take_calls(), cloud)
}

fn calls_for_type<'c>(calls: &'c [Call], ty: &'c str) -> impl Iterator<Item = &'c Call> {
    calls.iter().filter(move |call| &*call.ty == ty)
}

#[test]
fn refreshes_of_a_quick_cloud_grow_to_a_bound_and_changes_do_not() {
    let text = many(BUCKET, 200) + &many(ROLE, 200);
    let (applied, planned, _) = calls(with(RefreshConcurrency::Adaptive), &text, |_| ());
    assert_eq!(most_at_once(&applied), 10);
    assert_eq!(planned.len(), 400);
    assert_eq!(most_at_once(&planned), 64);
    assert_eq!(most_at_once(calls_for_type(&planned, BUCKET)), 32);
}

#[test]
fn the_parallelism_bounds_a_chosen_value_a_drift_check_and_other_providers() {
    for (refreshes, ty) in [
        (RefreshConcurrency::Fixed, BUCKET),
        (RefreshConcurrency::OnlyFewer, BUCKET),
        (RefreshConcurrency::Adaptive, "acme_s3_thing"),
    ] {
        let (_, planned, _) = calls(with(refreshes), &many(ty, 60), |_| ());
        assert_eq!(most_at_once(&planned), 10, "{refreshes:?} {ty}");
    }
}

#[test]
fn a_service_that_throttles_gets_fewer_requests_than_at_a_fixed_parallelism() {
    let throttled = |refreshes| {
        let (.., cloud) = calls(with(refreshes), &many(BUCKET, 300), |cloud| {
            let mut cloud = cloud.state();
            cloud.rate = Some(5);
            cloud.latencies.extend((0..300).map(|at| (format!("{BUCKET}-{at}"), 5 * LATENCY)));
        });
        cloud.state().throttled
    };
    let fixed = throttled(RefreshConcurrency::Fixed);
    let adaptive = throttled(RefreshConcurrency::Adaptive);
    assert!(2 * adaptive < fixed, "{adaptive} of {fixed}");
}

#[test]
fn a_service_that_throttles_ends_the_window_of_an_earlier_plan() {
    let cloud = Cloud::default();
    let estate = cloud.estate(with(RefreshConcurrency::Adaptive));
    let files = [("main.tf", &*many(BUCKET, 100))];
    let (configuration, ..) = cloud.run(estate.plan_in(&files, &[], PlanMode::Normal));
    cloud.run(estate.apply(files[0].1));
    let context = estate.context(memory(&files));
    let reached = || {
        let state = Arc::new(estate.state());
        cloud.run(context.plan(&configuration, Variables::new(), state, PlanOptions::default()));
        context.refresh_window().size()
    };
    assert_eq!(reached(), 60);
    cloud.state().rate = Some(5);
    assert_eq!(reached(), 0);
}

#[test]
fn reads_that_are_slow_at_any_concurrency_return_to_the_parallelism() {
    let (_, planned, _) = calls(with(RefreshConcurrency::Adaptive), &many(BUCKET, 200), |cloud| {
        let slow = (1..200).step_by(2).map(|at| (format!("{BUCKET}-{at}"), 20 * LATENCY));
        cloud.state().latencies.extend(slow);
    });
    assert_eq!(most_at_once(&planned[150..]), 10);
}

#[test]
fn a_limit_on_concurrency_holds_for_reads_and_changes_of_its_types_only() {
    let limit = CallLimit {
        types: vec!["aws_iam_*".into(), "*_lookup".into()],
        concurrency: NonZeroUsize::new(2),
        ..CallLimit::default()
    };
    let limits = CallLimits { limits: vec![limit], ..with(RefreshConcurrency::Adaptive) };
    let lookups = many("aws_lookup", 6).replace("resource", "data");
    let (applied, planned, _) =
        calls(limits, &(many(BUCKET, 20) + &many(ROLE, 20) + &lookups), |_| ());
    for calls in [applied, planned] {
        assert_eq!(most_at_once(calls.iter().filter(|call| &*call.ty != BUCKET)), 2);
        assert!(most_at_once(calls_for_type(&calls, BUCKET)) >= 8);
    }
}

#[test]
fn a_limit_on_the_rate_spaces_every_call_of_its_provider() {
    let limit = CallLimit {
        provider: Some("hashicorp/acme".into()),
        calls_per_second: NonZeroU32::new(4),
        ..CallLimit::default()
    };
    let cloud = Cloud::default();
    // Slow calls use up the parallelism, and then end together.
    cloud.state().latencies.extend((0..20).map(|at| (format!("{BUCKET}-{at}"), 20 * LATENCY)));
    let mut estate = cloud.estate(CallLimits { limits: vec![limit], ..CallLimits::default() });
    let text = many(BUCKET, 20) + &many("acme_s3_thing", 6) + &many("acme_iam_thing", 6);
    for (parallelism, mode, kind) in [
        (10, PlanMode::Normal, Kind::Change),
        (10, PlanMode::Normal, Kind::Refresh),
        (1, PlanMode::Normal, Kind::Refresh),
        (10, PlanMode::Destroy, Kind::Change),
    ] {
        estate.parallelism = parallelism;
        cloud.run(estate.apply_in(&[("main.tf", &text)], &[], mode));
        let calls = cloud.take_calls();
        let starts: Vec<_> = calls
            .iter()
            .filter(|call| call.kind == kind && call.ty.starts_with("acme"))
            .map(|call| call.started)
            .collect();
        assert_eq!(starts.len(), 12);
        assert!(
            starts.windows(2).all(|pair| pair[1] - pair[0] >= Duration::from_millis(250)),
            "{starts:?}"
        );
    }
}

#[test]
fn calls_that_wait_for_a_limit_do_not_delay_those_of_other_types() {
    let limit = CallLimit {
        types: vec![ROLE.into()],
        calls_per_second: NonZeroU32::new(1),
        ..CallLimit::default()
    };
    let broad = CallLimit { calls_per_second: NonZeroU32::new(100), ..CallLimit::default() };
    let limits = CallLimits { limits: vec![broad, limit], ..CallLimits::default() };
    let (applied, ..) = calls(limits, &(many(ROLE, 150) + &many(BUCKET, 1)), |_| ());
    assert!(calls_for_type(&applied, BUCKET).next().unwrap().started < Duration::from_secs(1));
}

#[test]
fn changes_that_fail_before_their_call_do_not_use_up_a_rate() {
    let text = many(BUCKET, 1)
        + &many(ROLE, 30)
        + r#"
        resource "aws_iam_thing" "later" {
          count      = 2
          name       = "later"
          depends_on = [aws_s3_thing.many]
        }
    "#;
    let files = [("main.tf", &*text)];
    for resumed in [None, Some(Progress::default())] {
        let limit = CallLimit {
            types: vec![ROLE.into()],
            calls_per_second: NonZeroU32::new(1),
            ..CallLimit::default()
        };
        let cloud = Cloud::default();
        let estate = cloud.estate(CallLimits { limits: vec![limit], ..CallLimits::default() });
        let (configuration, plan, _) = cloud.run(estate.plan_in(&files, &[], PlanMode::Normal));
        cloud.state().invalid.extend((0..30).map(|at| format!("{ROLE}-{at}")));
        let context = estate.context(memory(&files));
        let records = estate.records.clone();
        let options = ApplyOptions { resumed, ..ApplyOptions::default() };
        let (_, errors) =
            cloud.run(context.apply(&configuration, Arc::new(plan), records, options));
        assert!(errors.has_errors());
        let starts: Vec<_> =
            calls_for_type(&cloud.take_calls(), ROLE).map(|call| call.started).collect();
        assert_eq!(starts, [LATENCY, LATENCY + Duration::from_secs(1)]);
    }
}
