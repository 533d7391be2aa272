//! `POST /rollouts/{commit}/reject`: rejects several waiting plans with one request.

use super::AT_ONCE;
use super::named_plans::NamedPlan;
use crate::batch::{BATCH_SIZE, Batch};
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
        let client = self.client(format!("decisions {sha}"));
        let mut results = Vec::new();
        for plans in plans.chunks(BATCH_SIZE) {
            let batch = Batch::new(&client);
            let reject = |plan| self.reject_member(&batch, request, sha, plan, limit);
            let rejections: Vec<_> = plans.iter().map(reject).collect();
            let mut rejected: Vec<_> = iter(rejections).buffered(AT_ONCE).collect().await;
            self.submit_batch_in_time(batch, &mut rejected).await?;
            results.extend(rejected);
        }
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
        batch: &Batch<'_>,
        request: &ApiRequest,
        sha: &str,
        plan: &NamedPlan,
        limit: TimeLimit<'_>,
    ) -> Result<(), ApiError> {
        limit.check()?;
        self.run_of_plan(request, sha, plan).await?;
        self.decide(batch, request, &plan.run, &plan.single(), Decision::Declined).await.map(drop)
    }
}
