//! Turns the status of a run that has ended into its outcome for the ledger.

use engine_model::verdict::RejectCode;
use run_model::codes::{NOT_ENABLED, SOURCE, UNAVAILABLE};
use run_model::ledger::{Ending, Outcome};
use run_model::run::Run;
use run_model::status::Status;

/// `run` is the state from before its end.
pub(super) fn from_run(run: &Run, status: Status, code: Option<&str>, now: i64) -> Ending {
    let is_repeatable = !run.is_stopped()
        && matches!(run.status(), Status::Requested | Status::Fetched | Status::Planned);
    let outcome = match (status, code) {
        (Status::Superseded | Status::Told, _) => Outcome::Skipped,
        (Status::Applied, _) => Outcome::Applied,
        (Status::NothingToDo, _) | (Status::Failed, Some(NOT_ENABLED))
            if run.request.is_undeclared =>
        {
            Outcome::NotEnabled
        }
        (Status::Failed, _) if is_left_out(run) => Outcome::Skipped,
        (Status::NothingToDo, _) => Outcome::Unchanged,
        (Status::Declined | Status::Cancelled, _) => Outcome::Declined,
        (Status::Failed, Some(UNAVAILABLE)) if is_repeatable => Outcome::Interrupted,
        (Status::Failed, Some(SOURCE)) if is_repeatable => Outcome::NotFound,
        (Status::Failed, _) if run.progress.plan.is_some() => Outcome::PartlyApplied,
        _ => Outcome::Failed,
    };
    let was_stopped = run.request.stopped_by.is_some();
    let has_follow_up =
        !run.progress.changed_outputs.is_empty() || code == Some(RejectCode::Stale.as_str());
    Ending { outcome, was_stopped, has_follow_up, approved: None, now }
}

/// Whether a person has submitted a rollback to a commit that lacks the estate. No run can succeed
/// there, so this one must not block the rollbacks of later estates.
fn is_left_out(run: &Run) -> bool {
    run.request.is_undeclared && run.request.rollback.is_some() && run.request.is_requested()
}
