//! Makes an apply wait for the one before it, if the estate's applies take turns.

use crate::context::OperationContext;
use crate::validate::require_uninterrupted;
use backends::RunError;
use engine_model::environment::stop::Deadline;
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::{RejectCode, Stage, Verdict};
use engine_transaction::transaction::Transaction;
use values::remedy::Remedy;

/// How an apply got the estate's turn.
pub(super) enum EstateTurn {
    /// It was free, or the estate's applies take none.
    AtOnce,
    /// Remote objects may have changed during the wait.
    AfterWaiting,
    Refused(Box<Verdict>),
}

/// Takes the estate's turn, before the plan claims or checks anything. An invocation with a
/// deadline does not spend its time waiting: it responds `busy`, and a run then tries again.
pub(super) async fn take(
    context: &OperationContext,
    transaction: &Transaction,
    saved: &SavedPlan,
    deadline: Option<Deadline>,
) -> Result<EstateTurn, RunError> {
    let (turns, mut result) = (transaction.turns(), EstateTurn::AtOnce);
    while let Some(taken) = turns.try_take_estate().await? {
        let reason = taken.to_string();
        if deadline.is_none() {
            context.environment.hooks.iter().for_each(|it| it.waiting_for_turn(None, &reason));
            if turns.wait(&taken, &context.stop).await && context.now() < saved.expires {
                result = EstateTurn::AfterWaiting;
                continue;
            }
        }
        require_uninterrupted(context)?;
        let verdict = Verdict::reject(Stage::Records, RejectCode::Busy, reason);
        return Ok(EstateTurn::Refused(Box::new(verdict.remedy(Remedy::AwaitOtherRun))));
    }
    Ok(result)
}
