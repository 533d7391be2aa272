//! Says why a run waits, or started by itself. Only previews and old runs can be blocked.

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

/// A run of a frozen estate waits for this.
pub const END_OF_PAUSE: &str = "the end of read_only";

/// The estate, stage or override that a run waits for, in a few words.
pub fn awaited(run: &Run<impl AnyRequest>) -> Option<String> {
    let progress = &run.progress;
    match (run.status(), &progress.waiting_for, &progress.blocked_by) {
        (Status::WaitingForApproval, ..) if run.unverified_request().needs_override() => {
            Some("an override".to_owned())
        }
        (Status::Fetched | Status::Planned, ..) if progress.is_paused => {
            Some(END_OF_PAUSE.to_owned())
        }
        (Status::Fetched | Status::Planned, Some(other), _) => {
            Some(match &progress.held_by_stage {
                Some(stage) => format!("stage {}", plain_line(stage, SHORT_TITLE)),
                None if other.estate == run.estate => "an earlier apply".to_owned(),
                None => other.estate.0.to_string(),
            })
        }
        (Status::Failed, _, Some(blocker)) if progress.plan.is_none() => {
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
    let progress = &state.progress;
    // The plan function can write these fields, and its text must not appear after the plan that an
    // approver reads.
    if state.status() == Status::WaitingForApproval {
        return None;
    }
    if let Some(blocker) = &progress.blocked_by {
        return Some(blocker.explanation());
    }
    if state.status().is_final() {
        return None;
    }
    if progress.is_paused {
        return Some("The estate is read_only, so this run waits until that ends.".to_owned());
    }
    let other = progress.waiting_for.as_ref()?;
    let estate = &other.estate.0;
    let run = other.run.as_ref().map(|run| format!("run {run} of ")).unwrap_or_default();
    Some(match (&progress.held_by_stage, &other.run) {
        (Some(stage), _) => format!("Waiting for {run}{estate}, in the earlier stage {stage}."),
        (None, Some(run)) if other.estate == state.estate => {
            format!("Waiting for run {run}, which applies this estate first.")
        }
        (None, _) if progress.waits_for_reader => {
            format!("Waiting for {run}{estate}, which may still use what this run removes.")
        }
        (None, _) => format!("Waiting for {run}the upstream estate {estate}."),
    })
}
