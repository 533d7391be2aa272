//! The render step: turns a plan file into the text and page data that people see. It runs in the
//! `report` Lambda function, which starts no providers, so a configuration cannot tamper with what
//! an approver is shown.

mod automatic_revert;
mod early_approval;
mod early_plan;
mod ownership;
mod review;

pub use early_plan::EarlyRenderInvocation;
pub(crate) use early_plan::{is_wanted as wants_early_plan, render_early};

use crate::order::downstream::{self, Timing};
use crate::order::{overtaken, previews};
use crate::review::{Contributions, RenderedPlan};
use crate::{origin, run_changes, usage};
use backends::RunError;
use early_approval::FinalPlan;
use engine_model::saved_plan::{
    PlanVerifier, PlannedCommands, PlannedCommit, SavedPlan, UnverifiedPlan,
};
use ownership::Ownership;
use run_model::codes::NOT_ENABLED;
use run_model::ledger;
use run_model::origin::OriginError;
use run_model::reference::{Answer, Invocation, Mode, PlanReference, RunReference};
use run_model::run::lifecycle::{self, Event, PlanResult};
use run_model::runner::StepName;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::masks::Masks;
use run_step::output::{FinishedProgress, StepOutput, counts};
use run_step::preview_result::{
    self, Ending, GivenOutputs, Header, PreviewDependencies, PreviewResult, unusable,
};
use run_step::step::{Step, step};
use run_store::drift::PlanBasis;
use run_store::rendering::Rendering;
use run_store::{artifact, keys};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use values::address::ResourceMode;
use vcs::host::RepositoryHosts;
use views::run_report::{Fingerprints, Message, StepReport};

/// The length limit, in bytes, of the text in which a pull request's plan says where it ran (Lambda
/// or CodeBuild). The text is untrusted, so a longer one is dropped.
const MAX_LOCATION_BYTES: usize = 512;

/// The input of [`render`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenderInvocation {
    /// The run whose plan is rendered. This reference comes from the `api` or `fetch` Lambda
    /// function, so it can be trusted.
    #[serde(rename = "render")]
    pub run: RunReference,
    /// The response of the `plan` or `preview` Lambda function. It is untrusted, because those
    /// functions run the configuration's providers.
    #[serde(default)]
    pub response: Value,
}

/// The result of [`render`].
pub struct Rendered {
    pub answer: Answer,
    /// Whether the plan has just been made, and in one invocation. The checks of `apply` then fit
    /// into one too, so a separate validation would only repeat them.
    pub(crate) is_new_and_short: bool,
}

/// Checks a run's plan against its recorded request, renders it, and decides whether the run waits
/// for an approval. For a plan-only run, it also copies the messages from planning into the run's
/// state. With `hosts`, a pull request's review can approve the plan.
///
/// # Errors
/// On a transient failure. Other failures are returned as an [`Answer`].
pub async fn render(
    environment: &FunctionEnvironment,
    RenderInvocation { run, response }: RenderInvocation,
    hosts: Option<&RepositoryHosts>,
) -> Result<Rendered, StepError> {
    let mut is_new_and_short = false;
    let answer = step(environment, Invocation { run }, async |step| match step.origin()?.mode() {
        Mode::Plan => render_preview(step, &response).await,
        Mode::Deploy => {
            let plan = PlanReference::deserialize(&response["run"]["plan"])
                .map_err(|_| StepError::MissingReference { what: "plan" })?;
            let ran_on = &step.state.progress.ran_on;
            is_new_and_short = !ran_on.iter().any(|location| location.compute.is_long());
            render_signed(step, plan, hosts).await
        }
        Mode::Apply => {
            let plan = step.plan()?.clone();
            render_signed(step, plan, None).await
        }
        mode @ Mode::Drift => Err(OriginError::PlanOnly { mode }.into()),
    })
    .await?;
    Ok(Rendered { answer, is_new_and_short })
}

