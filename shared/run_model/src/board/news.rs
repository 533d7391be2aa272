//! Everything that a writer can tell the board.
//!
//! News may be noted late, in another order or more than once. Each piece therefore names what it
//! follows from, such as a job or the branch's last push, and is ignored if that has passed.

use super::terms::{
    BranchName, Dependencies, Kind, Outcome, Plan, ReleaseRequest, Shown, Tick, ValueChanges,
};
use crate::reference::EstateReference;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum News {
    /// The deployment's estates, stages or pauses may have changed.
    Configured(Settings),
    Pushed(PushNews),
    /// The `depends_on` of some of a branch's estates. It is ignored unless `head` is still the
    /// head.
    Declared {
        branch: BranchName,
        head: Head,
        /// Of the settings that its names come from. For one head, the highest counts.
        settings_version: u64,
        depends_on: BTreeMap<EstateReference, BTreeSet<EstateReference>>,
    },
    Requested(Request),
    Released(ReleaseNews),
    /// A job has made its plan, or has failed to.
    Planned {
        job: JobId,
        plan: Plan,
        /// The concerns of the [pushes](super::View::possible_concerns) up to its commit.
        concerns: Vec<(Tick, Concern)>,
        /// Whether the job's execution will do the run's next job, if that is due at once.
        continues: bool,
    },
    /// A job has made no plan: an early one would be of no use, or the run has found an upstream
    /// estate that it may have to wait for.
    Postponed {
        job: JobId,
        continues: bool,
    },
    /// A job has found dependencies or concerns, apart from a plan.
    Learned {
        job: JobId,
        dependencies: Dependencies,
        concerns: Vec<(Tick, Concern)>,
    },
    /// It is ignored if the run's plan has other changes by now.
    Approved {
        estate: EstateReference,
        run: RunId,
        shown: Shown,
    },
    /// A person has declined or cancelled a run. It is ignored once the apply is admitted: that job
    /// then ends as declined or stopped.
    Declined {
        estate: EstateReference,
        run: RunId,
    },
    /// A run has waited too long. It is ignored once the apply is admitted.
    Expired {
        estate: EstateReference,
        run: RunId,
    },
    /// A person has stopped an apply too late to keep it from succeeding. That still holds its
    /// changes in the estates after it.
    StoppedLate {
        job: JobId,
    },
    /// A job has ended its run.
    Ended {
        job: JobId,
        outcome: Outcome,
        outputs: ChangedOutputs,
        /// Whether the job's execution will report the run.
        continues: bool,
    },
    /// The report of an ended run is queued.
    Reported {
        run: RunId,
    },
    /// The board is an earlier version, which a person has restored at this time.
    Restored {
        microseconds: u64,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JobId {
    pub estate: EstateReference,
    pub run: RunId,
    pub number: Tick,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// It grows with each change. Settings are ignored unless it is above that of the last ones.
    pub version: u64,
    /// All estates in the order. A `read_only` estate without records is outside it.
    pub estates: BTreeMap<EstateReference, EstateSettings>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EstateSettings {
    /// `None` if it has no repository.
    pub branch: Option<BranchName>,
    pub has_webhooks: bool,
    /// Any text that changes with its `paths`.
    pub paths_digest: String,
    /// The position of its stage. Stages order only the estates of one repository.
    pub stage: Option<usize>,
    pub requires_approval: bool,
    pub has_own_approval: bool,
    /// Whether it is `read_only`, and has records.
    pub is_paused: bool,
}

/// The last push of a branch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    pub commit: String,
    /// How many pushes the branch has had. A branch can return to a commit, but not to a count.
    pub count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushNews {
    pub branch: BranchName,
    /// The push is ignored unless this is the board's [head](super::Board::head).
    pub before: Option<Head>,
    pub commit: String,
    pub movement: Movement,
    /// The push may concern any estate of the branch that is not listed.
    pub concerns: BTreeMap<EstateReference, Concern>,
    /// Unused IDs for the runs that start at once. Other runs get derived ones.
    pub runs: BTreeMap<EstateReference, RunId>,
    /// The estates whose run in `runs` no webhook has recorded yet. One may still do so, and start
    /// the execution that has the run's ID as its name. So the board must not use that name.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unrecorded: BTreeSet<EstateReference>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Movement {
    /// The branch was at this commit when the board first heard of it. Any estate may have been
    /// applied there from the CLI. Only those that it is known to concern get a run, which is held.
    Start,
    Forward,
    /// `kept` is the newest earlier head that the branch still has, if one is known.
    Forced {
        kept: Option<String>,
    },
}

/// Whether a push changes an estate's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Concern {
    Known,
    Possible,
    Unrelated,
}

/// A submit, a retry, an automatic revert, or the rollback of several estates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// When the news was made, in seconds since the epoch. The board recognizes a repetition for an
    /// hour, and ignores older news.
    pub at: i64,
    pub runs: BTreeMap<EstateReference, RunId>,
    pub commit: RequestedCommit,
    pub kind: Kind,
    /// Whether it is an upload without options, which makes older uploads obsolete.
    pub replaces_uploads: bool,
    /// Whether the estates are to stay at the commit, even those that have yet to reach it.
    pub is_rollback: bool,
    /// The plan that the run brings. It never makes another.
    pub saved_plan: Option<Box<SavedPlan>>,
}

/// New values for several estates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseNews {
    /// See [`Request::at`].
    pub at: i64,
    pub request: ReleaseRequest,
    /// An unused ID for the run of each estate.
    pub runs: BTreeMap<EstateReference, RunId>,
    pub values: ValueChanges,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RequestedCommit {
    /// For an upload.
    Head,
    /// For a destroy, a refresh, an adoption or an automatic revert.
    Applied,
    /// A commit that was the head. Note its push first: a run of an unknown one needs a person.
    Pushed(String),
    /// A commit in the middle of the push that ends with `push`.
    Within { commit: String, push: String },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedPlan {
    pub plan: Plan,
    /// The number of the job that made it.
    pub job: Tick,
}

/// The outputs that an apply has changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangedOutputs {
    Named(BTreeSet<String>),
    /// All count as changed, if the plan changes any.
    Unknown,
    /// The apply has not begun, so it has changed no object either.
    NotBegun,
}
