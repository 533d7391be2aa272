//! Ends a rollback that the apply of another commit has overtaken.

use run_model::ledger::Ledger;
use run_model::run::lifecycle::Event;
use run_model::status::Status;
use run_step::error::StepError;
use run_step::step::Step;

/// Another commit's apply that is under way will supersede a rollback when it ends. Until then,
/// the rollback could be approved under a title that leaves out that commit.
pub(crate) async fn supersede_rollback(step: &Step<'_>, ledger: &Ledger) -> Result<(), StepError> {
    let own = step.state.facts();
    if !step.state.request.is_submitted_rollback() || !own.scope.is_full() {
        return Ok(());
    }
    let estate = &step.run.estate;
    let others =
        ledger.runs().iter().filter(|open| open.scope.is_full() && open.commit != own.commit);
    for other in step.states.runs_in_flight(estate, others).await? {
        // An apply that has been silent since the request was passed on purpose.
        if other.status() == Status::Applying && other.progress.updated >= own.requested {
            step.states.handle(estate, &own.id, &Event::SupersededBy(other.id)).await?;
        }
    }
    Ok(())
}
