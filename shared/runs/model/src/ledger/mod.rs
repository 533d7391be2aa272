//! The ledger of an estate: the pushes that have changed it, which of them are applied, its runs in
//! flight, and whether it is held.
//!
//! It is a pure state machine: only [`Ledger::handle`] changes it. It learns about its branch only
//! from the [log](crate::branch_log), so lost, late and repeated webhooks lead to the same result.
//! Commits are named by their full hashes.

mod admitting;
mod change;
mod ending;
mod event;
mod following;
mod holding;
mod open_run;
mod overtaking;
mod queries;
pub mod released;
mod stages;
mod uses;

pub use change::{Contribution, Impact};
pub use event::{Doubt, DoubtedFiles, Effect, Ending, Event, Follower, Outcome, Proposal, Skip};
pub use open_run::OpenRun;
pub use uses::Configuration;

use crate::hold::{HoldReason, Predecessor};
use crate::reference::EstateReference;
use change::{Change, Input, KnownCommit, Number};
use engine_model::environment::identifiers::RunId;
use holding::Hold;
use overtaking::CurrentPlan;
use serde::{Deserialize, Serialize};
use stages::MissedPush;
use uses::Uses;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    /// The position in the branch's log up to which the moves are judged.
    position: Option<String>,
    /// The estate's `paths` setting at that time.
    paths: Vec<String>,
    uses: Uses,
    /// The moves that may affect the estate, oldest first. The first stands for all earlier ones.
    changes: Vec<Change>,
    /// The last number that a change was given.
    last: Number,
    inputs: Vec<Input>,
    /// The commits of recent runs, the most recent last.
    commits: Vec<KnownCommit>,
    missed: Vec<MissedPush>,
    applied: Option<Applied>,
    /// The last change at which the estate was not enabled. It lacks no change up to that one.
    #[serde(skip_serializing_if = "Option::is_none")]
    not_enabled_at: Option<Number>,
    hold: Option<Hold>,
    /// Until its first commit is applied, the estate whose place this one seems to take.
    predecessor: Option<Predecessor>,
    /// The runs in flight that may apply, oldest first.
    runs: Vec<OpenRun>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    current_plans: Vec<CurrentPlan>,
    /// The last runs that have applied an overtaken plan of a commit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    overtaken: Vec<RunId>,
    /// Commits beyond `position` whose runs have ended for good before they were admitted.
    abandoned: Vec<String>,
    /// The estate that has blocked the last run of the head.
    blocked_by: Option<EstateReference>,
    /// Whether the head needs another run, although its changes have had one.
    owes_run: bool,
    /// The run that an outage has ended, until another ends otherwise.
    interrupted: Option<RunId>,
}

/// A commit that was applied in full, or whose plan had no changes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Applied {
    pub commit: String,
    /// The run that applied it.
    pub run: RunId,
}

impl Ledger {
    /// Records an event. [`Event::Proposed`] returns what becomes of its run.
    pub fn handle(&mut self, event: &Event<'_>) -> Option<Effect> {
        match *event {
            Event::BranchMoved { estate, log } => self.follow(estate, log),
            Event::PushersRead(log) => self.add_pushers(log),
            Event::HistoryExtended { estate, moves } => self.extend_backwards(estate, moves),
            Event::Proposed(proposal) => return Some(self.propose(proposal)),
            Event::Entered(run) => self.enter(run),
            Event::AboutToPlan(run) => {
                self.enter(run);
                self.begin_plan(run);
            }
            Event::Fetched { run, configuration } => self.add_configuration(run, configuration),
            Event::Planned { run, usage } => self.add_plan(run, usage),
            Event::PredecessorFound(predecessor) => self.predecessor = Some(predecessor.clone()),
            Event::PlannedFromNothing { now } => self.hold_if_renamed(now),
            Event::StagesRead { run, earlier } => self.judge_stages(run, earlier),
            Event::DoubtResolved(doubt) => self.resolve(doubt),
            Event::Blocked { run, by, stopped, now } => {
                if self.open_run(run).is_some_and(|open| !open.is_behind) {
                    self.blocked_by = Some(by.clone());
                }
                if let Some(run) = stopped.cloned() {
                    self.place_hold(HoldReason::Stopped { run }, Some(now));
                }
            }
            Event::BlockerRemoved => self.owes_run |= self.blocked_by.take().is_some(),
            Event::FoundUndeclared => self.owes_run |= !self.has_had_run(),
            Event::Declined { run, now } => self.hold_if_declined(run, now),
            Event::Ended { run, ending } => self.end(run, ending),
        }
        None
    }
}