async fn render_signed(
    step: &mut Step<'_>,
    reference: PlanReference,
    hosts: Option<&RepositoryHosts>,
) -> Result<Answer, StepError> {
    let environment = step.environment;
    let artifacts = &*step.stores.artifacts;
    let bytes = artifact::get(artifacts, &reference.artifact).await?;
    let file = UnverifiedPlan::parse(&bytes).map_err(RunError::from)?;
    let plan = file.contents_for_showing();
    if file.digest().to_string() != reference.plan_digest || plan.id != reference.id {
        return Err(StepError::Mismatched);
    }
    let key = environment.key_of(&step.run.estate.0).await?;
    if !key.verify(file.digest(), file.signature()).await.map_err(RunError::from)? {
        return Err(StepError::Unsigned);
    }
    step.origin()?.check_plan(&reference, plan)?;
    let (recorded, masks) =
        futures::join!(usage::after_plan(step), Masks::load(artifacts, &reference.artifact.key));
    recorded?;
    let masks = masks?;
    let deployment = &environment.deployment().await?;
    let mut ledger = step.states.enter_in_ledger(&step.state).await?;
    if ledger.open_run(&step.run.run).is_some_and(|open| open.superseded_by.is_some()) {
        step.states.supersede_obsolete(&step.run.estate, &ledger).await?;
    }
    if ledger.predecessor().is_some() && has_no_objects(plan) {
        let event = ledger::Event::PlannedFromNothing { now: environment.clock.seconds() };
        ledger = step.states.record_in_ledger(&step.state, event).await?;
    }
    // Another run may have applied a newer commit since this one was fetched.
    let rollback = if step.state.kind().plans_and_applies() {
        ledger.rollback_of(&step.state.facts())
    } else {
        None
    };
    origin::record_rollback(step, rollback).await?;
    overtaken::supersede_rollback(step, &ledger).await?;
    let left_behind =
        downstream::left_behind(&step.states, &step.state, &plan.plan, Timing::Final).await?;
    let endangered = downstream::endangered(&step.state, &plan.plan, &left_behind);
    if endangered != step.origin()?.downstream {
        step.change_origin(|origin| origin.downstream.clone_from(&endangered)).await?;
    }
    origin::record_hold(step, &ledger, plan).await?;
    if step.state.kind().plans_and_applies() {
        Box::pin(origin::record_objections(step, deployment)).await?;
    }
    Box::pin(run_changes::record(step, &ledger, None)).await?;
    let policy = deployment.approvals(&step.run.estate.0);
    // A run that applies an earlier run's plan (`Mode::Apply`) needs no approval: requesting it was
    // the approval.
    let mut needs_approval =
        step.state.kind().plans_and_applies() && step.origin()?.needs_approval(policy);
    let mut authorship = None;
    let mut pull_request = None;
    let mut contributions = None;
    if needs_approval && (policy.by_review || !policy.author_may_approve) {
        let collected =
            contributions.insert(review::contributions(step, hosts, &ledger, policy).await?);
        authorship = Some(collected.authorship(&step.state));
        if let Some(commit) = step.state.commit() {
            let edit = step.states.last_edit(step.run.estate.0.as_str(), commit).await?;
            pull_request = collected.merged_pull_request(commit, &edit);
        }
    } else if review::passes_authors_on(step, deployment).await? {
        let collected = Contributions::collect(&step.states, hosts, &step.state, &ledger).await;
        authorship = Some(collected.authorship(&step.state));
    }
    let masked = SavedPlan { plan: masks.applied_to(&plan.plan), ..plan.clone() };
    if needs_approval
        && let Some(early) = step.states.early_approval(&step.run.estate, &step.run.run).await?
    {
        let plan = RenderedPlan { saved: plan, masked: &masked.plan };
        let authorship = authorship.as_ref();
        let plan = FinalPlan { plan, reference: &reference, authorship, left_behind: &left_behind };
        needs_approval =
            !Box::pin(early_approval::approves(step, deployment, &early, &plan)).await?;
    }
    // Only a person who sees the warning can approve a run that is held, or whose commit an earlier
    // stage has not applied.
    if needs_approval && step.origin()?.hold.is_empty() && !step.origin()?.needs_override() {
        if let Some(contributions) = &contributions {
            needs_approval =
                !review::approves(step, hosts, contributions, plan, &masks, &reference).await?;
        }
        needs_approval = needs_approval
            && !automatic_revert::approves(step, deployment, plan, &masks, &reference).await?;
    }
    // The ledger does not know a later commit that the CLI has applied.
    if step.state.kind().plans_and_applies() && step.origin()?.rollback.is_none() {
        needs_approval |=
            PlannedCommit::from_plan(plan).is_some_and(|planned| planned.undoes.is_some());
    }
    for reason in step.origin()?.hold.iter() {
        tracing::info!(%reason, "the run is held");
    }
    let basis = PlanBasis::from_plan(&masked);
    drop(masked);
    let (recorded, rendering) = futures::join!(
        step.states.record_plan_basis(&step.run.estate, &step.run.run, &basis),
        rendering(step, plan, &masks)
    );
    recorded?;
    let mut rendering = rendering?;
    rendering.plan = Some(reference.clone());
    rendering.pull_request = pull_request;
    rendering.serial = Some(plan.serial);
    rendering.needs_approval = needs_approval;
    if needs_approval && let Some(authorship) = &authorship {
        review::list_authors(step, authorship).await?;
    }
    rendering.authorship = authorship;
    let needs_approval = record(step, rendering).await?.needs_approval;
    let run = RunReference { plan: Some(reference), ..step.run.clone() };
    Ok(if needs_approval { Answer::ApprovalRequired { run } } else { Answer::Success { run } })
}

