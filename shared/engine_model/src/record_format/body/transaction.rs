use super::fields::{Declaration, unreadable_in_transaction};
use super::{Body, UnknownFields};
use crate::environment::identifiers::{PlanId, Principal, RunId, WriteId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The digest of a plan that exists only in the memory of the process that applies it.
pub const UNSAVED: &str = "unsaved";

/// The one transaction of a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TransactionBody {
    /// Format of this body.
    pub format: u32,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    pub plan: PlanId,
    /// The plan's digest, in hexadecimal.
    pub plan_digest: String,
    pub run: RunId,
    /// Who started the run.
    pub principal: Principal,
    /// Who approved it, if approval was required.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved_by: Option<Principal>,
    /// How many invocations have worked on it, from 1.
    pub attempt: u32,
    /// When its lease ends, or ended, seconds since the epoch.
    pub lease_until: i64,
    /// Whether the lease was released, so that the next invocation may begin at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub released: bool,
    pub phase: Phase,
    /// The number of consecutive attempts that made no progress.
    #[serde(default)]
    pub progressless_attempts: u32,
    /// For each ended attempt whose requests may still be in flight, the time from which none can
    /// arrive any more, in seconds since the epoch.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub quiet_from: BTreeMap<u32, i64>,
    /// Actions that it has begun, by their ids.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub invocations: BTreeMap<String, InvocationBody>,
    /// When its plan expires, in seconds since the epoch. The record is kept until then, so that
    /// the plan is used only once.
    #[serde(default)]
    pub expires: i64,
    /// The [declared fields](super::fields), and unknown ones, which are preserved.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// An action that a transaction has begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvocationBody {
    /// Its name in messages.
    pub shown: String,
    /// The attempt that began it.
    pub attempt: u32,
    /// Its progress.
    pub standing: InvocationStanding,
    /// When it was begun, seconds since the epoch.
    pub started: i64,
}

impl TransactionBody {
    /// The actions without a known outcome. They are in doubt once no process works on the
    /// transaction.
    pub fn invocations_in_doubt(&self) -> impl Iterator<Item = &InvocationBody> {
        self.invocations.values().filter(|invocation| {
            use InvocationStanding::{Begun, InDoubt};
            matches!(invocation.standing, Begun | InDoubt)
        })
    }

    /// Whether another invocation could resume it at `now`: its plan is in a file and has not
    /// expired.
    pub fn can_go_on(&self, now: i64) -> bool {
        self.is_saved() && self.expires >= now
    }

    /// Whether its plan is in a file.
    pub fn is_saved(&self) -> bool {
        self.plan_digest != UNSAVED
    }
}

/// The phase of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// Checking; nothing was changed.
    Claiming,
    /// Postponed, and may be tried again; nothing was changed.
    Waiting,
    /// Rejected permanently; nothing was changed.
    Rejected,
    /// All checks have passed, and changes are being made.
    Executing,
    /// Ended.
    Done,
    /// Its process died, and another transaction has ended it.
    Fenced,
}

impl Phase {
    /// Whether the plan cannot be tried again.
    pub fn is_ended(self) -> bool {
        matches!(self, Phase::Rejected | Phase::Done | Phase::Fenced)
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Phase::Claiming => "claiming",
            Phase::Waiting => "waiting",
            Phase::Rejected => "rejected",
            Phase::Executing => "executing",
            Phase::Done => "done",
            Phase::Fenced => "fenced",
        })
    }
}

impl Body for TransactionBody {
    fn format(&self) -> u32 {
        self.format
    }

    fn unreadable_fields(&self) -> Vec<Declaration> {
        unreadable_in_transaction(&self.unknown)
    }
}

/// The progress of an action that a plan invokes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InvocationStanding {
    /// It was started, and no result is recorded. To any other invocation, its outcome is unknown.
    Begun,
    /// It succeeded.
    Done,
    /// It failed.
    Failed,
    /// Its outcome is unknown.
    InDoubt,
}
