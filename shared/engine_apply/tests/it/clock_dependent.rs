//! `-refresh=changed` never skips a type whose plan depends on the current time.

use crate::harness::{Fixed, TestEstate, memory};
use engine_model::plan::PlanMode;
use engine_model::plan::clean::{CleanIndex, RefreshScope};
use engine_model::plan::options::{PlanOptions, Variables};
use engine_transaction::estate::EstateReading;
use providers::{
    ApplyResourceRequest, PlanResourceRequest, ProviderSchema, ReadResourceRequest, Response,
};
use std::sync::Arc;
use std::time::Duration;
use test_kit::schema::flat;
use test_kit::{TestProvider, TestProviders, responses};
use values::Type;
use values::address::ProviderAddress;
use values::schema::Attribute;

/// A provider with one type, whose objects always equal their configuration.
fn unchanging(address: &ProviderAddress, ty: &str) -> TestProvider<()> {
    let schema = flat([("name", Attribute::plain(Type::String).optional())]);
    let resources = [(ty.into(), schema)].into();
    TestProvider::new(address, ())
        .with_schema(ProviderSchema { resources, ..ProviderSchema::default() })
        .on_read(|(), request: ReadResourceRequest| async move {
            Ok(Response::ok(responses::read(request.current, request.private)))
        })
        .on_plan(|(), request: PlanResourceRequest| async move {
            Ok(Response::ok(responses::planned(request.proposed_new_state, request.prior_private)))
        })
        .on_apply(|(), request: ApplyResourceRequest| async move {
            Ok(Response::ok(responses::applied(request.planned_state, request.planned_private)))
        })
}

/// Whether the second of two plans skips an instance of this type.
async fn is_skipped(ty: &'static str) -> bool {
    let providers = TestProviders::new(move |address| unchanging(address, ty));
    let estate =
        TestEstate::with(Arc::new(Fixed), |_| Arc::new(providers.with_fingerprint("1.0.0")));
    let text = format!("resource \"{ty}\" \"a\" {{ name = \"a\" }}");
    estate.apply(&text).await;
    let files = [("main.tf", text.as_str())];
    let (configuration, ..) = estate.plan_in(&files, &[], PlanMode::Normal).await;
    let mut state = estate.state();
    // Records in memory have no version, and an instance without one is never skipped.
    for instance in state.instances.values_mut() {
        Arc::make_mut(instance).version = Some(records::Version::new("1"));
    }
    let context = estate.context(memory(&files));
    let state = Arc::new(state);
    let scope = RefreshScope::Changed { max_age: Duration::from_secs(60) };
    let plan = |index| {
        let variables = Variables::default();
        let options = PlanOptions::default();
        let reading = Arc::new(EstateReading { state: state.clone(), ..EstateReading::default() });
        context.plan_observing(&configuration, variables, reading, options, scope, index)
    };
    let first = Box::pin(plan(CleanIndex::default())).await;
    let second = Box::pin(plan(first.observed)).await;
    assert!(!second.diagnostics.has_errors(), "{:#?}", second.diagnostics);
    second.skipped.is_some()
}

#[tokio::test]
async fn only_types_that_do_not_depend_on_the_clock_are_skipped() {
    for ty in ["time_rotating", "tls_self_signed_cert", "vault_token", "venafi_certificate"] {
        assert!(!Box::pin(is_skipped(ty)).await, "{ty}");
    }
    for ty in ["time_static", "tls_private_key", "vault_token_auth_backend_role"] {
        assert!(Box::pin(is_skipped(ty)).await, "{ty}");
    }
}
