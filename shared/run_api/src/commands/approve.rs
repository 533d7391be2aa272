//! `plumb approve`: approves the runs that wait after a pull request's merge.
//!
//! The command names no digest. It stands for the plan that the pull request's comment showed when
//! the command was written, which `report` has recorded. The approval then passes the same checks
//! as one that is sent to the API.

use super::{code, list};
use crate::batch::AT_ONCE;
use crate::batch::{BATCH_SIZE, Batch};
use crate::deciding::DecideOnPlan;
use crate::error::ApiError;
use crate::names::named;
use crate::responses::Delivered;
use crate::time_limit::TimeLimit;
use crate::{Api, ApiRequest, ApiResponse};
use futures::stream::{StreamExt, iter};
use run_control::notify::{PresentedPlan, Visibility, presented_plans, store_adoption};
use run_model::approvers::{Occasion, approver_with_login};
use run_model::run::Run;
use run_model::status::Status;
use run_store::approval::{self, Decision};
use std::collections::BTreeSet;
use std::time::Duration;
use vcs::webhook::CommandComment;

const NOT_MERGED: &str = "Nothing waits for approval yet. After the merge, the comments here \
                          show the plans of the branch, and `plumb approve` approves those.";
const NOTHING_WAITS: &str = "No comment here shows a plan that waits for approval.";
const NOT_PERMITTED: &str = "not approved. You need the `approve` permission for this estate in \
                             `deployment.toml`.";
const NOT_SEEN: &str = "not approved. Its comment did not show the current plan yet when you \
                        wrote this. Review the plan, then comment `plumb approve` again.";
const LEFT_OUT: &str = "not approved. The comment has no room for its whole plan. Approve it on \
                        the page of its run, or with `plumb approve RUN` in a terminal.";
const NOT_OF_MERGE: &str = "not approved. The merge of this pull request did not start its run. \
                            Approve that run on its page, or with `plumb approve RUN` in a \
                            terminal.";
const UNAVAILABLE: &str = "the approval may not have been recorded, because the deployment is \
                           temporarily unavailable. Comment `plumb approve` again.";
const OUT_OF_TIME: &str = "not approved. There was no time left for this plan.";
const REPEAT: &str =
    "There was no time for all plans. Repeat the command for the remaining ones.\n\n";
/// The pauses, in seconds, while `report` checks a comment. Hosts give a webhook ten seconds.
const PAUSES: [u64; 4] = [1, 1, 2, 2];

/// The result of a command for one plan.
enum Outcome {
    Approved,
    ApprovedBefore,
    /// For a reason that applies only to approvals by comment.
    Refused(&'static str),
}

impl Api<'_> {
    /// Returns the response and the reply.
    pub(super) async fn approve_command(
        &self,
        comment: &CommandComment,
        names: &[String],
    ) -> Result<(ApiResponse, String), ApiError> {
        let names: BTreeSet<&String> = names.iter().collect();
        let limit = TimeLimit::start(self.states.clock());
        let mut is_incomplete = false;
        let mut unmatched = names.clone();
        let mut results = Vec::new();
        let mut approved = Vec::new();
        let mut plans = self.verified_plans(comment).await?;
        plans.retain(|plan| names.is_empty() || names.contains(&plan.estate));
        // Approve early plans first, because a downstream run plans again as soon as the runs
        // before it have applied.
        plans.sort_by_key(|plan| !plan.is_early);
        let (early, rest) = plans.split_at(plans.partition_point(|plan| plan.is_early));
        let client =
            self.client(format!("decisions {} {}", comment.repository, comment.pull_request));
        let mut outcomes = Vec::new();
        for plans in early.chunks(BATCH_SIZE).chain(rest.chunks(BATCH_SIZE)) {
            outcomes.extend(self.approve_batch(Batch::new(&client), comment, plans, limit).await);
        }
        for (plan, outcome) in plans.into_iter().zip(outcomes) {
            unmatched.remove(&plan.estate);
            let is_approved = matches!(outcome, Ok(Outcome::Approved | Outcome::ApprovedBefore));
            let result = match outcome {
                Ok(Outcome::Approved) => {
                    approved.push(plan.run.to_string());
                    let early = if plan.is_early { " early" } else { "" };
                    format!("approved the plan {}{early}.", code(&plan.plan_digest))
                }
                Ok(Outcome::ApprovedBefore) => "already approved.".to_owned(),
                Ok(Outcome::Refused(refusal)) => refusal.to_owned(),
                Err(ApiError::OutOfTime) => {
                    is_incomplete = true;
                    OUT_OF_TIME.to_owned()
                }
                Err(ApiError::StagesChanged { warning, .. }) => format!(
                    "not approved, because this has changed since it was planned: {} Read the \
                     page of its run, and repeat the command only if you still want it applied.",
                    code(&warning)
                ),
                Err(error) if error.status() >= 500 => UNAVAILABLE.to_owned(),
                Err(error) => format!("not approved. {}", code(&error.to_string())),
            };
            results.push((is_approved, (plan.estate, result)));
        }
        let reply = match (results.is_empty(), comment.is_open) {
            (true, true) => NOT_MERGED.to_owned(),
            (true, false) => NOTHING_WAITS.to_owned(),
            (false, _) => {
                let absent = "not approved. No comment here shows a waiting plan for it.";
                for name in unmatched {
                    results.push((false, (name.clone(), absent.to_owned())));
                }
                let count = results.iter().filter(|(is_approved, _)| *is_approved).count();
                let mut reply = match results.len() {
                    1 => String::new(),
                    total => format!("Approved: {count} of {total} plans.\n\n"),
                };
                if is_incomplete {
                    reply.push_str(REPEAT);
                }
                // A long list is truncated, so the refusals go first.
                results.sort();
                let lines: Vec<_> = results.into_iter().map(|(_, line)| line).collect();
                reply + &list(&lines)
            }
        };
        let reason = "the comment asks for an approval, which starts no run";
        let body = Delivered {
            runs: Vec::new(),
            reason: Some(reason.to_owned()),
            approved: Some(approved),
        };
        Ok((ApiResponse::json(200, &body), reply))
    }

