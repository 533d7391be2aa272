//! Carries an approval over from the plan that a run made while it waited for other estates (its
//! early plan) to its final plan.

use super::record_paragraphs;
use crate::review::{RenderedPlan, early};
use run_model::approvers::{Occasion, Refusal, may_approve};
use run_model::deployment::Deployment;
use run_model::person::{Authorship, PlanAuthors};
use run_model::reference::{EstateReference, PlanReference};
use run_step::error::StepError;
use run_step::step::Step;
use run_store::approval::{self, Decision};
use run_store::early_plan::EarlyApproval;
use std::collections::BTreeSet;

/// The signed plan of a run, and the facts that decide who may approve it.
pub(super) struct FinalPlan<'a> {
    pub(super) plan: RenderedPlan<'a>,
    pub(super) reference: &'a PlanReference,
    pub(super) authorship: Option<&'a Authorship>,
    /// The estates downstream that have not been rolled back before it.
    pub(super) left_behind: &'a BTreeSet<EstateReference>,
}

/// Approves the final plan if a person approved the same changes while the run waited for other
/// estates, and that approval is still valid. Otherwise adds a note to the run's output that says
/// why it needs a new approval.
pub(super) async fn approves(
    step: &mut Step<'_>,
    deployment: &Deployment,
    early: &EarlyApproval,
    plan: &FinalPlan<'_>,
) -> Result<bool, StepError> {
    let estate = step.run.estate.clone();
    let run = step.run.run.clone();
    let by = &early.principal;
    // A retry of the step keeps the decision of the first attempt.
    if let Some(first) = step.states.rendering(&estate, &run).await? {
        return Ok(!first.needs_approval);
    }
    if let Some(first) = approval::find(&step.states, &estate, &run).await? {
        let is_same = first.plan_digest == plan.reference.plan_digest;
        return Ok(first.decision == Decision::Approved && is_same);
    }
    let differences =
        early::differences_from(&step.states, step.origin()?, plan.plan, &early.digest).await?;
    let reason = if differences.is_empty() {
        objection(step, deployment, early, plan).await?
    } else {
        Some("its changes differ from those that were reviewed".to_owned())
    };
    if let Some(reason) = reason {
        let heading = format!("The early approval by {by} does not cover this plan: {reason}.");
        record_paragraphs(step, [vec![heading], differences].concat()).await?;
        return Ok(false);
    }
    let text = format!("Approved by {by}, who approved an early plan with the same changes.\n");
    step.store_note(&text, None, |_| {}).await?;
    approval::record(&step.states, &estate, &run, plan.reference, Decision::Approved, by).await?;
    Ok(true)
}

/// Why an approval that was given while the run waited for other estates is no longer valid, for
/// reasons other than a changed plan.
async fn objection(
    step: &Step<'_>,
    deployment: &Deployment,
    early: &EarlyApproval,
    plan: &FinalPlan<'_>,
) -> Result<Option<String>, StepError> {
    let origin = step.origin()?;
    let estate = &step.run.estate;
    let mut authors = PlanAuthors::default();
    if !deployment.approvals(&estate.0).author_may_approve {
        authors =
            approval::authors_with(&step.states, &step.state, plan.authorship.cloned()).await?;
    }
    let refusal =
        may_approve(deployment, &estate.0, &early.approver(), Occasion::Early, &authors).err();
    let is_promoted_late =
        deployment.stages.for_estate(estate).is_some_and(|stage| stage.own_approval)
            && origin.promotion.is_some()
            && !early.is_promoted;
    let mut endangers_more = false;
    if step.state.progress.goes_last {
        let shown = step.states.early_plan(estate, &step.run.run).await?.unwrap_or_default();
        endangers_more = !plan.left_behind.is_subset(&shown.left_behind);
    }
    let expiry = deployment.plan_expiry();
    let too_old = format!("it is more than {expiry} old");
    let objections = [
        (early.has_expired(step.environment.clock.seconds(), expiry), too_old.as_str()),
        (origin.needs_override(), "an earlier stage has not applied the commit"),
        (is_promoted_late, "it was given before the earlier stages had applied the commit"),
        (origin.rollback != early.rollback, "the run has become a rollback since"),
        (endangers_more, "an estate downstream has not been rolled back first"),
        (!origin.hold.is_empty(), "the estate is on hold"),
        (refusal == Some(Refusal::NotPermitted), "they may no longer approve this estate"),
        (refusal.is_some(), "they may be an author of its changes"),
    ];
    Ok(objections.into_iter().find_map(|(holds, reason)| holds.then(|| reason.to_owned())))
}
