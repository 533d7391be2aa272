//! The result that a run has for the earlier commits that it includes.
//!
//! A commit that was superseded or blocked, or that came in the middle of a push, is applied by the
//! run of a later commit. That run adds an event to the earlier commit's tally when it ends.

use super::event::{Event, EventKind};
use engine_model::environment::identifiers::RunId;
use run_model::codes::{NOT_ENABLED, UNTOUCHED};
use run_model::run::{AnyRequest, Run};
use run_model::run_changes::CarriedCommit;
use run_model::status::Status;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Of several results for one estate, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Carrying {
    NotApplied,
    Applied,
    /// The run of the commit's own push was rejected or has failed.
    PushFailed,
    PushApplied,
}

impl Carrying {
    const ALL: [Carrying; 4] =
        [Carrying::NotApplied, Carrying::Applied, Carrying::PushFailed, Carrying::PushApplied];

    /// `None` if the run shows nothing about the commit. A plan without changes does not show that
    /// a commit was applied if a later one may have taken it back.
    fn from_run(run: &Run<impl AnyRequest>, commit: &CarriedCommit) -> Option<Carrying> {
        let is_skipped = matches!(run.progress.code.as_deref(), Some(UNTOUCHED | NOT_ENABLED));
        let is_own_run = commit.is_of_same_push && run.unverified_request().options.is_empty();
        match run.status() {
            status if is_skipped || !status.is_final() || status == Status::Told => None,
            Status::Applied | Status::NothingToDo if is_own_run => Some(Carrying::PushApplied),
            Status::NothingToDo if commit.is_followed_by_change => None,
            Status::Applied | Status::NothingToDo => Some(Carrying::Applied),
            _ if is_own_run && !run.was_passed_over() => Some(Carrying::PushFailed),
            _ => commit.changes_estate.then_some(Carrying::NotApplied),
        }
    }

    fn detail(self) -> &'static str {
        match self {
            Carrying::NotApplied => "unapplied",
            Carrying::Applied => "applied",
            Carrying::PushFailed => "pushfailed",
            Carrying::PushApplied => "pushapplied",
        }
    }

    fn from_event(event: &Event) -> Option<Carrying> {
        let carrying = Carrying::ALL.into_iter().find(|known| known.detail() == event.detail)?;
        (event.kind == EventKind::Carried).then_some(carrying)
    }

    fn is_success(self) -> bool {
        matches!(self, Carrying::Applied | Carrying::PushApplied)
    }
}

fn carried(run: &Run<impl AnyRequest>) -> impl Iterator<Item = &CarriedCommit> {
    run.unverified_request().changes.iter().flat_map(|changes| &changes.carried)
}

/// The earlier commits that a run has applied with its own.
pub fn applied_earlier(run: &Run<impl AnyRequest>) -> impl Iterator<Item = &CarriedCommit> {
    carried(run).filter(|commit| Carrying::from_run(run, commit).is_some_and(Carrying::is_success))
}

/// The hash of each earlier commit that a run includes, with the event for its tally.
pub fn carried_events(run: &Run) -> Vec<(String, Option<Event>)> {
    let mut events = Vec::new();
    for commit in carried(run) {
        let event = Carrying::from_run(run, commit).map(|carrying| Event {
            detail: carrying.detail().to_owned(),
            ..Event::from_run(run, EventKind::Carried)
        });
        events.push((commit.sha.clone(), event));
    }
    events
}

/// The later run whose result counts among the `events` of one estate, and whether it has applied
/// the commit.
pub(super) fn later_run<'e>(events: &[&'e Event]) -> Option<(&'e RunId, bool)> {
    let results = events.iter().filter_map(|event| Some((Carrying::from_event(event)?, *event)));
    // The first run that has applied the commit keeps that place.
    let (carrying, event) =
        results.max_by_key(|(carrying, event)| (*carrying, Reverse(event.requested)))?;
    Some((&event.run, carrying.is_success()))
}

/// The estates to which the run of a later commit has applied this one.
pub fn applied_later(events: &[Event]) -> BTreeSet<&str> {
    let is_applied = |event: &&Event| Carrying::from_event(event).is_some_and(Carrying::is_success);
    events.iter().filter(is_applied).map(|event| event.estate.as_str()).collect()
}