    /// The plans that the comments present. If a comment has no signature, this waits for
    /// `report`, which holds the repository's token, to check that it is still this deployment's.
    async fn verified_plans(
        &self,
        comment: &CommandComment,
    ) -> Result<Vec<PresentedPlan>, ApiError> {
        let read = || presented_plans(&self.states, &comment.repository, comment.pull_request);
        let is_verified = |plans: &[PresentedPlan]| {
            plans.iter().all(|plan| plan.visibility != Visibility::Unsigned)
        };
        let mut plans = read().await?;
        if is_verified(&plans) {
            return Ok(plans);
        }
        store_adoption(&self.states, comment).await?.start(self.executions).await?;
        for pause in PAUSES {
            self.states.clock().sleep(Duration::from_secs(pause)).await;
            plans = read().await?;
            if is_verified(&plans) {
                break;
            }
        }
        Ok(plans)
    }

    async fn approve_batch(
        &self,
        batch: Batch<'_>,
        comment: &CommandComment,
        plans: &[PresentedPlan],
        limit: TimeLimit<'_>,
    ) -> Vec<Result<Outcome, ApiError>> {
        // An approved early plan stays in the comment, so a repeated command approves it again.
        // One at a time, those would use up each command's time before it reaches the others.
        let at_once = if plans.iter().all(|plan| plan.is_early) { AT_ONCE } else { 1 };
        let approvals: Vec<_> =
            plans.iter().map(|plan| self.approve_presented(&batch, comment, plan, limit)).collect();
        let mut outcomes: Vec<_> = iter(approvals).buffered(at_once).collect().await;
        if let Err(error) = self.submit_batch(batch).await {
            tracing::warn!(%error, "the board may lack a comment's approvals");
            for outcome in
                outcomes.iter_mut().filter(|outcome| matches!(outcome, Ok(Outcome::Approved)))
            {
                *outcome = Ok(Outcome::Refused(UNAVAILABLE));
            }
        }
        outcomes
    }

    async fn approve_presented(
        &self,
        batch: &Batch<'_>,
        comment: &CommandComment,
        plan: &PresentedPlan,
        limit: TimeLimit<'_>,
    ) -> Result<Outcome, ApiError> {
        let estate = named(&plan.estate)?;
        let approver =
            approver_with_login(&self.deployment, &estate.0, &comment.login, Occasion::Waiting);
        let Some(approver) = approver else {
            return Ok(Outcome::Refused(NOT_PERMITTED));
        };
        match (plan.visibility, comment.written) {
            (Visibility::Since(shown), Some(written)) if shown < written => {}
            (Visibility::LeftOut, _) => return Ok(Outcome::Refused(LEFT_OUT)),
            (Visibility::Unsigned, _) => return Ok(Outcome::Refused(UNAVAILABLE)),
            _ => return Ok(Outcome::Refused(NOT_SEEN)),
        }
        limit.check()?;
        let state = self.states.read_with_rendering(&estate, &plan.run).await?;
        if !state.follows_from_its_commit() {
            return Ok(Outcome::Refused(NOT_OF_MERGE));
        }
        if self.has_passed_approval(&state, plan).await? {
            return Ok(Outcome::ApprovedBefore);
        }
        if plan.is_early
            && self.approve_early_plan(batch, &state, &approver, &plan.plan_digest).await?
        {
            return Ok(Outcome::Approved);
        }
        let body = DecideOnPlan {
            estate: plan.estate.clone(),
            plan_digest: plan.plan_digest.clone(),
            overrides: false,
        };
        let warned = state.request.warned.get(&approver).copied();
        let mut request = ApiRequest { principal: Some(approver), ..ApiRequest::default() };
        // A comment from before its author's refusal is no response to the warning.
        if comment.written <= warned {
            request.mark_as_repeated();
        }
        self.decide(batch, &request, plan.run.as_str(), &body, Decision::Approved).await?;
        Ok(Outcome::Approved)
    }

    /// Whether the plan was approved and its run has moved on. The comment may not show that yet.
    async fn has_passed_approval(&self, run: &Run, plan: &PresentedPlan) -> Result<bool, ApiError> {
        use Status::{Applied, Applying, Approved, NothingToDo, Validated};
        if !matches!(run.status(), Approved | Validated | Applying | Applied | NothingToDo) {
            return Ok(false);
        }
        let digest = if plan.is_early {
            self.states.early_approval(&run.estate, &run.id).await?.map(|approval| approval.digest)
        } else {
            let recorded = approval::find(&self.states, &run.estate, &run.id).await?;
            recorded
                .filter(|approval| approval.decision == Decision::Approved)
                .map(|approval| approval.plan_digest)
        };
        Ok(digest.as_ref() == Some(&plan.plan_digest))
    }
}
