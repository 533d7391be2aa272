//! Translates the final status of a run for the ledger.

use run_model::ledger::{Ending, Setback};
use run_model::run::Run;
use run_model::status::Status;

/// The meaning of a final status for the ledger.
pub(super) fn ending(run: &Run, status: Status) -> Ending {
    match status {
        Status::Applied => Ending::Applied,
        Status::NothingToDo => Ending::Unchanged,
        Status::Superseded | Status::Told => Ending::Skipped,
        Status::Declined | Status::Cancelled => Ending::SetBack(Setback::Refused),
        Status::Failed if run.progress.plan.is_some() => Ending::SetBack(Setback::PartlyApplied),
        _ => Ending::Failed,
    }
}
