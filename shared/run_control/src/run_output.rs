//! Reads what the steps of a run have stored, as text and as a report. Notifications and the API
//! show both.

use crate::notify::annotations::{annotate, postscript, preface};
use crate::notify::run_report;
use backends::stores::Stores;
use futures::future::join_all;
use run_model::artifact::ArtifactReference;
use run_model::progress::RunProgress;
use run_model::run::Run;
use run_model::status::Status;
use run_store::approval::{self, Approval, Decision};
use run_store::artifact;
use run_store::early_plan::EarlyPlan;
use run_store::rendering::is_rendered;
use run_store::states::RunStates;
use views::run_report::{Fingerprints, Message, RunReport, StepReport, Tone};
use views::visible::named_output;

/// The approval or rejection of a run's plan, if there is one. A record that cannot be read counts
/// as none, so that the run can still be reported.
pub async fn find_approval(states: &RunStates, state: &Run) -> Option<Approval> {
    approval::find(states, &state.estate, &state.id)
        .await
        .inspect_err(|error| tracing::warn!(%error, "cannot read the run's approval"))
        .ok()
        .flatten()
        .filter(|approval| is_current(approval, state))
}

/// An approval no longer counts if its run has planned again, or waits for a new warning.
fn is_current(approval: &Approval, run: &Run) -> bool {
    let is_same =
        run.progress.plan.as_ref().is_some_and(|plan| plan.plan_digest == approval.plan_digest);
    approval.decision == Decision::Declined
        || (is_same && !(run.request.has_warning() && run.status() == Status::WaitingForApproval))
}

/// The full report of a run. A step's report that cannot be read is left out.
pub async fn details(
    state: &Run,
    approval: Option<&Approval>,
    stores: &Stores,
    api: Option<&str>,
) -> RunReport {
    details_from(parts(&state.progress, stores).await, state, approval, stores, api).await
}

/// Like [`details`], for a caller that has read the [`parts`].
pub(crate) async fn details_from(
    parts: Vec<StepReport>,
    state: &Run,
    approval: Option<&Approval>,
    stores: &Stores,
    api: Option<&str>,
) -> RunReport {
    let mut report = run_report(state, approval, parts, api);
    if state.status() == Status::Failed && state.progress.changes.is_none() {
        // A plan that has failed before its first change must not read as one without changes.
        report.plan.take_if(|plan| plan.changes.is_empty() && plan.drift.is_empty());
    }
    let bare = report.plan.is_none() && report.messages.is_empty();
    let text = match (bare, &state.progress.held_up) {
        (true, _) => notes(state, stores).await,
        // While a step is being retried, its last error is stored only as text and not in a
        // structured report, so add it here.
        (false, Some(note)) => read_note(note, stores).await.unwrap_or_default(),
        (false, None) => String::new(),
    };
    if !text.trim().is_empty() {
        let error = state.progress.held_up.is_some() || report.tone == Tone::Bad;
        report.messages.push(Message { error, text });
    }
    annotate(&mut report, state, api);
    report
}

/// The structured report of the plan that a run made while waiting for other estates. `None` if
/// there is none or it cannot be read.
pub async fn early_part(plan: &EarlyPlan, stores: &Stores) -> Option<StepReport> {
    let part = artifact::get(&*stores.artifacts, &plan.rendering.as_ref()?.part)
        .await
        .inspect_err(|error| tracing::warn!(%error, "cannot read the early plan"))
        .ok()?;
    serde_json::from_slice(&part).ok()
}

/// The fingerprints of the changes in `early` if it is given, and otherwise in the run's rendered
/// plan.
pub async fn fingerprints(
    run: &Run,
    early: Option<&EarlyPlan>,
    stores: &Stores,
) -> Option<Fingerprints> {
    let part = match early {
        Some(early) => &early.rendering.as_ref()?.part,
        None => run.progress.parts.iter().rfind(|part| is_rendered(part))?,
    };
    serde_json::from_slice(
        &artifact::get(&*stores.artifacts, part)
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot read the plan's fingerprints"))
            .ok()?,
    )
    .ok()
}

/// The text of the plan that a run made while waiting for other estates. Errors and warnings go
/// before the plan, because the configuration can write them and could make them look like a plan.
pub async fn early_text(plan: &EarlyPlan, stores: &Stores) -> Option<String> {
    let text = read_note(plan.rendering.as_ref()?.text.as_ref()?, stores).await?;
    let messages = plan.messages.iter().map(|message| named_output(message.text.trim()) + "\n\n");
    Some(messages.chain([text]).collect())
}

/// The structured reports that the run's steps have stored.
pub(crate) async fn parts(progress: &RunProgress, stores: &Stores) -> Vec<StepReport> {
    let mut parts = Vec::new();
    let has_rendering = progress.parts.iter().any(is_rendered);
    let reads = join_all(progress.parts.iter().map(|part| artifact::get(&*stores.artifacts, part)));
    for (reference, part) in progress.parts.iter().zip(reads.await) {
        let Ok(part) = part else { continue };
        let Ok(mut part) = serde_json::from_slice::<StepReport>(&part) else { continue };
        // If the trusted render step has stored a plan, drop any plan in the other steps' reports,
        // because a provider could have forged it. Do so even if the rendered plan cannot be read.
        if has_rendering && !is_rendered(reference) {
            part.plan = None;
        }
        parts.push(part);
    }
    parts
}

/// The text output of a run's steps, surrounded by notes such as its plan options, why it started
/// and what it is waiting for.
pub async fn run_text(state: &Run, stores: &Stores, api: Option<&str>) -> String {
    named_output(&preface(state))
        + &notes(state, stores).await
        + &named_output(&postscript(state, api))
}

/// The text of the steps, and the last error of a step that is being retried. Output that cannot be
/// read is left out.
async fn notes(state: &Run, stores: &Stores) -> String {
    let notes = state.progress.notes.iter().chain(&state.progress.held_up);
    let reads = join_all(notes.map(|note| note_text(note, stores)));
    reads.await.concat()
}

/// One stored piece of a step's output, as it appears in the run's text.
pub(crate) async fn note_text(note: &ArtifactReference, stores: &Stores) -> String {
    match read_note(note, stores).await {
        Some(text) => text + "\n",
        None if is_rendered(note) => "The plan's text has expired or cannot be read.\n".to_owned(),
        None => String::new(),
    }
}

pub(crate) async fn read_note(note: &ArtifactReference, stores: &Stores) -> Option<String> {
    let note = artifact::get(&*stores.artifacts, note)
        .await
        .inspect_err(|error| tracing::warn!(%error, "cannot read the output of a step"))
        .ok()?;
    Some(named_output(&String::from_utf8_lossy(&note)))
}