fn has_no_objects(plan: &SavedPlan) -> bool {
    plan.plan.prior.instances.keys().all(|address| address.resource.mode != ResourceMode::Managed)
}

async fn render_preview(step: &mut Step<'_>, response: &Value) -> Result<Answer, StepError> {
    let reference =
        preview_result::reference(&step.run, response["result"].as_str().unwrap_or_default())?;
    let PreviewResult { header, plan } =
        preview_result::read(&*step.stores.artifacts, &reference).await?;
    let Header { run, estate, ending, output } = header;
    if run != step.run.run || estate != step.run.estate {
        return Err(unusable("it belongs to another run"));
    }
    let PreviewDependencies { read, mut planned_after, outputs } = output.dependencies;
    if Box::pin(previews::was_premature(step, &read)).await? {
        return Ok(Answer::Continue { run: step.run.clone() });
    }
    let GivenOutputs(given_outputs) = GivenOutputs::read(&step.states, &step.state).await?;
    planned_after.retain(|estate| given_outputs.contains_key(estate) && ending == Ending::Planned);
    let failed = matches!(ending, Ending::Failed { .. });
    let is_undeclared = step.origin()?.is_undeclared;
    if ending != Ending::Planned || outputs.is_some() {
        usage::compare_with_changes(step, &output.usage).await?;
    }
    let mut summary = None;
    match plan.as_ref().map(UnverifiedPlan::contents_for_showing) {
        Some(plan) => {
            step.origin()?.check_planned_as_requested(plan)?;
            let mut rendering = rendering(step, plan, &output.masks).await?;
            rendering.preview = Some(reference);
            rendering.has_changes |= !planned_after.is_empty();
            if ending != Ending::Planned || !plan.plan.complete {
                rendering.change_digest = None;
            }
            if rendering.has_changes {
                origin::record_hold_on_preview(step).await?;
            }
            if ending == Ending::Planned {
                rendering.reviewable = review::remember(step, plan, &output.masks).await?;
            }
            summary = Some(record(step, rendering).await?);
            if ending == Ending::Planned {
                usage::after_preview(step, output.usage).await?;
            }
        }
        None if failed || is_undeclared || !planned_after.is_empty() => {}
        None => return Err(unusable("it has no plan")),
    }
    if !failed && let Some(outputs) = outputs {
        previews::keep_outputs(step, outputs).await?;
    }
    let run = step.run.clone();
    let (code, answer) = match ending {
        Ending::Planned => {
            (is_undeclared.then(|| NOT_ENABLED.to_owned()), Answer::NothingToDo { run })
        }
        Ending::Rejected { code } => (Some(code.clone()), Answer::Rejected { run, code }),
        Ending::Failed { code } => (Some(code.clone()), Answer::Failed { run, code }),
    };
    step.location = output.location.filter(|location| {
        location.step == StepName::Plan && location.compute.to_string().len() <= MAX_LOCATION_BYTES
    });
    let planned = match summary {
        Some(rendering) if !failed => Some(Event::Planned {
            changes: rendering.counts(),
            result: PlanResult::Shown { has_changes: rendering.has_changes },
        }),
        _ => None,
    };
    step.progress =
        Some(FinishedProgress { step: StepName::Plan, position: 0, text: output.progress });
    step.store_note(&output.text, StepOutput::for_preview(output.part), |state| {
        state.progress.code.clone_from(&code);
        if let Some(planned) = &planned {
            *state = lifecycle::handle(state.clone(), planned).state;
        }
        state.progress.has_changes |= !planned_after.is_empty();
        state.progress.planned_after.clone_from(&planned_after);
    })
    .await?;
    Ok(answer)
}

