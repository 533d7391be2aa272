//! The page of a rollout.

use super::next_steps::read_steps;
use super::rows::{Label, RunRows, links_with_pull_requests};
use super::version_of;
use crate::batch::AT_ONCE;
use crate::error::ApiError;
use crate::placing::show_decision;
use crate::rollouts::{Member, Offer, Rollout, Row, rollout_name};
use crate::{Api, ApiRequest, ApiResponse};
use engine_model::verdict::Outcome;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_control::notify::hold_of_plan;
use run_control::run_output::{details, early_part, fingerprints};
use run_model::board::View;
use run_model::deployment::Action;
use run_model::explanation::obstacle;
use run_model::plain_status::{PlainStatus, StatusLabel};
use run_model::reference::EstateReference;
use run_model::rollback::earlier_commit;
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
/// A rollout of more estates leaves the plans that it has applied to the pages of their runs.
const MAX_SMALL_ROLLOUT: usize = 5;
/// The most failed runs whose errors are read, and the most next steps.
const MAX_PROBLEMS: usize = 10;

/// A row with its run.
struct Line<'r> {
    estate: &'r EstateReference,
    summary: Option<RunSummary>,
    /// `None` if the summary is all that the page shows.
    member: Option<Member>,
}

impl Line<'_> {
    fn status(&self, rows: RunRows<'_>) -> Option<PlainStatus> {
        let of_summary = || Some(rows.status(self.estate, self.summary.as_ref()?));
        self.member.as_ref().and_then(Member::status).or_else(of_summary)
    }
}

