//! Shows the result of a later commit's run in an estate's status and comment for an earlier one.

use super::pull_request::PullRequest;
use super::slot::{self, Position};
use super::{DeliveryError, Sender};
use crate::notify::host_update::StatusUpdate;
use engine_model::environment::identifiers::RunId;
use run_model::link::link;
use run_model::reference::{EstateReference, Mode};
use run_model::source::Commit;
use run_store::states::{RunStateError, RunStates};
use run_store::tally::{Event, EventKind, Phase, TallyId, standing_of};
use std::collections::BTreeSet;
use vcs::repository::CommitState;

const APPLIED: &str = "Applied with a later commit";
const SUCCEEDED_BEFORE: &str = "An earlier run of this commit succeeded";
const NOT_APPLIED: &str = "Not applied: the run of a later commit did not succeed";

/// If the run of a later commit decides an estate's result for this one, or the commit had
/// succeeded before a run of it was passed over, shows that in the estate's status and its section
/// of the comment. Returns whether there is such a section.
///
/// Both the later run and the one that was passed over call this, because either may report last.
pub(super) async fn update_estate(
    sender: Sender<'_>,
    commit: &Commit,
    estate: &str,
) -> Result<bool, DeliveryError> {
    let states = sender.states();
    let mut events = states.events_of(&TallyId::for_commit(commit, Mode::Deploy), estate).await?;
    // A run of a later commit can also be in this rollout, but sets only its own commit's status.
    let later_runs = later_runs(states, commit, estate, &events).await?;
    events.retain(|event| event.kind == EventKind::Carried || !later_runs.contains(&event.run));
    let Some((Some(run), phase)) = standing_of(&events) else { return Ok(false) };
    let passed_over: BTreeSet<&RunId> =
        events.iter().filter(|event| event.is_passed_over()).map(|event| &event.run).collect();
    let is_later = later_runs.contains(&run);
    let is_applied = phase == Phase::Succeeded;
    let description = match (is_later, is_applied) {
        (true, true) => APPLIED,
        (true, false) => NOT_APPLIED,
        (false, true) if has_succeeded_first(&events, &run) => SUCCEEDED_BEFORE,
        (false, _) => return Ok(false),
    };
    let status = StatusUpdate {
        context: format!("plumbline/{estate}"),
        state: if is_applied { CommitState::Success } else { CommitState::Failure },
        description: description.to_owned(),
        link: sender.outbox.pages.as_deref().map(|pages| link(pages, estate, run.as_str())),
    };
    let numbers: BTreeSet<u64> =
        events.iter().filter_map(Event::comment).map(|(number, _)| number).collect();
    let has_comment = is_later && is_applied && !numbers.is_empty();
    if has_comment {
        for number in numbers {
            let pull_request = PullRequest { states, repository: &commit.repository, number };
            pull_request.replace_result(estate, &passed_over, &status).await?;
        }
    }
    // A commit that has no status gets none.
    if slot::has_status(states, commit, &status.context).await? {
        let requested = events.iter().map(|event| event.requested).max().unwrap_or_default();
        let position = Position::for_later_run(run, requested);
        let host = sender.host(&commit.repository).await?;
        slot::publish_status(sender, &*host, &position, commit, &status).await?;
    }
    Ok(has_comment)
}

/// The runs among an estate's events that are for another commit. One that is not fetched yet may
/// be, and otherwise sets the status itself.
async fn later_runs(
    states: &RunStates,
    commit: &Commit,
    estate: &str,
    events: &[Event],
) -> Result<BTreeSet<RunId>, RunStateError> {
    let carried = events.iter().filter(|event| event.kind == EventKind::Carried);
    let mut runs: BTreeSet<RunId> = carried.map(|event| event.run.clone()).collect();
    let Ok(estate) = EstateReference::try_from(estate.to_owned()) else { return Ok(runs) };
    for event in events.iter().filter(|event| event.kind == EventKind::Joined) {
        if runs.contains(&event.run) {
            continue;
        }
        let origin = states.origin(&estate, &event.run).await?;
        if origin.and_then(|origin| origin.commit).is_none_or(|own| own.sha != commit.sha) {
            runs.insert(event.run.clone());
        }
    }
    Ok(runs)
}

/// Whether a run that was passed over came after the successful one, and so replaced its status.
fn has_succeeded_first(events: &[Event], run: &RunId) -> bool {
    let requested = events.iter().find(|event| event.run == *run).map(|event| event.requested);
    events.iter().any(|event| event.is_passed_over() && Some(event.requested) > requested)
}
