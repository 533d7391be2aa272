//! How `plumb doctor -trial` judges roles and quotas.

use run_model::deployment::Deployment;
use run_model::runner::BuildTimeout;
use run_model::trial::Assumption::{Assumed, Denied, Failed, Through, Unknown};
use run_model::trial::{
    Assumption, ESTATE, LambdaQuota, Probe, Purpose, RoleAttempt, RoleVerdict, Stage, StepLocation,
    Sufficiency, judge_roles,
};

fn probe(location: StepLocation, purpose: Purpose, result: Assumption) -> Probe {
    Probe {
        place: location,
        can_hand_over: false,
        build_timeout: BuildTimeout::AsRequested,
        has_records_in_cluster: false,
        roles: vec![RoleAttempt { estate: "network".into(), role: "r".into(), purpose, result }],
        uploads: None,
    }
}

/// Judges a role, and returns the steps that are wrongly refused it, wrongly admitted to it, and
/// unchecked. `results` are the attempts to assume it by preview, plan, validate and apply in
/// Lambda, and then by the steps on the long runner.
fn judged(purpose: Purpose, results: &[Assumption]) -> [String; 3] {
    let places = [Stage::Preview, Stage::Create, Stage::LongRunner].map(Stage::places).concat();
    let probes =
        places.into_iter().zip(results).map(|(at, result)| probe(at, purpose, result.clone()));
    let (_, verdict) = judge_roles(&Vec::from_iter(probes)).pop_first().unwrap();
    let RoleVerdict { refused, admitted, unchecked, .. } = verdict;
    [refused, admitted, unchecked.into_keys().collect()]
        .map(|places| Vec::from_iter(places.iter().map(StepLocation::to_string)).join(", "))
}

#[test]
fn a_role_is_for_the_steps_of_its_setting() {
    let planning = [Assumed, Assumed, Assumed, Denied];
    let applying = [Denied, Denied, Denied, Assumed];
    assert_eq!(judged(Purpose::Plan, &planning), ["", "", ""]);
    assert_eq!(judged(Purpose::Apply, &applying), ["", "", ""]);
    assert_eq!(judged(Purpose::Plan, &applying), ["preview, plan, validate", "apply", ""]);
    assert_eq!(judged(Purpose::Apply, &planning), ["apply", "preview, plan, validate", ""]);
    assert_eq!(judged(Purpose::Shared, &[Assumed, Assumed, Assumed, Assumed]), ["", "", ""]);
    assert_eq!(judged(Purpose::Protected, &[Denied, Denied, Denied, Assumed]), ["", "apply", ""]);
    assert_eq!(judged(Purpose::Shared, &planning), ["apply", "", ""]);
    let chained = [Through("reader".into()), Denied, Denied, Assumed];
    assert_eq!(judged(Purpose::Apply, &chained), ["", "preview", ""]);
    let in_builds = [applying.to_vec(), vec![Assumed, Denied, Denied]].concat();
    let expected = ["apply on the long runner", "plan on the long runner", ""];
    assert_eq!(judged(Purpose::Apply, &in_builds), expected);
}

#[test]
fn a_missing_or_unclear_result_is_neither_a_denial_nor_a_success() {
    let unclear = || Unknown("STS returned Throttling".into());
    let results = [Denied, unclear(), Denied, unclear()];
    assert_eq!(judged(Purpose::Apply, &results), ["", "", "plan, apply"]);
    assert_eq!(judged(Purpose::Apply, &[Denied, Denied]), ["", "", "validate, apply"]);
}

#[test]
fn a_step_that_needs_a_role_and_cannot_reach_sts_is_refused() {
    let results = [(); 4].map(|()| Failed("STS returned RegionDisabledException".into()));
    assert_eq!(judged(Purpose::Apply, &results), ["apply", "", "preview, plan, validate"]);
}

#[test]
fn the_lambda_quota_must_cover_a_drift_scan_and_the_api() {
    for (unreserved, drift_concurrency, estates, expected) in [
        (10, 4, 1, Sufficiency::TooLow),
        (50, 4, 26, Sufficiency::Enough),
        (50, 4, 27, Sufficiency::Tight),
        (50, 31, 1, Sufficiency::TooLow),
    ] {
        let quota = LambdaQuota { unreserved, api_concurrency: None, drift_concurrency, estates };
        assert_eq!(quota.sufficiency(), expected, "{quota:?}");
    }
}

#[test]
fn a_reservation_for_the_api_is_advised_if_lambda_would_accept_it() {
    for (unreserved, api_concurrency, expected) in [
        (10, None, None),
        (119, None, None),
        (120, None, Some(20)),
        (1_000, None, Some(50)),
        (125, Some(5), Some(30)),
        (950, Some(50), None),
    ] {
        let quota = LambdaQuota { unreserved, api_concurrency, drift_concurrency: 4, estates: 1 };
        assert_eq!(quota.advised_reservation(), expected, "{quota:?}");
    }
}

#[test]
fn settings_cannot_define_the_trials_estate() {
    let text =
        format!("[estates.{ESTATE:?}]\n[principals.a]\nestates = ['*']\nactions = ['upload']");
    assert!(Deployment::parse(&text.replace(ESTATE, "trial")).is_ok());
    assert!(Deployment::parse(&text).unwrap_err().to_string().contains("doctor -trial"));
}
