//! Says why a run waits, is blocked, or started by itself.

use crate::order::Cause;
use crate::plain_status::{PlainStatus, StatusDetail};
use crate::run::{AnyRequest, Run};
use crate::status::Status;
use views::product::{SHORT_TITLE, plain_line};

/// The status of a run, for people.
pub fn plain_status(run: &Run) -> PlainStatus {
    let is_drift_check = run.kind().is_check();
    let code = run.progress.code.as_deref();
    let awaited = awaited(run);
    PlainStatus::new(
        run.status(),
        StatusDetail { is_drift_check, code, awaited: awaited.as_deref() },
    )
}

/// The estate, stage or override that a run waits for, in a few words.
pub fn awaited(run: &Run<impl AnyRequest>) -> Option<String> {
    let progress = &run.progress;
    match (run.status(), &progress.waiting_for, &progress.blocked_by) {
        (Status::WaitingForApproval, ..) if run.unverified_request().needs_override() => {
            Some("an override".to_owned())
        }
        // Once a plan exists, the fields below are untrusted: the plan function could have written
        // them.
        _ if progress.plan.is_some() => None,
        (Status::Fetched, Some(other), _) => Some(match &progress.held_by_stage {
            Some(stage) => format!("stage {}", plain_line(stage, SHORT_TITLE)),
            None if other.estate == run.estate => "an earlier apply".to_owned(),
            None => other.estate.0.to_string(),
        }),
        (Status::Failed, _, Some(_)) if run.unverified_request().is_submitted_rollback() => {
            Some("you repeat the rollback".to_owned())
        }
        (Status::Failed, _, Some(blocker)) => {
            Some(format!("a successful run of {}", blocker.estate.0))
        }
        _ => None,
    }
}

/// Says why a run is blocked, what it waits for, or why it started by itself.
pub fn explanation(state: &Run) -> Option<String> {
    obstacle(state).or_else(|| state.request.cause.as_ref().map(Cause::explanation))
}

/// Says why a run is blocked, or what it waits for.
pub fn obstacle(state: &Run) -> Option<String> {
    // Say nothing once a plan exists. The plan function can write these fields, and its text must
    // not appear after the plan that an approver reads.
    if state.progress.plan.is_some() {
        return None;
    }
    let stage = state.progress.held_by_stage.as_deref();
    if let Some(blocker) = &state.progress.blocked_by {
        return Some(blocker.explanation(stage, state.request.is_submitted_rollback()));
    }
    if state.status().is_final() {
        return None;
    }
    let upstream = state.progress.waiting_for.as_ref()?;
    let run = &upstream.run;
    let estate = &upstream.estate.0;
    Some(match stage {
        Some(stage) => format!("Waiting for run {run} of {estate}, in the earlier stage {stage}."),
        None if upstream.estate == state.estate => {
            format!("Waiting for run {run}, which applies this estate first.")
        }
        None if state.progress.goes_last => format!(
            "Waiting for run {run} of {estate}, which may still use what this rollback removes."
        ),
        None => format!("Waiting for run {run} of the upstream estate {estate}."),
    })
}
