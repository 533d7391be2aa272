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
mod follow_ups;
mod following;
mod holding;
mod naming;
mod open_run;
mod overtaking;
mod progress;
mod queries;
pub mod released;
mod setbacks;
mod uses;

pub use change::{Contribution, Impact, Notice};
pub use event::{Effect, Ending, Event, Follower, Outcome, Proposal, Skip};
pub use follow_ups::OwedRun;
pub use open_run::OpenRun;
pub use progress::Failure;
pub use setbacks::Setback;
pub use uses::Configuration;

use crate::hold::{EarlierProblem, Predecessor, Problem, Push};
use crate::reference::EstateReference;
use change::{Change, Input, KnownCommit, Number};
use engine_model::environment::identifiers::RunId;
use follow_ups::{ChangedOutputs, PendingFollowUp};
use holding::Hold;
use open_run::Phase;
use overtaking::CurrentPlan;
use serde::{Deserialize, Serialize};
use uses::Uses;

/// The most commits of runs, inputs and changes of outputs that are listed.
const MAX_LIST_LENGTH: usize = 50;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    /// The position in the branch's log up to which the moves are judged.
    position: Option<String>,
    /// The estate's settings `paths` and `read_only` at that time.
    paths: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_read_only: bool,
    uses: Uses,
    /// The moves that may affect the estate, oldest first. The first stands for all earlier ones.
    changes: Vec<Change>,
    /// The last number that a change was given.
    last: Number,
    inputs: Vec<Input>,
    /// The commits of recent runs, the most recent last.
    commits: Vec<KnownCommit>,
    /// The changes of upstream outputs that are not applied, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    outputs: Vec<ChangedOutputs>,
    /// The last upstream runs that have announced such changes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    announced: Vec<RunId>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pending_follow_ups: Vec<PendingFollowUp>,
    last_notice: Notice,
    #[serde(skip_serializing_if = "Option::is_none")]
    owed: Option<OwedRun>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    setbacks: Vec<Setback>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<Failure>,
    applied: Option<Applied>,
    /// Whether a run with options has applied a part of another commit since.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    has_part_of_other: bool,
    /// The last change at which the estate was not enabled. It lacks no change up to that one.
    #[serde(skip_serializing_if = "Option::is_none")]
    not_enabled_at: Option<Number>,
    hold: Option<Hold>,
    /// A copy, so that they still hold the estate if their own no longer comes before it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    earlier_problems: Vec<EarlierProblem>,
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
    /// The last commits whose runs were skipped as outdated. Only their statuses depend on this.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    outdated: Vec<String>,
    /// The estate that has blocked the last run.
    blocked_by: Option<EstateReference>,
    /// Whether that was a run of the applied commit, while the estate is rolled back.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_blocked_behind: bool,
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
            Event::OffBranch(run) => self.note_outdated(run),
            Event::Entered(run) => self.enter(run),
            Event::AboutToPlan(run) => {
                self.enter(run);
                self.begin_plan(run);
                self.set_phase(run, Phase::Waiting);
            }
            Event::GoesLast(run) => self.put_last(run),
            Event::Admitted(run) => {
                self.begin_plan(run);
                self.set_phase(run, Phase::Admitted);
                self.lift_block(run);
            }
            Event::Fetched { run, configuration } => self.add_configuration(run, configuration),
            Event::Planned { run, usage } => self.add_plan(run, usage),
            Event::PredecessorFound(predecessor) => self.predecessor = Some(predecessor.clone()),
            Event::PlannedFromNothing { now } => self.hold_if_renamed(now),
            Event::Blocked { run, by } => self.block(run, by),
            Event::ProblemsFound(problems) => self.earlier_problems = problems.to_vec(),
            Event::Unblocked(cause) => self.unblock(cause),
            Event::BlockerRemoved => self.remove_blocker(),
            Event::OutputsChanged { cause, pushes } => self.add_outputs(cause, pushes),
            Event::FollowedUp(run) => self.pending_follow_ups.retain(|ended| ended.run != *run),
            Event::SetbacksOutlived(pushes) => {
                self.setbacks.retain(|setback| !pushes.contains(&setback.push));
            }
            Event::FoundUndeclared => self.owes_run |= !self.has_had_run(),
            Event::Declined { run, now } => self.decline(run, now),
            Event::StoppedLate { run, now } => {
                if let Some(commit) = run.commit.clone() {
                    self.set_back(self.new_setback(Push::Commit(commit), Problem::Stopped, now));
                }
            }
            Event::Ended { run, ending } => self.end(run, ending),
        }
        None
    }
}
