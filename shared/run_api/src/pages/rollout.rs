//! The page of a rollout.

use super::rows::{Label, links_with_pull_requests, run_row};
use super::version_of;
use crate::batch::AT_ONCE;
use crate::error::ApiError;
use crate::rollouts::{Member, Offer, Rollout, rollout_name};
use crate::{Api, ApiRequest, ApiResponse};
use engine_model::verdict::Outcome;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_control::notify::hold_of_plan;
use run_control::run_output::{details, early_part, fingerprints};
use run_model::author::short_name;
use run_model::deployment::Action;
use run_model::explanation::obstacle;
use run_model::plain_status::StatusLabel;
use run_model::status::Status;
use run_store::history::branch::Branch;
use run_store::summary::RunSummary;
use run_store::tally::Phase;
use views::page::{Link, RolloutEstate, RolloutOffer, RolloutPage, RunActivity, RunPhase};
use views::run_report::{Message, RunReport, Tone};

/// The most changes whose plans are read for one page. More would not fit on it.
const MAX_CHANGES: u64 = 5_000;
/// The size limit of each run's progress log on the page, in bytes.
const PROGRESS_ROOM: usize = 2 << 10;

impl Api<'_> {
    pub(crate) async fn rollout_page(
        &self,
        request: &ApiRequest,
        rollout: &Rollout,
    ) -> Result<ApiResponse, ApiError> {
        let mut site = self.site(request)?;
        // Keep polling a failed rollout too, because a retry can continue it.
        if rollout.estates.iter().any(|(.., phase)| *phase != Phase::Succeeded) {
            site.live_version = Some(self.rollout_version(rollout).await?);
        }
        if request.has_version(&site) {
            return Ok(ApiResponse::not_modified());
        }
        let members = self.members(request, rollout).await?;
        let is_filtered = request.query.contains_key("estate");
        let parts = members
            .iter()
            .zip(plans_to_read(&members))
            .map(|(member, fits)| self.rollout_estate(request, member, fits || is_filtered));
        let estates = iter(parts.collect::<Vec<_>>()).buffered(AT_ONCE).try_collect().await?;
        let status = status(rollout, &members);
        let (headline, other_changes) = rollout_name(&members);
        let mut links = links_with_pull_requests(
            &self.deployment,
            &rollout.commit,
            rollout.pull_requests(),
            Label::Long,
        );
        links.extend(self.rollback_link(request, rollout, &members).await?);
        let page = RolloutPage {
            commit: rollout.commit.sha.clone(),
            headline,
            other_changes,
            status: status.text().to_owned(),
            tone: status.tone(),
            links,
            estates,
            unaffected: rollout.unaffected.clone(),
            hidden: rollout.hidden,
            is_filtered,
        };
        Ok(ApiResponse::served(site.rollout_page(&page)))
    }

    /// The offer to roll the estates back to the commit before the push, if the user can.
    async fn rollback_link(
        &self,
        request: &ApiRequest,
        rollout: &Rollout,
        members: &[Member],
    ) -> Result<Option<Link>, ApiError> {
        let can_be_undone = |member: &&Member| {
            let Some(run) = &member.run else { return false };
            matches!(run.status(), Status::Applied | Status::Failed)
                && run.progress.plan.is_some()
                && run.request.rollback.is_none()
                && !member.is_rolled_back
                && self.permitted(request, Action::Plan, &member.estate).is_ok()
        };
        let estate = members.iter().find(can_be_undone).map(|member| &member.estate);
        let branch = estate.and_then(|estate| Branch::from_settings(&self.deployment, estate));
        let Some(branch) = branch else { return Ok(None) };
        let sha = &rollout.commit.sha;
        let log = self.states.branch_log(&branch).await?;
        let before = log.as_ref().and_then(|log| log.head_before(sha));
        Ok(before.map(|before| Link::rollback("Roll back…", before, sha)))
    }

    /// Changes whenever the page does. It reads only the runs that have not ended.
    async fn rollout_version(&self, rollout: &Rollout) -> Result<String, ApiError> {
        let unfinished = rollout.estates.iter().filter(|(.., phase)| !phase.has_ended());
        let reads = unfinished.map(|(estate, run, _)| async move {
            let Some(state) = self.stored_state(estate, run.as_ref()).await? else {
                return Ok(String::new());
            };
            Ok::<String, ApiError>(version_of(&(self.early(&state).await?, state)))
        });
        let versions: Vec<String> =
            iter(reads.collect::<Vec<_>>()).buffered(AT_ONCE).try_collect().await?;
        Ok(version_of(&(
            &rollout.estates,
            &rollout.unaffected,
            u64::from(rollout.board.clock()),
            rollout.pull_requests(),
            versions,
        )))
    }

    async fn rollout_estate(
        &self,
        request: &ApiRequest,
        member: &Member,
        reads_plan: bool,
    ) -> Result<RolloutEstate, ApiError> {
        let mut part = RolloutEstate {
            name: member.estate.0.to_string(),
            stage: self
                .deployment
                .stages
                .for_estate(&member.estate)
                .map(|stage| stage.name.clone()),
            is_too_large: !reads_plan,
            ..RolloutEstate::default()
        };
        let Some((run, status)) = member.run.as_ref().zip(member.status()) else { return Ok(part) };
        let mut summary = RunSummary::from_run(run);
        if let Some(early) = member.early.plan.as_ref().and_then(|plan| plan.rendering.as_ref()) {
            summary.set_counts(early.counts());
        }
        part.run = Some(run_row(&self.deployment, &member.estate, &summary, &status));
        part.caution = summary.headline().caution;
        part.hold = hold_of_plan(run).map(|notice| notice.cause);
        if run.status() == Status::NothingToDo {
            return Ok(part);
        }
        let stores = self.environment.stores_for_notes(&member.estate.0).await?;
        let activity = self.run_activity(request, run, &stores, PROGRESS_ROOM).await;
        part.activity = match activity.phase {
            RunPhase::Applying => activity,
            phase => RunActivity { phase, ..RunActivity::default() },
        };
        if reads_plan {
            let report = details(run, None, &stores, request.address().as_deref()).await;
            // The table already says what a run waits for.
            let waiting = if run.status().is_final() { None } else { obstacle(run) };
            part.messages = messages(&report)
                .filter(|message| Some(&message.text) != waiting.as_ref())
                .collect();
            if report.tone == Tone::Bad && run.progress.blocked_by.is_none() {
                part.errors = part.messages.extract_if(.., |message| message.error).collect();
            }
            part.plan = report.plan;
        }
        if let Some(early) = &member.early.plan {
            part.is_early = true;
            part.notes.extend(early.problem.clone());
            part.messages.retain(|message| !early.messages.contains(message));
            part.messages.extend(early.messages.iter().cloned());
            let shown = if reads_plan { early_part(early, &stores).await } else { None };
            part.messages.extend(shown.iter().flat_map(|report| report.messages.iter().cloned()));
            part.plan = shown.and_then(|report| report.plan);
        }
        if part.plan.is_some() {
            let early = member.early.plan.as_ref();
            part.fingerprints = fingerprints(run, early, &stores).await.unwrap_or_default();
        }
        if let Some(drift) = self.states.drift_since_plan(run).await? {
            part.messages.insert(0, Message { error: true, text: drift.warning() });
        }
        part.approved_by = member
            .early
            .approval
            .as_ref()
            .map(|approval| short_name(approval.principal.as_str()).to_owned());
        let field = |digest: &str| format!("{} {digest} {}", run.id, run.estate.0);
        // An author may reject a plan that they cannot approve.
        if run.status() == Status::WaitingForApproval
            && !run.is_stopped()
            && self.decider(request, run).is_ok()
        {
            part.rejection = run.progress.plan.as_ref().map(|plan| field(&plan.plan_digest));
        }
        match &member.offer {
            Offer::Nothing => {}
            Offer::Approve { digest, needs_override } => {
                part.offer =
                    Some(RolloutOffer { field: field(digest), needs_override: *needs_override });
            }
            Offer::Refused(reason) => part.refusal = Some(reason.clone()),
        }
        Ok(part)
    }
}

