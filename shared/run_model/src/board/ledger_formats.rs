//! The stored forms of ledgers and order records, as far as the conversion reads them.

use crate::reference::EstateReference;
use crate::used_outputs::UsedOutputs;
use engine_model::environment::identifiers::RunId;
use serde::Deserialize;
use serde::de::{Error, IgnoredAny};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The record of all estates' dependencies.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct OldGraph {
    pub(super) estates: BTreeMap<EstateReference, Upstream>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Upstream {
    pub(super) declared: BTreeSet<EstateReference>,
    pub(super) read: BTreeSet<EstateReference>,
}

/// An estate's record beside that graph.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct OldOrder {
    pub(super) uses: UsedOutputs,
    hold: Value,
}

impl OldOrder {
    /// Only a ledger of format 1 does not say so itself.
    pub(super) fn is_destroyed(&self) -> bool {
        self.hold == "destroyed"
    }

    /// Only ledgers of formats 1 and 2 do not say so themselves.
    pub(super) fn is_blocked(&self) -> bool {
        !self.hold["blocked_by"].is_null()
    }
}

/// An estate's ledger, in any of its four formats. The default is that of an estate without one.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Value")]
pub struct OldLedger(pub(super) Ledger);

impl OldLedger {
    /// For a ledger that cannot be read. It may have had a hold.
    pub fn damaged() -> OldLedger {
        let hold = Some(Hold { reasons: Reasons::One(HoldReason::Other) });
        OldLedger(Ledger { hold, ..Ledger::default() })
    }

    /// The runs that had not ended.
    pub fn open_runs(&self) -> impl Iterator<Item = &RunId> {
        self.0.runs.iter().map(|open| &open.run)
    }
}

impl TryFrom<Value> for OldLedger {
    type Error = serde_json::Error;

    fn try_from(record: Value) -> Result<OldLedger, serde_json::Error> {
        match u32::deserialize(&record["format"])? {
            1 | 2 => Ok(OldLedger(CommitLists::deserialize(&record)?.upgrade())),
            3 | 4 => Ok(OldLedger(Ledger::deserialize(&record["ledger"])?)),
            other => Err(Error::custom(format!("the ledger has the unknown format {other}"))),
        }
    }
}

