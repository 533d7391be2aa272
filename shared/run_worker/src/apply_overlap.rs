//! Notices that an apply changed an estate while a plan was reading it. Such a plan can mistake the
//! apply's work for drift.

use backends::RunError;
use engine_model::saved_plan::SavedPlan;
use engine_transaction::transaction::{Others, TransactionStatus};
use handlers::OperationContext;

/// Whether an apply began or ended since the plan read the records, or is still running.
pub(crate) async fn overlaps_apply(
    context: &OperationContext,
    plan: &SavedPlan,
) -> Result<bool, RunError> {
    let serial_has_changed = |serial: u64| serial != plan.serial;
    let Some(header) = context.estate.read_header().await? else { return Ok(false) };
    if serial_has_changed(header.serial) || header.under_way.is_empty() {
        return Ok(serial_has_changed(header.serial));
    }
    // A crashed apply stays listed in the estate's header until the next apply.
    let reading = context.estate.read().await?;
    let others = Others::of(&context.estate, &reading, &context.terms).await?;
    let is_running = reading
        .records
        .values()
        .filter_map(|record| record.claim.as_ref())
        .any(|claim| matches!(others.fate_of(claim), TransactionStatus::Alive(_)));
    let header = context.estate.read_header().await?;
    Ok(is_running || header.is_some_and(|header| serial_has_changed(header.serial)))
}
