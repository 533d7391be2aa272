//! Verifies and renders a signed plan, and looks for an approval that it already has.

use super::automatic_revert::Revert;
use super::early_approval::{self, FinalPlan};
use super::ownership::Ownership;
use super::plan_job::PlanJob;
use super::{new_path, plan_facts, record, rendering, review};
use crate::order::describing;
use crate::origin::hold_by_commands;
use crate::review::{Contributions, RenderedPlan, early};
use crate::warming;
use backends::RunError;
use engine_model::hiding::Masks;
use engine_model::plan::changes::Action;
use engine_model::saved_plan::{
    PlanVerifier, PlannedCommands, PlannedCommit, SavedPlan, UnverifiedPlan,
};
use engine_model::verdict::RejectCode;
use providers::install::{Locks, ProviderLock, VersionConstraints};
use run_model::board::{self, Kind, News, PlanDigest, View};
use run_model::estate_record::EstateRecord;
use run_model::hold::{HoldReason, HoldReasons};
use run_model::origin::Origin;
use run_model::person::Authorship;
use run_model::reference::{Answer, PlanReference};
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use run_store::artifact;
use run_store::drift::PlanBasis;
use run_store::rendering::Rendering;
use values::address::ResourceMode;

const NOW_SHARED: &str = "This plan is stale: it destroys an object that another estate may have \
                          begun to manage while this run waited.";

/// Renders the plan of an earlier run, which this one is to apply.
pub(super) async fn render_earlier_plan(step: &mut Step<'_>) -> Result<Answer, StepError> {
    let reference = step.origin()?.plan.clone();
    let reference = reference.ok_or(StepError::MissingReference { what: "plan" })?;
    let bytes = artifact::get(&*step.stores.artifacts, &reference.artifact).await?;
    let file = UnverifiedPlan::parse(&bytes).map_err(RunError::from)?;
    let masks = verify(step, &file, &reference).await?;
    let plan = file.contents_for_showing();
    let ownership = Box::pin(Ownership::check(step, &plan.plan)).await?;
    let mut new = signed_rendering(step, plan, &masks, reference, ownership).await?;
    if let Some(planner) = &step.origin()?.planned_by
        && let Some(first) = step.states.rendering(&step.run.estate, planner).await?
    {
        new.on_board = first.on_board;
        new.waits_until = first.waits_until;
        new.authorship = first.authorship;
    }
    record(step, new).await?;
    Ok(Answer::Success { run: step.run.clone() })
}

/// Compares a plan that has waited with the other estates again. If it would be held now, it is
/// stale, so that the run which replaces it shows the warning and waits for a person.
pub(crate) async fn compare_again(
    step: &mut Step<'_>,
    reference: &PlanReference,
) -> Result<Answer, StepError> {
    let run = step.run.clone();
    let bytes = artifact::get(&*step.stores.artifacts, &reference.artifact).await?;
    let file = UnverifiedPlan::parse(&bytes).map_err(RunError::from)?;
    let ownership = Box::pin(Ownership::check(step, &file.contents_for_showing().plan)).await?;
    if ownership.hold().is_none() {
        return Ok(Answer::Success { run });
    }
    let code = RejectCode::Stale.as_str().to_owned();
    let output = StepOutput::default().message(NOW_SHARED.to_owned());
    step.note(output, |state| state.progress.code = Some(code.clone())).await?;
    Ok(Answer::Rejected { run, code })
}