/// Formats 3 and 4.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Ledger {
    /// The commit up to which it has judged the branch.
    pub(super) position: Option<String>,
    /// The moves that may concern the estate, oldest first. The first stands for all earlier ones.
    pub(super) changes: Vec<Change>,
    /// The runs that carried unapplied outputs.
    pub(super) inputs: Vec<Input>,
    pub(super) outputs: Vec<ChangedOutputs>,
    /// The ended runs whose readers may not know of their outputs yet.
    pub(super) pending_follow_ups: Vec<IgnoredAny>,
    pub(super) applied: Option<Applied>,
    pub(super) runs: Vec<OpenRun>,
    hold: Option<Hold>,
    blocked_by: Option<IgnoredAny>,
    owed: Option<IgnoredAny>,
    owes_run: bool,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Applied {
    pub(super) commit: String,
    pub(super) run: RunId,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Change {
    pub(super) commit: String,
    pub(super) impact: Impact,
    pub(super) state: State,
    #[serde(default)]
    pub(super) has_targeted_apply: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Impact {
    Affected,
    Unknown,
    Unaffected,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    New,
    Tried,
    Failed,
    Declined,
    PartlyApplied,
    Applied,
    Undone,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Input {
    pub(super) run: RunId,
    pub(super) commit: Option<String>,
    pub(super) is_upstream: bool,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct ChangedOutputs {
    pub(super) pushes: Vec<OutputCause>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum OutputCause {
    Commit(String),
    Outputs(IgnoredAny),
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct OpenRun {
    pub(super) run: RunId,
    /// An upload has none.
    pub(super) commit: Option<String>,
    scope: Scope,
    /// The newer commit whose changes it undoes.
    pub(super) rollback: Option<String>,
    superseded_by: Option<IgnoredAny>,
    #[serde(default)]
    is_declined: bool,
    /// Formats 1 and 2 lack it.
    trigger: Option<Trigger>,
    /// Only in formats 1 and 2.
    #[serde(default)]
    undoes: Vec<ListedChange>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Scope {
    Full,
    #[serde(other)]
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Trigger {
    #[serde(alias = "repeated_request", alias = "saved_plan")]
    Request,
    Drift,
    #[serde(other)]
    Other,
}

#[derive(Clone, Debug, Deserialize)]
struct Hold {
    #[serde(alias = "reason")]
    reasons: Reasons,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
enum Reasons {
    Many(Vec<HoldReason>),
    One(HoldReason),
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum HoldReason {
    Declined,
    Stopped,
    ForcePushed,
    RolledBack {
        to: String,
    },
    Destroyed,
    #[serde(other)]
    Other,
}

impl Ledger {
    pub(super) fn hold_reasons(&self) -> &[HoldReason] {
        match self.hold.as_ref().map(|hold| &hold.reasons) {
            Some(Reasons::Many(reasons)) => reasons,
            Some(Reasons::One(reason)) => std::slice::from_ref(reason),
            None => &[],
        }
    }

    /// The commit at which a rollback keeps the estate. A push may have lifted the hold of one.
    pub(super) fn rolled_back_to(&self) -> Option<&str> {
        let has_state = |state| self.changes.iter().any(|change| change.state == state);
        let applied = self.applied.as_ref().map(|applied| &*applied.commit);
        for reason in self.hold_reasons() {
            if let HoldReason::RolledBack { to } = reason
                && self.changes.iter().any(Change::is_pending)
            {
                // Earlier formats kept naming that commit after another was applied.
                return if has_state(State::PartlyApplied) { Some(to) } else { applied };
            }
        }
        if has_state(State::Undone) { applied } else { None }
    }

    /// Whether a run was to start by itself, at once or after another estate's.
    pub(super) fn expects_run(&self) -> bool {
        self.owes_run || self.owed.is_some() || self.blocked_by.is_some()
    }
}

impl Change {
    pub(super) fn is_pending(&self) -> bool {
        self.state == State::Undone
            || (self.state != State::Applied && self.impact != Impact::Unaffected)
    }

    fn new(commit: &str, impact: Impact, state: State) -> Change {
        Change { commit: commit.to_owned(), impact, state, has_targeted_apply: false }
    }
}

impl OpenRun {
    /// Whether it was still going to apply a commit to the whole estate.
    pub(super) fn is_live(&self) -> bool {
        self.scope == Scope::Full
            && self.commit.is_some()
            && self.trigger != Some(Trigger::Drift)
            && self.superseded_by.is_none()
            && !self.is_declined
    }

    pub(super) fn is_submitted(&self) -> bool {
        self.trigger == Some(Trigger::Request)
    }
}

/// Formats 1 and 2, which listed commits instead of moves.
#[derive(Default, Deserialize)]
#[serde(default)]
struct CommitLists {
    head: Option<String>,
    applied: Option<Applied>,
    unapplied: Vec<ListedChange>,
    runs: Vec<OpenRun>,
    /// A commit whose run has ended before it was listed.
    #[serde(alias = "failed")]
    abandoned: Option<String>,
    // Format 1.
    stopped: Option<IgnoredAny>,
    // Format 2.
    hold: Option<Hold>,
    outcomes: Vec<(String, CommitOutcome)>,
    interrupted: Vec<IgnoredAny>,
}

#[derive(Clone, Debug, Deserialize)]
struct ListedChange {
    run: RunId,
    source: Source,
    setback: Option<CommitOutcome>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Source {
    Commit(String),
    /// A commit that has had a run, although its push is not known to concern the estate.
    Planned(String),
    Unrelated(IgnoredAny),
    Other,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum CommitOutcome {
    Refused,
    PartlyApplied,
    Undone,
    #[serde(other)]
    Other,
}

impl CommitLists {
    fn upgrade(mut self) -> Ledger {
        let mut changes = Vec::new();
        let mut inputs = Vec::new();
        for open in &mut self.runs {
            // The run of a force push undoes a commit too, but it is at the head.
            if open.rollback.is_some() && open.commit != self.head {
                open.trigger = Some(Trigger::Request);
            }
        }
        if let Some(rollback) = self.runs.iter().rfind(|open| open.is_submitted()) {
            let undone = rollback.undoes.iter().filter_map(|listed| match &listed.source {
                Source::Commit(commit) => Some(commit),
                _ => None,
            });
            for commit in rollback.commit.iter().chain(undone) {
                changes.push(Change::new(commit, Impact::Affected, State::Applied));
            }
        }
        if let Some(applied) = &self.applied {
            changes.push(Change::new(&applied.commit, Impact::Affected, State::Applied));
        }
        for listed in &self.unapplied {
            match &listed.source {
                Source::Commit(commit) => {
                    changes.push(Change::new(commit, Impact::Affected, self.state(listed, commit)));
                }
                Source::Planned(commit) => {
                    changes.push(Change::new(commit, Impact::Unknown, self.state(listed, commit)));
                }
                Source::Other => {
                    inputs.push(Input { run: listed.run.clone(), commit: None, is_upstream: true })
                }
                Source::Unrelated(_) => {}
            }
        }
        if let Some(head) = self.abandoned.filter(|commit| Some(commit) == self.head.as_ref())
            && changes.iter().all(|change| change.commit != head)
        {
            changes.push(Change::new(&head, Impact::Affected, State::Failed));
        }
        let stop = self.stopped.map(|_| Hold { reasons: Reasons::One(HoldReason::Stopped) });
        Ledger {
            position: self.head.or_else(|| Some(self.applied.as_ref()?.commit.clone())),
            changes,
            inputs,
            applied: self.applied,
            runs: self.runs,
            hold: self.hold.or(stop),
            owes_run: !self.interrupted.is_empty(),
            ..Ledger::default()
        }
    }

    fn state(&self, listed: &ListedChange, commit: &str) -> State {
        let outcome = self.outcomes.iter().find(|(other, _)| other == commit);
        match listed.setback.or(outcome.map(|(_, outcome)| *outcome)) {
            Some(CommitOutcome::Refused) => State::Declined,
            Some(CommitOutcome::PartlyApplied) => State::PartlyApplied,
            Some(CommitOutcome::Undone) => State::Undone,
            Some(CommitOutcome::Other) => State::Failed,
            None => State::Tried,
        }
    }
}
