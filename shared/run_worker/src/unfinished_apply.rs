//! The response to an apply that has paused, or that cannot be resumed.
//!
//! If a resumed apply cannot reach a provider, it pauses instead of ending, so that a brief outage does not abandon work that has
//! begun. Its attempts are spaced and limited here.

use crate::inventory;
use engine::record::body::{Phase, TransactionBody};
use engine::transaction::Transaction;
use operations::apply::ApplyOutcome;
use operations::{OperationContext, RunError};
use run_model::reference::Answer;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::{Step, instant};
use values::remedy::Remedy;
use views::run_report::ChangeStanding;

/// After this many attempts in a row without progress, an error ends the run.
const ATTEMPTS: u32 = 60;
const LONGEST_WAIT_SECONDS: i64 = 10;

/// The response after an invocation that has paused.
pub(crate) async fn resume(
    step: &mut Step<'_>,
    context: &OperationContext,
    outcome: &ApplyOutcome,
) -> Result<Answer, StepError> {
    let attempts = match outcome.diagnostics.has_errors() {
        true => transaction(context, outcome).await?.map_or(0, |it| it.progressless_attempts),
        false => 0,
    };
    if attempts == 0 {
        return Ok(Answer::Continue { run: step.run.clone() });
    }
    if attempts >= ATTEMPTS {
        let reason = format!(
            "The apply made no progress in {attempts} attempts. Fix the cause of the errors above."
        );
        Box::pin(inventory::publish(step, &context.estate, &outcome.plan.plan)).await;
        return fail(step, outcome, &reason).await;
    }
    let text =
        format!("The apply made no progress. It is tried again, up to {ATTEMPTS} times in a row.");
    step.note(StepOutput::default().line(&text), |_| {}).await?;
    // Other applies may take over a paused transaction after the margin, so most of that is left for the next invocation to start.
    let wait = (context.terms.margin / 3).min(LONGEST_WAIT_SECONDS);
    let until = instant(step.environment.clock.seconds() + wait);
    Ok(Answer::Busy { run: step.run.clone(), until })
}

/// Whether an earlier invocation of this run may have made changes, although this one rejected the plan. `has_begun` is whether
/// the run was already applying when this invocation started.
pub(crate) async fn may_be_partly_applied(
    step: &Step<'_>,
    context: &OperationContext,
    outcome: &ApplyOutcome,
    has_begun: bool,
) -> Result<bool, RunError> {
    Ok(match transaction(context, outcome).await? {
        // A fenced transaction no longer shows whether it had begun its changes.
        Some(it) => it.run == step.run.run && matches!(it.phase, Phase::Executing | Phase::Fenced),
        // The transactions of expired plans are cleaned up.
        None => has_begun && outcome.plan.expires <= step.environment.clock.seconds(),
    })
}

/// Fails a run whose plan was rejected when it was resumed. To report a rejection would say that nothing was changed.
pub(crate) async fn fail_to_resume(
    step: &mut Step<'_>,
    outcome: &ApplyOutcome,
) -> Result<Answer, StepError> {
    let rejections = outcome.verdicts.iter().filter(|verdict| verdict.is_reject());
    let reasons: String = rejections.map(|verdict| format!("\n  - {}", verdict.message)).collect();
    let reason = format!("This plan may be partly applied, and cannot be resumed:{reasons}");
    fail(step, outcome, &reason).await
}

/// Names the calls that an earlier invocation started and did not see finish.
pub(crate) fn interrupted_calls(outcome: &ApplyOutcome) -> String {
    let members = outcome.progress.members.iter();
    let in_flight = members.filter(|(_, it)| ChangeStanding::from(*it) == ChangeStanding::InFlight);
    let line = |(address, _)| {
        format!(
            "\n\nThe call for {address} was interrupted, so its object may exist without a record. The next run looks for it, or says how to resolve that."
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
    outcome: &ApplyOutcome,
    reason: &str,
) -> Result<Answer, StepError> {
    let (remedy, calls) = (Remedy::PlanAgain, interrupted_calls(outcome));
    let text = format!(
        "Error: {reason}\n\nAny finished changes are recorded. For the rest, {remedy}.{calls}"
    );
    step.failed("apply", StepOutput::error(text)).await
}
