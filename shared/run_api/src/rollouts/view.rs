//! `GET /rollouts/{commit}` as JSON.

use super::{Member, Offer, rollout_name};
use crate::error::ApiError;
use crate::responses::{Approvable, EarlyPlanView, RolloutEstate, RolloutView, RunView};
use crate::{Api, ApiRequest, ApiResponse};
use run_control::run_output::early_text;
use run_model::counts::PlanCounts;

impl Api<'_> {
    pub(crate) async fn show_rollout(
        &self,
        request: &ApiRequest,
        sha: &str,
    ) -> Result<ApiResponse, ApiError> {
        let rollout = self.rollout(request, sha).await?;
        if request.is_from_browser() {
            return self.rollout_page(request, &rollout).await;
        }
        let members = self.members(request, &rollout).await?;
        let mut estates = Vec::new();
        for member in &members {
            let mut text = None;
            if request.query.contains_key("estate")
                && let Some(plan) = &member.early.plan
            {
                let stores = self.environment.stores_for_notes(&member.estate.0).await?;
                text = early_text(plan, &stores).await;
            }
            estates.push(self.estate_view(member, text));
        }
        let (headline, other_changes) = rollout_name(&members);
        let body = RolloutView {
            headline,
            other_changes,
            title: rollout.title(&members),
            is_preview: rollout.tally.id.is_preview,
            has_ended: rollout.tally.has_ended(),
            commit: rollout.commit.sha,
            estates,
            unaffected: rollout.unaffected,
            hidden: rollout.hidden,
        };
        Ok(ApiResponse::json(200, &body))
    }

    fn estate_view(&self, member: &Member, text: Option<String>) -> RolloutEstate {
        let early_plan = member.early.plan.as_ref().map(|plan| {
            let (changes, record_changes) =
                PlanCounts::split(plan.rendering.as_ref().map(|rendering| rendering.counts()));
            EarlyPlanView {
                changes,
                record_changes,
                problem: plan.problem.clone(),
                approved_by: member
                    .early
                    .approval
                    .as_ref()
                    .map(|approval| approval.principal.to_string()),
                text,
            }
        });
        let (approvable, approval_refusal) = match &member.offer {
            Offer::Nothing => (None, None),
            Offer::Approve { digest, needs_override } => {
                (Some(Approvable { digest: digest.clone(), needs_override: *needs_override }), None)
            }
            Offer::Refused(reason) => (None, Some(reason.clone())),
        };
        RolloutEstate {
            estate: member.estate.0.to_string(),
            stage: self
                .deployment
                .stages
                .for_estate(&member.estate)
                .map(|stage| stage.name.clone()),
            run: member
                .run
                .as_ref()
                .map(|run| RunView { rolled_back: member.is_rolled_back, ..RunView::from(run) }),
            waits_for: member.waits_for(),
            early_plan,
            approvable,
            approval_refusal,
        }
    }
}
