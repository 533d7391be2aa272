//! Approves and declines plans.

use super::client::in_query;
use super::error::ApiError;
use super::names::named;
use super::{Api, ApiRequest, ApiResponse};
use crate::batch::Batch;
use crate::placing::{occasion, place};
use crate::responses::{self, Decided};
use engine_model::environment::identifiers::{Principal, RunId};
use run_model::approvers::{Allowed, Occasion, Refusal, is_approver};
use run_model::board::{News, View};
use run_model::deployment::Action;
use run_model::reference::PlanReference;
use run_model::run::{AnyRequest, Run};
use run_model::status::Status;
use run_store::approval::{self, Approval, ApprovalError, Decision};
use run_store::joint_approval;
use serde::Deserialize;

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
        let state = self.decide_alone(request, run, Decision::Approved).await?;
        Ok(decided(request, &state, responses::Decision::Approved))
    }

    pub(super) async fn decline(
        &self,
        request: &ApiRequest,
        run: &str,
    ) -> Result<ApiResponse, ApiError> {
        let state = self.decide_alone(request, run, Decision::Declined).await?;
        let decision = match state.cancelled_by() {
            Some(_) => responses::Decision::Cancelled,
            None => responses::Decision::Declined,
        };
        Ok(decided(request, &state, decision))
    }

    async fn decide_alone(
        &self,
        request: &ApiRequest,
        run: &str,
        decision: Decision,
    ) -> Result<Run, ApiError> {
        let body = DecideOnPlan::from_request(request)?;
        let client = self.client(format!("decision {run}"));
        let batch = Batch::new(&client);
        let state = self.decide(&batch, request, run, &body, decision).await?;
        self.submit_batch(batch).await?;
        Ok(state)
    }

    /// Why an approver of the estate may not approve this waiting run. This only decides what a
    /// page offers: the approval itself is checked again.
    pub(crate) async fn approval_refusal(
        &self,
        request: &ApiRequest,
        view: &View<'_>,
        state: &Run,
    ) -> Option<String> {
        let principal = request.principal.as_ref()?;
        if state.status() != Status::WaitingForApproval {
            return None;
        }
        match approval::check(
            &self.states,
            &self.deployment,
            view,
            state,
            principal,
            occasion(state),
        )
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

    /// The caller, if it may decide on a run. On a held run of an estate that has no approver, that
    /// is anyone who may get it applied.
    pub(crate) fn decider<'r>(
        &self,
        request: &'r ApiRequest,
        run: &Run,
    ) -> Result<&'r Principal, ApiError> {
        let denial = match self.permitted(request, Action::Approve, &run.estate) {
            Ok(principal) => return Ok(principal),
            Err(denial) => denial,
        };
        let may_decide = |principal: &&Principal| {
            occasion(run) == Occasion::Held
                && is_approver(&self.deployment, &run.estate.0, principal, Occasion::Held)
        };
        request.principal.as_ref().filter(may_decide).ok_or(denial)
    }

    /// Records a decision before the board hears of it, so that the apply step always finds it.
    pub(crate) async fn decide(
        &self,
        batch: &Batch<'_>,
        request: &ApiRequest,
        run: &str,
        body: &DecideOnPlan,
        decision: Decision,
    ) -> Result<Run, ApiError> {
        let estate = named(&body.estate)?;
        let id = RunId::from_stored(run);
        let principal = request.principal.as_ref().ok_or(ApiError::Nobody)?;
        if !is_approver(&self.deployment, &estate.0, principal, Occasion::Held) {
            self.permitted(request, Action::Approve, &estate)?;
        }
        let board = batch.board().await?;
        let view = View::new(&board);
        let mut state = self.states.read_with_rendering(&estate, &id).await?;
        let shown = state.request.clone();
        let was_waiting = state.status() == Status::WaitingForApproval;
        let placement = place(&view, &self.deployment, &mut state);
        let principal = self.decider(request, &state)?;
        let is_waiting = state.status() == Status::WaitingForApproval && !state.is_stopped();
        let (Some(placement), true) = (placement, is_waiting) else {
            // An earlier attempt may be the reason why the run no longer waits. Opening the board
            // has then started the jobs that it had left.
            let recorded = approval::find(&self.states, &estate, &id).await?;
            let is_done = recorded.is_some_and(|recorded| {
                (was_waiting || request.is_repeated())
                    && recorded.principal == *principal
                    && recorded.decision == decision
                    && recorded.plan_digest == body.plan_digest
            });
            if is_done && !matches!(state.status(), Status::Superseded | Status::TimedOut) {
                return Ok(state);
            }
            let status = match state.status() {
                Status::WaitingForApproval if state.cancelled_by().is_some() => Status::Cancelled,
                Status::WaitingForApproval => Status::Superseded,
                status => status,
            };
            return Err(ApprovalError::NotWaiting { run: id, status }.into());
        };
        let plan = approval::waiting_plan(&state, &body.plan_digest)?;
        self.note_name(&state, principal).await?;
        if decision == Decision::Declined {
            let states = &self.states;
            let recorded = approval::record(states, &estate, &id, plan, decision, principal).await;
            if let Err(ApprovalError::Decided(before)) = &recorded
                && before.decision == Decision::Approved
                && state.request.has_warning()
            {
                // The run waits in spite of its approval, which stays on record.
                if !self.cancel_unless_applying(request, &state, principal).await? {
                    return Err(ApiError::Applying { run: run.to_owned() });
                }
                return Ok(self.states.read_run(&estate, &id).await?);
            }
            unless_same(recorded, decision, plan)?;
            batch.add(News::Declined { estate, run: id }).await;
            return Ok(state);
        }

        let states = &self.states;
        let deployment = &self.deployment;
        let allowed =
            approval::check(states, deployment, &view, &state, principal, occasion(&state)).await?;
        self.check_shown(request, &shown, &placement, body.overrides).await?;
        let rendering = states.rendering(&estate, &id).await?;
        let on_board = rendering
            .filter(|rendering| rendering.plan.as_ref() == Some(plan))
            .and_then(|rendering| rendering.on_board);
        let digest = on_board.map(|on_board| on_board.plan.digest);
        let Some(seen) = placement.shown.filter(|seen| Some(seen.digest()) == digest.as_ref())
        else {
            return Err(ApprovalError::NotWaiting { run: id, status: Status::Planned }.into());
        };
        self.record_approval(&state, plan, principal, allowed).await?;
        // The run may have to plan again before it is admitted.
        let early = self.early_approval(&state, principal, seen.digest().0.clone());
        states.record_early_approval(&estate, &id, &early).await?;
        let approved = News::Approved { estate, run: id, shown: seen };
        batch.add_approval(approved, state.request.clone()).await;
        Ok(state)
    }

    async fn record_approval(
        &self,
        state: &Run,
        plan: &PlanReference,
        principal: &Principal,
        allowed: Allowed,
    ) -> Result<(), ApiError> {
        let states = &self.states;
        let approved = Decision::Approved;
        let recorded = match allowed {
            Allowed::Alone => {
                approval::record(states, &state.estate, &state.id, plan, approved, principal).await
            }
            Allowed::Jointly => {
                let digest = &plan.plan_digest;
                let partner =
                    joint_approval::join(states, &self.deployment, state, digest, principal)
                        .await?;
                let partner = partner.ok_or_else(|| ApiError::NeedsSecondApproval {
                    principal: principal.to_string(),
                    run: state.id.to_string(),
                })?;
                approval::record_joint(states, state, plan, [partner, principal.clone()]).await
            }
        };
        unless_same(recorded, approved, plan)
    }
}

/// The first decision counts. If the run still waits after the same one, the first request was
/// interrupted or the run has a new warning, and this request completes it.
fn unless_same(
    recorded: Result<Approval, ApprovalError>,
    decision: Decision,
    plan: &PlanReference,
) -> Result<(), ApiError> {
    match recorded {
        Err(ApprovalError::Decided(before))
            if before.decision == decision && before.plan_digest == plan.plan_digest =>
        {
            Ok(())
        }
        recorded => Ok(recorded.map(drop)?),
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
