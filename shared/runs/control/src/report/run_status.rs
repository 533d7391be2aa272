//! Turns the outcome that the state machine reports into the status of a run.

use run_model::lifecycle::{self, Event};
use run_model::reference::{Mode, Outcome, RunReference};
use run_model::state::RunState;
use run_store::states::{RunStateError, RunStates};

/// Sets the run's status from the state machine's outcome. If a run that can apply has ended, this also records that in its estate's
/// ledger. A final status is never overwritten, so a retry changes nothing.
pub(super) async fn record(
    states: &RunStates,
    run: &RunReference,
    outcome: Outcome,
    code: Option<String>,
    task_token: Option<String>,
) -> Result<RunState, RunStateError> {
    // Update the estate's ledger (its record of what is applied) before the status, so that anyone who sees the final status also finds
    // the ledger up to date.
    if outcome != Outcome::Waiting && matches!(run.mode, Mode::Deploy | Mode::Apply) {
        let (state, origin) = states.read_with_origin(&run.estate, &run.run).await?;
        if let Some(origin) = origin {
            let status = lifecycle::reported_status(&state, outcome, code.as_deref());
            states.close_in_ledger(&state, &origin, status).await?;
        }
    }
    let event = Event::Reported { outcome, code, task_token };
    match states.handle(&run.estate, &run.run, &event).await {
        Err(RunStateError::Ended { .. }) => states.read(&run.estate, &run.run).await,
        handled => Ok(handled?.state),
    }
}