/// Renders the plan that a job has made, and returns its news.
pub(super) async fn render(
    step: &mut Step<'_>,
    job: &PlanJob<'_>,
    reference: PlanReference,
) -> Result<Vec<News>, StepError> {
    let bytes = artifact::get(&*step.stores.artifacts, &reference.artifact).await?;
    let file = UnverifiedPlan::parse(&bytes).map_err(RunError::from)?;
    let masks = verify(step, &file, &reference).await?;
    let plan = file.contents_for_showing();
    let deployment = &job.hosts.deployment;
    let kind = step.state.request.board_kind();

    let dependencies = plan_facts::dependencies(&step.state, kind == Kind::Full);
    let digest = reference.plan_digest.clone();
    let mut facts = plan_facts::with_changes(&plan.plan, digest, dependencies);
    let ownership = Box::pin(Ownership::check(step, &plan.plan)).await?;
    let mut own_hold = hold_by_plan(step, plan, &ownership).await?;
    if job.has_no_cause {
        own_hold.extend([HoldReason::Unconfirmed]);
    }
    if let Some(predecessor) = &step.origin()?.predecessor {
        // The run's latest plan decides, because another run may have applied since its first.
        let is_held = own_hold.contains(&HoldReason::Renamed(predecessor.clone()));
        let note = |record: &mut EstateRecord| {
            record.predecessor = is_held.then(|| predecessor.clone());
        };
        step.states.change_estate_record(&job.id.estate, note).await?;
    }
    facts.has_only_commands = PlannedCommands::from_plan(plan).follow_files;
    let revert = match kind {
        Kind::Revert => {
            Some(Box::pin(Revert::examine(step, deployment, plan, &masks, &reference)).await?)
        }
        _ => None,
    };
    facts.has_objection = !own_hold.is_empty()
        || has_objection(step.origin()?, plan)
        || matches!(revert, Some(Revert::NeedsPerson));
    let after = job.after(&facts);
    let view = View::new(&after);
    let Some(open) = view.run(&job.id.estate, &job.id.run) else {
        return Ok(vec![job.news(facts)]);
    };
    let mut described = step.state.request.clone();
    described.hold = own_hold;
    keep_endangered(&mut described, plan, &view);
    step.state.request = describing::store(&step.states, &step.state, &described).await?;
    job.describe(step, &view).await?;

    let mut needs_person = job.needs_person(step, &view);
    let policy = deployment.approvals(&step.run.estate.0);
    let mut contributions = None;
    if needs_person && (policy.by_review || !policy.author_may_approve) {
        contributions = Some(review::contributions(step, job, &view).await?);
    } else if review::passes_authors_on(step, deployment, job.board) {
        let history = job.history.on(&view);
        contributions =
            Some(Contributions::collect(&step.states, job.hosts, &step.state, history).await);
    }
    let authorship: Option<Authorship> =
        contributions.as_ref().map(|found| found.authorship(&step.state));

    let masked = masks.applied_to(&plan.plan);
    let rendered = RenderedPlan { saved: plan, masked: &masked };
    let mut approvals = Vec::new();
    if needs_person {
        let authorship = authorship.as_ref();
        let plan = FinalPlan { plan: rendered, reference: &reference, authorship, facts: &facts };
        if let Some(digest) = Box::pin(early_approval::approves(step, job, &view, &plan)).await? {
            facts.digest = digest;
            approvals.push(job.approval(&facts, &after));
            needs_person = false;
        }
    } else if let Some(revert) = revert {
        needs_person = !Box::pin(revert.approves(step, &reference)).await?;
        facts.has_objection |= needs_person;
    }
    // Only a person who sees the warning can approve a run that is held. A pull request's review
    // covers no release, because the reviewer may have made that.
    if needs_person
        && step.state.request.released.new.is_empty()
        && open.holds.is_empty()
        && !step.state.request.needs_override()
        && let Some(contributions) = &contributions
        && Box::pin(review::approves(step, job.hosts, contributions, rendered, &reference)).await?
    {
        approvals.push(job.approval(&facts, &after));
        needs_person = false;
    }
    // Its approval will also count for a later plan with the same changes.
    let random = &*step.environment.random;
    if needs_person
        && let Some(digest) =
            early::remember(&step.states, step.origin()?, rendered, random).await?
    {
        facts.digest = PlanDigest(digest);
    }
    drop(masked);
    for reason in step.state.request.hold.iter() {
        tracing::info!(%reason, "the run is held");
    }

    let mut new = signed_rendering(step, plan, &masks, reference, ownership).await?;
    if let Some((contributions, commit)) = contributions.as_ref().zip(step.state.commit()) {
        let edit = step.states.last_edit(step.run.estate.0.as_str(), commit).await?;
        new.pull_request = contributions.merged_pull_request(commit, &edit);
    }
    if needs_person && let Some(authorship) = &authorship {
        review::list_authors(step, &view, authorship).await?;
    }
    new.authorship = authorship;
    new.needs_approval = needs_person;
    new.waits_until = Some(new.rendered + deployment.plan_expiry().seconds());
    new.on_board = Some(board::SavedPlan { plan: facts.clone(), job: job.id.number });
    record(step, new).await?;
    Ok([vec![job.news(facts)], approvals].concat())
}

