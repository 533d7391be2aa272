//! `-refresh=changed` never skips a type whose plan depends on the current time.

use crate::harness::{Fixed, TestEstate, memory};
use crate::schematic::{Schematic, flat};
use async_trait::async_trait;
use engine_apply::context::Variables;
use engine_model::plan::PlanMode;
use engine_model::plan::clean::{CleanIndex, RefreshScope};
use engine_plan::planner::PlanOptions;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ConfigureRequest, PlanResourceRequest,
    PlanResourceResponse, Provider, ProviderError, ProviderSchema, Providers, ReadResourceRequest,
    ReadResourceResponse, Response,
};
use std::sync::Arc;
use std::time::Duration;
use values::Type;
use values::address::ProviderAddress;
use values::schema::Attribute;

/// Starts providers that have one type.
struct OneType(&'static str);

#[async_trait]
impl Providers for OneType {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let schema = flat([("name", Attribute::plain(Type::String).optional())]);
        let resources = [(self.0.into(), schema)].into();
        let schema = ProviderSchema { resources, ..ProviderSchema::default() };
        Ok(Arc::new(Unchanging(Schematic::new(address, schema))))
    }

    async fn fingerprint(&self, _: &ProviderAddress) -> Option<String> {
        Some("1.0.0".to_owned())
    }
}

/// A provider whose objects always equal their configuration.
struct Unchanging(Schematic);

#[async_trait]
impl Provider for Unchanging {
    fn address(&self) -> &ProviderAddress {
        self.0.address()
    }

    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&self.0)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.0.schema().await
    }

    async fn configure(&self, _: ConfigureRequest) -> Result<Response<()>, ProviderError> {
        Ok(Response::ok(()))
    }

    async fn read_resource(
        &self,
        request: ReadResourceRequest,
    ) -> Result<Response<ReadResourceResponse>, ProviderError> {
        let state = request.current;
        let private = request.private;
        Ok(Response::ok(ReadResourceResponse { state, private, deferred: None, identity: None }))
    }

    async fn plan_resource(
        &self,
        request: PlanResourceRequest,
    ) -> Result<Response<PlanResourceResponse>, ProviderError> {
        Ok(Response::ok(PlanResourceResponse {
            planned_state: request.proposed_new_state,
            requires_replace: Vec::new(),
            planned_private: request.prior_private,
            legacy_type_system: false,
            deferred: None,
            planned_identity: None,
        }))
    }

    async fn apply_resource(
        &self,
        request: ApplyResourceRequest,
    ) -> Result<Response<ApplyResourceResponse>, ProviderError> {
        Ok(Response::ok(ApplyResourceResponse {
            new_state: Some(request.planned_state),
            private: request.planned_private,
            legacy_type_system: false,
            identity: None,
        }))
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        Ok(())
    }

    async fn close(&self) {}
}

/// Whether the second of two plans skips an instance of this type.
async fn is_skipped(ty: &'static str) -> bool {
    let estate = TestEstate::with(Arc::new(Fixed), |_| Arc::new(OneType(ty)));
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
        context.plan_observing(&configuration, variables, state.clone(), options, scope, index)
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
