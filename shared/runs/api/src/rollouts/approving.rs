//! `POST /rollouts/{commit}/approve`: approves several plans with one request.
//!
//! The request names each plan by its digest, so it approves nothing that its sender has not seen. Each approval passes the same
//! checks as a single one.

use super::{AT_ONCE, is_before_final_plan};
use crate::deciding::DecideOnPlan;
use crate::error::ApiError;
use crate::names::named;
use crate::responses::{ApprovedPlan, RefusedPlan, RolloutApproved};
use crate::{Api, ApiRequest, ApiResponse};
use engine_model::environment::identifiers::{Principal, RunId};
use futures::stream::{StreamExt, iter};
use run_model::deployment::Action;
use run_model::run::Run;
use run_model::source::Commit;
use run_store::early_plan::{EarlyApproval, EarlyPlan};
use run_store::tally::TallyId;
use serde::Deserialize;
use values::quote::percent_encoded;

/// The most plans of one request.
const MOST_PLANS: usize = 1_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ApproveRollout {
    plans: Vec<NamedPlan>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NamedPlan {
    estate: String,
    run: String,
    digest: String,
    #[serde(default, rename = "override")]
    overrides: bool,
}

impl ApproveRollout {
    /// The page sends each plan as `RUN DIGEST ESTATE`, in a field named `plan` or `override`.
    fn of_form(fields: impl Iterator<Item = (String, String)>) -> Result<ApproveRollout, ApiError> {
        let plan = |(name, value): (String, String)| match (
            &*name,
            &value.splitn(3, ' ').map(str::to_owned).collect::<Vec<_>>()[..],
        ) {
            ("plan" | "override", [run, digest, estate]) => Ok(NamedPlan {
                estate: estate.clone(),
                run: run.clone(),
                digest: digest.clone(),
                overrides: name == "override",
            }),
            _ => Err(ApiError::Body(format!("unknown or malformed form field {name:?}"))),
        };
        Ok(ApproveRollout { plans: fields.map(plan).collect::<Result<_, _>>()? })
    }
}

impl Api<'_> {
    pub(crate) async fn approve_rollout(
        &self,
        request: &ApiRequest,
        sha: &str,
    ) -> Result<ApiResponse, ApiError> {
        request.principal.as_ref().ok_or(ApiError::Nobody)?;
        let ApproveRollout { plans } = match request.is_form() {
            true => ApproveRollout::of_form(request.fields())?,
            false => request.parsed()?,
        };
        if plans.is_empty() || plans.len() > MOST_PLANS {
            return Err(ApiError::Body(format!("name 1 to {MOST_PLANS} plans to approve")));
        }
        // Approve early plans first, because a downstream run plans again as soon as the runs before it have applied.
        let early: Vec<_> =
            plans.iter().map(|it| self.approve_if_early(request, sha, it)).collect();
        let early: Vec<_> = iter(early).buffered(AT_ONCE).collect().await;
        let rest = plans.iter().zip(early).map(|(plan, early)| async move {
            let is_early = early?;
            if !is_early {
                let (estate, plan_digest) = (plan.estate.clone(), plan.digest.clone());
                let body = DecideOnPlan { estate, plan_digest, overrides: plan.overrides };
                self.approve_plan(request, &plan.run, &body).await?;
            }
            Ok::<bool, ApiError>(is_early)
        });
        let results: Vec<_> = iter(rest.collect::<Vec<_>>()).buffered(AT_ONCE).collect().await;
        let mut body = RolloutApproved::default();
        for (NamedPlan { estate, run, .. }, result) in plans.into_iter().zip(results) {
            match result {
                Ok(is_early) => body.approved.push(ApprovedPlan { estate, run, is_early }),
                Err(error) => {
                    body.refused.push(RefusedPlan { estate, run, error: error.message() })
                }
            }
        }
        match (request.is_form(), body.refused.is_empty()) {
            (false, _) => Ok(ApiResponse::json(200, &body)),
            // The address is relative, so that it works behind a proxy.
            (true, true) => Ok(ApiResponse::see_other(format!("../{}", percent_encoded(sha)))),
            (true, false) => {
                let refused = body.refused.iter().map(|it| format!("{}: {}", it.estate, it.error));
                let refused: Vec<String> = refused.collect();
                let page =
                    self.site(request)?.partly_approved_page(sha, body.approved.len(), &refused);
                Ok(ApiResponse { status: 409, ..ApiResponse::served(page) })
            }
        }
    }

    /// Checks that the run belongs to the rollout. Returns whether the digest is that of its early plan, which is then approved.
    async fn approve_if_early(
        &self,
        request: &ApiRequest,
        sha: &str,
        named_plan: &NamedPlan,
    ) -> Result<bool, ApiError> {
        let (estate, id) = (named(&named_plan.estate)?, RunId::from_stored(&*named_plan.run));
        let principal = self.permitted(request, Action::Approve, &estate)?;
        let run = self.states.read_with_rendering(&estate, &id).await?;
        let commit =
            run.commit().map(|own| Commit { sha: sha.to_ascii_lowercase(), ..own.clone() });
        if !commit.is_some_and(|it| {
            TallyId::all_of(&run.request).contains(&TallyId::of_commit(&it, run.request.mode))
        }) {
            return Err(ApiError::Body(format!("run {id} is not part of this commit's rollout")));
        }
        self.approve_early_plan(&run, principal, &named_plan.digest).await
    }

    /// Approves the run's early plan if it has this digest, and returns whether it has. The caller checks the permission.
    pub(crate) async fn approve_early_plan(
        &self,
        run: &Run,
        principal: &Principal,
        digest: &str,
    ) -> Result<bool, ApiError> {
        let early = self.states.early_plan(&run.estate, &run.id).await?;
        let Some(early) = early.filter(|plan| plan.digest.as_deref() == Some(digest)) else {
            return Ok(false);
        };
        if !is_before_final_plan(run) {
            return Err(ApiError::EarlyPlanReplaced { run: run.id.to_string() });
        }
        self.check_early_approver(run, principal).await?;
        let approval = self.early_approval(run, principal, early);
        self.states.record_early_approval(&run.estate, &run.id, &approval).await?;
        Ok(true)
    }

    fn early_approval(&self, run: &Run, principal: &Principal, plan: EarlyPlan) -> EarlyApproval {
        let own_entry = self.deployment.principal(principal);
        EarlyApproval {
            digest: plan.digest.unwrap_or_default(),
            principal: principal.clone(),
            decided: self.environment.clock.seconds(),
            logins: self.deployment.git_logins(principal).into_iter().map(str::to_owned).collect(),
            has_own_permission: own_entry.is_some_and(|it| it.may(Action::Approve, &run.estate.0)),
            is_promoted: run.request.promotion.is_some(),
            rollback: plan.rollback,
            hold: plan.hold,
        }
    }
}
