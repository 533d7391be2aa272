//! Approves and rejects plans.

use super::client::in_query;
use super::error::ApiError;
use super::names::named;
use super::{Api, ApiRequest, ApiResponse};
use crate::responses::{self, Decided};
use engine_model::environment::identifiers::{Principal, RunId};
use run_control::order::objections::{self, Plan};
use run_model::approvers::{Allowed, Occasion, Refusal};
use run_model::deployment::Action;
use run_model::origin::Origin;
use run_model::promotion::Promotion;
use run_model::run::lifecycle::Event;
use run_model::run::{AnyRequest, Run};
use run_model::status::Status;
use run_store::approval::{self, ApprovalError, Decision};
use run_store::joint_approval;
use run_store::states::RunStateError;
use serde::Deserialize;
use state_machine::executions::ExecutionError;

/// The error name by which the state machine recognises a rejection.
const DECLINED: &str = "Declined";

/// The body of approvals and rejections.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DecideOnPlan {
    pub(crate) estate: String,
    pub(crate) plan_digest: String,
    #[serde(default, rename = "override")]
    pub(crate) overrides: bool,
}

impl DecideOnPlan {
    fn from_request(request: &ApiRequest) -> Result<DecideOnPlan, ApiError> {
        if request.is_form() { DecideOnPlan::from_form(request.fields()) } else { request.parsed() }
    }

    /// Parses the page's form, and refuses unknown or repeated fields.
    fn from_form(fields: impl Iterator<Item = (String, String)>) -> Result<DecideOnPlan, ApiError> {
        let mut estate = None;
        let mut plan_digest = None;
        let mut overrides = None;
        for (name, value) in fields {
            let before = match name.as_str() {
                "estate" => estate.replace(value),
                "plan_digest" => plan_digest.replace(value),
                "override" => overrides.replace(value),
                _ => return Err(ApiError::Body(format!("unknown form field {name:?}"))),
            };
            if before.is_some() {
                return Err(ApiError::Body(format!("duplicate form field {name:?}")));
            }
        }
        let missing = |name: &str| ApiError::Body(format!("missing form field {name:?}"));
        Ok(DecideOnPlan {
            estate: estate.ok_or_else(|| missing("estate"))?,
            plan_digest: plan_digest.ok_or_else(|| missing("plan_digest"))?,
            overrides: overrides.is_some_and(|value| value == "true"),
        })
    }
}

