//! The render step: turns a plan file into the text and page data that people see. It runs in the
//! `report` Lambda function, which starts no providers, so a configuration cannot tamper with what
//! an approver is shown.

mod automatic_revert;
mod early_approval;
mod early_plan;
mod new_path;
mod ownership;
pub(crate) mod plan_facts;
mod plan_job;
pub(crate) mod planned;
mod review;
pub(crate) mod signed;

use crate::order::admitting::BEFORE_BOARD;
use crate::order::previews;
use crate::{origin, usage};
use engine_model::hiding::Masks;
use engine_model::saved_plan::{PlannedCommands, SavedPlan, UnverifiedPlan};
use ownership::Ownership;
use run_model::codes::{NOT_ENABLED, SUPERSEDED};
use run_model::origin::OriginError;
use run_model::reference::{Answer, Invocation, Mode, RunReference};
use run_model::run::lifecycle::{self, Event, PlanResult};
use run_model::runner::StepName;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::output::{FinishedProgress, StepOutput, counts};
use run_step::preview_result::{
    self, Ending, GivenOutputs, Header, PreviewDependencies, PreviewResult, unusable,
};
use run_step::step::{Step, step};
use run_store::rendering::Rendering;
use run_store::{artifact, keys};
use serde::{Deserialize, Serialize};
use serde_json::Value;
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

/// Checks the plan of a preview, or the earlier plan that a run is to apply, against the run's
/// origin, and renders it. For a preview, it also copies the messages from planning into the run's
/// state. [`planned`] renders the plans of the board's jobs.
///
/// # Errors
/// On a transient failure. Other failures are returned as an [`Answer`].
pub async fn render(
    environment: &FunctionEnvironment,
    RenderInvocation { run, response }: RenderInvocation,
) -> Result<Answer, StepError> {
    step(environment, Invocation { run }, async |step| match step.origin()?.mode() {
        Mode::Plan => render_preview(step, &response).await,
        Mode::Apply => Box::pin(signed::render_earlier_plan(step)).await,
        // Only an execution from before the board asks this.
        Mode::Deploy => step.failed(SUPERSEDED, StepOutput::default().line(BEFORE_BOARD)).await,
        mode @ Mode::Drift => Err(OriginError::PlanOnly { mode }.into()),
    })
    .await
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
            let ownership = Box::pin(Ownership::check(step, &plan.plan)).await?;
            let own_hold = ownership.hold().or(new_path::hold(step, plan).await?);
            let mut rendering = rendering(step, plan, &output.masks, ownership).await?;
            rendering.preview = Some(reference);
            rendering.has_changes |= !planned_after.is_empty();
            if ending != Ending::Planned || !plan.plan.complete {
                rendering.change_digest = None;
            }
            if rendering.has_changes {
                origin::record_hold_on_preview(step, own_hold).await?;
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
    ownership: Ownership<'_>,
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
    ownership.add_to(&mut text, &mut part);
    let folder = keys::rendered_plans();
    let put =
        |bytes: Vec<u8>| artifact::put_by_digest(&*step.stores.artifacts, &folder, bytes.into());
    let text = async {
        match step.run.mode {
            Mode::Apply => Ok(None),
            _ => put(text.into_bytes()).await.map(Some),
        }
    };
    let fingerprints =
        plan.inputs().map(|inputs| Fingerprints::from_plan(&view, &inputs)).unwrap_or_default();
    let part = RenderedPart { part, fingerprints };
    // Plain data always has a JSON form.
    let part = put(serde_json::to_vec(&part).unwrap_or_default());
    let (text, part) = futures::try_join!(text, part)?;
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
