//! The events of a ledger and their effects. Times are in seconds since the epoch.

use super::uses::Configuration;
use crate::branch_log::{BranchLog, CommitPosition, Move};
use crate::hold::{EarlierProblem, Predecessor, Push};
use crate::order::Cause;
use crate::reference::EstateReference;
use crate::run_facts::RunFacts;
use crate::used_paths::PlanUsage;
use engine_model::environment::identifiers::RunId;
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug)]
pub enum Event<'e> {
    /// The log has been read, and later than the ledger. Nothing is judged if it lacks the
    /// ledger's position. A ledger without a position begins where the log does.
    BranchMoved {
        estate: Follower<'e>,
        log: &'e BranchLog,
    },
    /// The log has been read for its pushers. A webhook may arrive long after its move was found.
    PushersRead(&'e BranchLog),
    /// These moves lead to the ledger's [oldest commit](super::Ledger::history).
    HistoryExtended {
        estate: Follower<'e>,
        moves: &'e [Move],
    },
    /// `fetch` asks whether a run of a commit should plan.
    Proposed(&'e Proposal),
    /// The host does not have a run's commit on the branch, but may only lag behind its webhook.
    OffBranch(&'e RunFacts),
    /// Adds a run if it was never proposed: an upload, the apply of an earlier plan, or a run that
    /// an earlier release has fetched.
    Entered(&'e RunFacts),
    /// Like `Entered`, for a run that has not yet read the records for its plan.
    AboutToPlan(&'e RunFacts),
    /// A rollback's plan has shown that it should go after the rollbacks downstream.
    GoesLast(&'e RunId),
    /// A run waits for no other any more, and begins its plan.
    Admitted(&'e RunFacts),
    Fetched {
        run: &'e RunId,
        configuration: &'e Configuration,
    },
    Planned {
        run: &'e RunId,
        usage: &'e PlanUsage,
    },
    PredecessorFound(&'e Predecessor),
    /// A plan has shown that the estate has no objects.
    PlannedFromNothing {
        now: i64,
    },
    /// A run ends without a plan, because a run of an estate before it has not succeeded.
    Blocked {
        run: &'e RunFacts,
        by: &'e EstateReference,
    },
    /// These are all [problems](crate::ordering::problems) of the estates before this one.
    ProblemsFound(&'e [EarlierProblem]),
    /// The estate that has blocked this one has caught up.
    Unblocked(&'e Cause),
    /// The estate that has blocked this one no longer comes before it.
    BlockerRemoved,
    /// A run of these pushes has changed outputs that the estate reads.
    OutputsChanged {
        cause: &'e Cause,
        pushes: &'e [Push],
    },
    /// The runs that follow from this one are recorded.
    FollowedUp(&'e RunId),
    /// Every estate has applied these pushes.
    SetbacksOutlived(&'e BTreeSet<Push>),
    /// A run of a later stage has found that its commit's `plumb.toml` lacks this estate.
    FoundUndeclared,
    /// A person has rejected or cancelled a run, which may take a while to end.
    Declined {
        run: &'e RunFacts,
        now: i64,
    },
    /// A person has asked to stop a run that has succeeded all the same.
    StoppedLate {
        run: &'e RunFacts,
        now: i64,
    },
    /// Unlike the other events, this one must not be repeated for a run that was admitted.
    Ended {
        run: &'e RunFacts,
        ending: Ending,
    },
}

/// The decision on a proposed run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The run plans, and the ledger's [obsolete runs](OpenRun::superseded_by) are to be ended.
    ///
    /// [OpenRun::superseded_by]: super::OpenRun::superseded_by
    Plan {
        /// The newer commit whose changes it undoes.
        rollback: Option<String>,
        /// The unapplied commit that has last changed the estate.
        last_edit: Option<String>,
    },
    Skip(Skip),
}

/// Why a run ends without a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skip {
    /// The commit changes nothing that the estate uses.
    Untouched,
    /// Another run has planned its changes.
    Duplicate,
    /// Applying it would undo a later push.
    Outdated,
}

/// The settings by which an estate judges the moves of its branch.
#[derive(Clone, Copy, Debug)]
pub struct Follower<'e> {
    pub name: &'e str,
    /// Its `paths`. Without any, every move affects it.
    pub paths: &'e [String],
    /// Whether the authors of commits count as authors of its plans.
    pub has_authors: bool,
    pub is_read_only: bool,
}

/// A run of a commit that is on the branch. The ledger must have followed the log to its head.
#[derive(Clone, Debug)]
pub struct Proposal {
    pub run: RunFacts,
    pub place: CommitPosition,
}

#[derive(Clone, Copy, Debug)]
pub struct Ending {
    pub outcome: Outcome,
    /// Whether a person has asked to stop the run.
    pub was_stopped: bool,
    /// Whether other runs may follow from it: it has changed outputs, or its plan was stale.
    pub has_follow_up: bool,
    /// When a person approved its plan. The review of a pull request does not count.
    pub approved: Option<i64>,
    pub now: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// All its changes were made.
    Applied,
    /// Its plan had no changes.
    Unchanged,
    /// Its apply has failed, so a part of it may be in place.
    PartlyApplied,
    /// It has changed nothing, for a reason that lies with its commit or another estate.
    Failed,
    /// An outage has ended it before it could change anything.
    Interrupted,
    /// The host has not served its commit. It may only lag behind its webhook.
    NotFound,
    /// A person has rejected or cancelled it.
    Declined,
    /// It was superseded or skipped, or its estate is read-only.
    Skipped,
    /// Its commit's `plumb.toml` lacks the estate, and the estate has no records.
    NotEnabled,
}

impl Outcome {
    pub fn is_success(self) -> bool {
        matches!(self, Outcome::Applied | Outcome::Unchanged)
    }
}
