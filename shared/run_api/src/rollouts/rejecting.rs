//! `POST /rollouts/{commit}/reject`: rejects several waiting plans with one request.

use super::AT_ONCE;
use super::named_plans::NamedPlan;
use crate::error::ApiError;
use crate::responses::{RejectedPlan, RolloutRejected};
use crate::time_limit::TimeLimit;
use crate::{Api, ApiRequest, ApiResponse};
use futures::stream::{StreamExt, iter};
use run_store::approval::Decision;

impl Api<'_> {
    pub(crate) async fn reject_rollout(
        &self,
        request: &ApiRequest,
        sha: &str,
    ) -> Result<ApiResponse, ApiError> {
        let plans = NamedPlan::all(request, &["reject"])?;
        let limit = TimeLimit::start(self.states.clock());
        let rejections: Vec<_> =
            plans.iter().map(|plan| self.reject_member(request, sha, plan, limit)).collect();
        let results: Vec<_> = iter(rejections).buffered(AT_ONCE).collect().await;
        let mut body = RolloutRejected::default();
        for (NamedPlan { estate, run, .. }, result) in plans.into_iter().zip(results) {
            match result {
                Ok(()) => body.rejected.push(RejectedPlan { estate, run }),
                Err(error) => body.refused.push(error.refused_plan(estate, run)),
            }
        }
        if !request.is_form() {
            return Ok(ApiResponse::json(200, &body));
        }
        self.after_rollout_form(
            request,
            sha,
            Decision::Declined,
            body.rejected.len(),
            &body.refused,
        )
    }

    async fn reject_member(
        &self,
        request: &ApiRequest,
        sha: &str,
        plan: &NamedPlan,
        limit: TimeLimit<'_>,
    ) -> Result<(), ApiError> {
        limit.check()?;
        self.run_of_plan(request, sha, plan).await?;
        self.decline_plan(request, &plan.run, &plan.single()).await.map(drop)
    }
}