impl Api<'_> {
    pub(crate) async fn rollout_page(
        &self,
        request: &ApiRequest,
        rollout: &Rollout,
    ) -> Result<ApiResponse, ApiError> {
        let mut site = self.site(request)?;
        // Keep polling a failed rollout too, because a retry can continue it.
        if rollout.rows.iter().any(|row| row.phase != Phase::Succeeded) {
            site.live_version = Some(self.rollout_version(rollout).await?);
        }
        if request.has_version(&site) {
            return Ok(ApiResponse::not_modified());
        }
        let view = &View::new(&rollout.board);
        let rows = RunRows { deployment: &self.deployment, view };
        let lines = self.lines(request, view, &rollout.rows).await?;
        let is_filtered = request.query.contains_key("estate");
        let parts = lines
            .iter()
            .zip(plans_to_read(&lines))
            .map(|(line, fits)| self.rollout_estate(request, rows, line, fits || is_filtered));
        let estates = iter(parts.collect::<Vec<_>>()).buffered(AT_ONCE).try_collect().await?;

        let mut problems = Vec::new();
        let mut named = Vec::new();
        for line in &lines {
            let Some(run) = &line.summary else { continue };
            named.push((line.estate.0.as_str(), run));
            let label = rows.status(line.estate, run).label;
            let is_undone = matches!(
                label,
                StatusLabel::Failed
                    | StatusLabel::Declined
                    | StatusLabel::Cancelled
                    | StatusLabel::RolledBack
            );
            // A rollback leaves its commits on the branch.
            let is_problem = is_undone || (run.is_rollback() && label.is_final());
            if is_problem && !rollout.is_preview && problems.len() < MAX_PROBLEMS {
                problems.push(line.estate.clone());
            }
        }
        let (headline, other_changes) = rollout_name(&named);
        let mut links = Vec::new();
        if let Some(commit) = &rollout.commit {
            let numbers = rollout.pull_requests.iter().copied();
            links = links_with_pull_requests(&self.deployment, commit, numbers, Label::Long);
        }
        links.extend(self.rollback_link(request, rollout, rows, &lines).await?);
        let status = status(rollout, lines.iter().filter_map(|line| line.status(rows)).collect());
        let page = RolloutPage {
            name: rollout.name.clone(),
            commit: rollout.commit.as_ref().map(|commit| commit.sha.clone()),
            headline,
            other_changes,
            status: status.to_string(),
            tone: status.label.tone(),
            links,
            steps: read_steps(self, request, view, &problems).await?,
            estates,
            unaffected: rollout.unaffected.clone(),
            hidden: rollout.hidden,
            is_filtered,
        };
        Ok(ApiResponse::served(site.rollout_page(&page)))
    }

    /// Reads the runs of which the page shows more than a row.
    async fn lines<'r>(
        &self,
        request: &ApiRequest,
        view: &View<'_>,
        rows: &'r [Row],
    ) -> Result<Vec<Line<'r>>, ApiError> {
        let mut failures = 0;
        let mut reads = Vec::new();
        for row in rows {
            let is_detailed = match &row.summary {
                Some(run) if row.phase.has_ended() && rows.len() > MAX_SMALL_ROLLOUT => {
                    let has_failed = run.plain_status().label == StatusLabel::Failed;
                    failures += usize::from(has_failed);
                    has_failed && failures <= MAX_PROBLEMS
                }
                _ => true,
            };
            reads.push(async move {
                let mut line =
                    Line { estate: &row.estate, summary: row.summary.clone(), member: None };
                if is_detailed {
                    let mut member =
                        self.member(request, view, &row.estate, row.run.as_ref()).await?;
                    if let Some(run) = &mut member.run {
                        show_decision(view.board(), run);
                        line.summary = Some(RunSummary::from_run(run));
                    }
                    line.member = Some(member);
                }
                Ok::<Line<'r>, ApiError>(line)
            });
        }
        iter(reads).buffered(AT_ONCE).try_collect().await
    }

    /// The offer to roll the estates back, if the user can.
    async fn rollback_link(
        &self,
        request: &ApiRequest,
        rollout: &Rollout,
        rows: RunRows<'_>,
        lines: &[Line<'_>],
    ) -> Result<Option<Link>, ApiError> {
        // The rollback is offered for all of these, so each must have had its commit.
        let mut estates = Vec::new();
        let mut can_be_undone = false;
        for line in lines {
            let Some(run) = &line.summary else { continue };
            let label = rows.status(line.estate, run).label;
            if matches!(label, StatusLabel::Applied | StatusLabel::Failed) && run.counts().is_some()
            {
                estates.push(line.estate.clone());
                // A rollback to before a release's commit would undo more than the release.
                can_be_undone |= !(run.is_rollback() || run.is_partial || run.is_release())
                    && self.permitted(request, Action::Plan, line.estate).is_ok();
            }
        }
        let (Some(commit), true) = (&rollout.commit, can_be_undone) else { return Ok(None) };
        let board = &rollout.board;
        let records = self.states.estate_records(&estates, usize::MAX).await?;
        let Some(log) = self.states.branch_log(&Branch::from_commit(commit)).await? else {
            return Ok(None);
        };
        let to = earlier_commit(board, &log, &records, &commit.sha);
        Ok(to.map(|to| Link::rollback("Roll back…", to, &rollout.name)))
    }

    /// Changes whenever the page does. It reads only the runs that have not ended.
    async fn rollout_version(&self, rollout: &Rollout) -> Result<String, ApiError> {
        let unfinished = rollout.rows.iter().filter(|row| !row.phase.has_ended());
        let reads = unfinished.map(|row| async move {
            let Some(state) = self.stored_state(&row.estate, row.run.as_ref()).await? else {
                return Ok(String::new());
            };
            Ok::<String, ApiError>(version_of(&(self.early(&state).await?, state)))
        });
        let versions: Vec<String> =
            iter(reads.collect::<Vec<_>>()).buffered(AT_ONCE).try_collect().await?;
        Ok(version_of(&(
            &rollout.rows,
            &rollout.unaffected,
            u64::from(rollout.board.clock()),
            &rollout.pull_requests,
            versions,
        )))
    }

    async fn rollout_estate(
        &self,
        request: &ApiRequest,
        rows: RunRows<'_>,
        line: &Line<'_>,
        reads_plan: bool,
    ) -> Result<RolloutEstate, ApiError> {
        let mut part = RolloutEstate {
            name: line.estate.0.to_string(),
            stage: self.deployment.stages.for_estate(line.estate).map(|stage| stage.name.clone()),
            ..RolloutEstate::default()
        };
        let Some((mut summary, status)) = line.summary.clone().zip(line.status(rows)) else {
            return Ok(part);
        };
        let early = line.member.as_ref().and_then(|member| member.early.plan.as_ref());
        let early_counts = early.and_then(|plan| Some(plan.rendering.as_ref()?.counts()));
        if let Some(counts) = early_counts {
            summary.set_counts(counts);
        }
        part.caution = summary.headline().caution;
        let row = part.run.insert(rows.row(line.estate, &summary));
        // The run itself also names what it waits for.
        row.status = status.to_string();
        let Some((member, run)) =
            line.member.as_ref().and_then(|member| Some((member, member.run.as_ref()?)))
        else {
            return Ok(part);
        };
        if let (Status::Applying, Some(person)) = (run.status(), &run.request.stopped_by) {
            row.note = format!("{} has asked it to stop", run.request.names.shown(person));
        }
        part.is_too_large = !reads_plan;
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
            // An early plan has the present outputs, so an empty one says nothing yet.
            if let Some(other) = &run.progress.waiting_for
                && run.progress.held_by_stage.is_none()
            {
                part.plan.take_if(|plan| plan.outputs.is_empty() && plan.changes.is_empty());
                let words = if part.plan.is_some() { "Planned again" } else { "Planned" };
                part.notes.push(format!("{words} after {}.", other.estate.0));
            }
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
            .map(|approval| run.request.names.shown(&approval.principal).to_owned());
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
fn plans_to_read(lines: &[Line<'_>]) -> Vec<bool> {
    let members = lines.iter().enumerate();
    let mut order: Vec<(usize, &Member)> =
        members.filter_map(|(position, line)| Some((position, line.member.as_ref()?))).collect();
    order.sort_by_key(|(_, member)| !matches!(member.offer, Offer::Approve { .. }));
    let mut room = MAX_CHANGES;
    let mut fitting = vec![false; lines.len()];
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

/// The most urgent status of the runs. The runs behind one that has not succeeded stay queued.
fn status(rollout: &Rollout, mut statuses: Vec<PlainStatus>) -> PlainStatus {
    let is_stuck = statuses.iter().any(|status| {
        matches!(status.label, StatusLabel::Failed | StatusLabel::Declined | StatusLabel::Cancelled)
    });
    if is_stuck {
        // The only reason that a waiting run names is an override.
        statuses.retain(|status| match status.label {
            StatusLabel::WaitingForApproval => status.reason.is_none(),
            label => label != StatusLabel::Queued,
        });
    } else if !rollout.has_ended {
        // A run that has ended may still start others.
        statuses.push(PlainStatus { label: StatusLabel::Queued, reason: None });
    }
    let least = statuses.into_iter().min_by_key(|status| (status.label, status.reason.clone()));
    let mut status = least.unwrap_or(PlainStatus { label: StatusLabel::NoChanges, reason: None });
    if status.label != StatusLabel::Cancelled {
        status.reason = None;
    }
    status
}