/// The stored data of a plan's pages. Each half can be read without the other.
#[derive(Serialize)]
struct RenderedPart {
    #[serde(flatten)]
    part: StepReport,
    #[serde(flatten)]
    fingerprints: Fingerprints,
}

/// Renders a plan as text and as data for pages, and stores both. The caller must then set the
/// returned record's `plan` or `preview` field to say which file was rendered.
async fn rendering(
    step: &Step<'_>,
    plan: &SavedPlan,
    masks: &Masks,
) -> Result<Rendering, StepError> {
    let masked = masks.applied_to(&plan.plan);
    let view = views::shown_plan::view(&masked, &plan.bundle);
    let commands = PlannedCommands::from_plan(plan);
    let mut output = StepOutput::default().with_plan(&view)?.with_commands(&commands);
    if !step.state.kind().is_preview() {
        output = output.saved(plan);
    }
    let (mut text, part) = output.into_parts();
    let mut part = part.unwrap_or_default();
    Box::pin(Ownership::check(step, &plan.plan)).await.add_to(&mut text, &mut part);
    let folder = keys::rendered_plans();
    let put =
        |bytes: Vec<u8>| artifact::put_by_digest(&*step.stores.artifacts, &folder, bytes.into());
    let text = match step.run.mode {
        Mode::Apply => None,
        _ => Some(put(text.into_bytes()).await?),
    };
    let fingerprints =
        plan.inputs().map(|inputs| Fingerprints::from_plan(&view, &inputs)).unwrap_or_default();
    let part = RenderedPart { part, fingerprints };
    // Plain data always has a JSON form.
    let part = put(serde_json::to_vec(&part).unwrap_or_default()).await?;
    let mut rendering = Rendering::new(part, counts(&view), step.environment.clock.seconds());
    rendering.change_digest = plan.change_digest().map(|digest| digest.to_string());
    rendering.has_changes = view.is_applyable();
    rendering.has_changes |= !commands.is_empty();
    rendering.text = text;
    rendering.notes_before = step.state.progress.notes.len();
    Ok(rendering)
}

/// Adds paragraphs to the run's text output and to its report. Callers use it to explain why the
/// run has to wait for an approval.
async fn record_paragraphs(step: &mut Step<'_>, paragraphs: Vec<String>) -> Result<(), StepError> {
    let text = paragraphs.join("\n") + "\n";
    let messages = paragraphs.into_iter().map(|text| Message { error: false, text });
    let part = StepReport { messages: messages.collect(), ..StepReport::new() };
    step.store_note(&text, serde_json::to_vec(&part).ok(), |_| {}).await
}

/// Stores the run's rendered plan, or returns the one that an earlier attempt has stored. Fails if
/// that one is of a different plan, so that a run never shows two plans.
async fn record(step: &Step<'_>, rendering: Rendering) -> Result<Rendering, StepError> {
    let plan = rendering.plan.clone();
    let preview = rendering.preview.clone();
    let first = step.states.record_rendering(&step.run.estate, &step.run.run, rendering).await?;
    if first.plan == plan && first.preview == preview {
        Ok(first)
    } else {
        Err(StepError::Mismatched)
    }
}

/// Renders a run's signed plan unless that has been done. It is needed for callers that report a
/// run right after planning it, without calling [`render`].
pub(crate) async fn ensure_rendered(
    environment: &FunctionEnvironment,
    run: &RunReference,
) -> Result<(), StepError> {
    let states = environment.run_states().await?;
    if states.rendering(&run.estate, &run.run).await?.is_some()
        || states.origin(&run.estate, &run.run).await?.is_none()
    {
        return Ok(());
    }
    let invocation =
        RenderInvocation { run: run.clone(), response: serde_json::json!({"run": run}) };
    match render(environment, invocation, None).await?.answer {
        Answer::Failed { .. } => Err(StepError::Mismatched),
        _ => Ok(()),
    }
}
