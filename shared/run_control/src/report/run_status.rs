//! Turns the outcome that the state machine reports into the status of a run.

use run_model::codes::OVERTAKEN;
use run_model::reference::{Mode, Outcome, RunReference};
use run_model::run::StoredRun;
use run_model::run::lifecycle::{self, Event};
use run_step::error::StepError;
use run_store::approval;
use run_store::states::{RunStateError, RunStates};

/// Sets the run's status from the state machine's outcome. If a run that can apply has ended, this
/// also records that in its estate's ledger. A final status is never overwritten, so a retry
/// changes nothing.
pub(super) async fn record(
    states: &RunStates,
    run: &RunReference,
    mut outcome: Outcome,
    mut code: Option<String>,
    task_token: Option<String>,
) -> Result<StoredRun, StepError> {
    // Update the estate's ledger (its record of what is applied) before the status, so that anyone
    // who sees the final status also finds the ledger up to date.
    if outcome != Outcome::Waiting && matches!(run.mode, Mode::Deploy | Mode::Apply) {
        let state = states.read_run(&run.estate, &run.run).await?;
        if state.origin().is_some() {
            let status = lifecycle::reported_status(&state, outcome, code.as_deref());
            let mut approved = None;
            if outcome == Outcome::Applied {
                let approval = approval::find(states, &run.estate, &run.run).await?;
                approved = approval
                    .filter(|approval| approval.reviews.is_empty())
                    .map(|approval| approval.decided);
            }
            let ledger = states.close_in_ledger(&state, status, code.as_deref(), approved).await?;
            // Stop the runs of older commits before a person sees this result. The follow-up does
            // that again, and wakes those that wait.
            if let Err(error) = states.supersede_obsolete(&run.estate, &ledger).await {
                tracing::warn!(%error, "cannot supersede the obsolete runs yet");
            }
            if ledger.was_overtaken(&run.run) {
                outcome = Outcome::Failed;
                code = Some(OVERTAKEN.to_owned());
            }
        }
    }
    let event = Event::Reported { outcome, code, task_token };
    match states.handle(&run.estate, &run.run, &event).await {
        Err(RunStateError::Ended { .. }) => Ok(states.stored_run(&run.estate, &run.run).await?),
        handled => Ok(handled?.state),
    }
}
