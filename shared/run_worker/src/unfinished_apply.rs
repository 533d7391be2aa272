//! The response to an apply that has paused, or that cannot be resumed.
//!
//! If a resumed apply cannot reach a provider, it pauses instead of ending, so that a brief outage
//! does not abandon work that has begun. Its attempts are spaced and limited here.

use crate::inventory;
use backends::RunError;
use engine_model::record_format::body::{Phase, TransactionBody};
use engine_transaction::transaction::Transaction;
use handlers::OperationContext;
use handlers::apply::ApplyOutcome;
use run_model::reference::Answer;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::{Step, instant};
use values::remedy::Remedy;
use views::run_report::ChangeStanding;

/// After this many attempts in a row without progress, an error ends the run.
const MAX_ATTEMPTS: u32 = 60;
const MAX_WAIT_SECONDS: i64 = 10;

/// Stores the output of an invocation that has paused, and returns its response.
pub(crate) async fn resume(
    step: &mut Step<'_>,
    context: &OperationContext,
    outcome: &ApplyOutcome,
    output: StepOutput,
) -> Result<Answer, StepError> {
    let attempts = if outcome.diagnostics.has_errors() {
        transaction(context, outcome).await?.map_or(0, |body| body.progressless_attempts)
    } else {
        0
    };
    if attempts == 0 {
        step.note(output, |_| {}).await?;
        return Ok(Answer::Continue { run: step.run.clone() });
    }
    if attempts >= MAX_ATTEMPTS {
        let reason = format!(
            "The apply made no progress in {attempts} attempts. Fix the cause of the errors above."
        );
        Box::pin(inventory::publish(step, &context.estate, &outcome.plan.plan)).await;
        return fail(step, context, outcome, output, &reason).await;
    }
    // Errors that name a request differ each time, so storing them all would flood the run's page
    // and comment.
    let output = if attempts.is_power_of_two() {
        output.line(&format!(
            "The apply made no progress in attempt {attempts} of {MAX_ATTEMPTS}. It is tried again."
        ))
    } else {
        StepOutput::default()
    };
    step.note(output, |_| {}).await?;
    tracing::warn!(attempts, "the apply made no progress, and is tried again");
    // Other applies may take over a paused transaction after the margin, so most of that is left
    // for the next invocation to start.
    let wait = (context.terms.margin / 3).min(MAX_WAIT_SECONDS);
    let until = instant(step.environment.clock.seconds() + wait);
    Ok(Answer::Busy { run: step.run.clone(), until })
}

/// Whether a plan that was rejected on resuming may have made changes in an earlier invocation.
/// Neither a fenced transaction nor one that was cleaned up shows whether it had begun them.
pub(crate) async fn may_be_partly_applied(
    context: &OperationContext,
    outcome: &ApplyOutcome,
) -> Result<bool, RunError> {
    let transaction = transaction(context, outcome).await?;
    Ok(transaction.is_none_or(|body| matches!(body.phase, Phase::Executing | Phase::Fenced)))
}

/// Fails a run whose plan was rejected when it was resumed. To report a rejection would say that
/// nothing was changed.
pub(crate) async fn fail_to_resume(
    step: &mut Step<'_>,
    context: &OperationContext,
    outcome: &ApplyOutcome,
) -> Result<Answer, StepError> {
    let reasons: String = outcome
        .verdicts
        .iter()
        .filter(|verdict| verdict.is_reject())
        .map(|verdict| format!("\n  - {}", verdict.message))
        .collect();
    let reason = format!("This plan may be partly applied, and cannot be resumed:{reasons}");
    fail(step, context, outcome, StepOutput::default(), &reason).await
}

/// Names the calls that an earlier invocation started and did not see finish.
pub(crate) fn interrupted_calls(outcome: &ApplyOutcome) -> String {
    let in_flight = outcome
        .progress
        .members
        .iter()
        .filter(|(_, member)| ChangeStanding::from(*member) == ChangeStanding::InFlight);
    let line = |(address, _)| {
        format!(
            "\n\nThe call for {address} was interrupted, so its result is not recorded. The next plan says how that is resolved."
        )
    };
    in_flight.map(line).collect()
}

async fn transaction(
    context: &OperationContext,
    outcome: &ApplyOutcome,
) -> Result<Option<TransactionBody>, RunError> {
    Ok(Transaction::find(&context.estate, &outcome.plan.id).await?)
}

/// Ends a run whose transaction will not commit.
async fn fail(
    step: &mut Step<'_>,
    context: &OperationContext,
    outcome: &ApplyOutcome,
    output: StepOutput,
    reason: &str,
) -> Result<Answer, StepError> {
    let estate = &context.estate;
    let plan = &outcome.plan.id;
    Transaction::give_up(estate, plan, &step.run.run, &context.terms)
        .await
        .map_err(RunError::from)?;
    let remedy = Remedy::PlanAgain;
    let calls = interrupted_calls(outcome);
    let text = format!(
        "Error: {reason}\n\nAny finished changes are recorded, and the next plan warns of any that were interrupted. For the rest, {remedy}.{calls}"
    );
    step.failed("apply", output.and_error(text)).await
}
