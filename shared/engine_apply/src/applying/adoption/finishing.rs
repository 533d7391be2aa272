//! The update that completes an interrupted create.
//!
//! The object is recorded only once this update has succeeded. Until then the record keeps the
//! create's claim, so a crash never leaves a found object tainted, or counted as done.

use super::unreadable::Reread;
use super::{Objection, write_only};
use crate::applying::lookup::with_attributes;
use crate::applying::settling::Settling;
use crate::applying::target::FinalPlan;
use engine_evaluate::change_rules::{assert_object_compatible, changes_at};
use engine_evaluate::objects::codec::mark_by_schema;
use engine_evaluate::objects::plan_request::PlanRequest;
use engine_evaluate::provider::diagnostics::{CallFailure, accepted};
use engine_model::object::{Object, StoredIdentity};
use engine_model::plan::deferral::Deferral;
use engine_model::turns::{Edit, Turn};
use language::diagnostics::Diagnostic;
use providers::ApplyResourceRequest;
use std::collections::BTreeSet;
use values::{Path, Value};

pub(crate) struct Finishing {
    pub(super) plan: FinalPlan,
    /// The ID to show if the object ends up in a doubt.
    pub(crate) id: Option<String>,
}

/// An update that did not finish its object.
pub(crate) enum Unfinished {
    Failed(Vec<Diagnostic>),
    /// The update got no response, and may still take effect.
    Unanswered(Vec<Diagnostic>),
}

impl Settling<'_> {
    /// The provider's plan from `prior` to `config`. `ignore_changes` does not apply, because a
    /// create sets those attributes too.
    pub(in crate::applying) async fn plan_update(
        &self,
        prior: &Object,
        config: &Value,
    ) -> Result<FinalPlan, Objection> {
        let identity = prior.identity_value(self.schema);
        let request = PlanRequest {
            provider: self.provider,
            schema: self.schema,
            ty: &self.address.resource.ty,
            prior: &prior.value,
            config,
            ignored: &[],
            private: prior.private.clone(),
            planned_private: Default::default(),
            identity: identity.clone(),
        };
        let answer = request
            .ask(Deferral::Refused)
            .await
            .map_err(|failure| Objection::Unchecked(self.diagnostics(failure)))?;
        // Sensitivity marks have been removed from these values, so treat all of them as sensitive
        // in errors.
        let hidden = answer.response.planned_state.clone().sensitive();
        if !answer.violations(self.provider, self.schema, self.address, &hidden, &hidden).is_empty()
            || hidden.is_null()
        {
            let problem = format!("planned an invalid update for {}", self.address);
            let failure =
                CallFailure::invalid("Provider produced invalid plan", self.provider, &problem);
            return Err(Objection::Unchecked(self.diagnostics(failure)));
        }
        let response = answer.response;
        let mut requires_replace = response.requires_replace;
        requires_replace.retain(|path| changes_at(path, &prior.value, &response.planned_state));
        Ok(FinalPlan {
            prior: prior.value.clone(),
            planned: response.planned_state,
            config: config.clone(),
            private: response.planned_private,
            identity: response.planned_identity.filter(|planned| !planned.is_null()).or(identity),
            requires_replace,
        })
    }

    /// An update that also sets the arguments that could not be read, since the create may not have
    /// reached them. It leaves out those that only a create can set, and is `None` if that leaves
    /// no arguments.
    pub(super) async fn plan_with_unread(
        &self,
        reread: &Reread,
        config: &Value,
    ) -> Result<Option<FinalPlan>, Objection> {
        let mut unread = reread.unread.clone();
        while !unread.is_empty() {
            let blanks = unread.iter().map(|(name, blank)| (&**name, blank.clone()));
            let value = with_attributes(&reread.object.value, blanks);
            let plan = self.plan_update(&Object { value, ..reread.object.clone() }, config).await?;
            if plan.requires_replace.is_empty() {
                return Ok(Some(plan));
            }
            let before = unread.len();
            unread.retain(|(name, _)| {
                let argument = Path::attribute(name.clone());
                !plan.requires_replace.iter().any(|path| path.starts_with(&argument))
            });
            if unread.len() == before {
                break;
            }
        }
        Ok(None)
    }

    /// The turns of the parents that the update edits.
    pub(crate) fn turns_to_finish(&self, finishing: &Finishing) -> BTreeSet<Turn> {
        let provider = &self.configured.provider;
        let ty = &*self.address.resource.ty;
        let FinalPlan { prior, planned, .. } = &finishing.plan;
        Edit { provider, ty, before: Some(prior), after: Some(planned) }.turns()
    }

    /// Sends the update, which the caller has announced in the record.
    pub(crate) async fn finish(&self, finishing: &Finishing) -> Result<Object, Unfinished> {
        let plan = &finishing.plan;
        let request = ApplyResourceRequest {
            ty: self.address.resource.ty.clone(),
            prior_state: plan.prior.clone(),
            planned_state: plan.planned.clone(),
            config: plan.config.clone(),
            planned_private: plan.private.clone(),
            provider_meta: None,
            planned_identity: plan.identity.clone(),
        };
        let (result, _) =
            accepted(self.provider.apply_resource(request).await).map_err(|failure| {
                if matches!(&failure, CallFailure::Call(error) if error.leaves_doubt()) {
                    Unfinished::Unanswered(self.diagnostics(failure))
                } else {
                    Unfinished::Failed(self.diagnostics(failure))
                }
            })?;
        let is_valid = |state: &Value| {
            let is_as_planned = result.legacy_type_system
                || assert_object_compatible(&self.schema.block, &plan.planned, state).is_empty();
            !state.is_null() && state.is_wholly_known() && is_as_planned
        };
        let Some(state) = result.new_state.as_ref().filter(|state| is_valid(state)) else {
            let problem = format!("did not return the planned object for {}", self.address);
            let summary = "Provider returned invalid result object after apply";
            let failure = CallFailure::invalid(summary, self.provider, &problem);
            return Err(Unfinished::Failed(self.diagnostics(failure)));
        };
        let identity = result.identity.as_ref().filter(|identity| !identity.is_null());
        let value = write_only::conceal(&plan.config, state, self.schema);
        Ok(Object {
            private: result.private.clone(),
            identity: StoredIdentity::from_response(
                self.schema,
                identity.or(plan.identity.as_ref()),
            ),
            ..Object::from_value(mark_by_schema(self.schema, &value))
        })
    }
}
