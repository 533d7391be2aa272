//! The check of a decision about a plan.

use super::deployment::Deployment;
use engine::environment::identifiers::Principal;
use run_model::reference::PlanReference;
use run_model::state::RunState;
use run_store::approval::{self as working, ApprovalError, Decision};
use run_store::states::RunStates;

/// Checks that the run is waiting for approval of the plan with this digest, and that an approver
/// is not an author of the change. Authors may decline. The caller must also check
/// [`Deployment::permits`].
pub async fn check<'s>(
    states: &RunStates,
    deployment: &Deployment,
    state: &'s RunState,
    decision: Decision,
    principal: &Principal,
    plan_digest: &str,
) -> Result<&'s PlanReference, ApprovalError> {
    let run = states.verify(state.clone().into()).await?;
    working::check(states, &deployment.working(), &run, decision, principal, plan_digest).await?;
    let not_waiting = || ApprovalError::NotWaiting { run: state.run.clone(), status: state.status };
    state.plan.as_ref().ok_or_else(not_waiting)
}
