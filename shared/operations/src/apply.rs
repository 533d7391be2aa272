//! Checks a plan and applies its changes in a transaction.

pub use handlers::apply::{ApplyOutcome, CallTiming, PlanToApply, long_calls};

use crate::{OperationContext, RunError};
use engine_apply::context::Variables;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::environment::stop::Deadline;
use engine_model::waiver::Waiver;
use engine_transaction::transaction::Spill;
use std::sync::Arc;

/// The input of [`apply`].
pub struct ApplyRequest<'a> {
    /// The plan to check and apply.
    pub plan: PlanToApply<'a>,
    /// The run that applies the plan.
    pub run: RunId,
    /// The principal that started the run.
    pub principal: Principal,
    /// The principal that approved the plan, if any.
    pub approved_by: Option<Principal>,
    /// When this invocation must return. Changes that cannot start in time are left to a later
    /// invocation.
    pub deadline: Option<Deadline>,
    /// Values of the ephemeral variables, which a plan does not store.
    pub ephemeral: Variables,
    /// Differences that the user has accepted, so that they do not reject the plan.
    pub waivers: &'a [Waiver],
    /// A fallback location for provider results that cannot be written to the store.
    pub spill: Option<Arc<dyn Spill>>,
}

impl<'a> ApplyRequest<'a> {
    fn with_timing(self, timing: Option<CallTiming>) -> handlers::apply::ApplyRequest<'a> {
        let ApplyRequest { plan, run, principal, approved_by, deadline, ephemeral, waivers, spill } =
            self;
        handlers::apply::ApplyRequest {
            plan,
            run,
            principal,
            approved_by,
            deadline,
            ephemeral,
            waivers,
            spill,
            timing,
        }
    }
}

/// Checks a plan and applies it, unless a stage rejects it. If an earlier invocation has already
/// decided to apply the plan, the checks are skipped and the remaining changes are made.
///
/// Calls start however long they may take, and fail if the deadline interrupts them. Prefer
/// [`apply_timed`].
///
/// # Errors
/// If the plan, the key or the records cannot be read, or the transaction cannot begin. A failure
/// to end the transaction is returned in [`ApplyOutcome::unended`] instead, so that the other
/// diagnostics are not lost.
pub async fn apply(
    context: &OperationContext,
    request: ApplyRequest<'_>,
) -> Result<ApplyOutcome, RunError> {
    handlers::apply::apply(context, request.with_timing(None)).await
}

/// Like [`apply`], but a provider call starts only if it can finish before the deadline. If one
/// cannot, nothing is written, and the outcome names it in [`ApplyOutcome::long_calls`].
///
/// # Errors
/// As [`apply`].
pub async fn apply_timed(
    context: &OperationContext,
    request: ApplyRequest<'_>,
    timing: CallTiming,
) -> Result<ApplyOutcome, RunError> {
    handlers::apply::apply(context, request.with_timing(Some(timing))).await
}
