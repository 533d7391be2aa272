//! Asking a provider what a change comes to: the same question while planning and while applying.

use super::{all_configurable, assert_write_only_null, ignore_changes, proposed_new};
use crate::deferral::Deferral;
use crate::provider_diagnostics::{CallFailure, accepted, not_deferred};
use providers::{
    PlanResourceRequest, PlanResourceResponse, Provider, ProviderDiagnostic, TypedSchema,
};
use std::sync::Arc;
use values::{Path, Value};

/// A change of one object, from what there is to what is configured.
pub(crate) struct PlanRequest<'a> {
    pub(crate) provider: &'a dyn Provider,
    pub(crate) schema: &'a TypedSchema,
    /// Resource type.
    pub(crate) ty: &'a Arc<str>,
    /// The object now; null for a create.
    pub(crate) prior: &'a Value,
    pub(crate) config: &'a Value,
    /// Where the configuration gives way to what there is.
    pub(crate) ignored: &'a [Path],
    /// The provider's own bytes about the object.
    pub(crate) private: Arc<[u8]>,
    /// The identity of the object now.
    pub(crate) identity: Option<Value>,
}

/// What a provider answered.
pub(crate) struct PlanAnswer {
    /// The configuration that it was asked for, with marks.
    pub(crate) effective: Value,
    pub(crate) response: PlanResourceResponse,
    pub(crate) warnings: Vec<ProviderDiagnostic>,
}

impl PlanRequest<'_> {
    /// Asks. The answer is not checked, and carries no marks.
    pub(crate) async fn ask(self, deferral: Deferral) -> Result<PlanAnswer, CallFailure> {
        let effective = ignore_changes(self.prior, self.config, self.ignored);
        let (prior, config) = (self.prior.unmark_deep(), effective.unmark_deep());
        let request = PlanResourceRequest {
            ty: self.ty.clone(),
            proposed_new_state: proposed_new(&self.schema.block, &prior, &config),
            prior_state: prior.clone(),
            config,
            prior_private: self.private,
            provider_meta: None,
            prior_identity: self.identity,
            deferral_allowed: deferral == Deferral::Allowed,
        };
        let (mut response, warnings) = accepted(self.provider.plan_resource(request).await)?;
        not_deferred(response.deferred)?;
        // The legacy SDK is not exempt from this.
        if let Some(violation) =
            assert_write_only_null(&self.schema.block, &response.planned_state).first()
        {
            let what = format!("planned an invalid value for {}{violation}", self.ty);
            return Err(CallFailure::invalid(
                "Provider produced invalid plan",
                self.provider,
                &what,
            ));
        }
        if response.legacy_type_system {
            // Such providers may bring ignored changes back.
            // Where all is ignored, that includes what they compute.
            let all =
                !self.ignored.is_empty() && self.ignored == all_configurable(&self.schema.block);
            response.planned_state = if all {
                prior
            } else {
                ignore_changes(&prior, &response.planned_state, self.ignored)
            };
        }
        Ok(PlanAnswer { effective, response, warnings })
    }
}
