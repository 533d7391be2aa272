//! Records in a run's origin which changes it applies or undoes, as its estate's ledger lists them.

use run_model::branch_log::BranchLog;
use run_model::ledger::Ledger;
use run_model::origin::Origin;
use run_model::run_changes::RunChanges;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;

/// Call it with the branch's `log` when the run is admitted, and again when a plan has shown which
/// pushes concern the estate.
pub(crate) async fn record(
    step: &mut Step<'_>,
    ledger: &Ledger,
    log: Option<&BranchLog>,
) -> Result<(), StepError> {
    let origin = step.origin()?;
    let facts = origin.facts();
    let Some(commit) = facts.commit.as_deref() else { return Ok(()) };
    if !origin.kind().plans_and_applies() || !facts.scope.is_full() {
        return Ok(());
    }
    let mut changes = ledger.changes_of(&facts);
    match (log, &origin.changes) {
        // A read-only estate applies no commit.
        _ if ledger.is_read_only() => {}
        (Some(log), _) => changes.carried = ledger.carried_by(&facts, log),
        (None, Some(recorded)) => changes.carried.clone_from(&recorded.carried),
        (None, None) => {}
    }
    if origin.changes.is_none() && adds_nothing(origin, ledger, &changes, commit) {
        return Ok(());
    }
    // A ledger may lack the title of a change.
    for change in changes.applies.listed.iter_mut().chain(&mut changes.undoes.listed) {
        if change.title.is_none() && origin.rollback.is_none() && change.commit == commit {
            change.title.clone_from(&origin.title);
        } else if change.title.is_none() && change.commit != commit {
            change.title = step.states.title_of(&origin.estate, ledger, &change.commit).await;
        }
    }
    let changes = Some(changes);
    if origin.changes == changes {
        return Ok(());
    }
    // The state comes first, so that a repeated step finds an origin that still differs.
    step.note(StepOutput::default(), |state| state.request_copy_mut().changes.clone_from(&changes))
        .await?;
    step.change_origin(|origin| origin.changes.clone_from(&changes)).await
}

/// Whether the run's commit describes it as well, which saves most runs two writes. That is also
/// so for a first run, because the ledger does not know the commits before its start.
fn adds_nothing(origin: &Origin, ledger: &Ledger, changes: &RunChanges, commit: &str) -> bool {
    let is_first = !ledger.has_ever_applied() && *changes == RunChanges::default();
    let is_plain = origin.cause.is_none() && origin.options.is_empty() && origin.rollback.is_none();
    let adds_title = origin.title.is_none()
        && changes.applies.listed.iter().any(|change| change.title.is_some());
    is_first || (is_plain && !adds_title && changes.are_only(commit))
}