/// Checks a plan against its signature and the run's origin, and returns its masks.
async fn verify(
    step: &Step<'_>,
    file: &UnverifiedPlan,
    reference: &PlanReference,
) -> Result<Masks, StepError> {
    let plan = file.contents_for_showing();
    if file.digest().to_string() != reference.plan_digest || plan.id != reference.id {
        return Err(StepError::Mismatched);
    }
    let key = step.environment.key_of(&step.run.estate.0).await?;
    let masks = run_store::plan_masks::load(&*step.stores.artifacts, &reference.artifact.key);
    let (is_signed, masks) = futures::join!(key.verify(file.digest(), file.signature()), masks);
    if !is_signed.map_err(RunError::from)? {
        return Err(StepError::Unsigned);
    }
    step.origin()?.check_plan(reference, plan)?;
    Ok(masks?)
}

async fn signed_rendering(
    step: &Step<'_>,
    plan: &SavedPlan,
    masks: &Masks,
    reference: PlanReference,
    ownership: Ownership<'_>,
) -> Result<Rendering, StepError> {
    let masked = SavedPlan { plan: masks.applied_to(&plan.plan), ..plan.clone() };
    let basis = PlanBasis::from_plan(&masked);
    drop(masked);
    let (recorded, rendering) = futures::join!(
        step.states.record_plan_basis(&step.run.estate, &step.run.run, &basis),
        rendering(step, plan, masks, ownership)
    );
    recorded?;
    let lock_file = warming::lock_file(&locks_of(plan));
    Ok(Rendering { plan: Some(reference), serial: Some(plan.serial), lock_file, ..rendering? })
}

fn locks_of(plan: &SavedPlan) -> Locks {
    let mut locks = Locks::default();
    for (provider, locked) in &plan.providers {
        let Ok(version) = locked.version.parse() else { continue };
        let hashes = locked.hashes.iter().filter_map(|hash| hash.parse().ok()).collect();
        let constraints = VersionConstraints::default();
        locks.0.insert(provider.clone(), ProviderLock { version, constraints, hashes });
    }
    locks
}

/// The causes of a hold that only the plan shows.
pub(super) async fn hold_by_plan(
    step: &Step<'_>,
    plan: &SavedPlan,
    ownership: &Ownership<'_>,
) -> Result<HoldReasons, StepError> {
    let origin = step.origin()?;
    let mut hold = hold_by_commands(origin, plan);
    hold.extend(ownership.hold());
    hold.extend(new_path::hold(step, plan).await?);
    let mut resources = plan.plan.prior.instances.keys().map(|address| &address.resource);
    if resources.all(|resource| resource.mode != ResourceMode::Managed) {
        hold.extend(origin.predecessor.clone().map(HoldReason::Renamed));
    }
    Ok(hold)
}

/// Whether a plan needs a person for its options, or because it undoes a commit that the CLI has
/// applied, which the board does not know.
fn has_objection(origin: &Origin, plan: &SavedPlan) -> bool {
    let has_options = !origin.options.is_empty() && origin.board_kind() != Kind::Revert;
    let undoes = PlannedCommit::from_plan(plan).is_some_and(|planned| planned.undoes.is_some());
    has_options || (undoes && origin.rollback.is_none())
}

/// Keeps those estates downstream of a rollback that may use what its plan destroys. One that goes
/// back first still uses the present value of an output that remains.
pub(super) fn keep_endangered(origin: &mut Origin, plan: &SavedPlan, view: &View<'_>) {
    let mut outputs = plan.plan.changes.outputs.values();
    if !origin.options.is_empty() || outputs.any(|output| output.action == Action::Update) {
        return;
    }
    let estate = &origin.estate;
    let run = &origin.run;
    let awaited = view.run(estate, run).map(|run| run.waiting_for).unwrap_or_default();
    let downstream = &mut origin.downstream;
    downstream.retain(|other| view.is_beyond(other, estate, run) && !awaited.contains(&other));
}
