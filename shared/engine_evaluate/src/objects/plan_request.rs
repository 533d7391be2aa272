//! The request that has a provider plan a change. Planning and applying send the same one.

use crate::change_rules::computed_blocks::with_unset_blocks_null;
use crate::change_rules::proposed::proposed_new;
use crate::change_rules::{
    all_configurable, assert_plan_valid, assert_write_only_null, ignore_changes,
};
use crate::provider::diagnostics::{CallFailure, accepted, not_deferred};
use engine_model::plan::deferral::Deferral;
use language::diagnostics::Diagnostic;
use providers::{
    PlanResourceRequest, PlanResourceResponse, Provider, ProviderDiagnostic, TypedSchema,
};
use std::sync::Arc;
use values::address::ResourceInstance;
use values::{Path, Value};

/// A request to plan one object's change from its prior state to its configuration.
pub struct PlanRequest<'a> {
    pub provider: &'a dyn Provider,
    pub schema: &'a TypedSchema,
    /// Resource type.
    pub ty: &'a Arc<str>,
    /// The object now; null for a create.
    pub prior: &'a Value,
    pub config: &'a Value,
    /// The `ignore_changes` paths.
    pub ignored: &'a [Path],
    /// The provider's private data.
    pub private: Arc<[u8]>,
    /// The private data from the plan that is being validated or applied. Empty in a first plan.
    pub planned_private: Arc<[u8]>,
    /// The identity of the object now.
    pub identity: Option<Value>,
}

/// The provider's response.
pub struct PlanAnswer {
    /// The configuration that was sent, with `ignore_changes` applied and with marks.
    pub effective: Value,
    pub response: PlanResourceResponse,
    pub warnings: Vec<ProviderDiagnostic>,
}

impl PlanAnswer {
    /// Errors for the protocol rules that the response breaks. The marks of `prior` and `planned`
    /// keep values out of them.
    pub fn violations(
        &self,
        provider: &dyn Provider,
        schema: &TypedSchema,
        address: &ResourceInstance,
        prior: &Value,
        planned: &Value,
    ) -> Vec<Diagnostic> {
        let violations = assert_plan_valid(
            &schema.block,
            &prior.unmark_deep(),
            &with_unset_blocks_null(schema, &self.effective.unmark_deep()),
            &self.response.planned_state,
        );
        // A null plan is not tolerated even from the legacy SDK, because it would be applied as a
        // deletion.
        if !violations.is_empty() && self.response.legacy_type_system && !planned.is_null() {
            // Most resources of such a provider do this in every plan.
            tracing::debug!(
                %address,
                provider = %provider.address(),
                problems = violations.len(),
                "the provider's plan breaks the protocol's rules; tolerated, since it uses the legacy SDK"
            );
            return Vec::new();
        }
        let violations = violations
            .into_iter()
            .map(|violation| violation.concealed(&[prior, &self.effective, planned]));
        let errors = violations.map(|violation| {
            let detail = format!(
                "Provider {:?} planned an invalid value for {address}{}{violation}.\n\nThis is a bug in the provider, which should be reported in the provider's own issue tracker.",
                provider.address().to_string(),
                if violation.path.is_root() { ": " } else { "" },
            );
            Diagnostic::error("Provider produced invalid plan", detail).for_address(address.to_string())
        });
        errors.collect()
    }
}

impl PlanRequest<'_> {
    /// Sends the request. The response is not [checked](PlanAnswer::violations), and has no marks.
    pub async fn ask(self, deferral: Deferral) -> Result<PlanAnswer, CallFailure> {
        let effective = ignore_changes(self.prior, self.config, self.ignored);
        let prior = self.prior.unmark_deep();
        let config = with_unset_blocks_null(self.schema, &effective.unmark_deep());
        let request = PlanResourceRequest {
            ty: self.ty.clone(),
            proposed_new_state: proposed_new(&self.schema.block, &prior, &config),
            prior_state: prior.clone(),
            config,
            prior_private: self.private,
            planned_private: self.planned_private,
            provider_meta: None,
            prior_identity: self.identity,
            deferral_allowed: deferral == Deferral::Allowed,
        };
        let (mut response, warnings) = accepted(self.provider.plan_resource(request).await)?;
        not_deferred(response.deferred)?;
        // Write-only attributes must be null in the plan, even if the provider uses the legacy SDK.
        if let Some(violation) =
            assert_write_only_null(&self.schema.block, &response.planned_state).first()
        {
            let problem = format!("planned an invalid value for {}{violation}", self.ty);
            return Err(CallFailure::invalid(
                "Provider produced invalid plan",
                self.provider,
                &problem,
            ));
        }
        if response.legacy_type_system {
            // The legacy SDK may reintroduce ignored changes. With `ignore_changes = all`, its
            // changes to computed attributes are dropped too.
            let ignores_all =
                !self.ignored.is_empty() && self.ignored == all_configurable(&self.schema.block);
            response.planned_state = if ignores_all {
                prior
            } else {
                ignore_changes(&prior, &response.planned_state, self.ignored)
            };
        }
        Ok(PlanAnswer { effective, response, warnings })
    }
}