impl Api<'_> {
    pub(super) async fn approve(
        &self,
        request: &ApiRequest,
        run: &str,
    ) -> Result<ApiResponse, ApiError> {
        let state = self.approve_plan(request, run, &DecideOnPlan::from_request(request)?).await?;
        Ok(decided(request, &state, responses::Decision::Approved))
    }

    /// Records an approval, and resumes the run.
    pub(crate) async fn approve_plan(
        &self,
        request: &ApiRequest,
        run: &str,
        body: &DecideOnPlan,
    ) -> Result<Run, ApiError> {
        self.decide(request, run, body, Decision::Approved).await
    }

    pub(super) async fn decline(
        &self,
        request: &ApiRequest,
        run: &str,
    ) -> Result<ApiResponse, ApiError> {
        let state = self.decline_plan(request, run, &DecideOnPlan::from_request(request)?).await?;
        Ok(decided(request, &state, responses::Decision::Declined))
    }

    /// Records a rejection, and ends the run.
    pub(crate) async fn decline_plan(
        &self,
        request: &ApiRequest,
        run: &str,
        body: &DecideOnPlan,
    ) -> Result<Run, ApiError> {
        self.decide(request, run, body, Decision::Declined).await
    }

    /// Why an approver of the estate may not approve this waiting run. This only decides what a
    /// page offers: the approval itself is checked again.
    pub(crate) async fn approval_refusal(
        &self,
        request: &ApiRequest,
        state: &Run,
    ) -> Option<String> {
        let principal = request.principal.as_ref()?;
        if state.status() != Status::WaitingForApproval {
            return None;
        }
        match approval::check(&self.states, &self.deployment, state, principal, Occasion::Waiting)
            .await
        {
            Ok(_) | Err(ApprovalError::Refused(Refusal::NotPermitted)) => None,
            Err(ApprovalError::Refused(refusal)) => Some(refusal.to_string()),
            Err(error) => {
                tracing::warn!(%error, "cannot check whether the user may approve");
                None
            }
        }
    }

    /// Records a decision and then wakes the execution, so that the apply step always finds it.
    async fn decide(
        &self,
        request: &ApiRequest,
        run: &str,
        body: &DecideOnPlan,
        decision: Decision,
    ) -> Result<Run, ApiError> {
        let estate = named(&body.estate)?;
        let principal = self.permitted(request, Action::Approve, &estate)?;
        let state = self.states.read_with_rendering(&estate, &RunId::from_stored(run)).await?;
        let decided = async {
            self.record_decision(&state, principal, body, decision).await?;
            self.wake_decided(&state, decision).await
        };
        let Err(error) = decided.await else { return Ok(state) };
        // An earlier attempt of this request may be the reason why the run no longer waits.
        let has_moved_on = matches!(
            error,
            ApiError::Approval(ApprovalError::NotWaiting { .. })
                | ApiError::Execution(ExecutionError::NotWaiting)
        ) && !matches!(state.status(), Status::Superseded | Status::TimedOut);
        if has_moved_on
            && request.is_repeated()
            && let Some(recorded) = approval::find(&self.states, &estate, &state.id).await?
            && recorded.principal == *principal
            && recorded.decision == decision
            && recorded.plan_digest == body.plan_digest
        {
            return Ok(state);
        }
        Err(error)
    }

    async fn wake_decided(&self, state: &Run, decision: Decision) -> Result<(), ApiError> {
        let token = state.progress.task_token.as_deref().ok_or(ExecutionError::NotWaiting)?;
        if decision == Decision::Declined {
            self.states.decline_in_ledger(state).await?;
            return Ok(self.executions.fail(token, DECLINED).await?);
        }
        self.executions.succeed(token).await?;
        match self.states.handle(&state.estate, &state.id, &Event::Approved).await {
            // The execution may already have ended the run.
            Ok(_) | Err(RunStateError::Ended { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    async fn record_decision(
        &self,
        state: &Run,
        principal: &Principal,
        body: &DecideOnPlan,
        decision: Decision,
    ) -> Result<(), ApiError> {
        let states = &self.states;
        let deployment = &self.deployment;
        let digest = &body.plan_digest;
        let plan = approval::waiting_plan(state, digest)?;
        let mut allowed = Allowed::Alone;
        if decision == Decision::Approved {
            allowed =
                approval::check(states, deployment, state, principal, Occasion::Waiting).await?;
            self.check_earlier_estates(state, body.overrides).await?;
        }
        let recorded = match allowed {
            Allowed::Alone => {
                approval::record(states, &state.estate, &state.id, plan, decision, principal).await
            }
            Allowed::Jointly => {
                let partner =
                    joint_approval::join(states, deployment, state, digest, principal).await?;
                let partner = partner.ok_or_else(|| ApiError::NeedsSecondApproval {
                    principal: principal.to_string(),
                    run: state.id.to_string(),
                })?;
                approval::record_joint(states, state, plan, [partner, principal.clone()]).await
            }
        };
        match recorded {
            // The first decision counts. The run is still waiting, so the first request was
            // interrupted before it resumed the execution. This request completes it.
            Err(ApprovalError::Decided(before))
                if before.decision == decision && before.plan_digest == *digest =>
            {
                Ok(())
            }
            Err(error) => Err(error.into()),
            Ok(_) => Ok(()),
        }
    }

    /// Refuses an approval once if an earlier estate has raised an objection since the plan was
    /// shown. A plan that goes ahead of a stage also needs an override.
    pub(crate) async fn check_earlier_estates(
        &self,
        run: &Run,
        overrides: bool,
    ) -> Result<(), ApiError> {
        let origin =
            Box::pin(objections::recheck(&self.states, &self.deployment, run, Plan::Shown)).await?;
        let gaps = origin.promotion.as_ref().and_then(Promotion::warning);
        let run = run.id.to_string();
        if origin.has_new_objection {
            let show = |origin: &mut Origin| origin.has_new_objection = false;
            self.states.change_origin(&origin.estate, &origin.run, show).await?;
            let hold = (!origin.hold.is_empty()).then(|| origin.hold.warning(None));
            let warnings: Vec<String> = hold.into_iter().chain(gaps).collect();
            return Err(ApiError::StagesChanged { run, warning: warnings.join("\n") });
        }
        match gaps {
            Some(warning) if !overrides => Err(ApiError::NeedsOverride { run, warning }),
            _ => Ok(()),
        }
    }
}

/// Redirects a browser to the run's page, which shows who decided. Other clients get the decision
/// as JSON.
pub(super) fn decided(
    request: &ApiRequest,
    state: &Run<impl AnyRequest>,
    decision: responses::Decision,
) -> ApiResponse {
    let run = state.id.as_str();
    if !request.is_form() {
        return ApiResponse::json(202, &Decided { run: run.to_owned(), decision });
    }
    // The address is relative, so that it works behind a proxy.
    let run = in_query(run);
    let estate = in_query(state.estate.0.as_str());
    ApiResponse::see_other(format!("../{run}?estate={estate}"))
}
