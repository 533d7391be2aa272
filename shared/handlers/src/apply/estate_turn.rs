//! Makes an apply wait for the one before it, if it needs the estate's turn.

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
    /// No other apply has run since planning began, or this one does not need the turn.
    AtOnce,
    /// Another apply may have changed remote objects since the plan read them.
    AfterAnother,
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
    let turns = transaction.turns();
    let mut has_waited = false;
    if !turns.includes_estate() {
        return Ok(EstateTurn::AtOnce);
    }
    while let Some(taken) = turns.try_take_estate().await? {
        let reason = taken.to_string();
        if deadline.is_none() {
            for hook in context.environment.hooks.iter() {
                hook.waiting_for_turn(None, &reason);
            }
            if turns.wait(&taken, &context.stop).await && context.now() < saved.expires {
                has_waited = true;
                continue;
            }
        }
        require_uninterrupted(context)?;
        let verdict = Verdict::reject(Stage::Records, RejectCode::Busy, reason);
        return Ok(EstateTurn::Refused(Box::new(verdict.remedy(Remedy::AwaitOtherRun))));
    }
    let is_alone = turns.is_alone_since_planning(&saved.plan).await?;
    Ok(if is_alone && !has_waited { EstateTurn::AtOnce } else { EstateTurn::AfterAnother })
}