/// A report's errors and warnings, including those of policies and validation.
fn messages(report: &RunReport) -> impl Iterator<Item = Message> {
    let objections = report
        .verdicts
        .iter()
        .filter(|verdict| matches!(verdict.outcome, Outcome::Warn | Outcome::Reject))
        .map(|verdict| {
            let address =
                verdict.address.as_ref().map(|address| format!("{address}: ")).unwrap_or_default();
            Message { error: verdict.is_reject(), text: address + &verdict.message }
        });
    report.messages.iter().cloned().chain(objections)
}

/// For each estate, whether the page may have room for its plan. Plans that the caller can approve
/// come first.
fn plans_to_read(members: &[Member]) -> Vec<bool> {
    let mut order: Vec<(usize, &Member)> = members.iter().enumerate().collect();
    order.sort_by_key(|(_, member)| !matches!(member.offer, Offer::Approve { .. }));
    let mut room = MAX_CHANGES;
    let mut fitting = vec![false; members.len()];
    for (position, member) in order {
        let early =
            member.early.plan.as_ref().and_then(|plan| Some(plan.rendering.as_ref()?.counts()));
        let run_changes = member.run.as_ref().and_then(|run| run.progress.changes);
        if let Some(remaining) = room.checked_sub(run_changes.or(early).unwrap_or_default().total())
        {
            room = remaining;
            fitting[position] = true;
        }
    }
    fitting
}

fn status(rollout: &Rollout, members: &[Member]) -> StatusLabel {
    let label = members
        .iter()
        .filter_map(|member| Some(member.status()?.label))
        .min()
        .unwrap_or(StatusLabel::NoChanges);
    // A run that has ended may still start others.
    let has_ended = rollout.estates.iter().all(|(.., phase)| phase.has_ended());
    if has_ended { label } else { label.min(StatusLabel::Queued) }
}
