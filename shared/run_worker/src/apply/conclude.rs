//! The last part of the apply step: stores the outcome in the run, and chooses the response.

use super::reject;
use crate::long_runner::calls_too_long;
use crate::unfinished_apply::{interrupted_calls, resume};
use engine_model::applied::Ending;
use engine_model::environment::identifiers::Principal;
use engine_model::source;
use engine_model::verdict::{RejectCode, Verdict};
use engine_transaction::transaction::is_only_busy;
use handlers::OperationContext;
use handlers::apply::ApplyOutcome;
use run_model::codes::STOPPED;
use run_model::reference::Answer;
use run_model::runner::Runner;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::{Step, retry_at};
use views::verdicts::PlanVerdicts;

pub(super) async fn conclude(
    step: &mut Step<'_>,
    context: &OperationContext,
    mut outcome: ApplyOutcome,
    stopped_by: Option<Principal>,
    runner: &Runner,
) -> Result<Answer, StepError> {
    // The verdicts of interrupted checks say nothing about the plan.
    if outcome.applied.is_none()
        && let Some(by) = stopped_by
    {
        return Err(StepError::Stopped { by });
    }
    let view = PlanVerdicts { plan: outcome.plan.id.as_str(), verdicts: &outcome.verdicts };
    let rejected = outcome.verdicts.iter().any(Verdict::is_reject);
    let mut step_output = StepOutput::default();
    step_output = if rejected {
        step_output.verdicts(view.plan, view.verdicts)?
    } else {
        step_output.checked(view.verdicts)
    };
    step_output = step_output.standing(&outcome.progress);
    let sources = source::sources_of(&outcome.diagnostics, &outcome.plan.bundle);
    step_output = step_output.diagnostics(&outcome.diagnostics, &sources, &step.redactor)?;
    if let Some(error) = outcome.unended.take() {
        // Store the output now, because the retry resumes after these failures and will not report
        // them.
        step.note(step_output, |_| {}).await?;
        return Err(error.into());
    }
    let Some(applied) = &outcome.applied else {
        if rejected && is_only_busy(&outcome.verdicts) {
            step.note(step_output, |_| {}).await?;
            tracing::info!("the run waits for another that changes the same records");
            let until = retry_at(step).await?;
            return Ok(Answer::Busy { run: step.run.clone(), until });
        }
        if !rejected {
            return step.failed("apply", step_output).await;
        }
        return reject(step, step_output, view.code().unwrap_or(RejectCode::Stale)).await;
    };
    match applied.ending {
        Ending::Continue if outcome.long_calls.is_empty() && stopped_by.is_none() => {
            resume(step, context, &outcome, step_output).await
        }
        Ending::Continue => {
            step.note(step_output, |_| {}).await?;
            match (outcome.long_calls.as_slice(), stopped_by) {
                // If the stop was requested before this invocation began, the apply pauses only if
                // its transaction was never decided. The run can then end here.
                ([_, ..], Some(by)) if step.state.request.stopped_by.is_some() => {
                    Err(StepError::Stopped { by })
                }
                // Continue in Lambda. After a stop request, the next invocation only ends the run,
                // so it needs no long runner.
                (_, Some(_)) => Ok(Answer::Continue { run: step.run.clone() }),
                (calls, None) => Err(calls_too_long(calls, runner)),
            }
        }
        Ending::Done if !outcome.diagnostics.has_errors() => {
            let done = views::progress::completion(applied.summary, false);
            let step_output = step_output.applied(&done, applied.outputs.as_ref());
            step.note(step_output, |_| {}).await?;
            Ok(Answer::Success { run: step.run.clone() })
        }
        Ending::Done | Ending::Interrupted => match stopped_by {
            Some(by) => {
                let text = step.describe(&StepError::Stopped { by }) + &interrupted_calls(&outcome);
                step.failed(STOPPED, step_output.and_error(text)).await
            }
            None => step.failed("apply", step_output).await,
        },
    }
}
