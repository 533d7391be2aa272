//! Says why a run waits, is blocked, or started by itself.

use crate::order::Cause;
use crate::run::Run;

/// Says why a run is blocked, what it waits for, or why it started by itself.
pub fn explanation(state: &Run) -> Option<String> {
    obstacle(state).or_else(|| state.request.cause.as_ref().map(Cause::explanation))
}

/// Says why a run is blocked, or what it waits for.
pub fn obstacle(state: &Run) -> Option<String> {
    // Say nothing once a plan exists. The plan function can write these fields, and its text must not appear after the
    // plan that an approver reads.
    if state.progress.plan.is_some() {
        return None;
    }
    let stage = state.progress.held_by_stage.as_deref();
    if let Some(blocker) = &state.progress.blocked_by {
        return Some(blocker.explanation(stage));
    }
    let upstream = state.progress.waiting_for.as_ref().filter(|_| !state.status().is_final())?;
    let (run, estate) = (&upstream.run, &upstream.estate.0);
    Some(match stage {
        Some(stage) => format!("Waiting for run {run} of {estate}, in the earlier stage {stage}."),
        None if upstream.estate == state.estate => {
            format!("Waiting for run {run}, which applies this estate first.")
        }
        None => format!("Waiting for run {run} of the upstream estate {estate}."),
    })
}
