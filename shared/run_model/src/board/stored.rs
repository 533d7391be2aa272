//! The stored form of the board.
//!
//! Lists that grow with the estates or the pushes hold tuples, and sets of estates are bits. The
//! values in [`terms`](super::terms) are stored as they are, and a fixture pins them.

use super::estate_set::EstateSet;
use super::facts::{
    Admission, Approval, Board, Branch, Contents, Estate, Followed, Mark, MarkKey, Phase, Position,
    Push, Report, Run,
};
use super::news::EstateSettings;
use super::terms::{
    BranchName, Cause, Extent, Kind, Outcome, Plan, PlanDigest, Reason, Setback, Tick,
};
use crate::reference::EstateReference;
use crate::used_outputs::UsedOutputs;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::collections::{BTreeMap, BTreeSet};

const FORMAT: u32 = 1;

#[derive(Debug, thiserror::Error)]
enum FormatError {
    #[error("the board has format {0}, and this release reads format {FORMAT}; deploy a newer one")]
    Unknown(u32),
    #[error("the board is damaged: {0}")]
    Damaged(&'static str),
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredBoard {
    #[serde(deserialize_with = "known_format")]
    format: u32,
    clock: Tick,
    history: usize,
    settings_version: u64,
    renumbered: Tick,
    /// Each with the count of its pushes.
    branches: Vec<(BranchName, u64, Vec<StoredPush>)>,
    estates: Vec<(EstateReference, StoredEstate)>,
    requests: BTreeMap<RunId, i64>,
    requests_since: i64,
    reports: BTreeMap<RunId, StoredReport>,
}

/// The time, the commits before and after, and the concerned and the known estates.
type StoredPush = (Tick, Option<String>, String, EstateSet, EstateSet);
/// The commit, its push and its reach.
type StoredPosition = (Option<String>, Tick, Tick);
/// The applied and the reached commit, what has changed it since, and whether it is destroyed.
type StoredContents = (StoredPosition, Option<StoredPosition>, Option<Kind>, bool);
/// The change, the setback and its source, the time, the target, and whether it was the newest.
type StoredMark = (Tick, Setback, Option<Tick>, Tick, Option<Tick>, bool);
/// The estate, the job, the execution, the commit and the outcome.
type StoredReport = (EstateReference, Tick, String, Option<String>, Outcome);
/// The digest, when it was shown, and the reasons that were.
type StoredApproval = (PlanDigest, Tick, Vec<(Reason, Extent)>);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredEstate {
    /// A position in the list of branches.
    branch: Option<usize>,
    paths: String,
    stage: Option<usize>,
    flags: BTreeSet<Flag>,
    declared: BTreeSet<EstateReference>,
    reads: BTreeSet<EstateReference>,
    outputs: UsedOutputs,
    contents: StoredContents,
    pin: Option<StoredPosition>,
    rollback: Option<Tick>,
    /// Each change, since when, and its run.
    follows: Vec<(Tick, Tick, Option<RunId>)>,
    marks: Vec<StoredMark>,
    target: Tick,
    due: Option<Cause>,
    stale: Tick,
    held: Tick,
    touched: Tick,
    runs: Vec<StoredRun>,
    last: Option<(RunId, Outcome)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Flag {
    Webhooks,
    Approval,
    OwnApproval,
    Paused,
    Removed,
    Restored,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredRun {
    id: RunId,
    number: Tick,
    cause: Cause,
    kind: Kind,
    position: StoredPosition,
    phase: StoredPhase,
    execution: Option<String>,
    plan_job: Tick,
    early: bool,
    plan: Option<Plan>,
    approval: Option<StoredApproval>,
    approvals_since: Tick,
    lifted: Extent,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum StoredPhase {
    Waiting,
    Planning,
    Applying { job: Tick, target: Option<Tick>, before: StoredContents },
}

/// Checks the format as soon as it is read, so that the error is not about a newer field.
fn known_format<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    match u32::deserialize(from)? {
        FORMAT => Ok(FORMAT),
        other => Err(de::Error::custom(FormatError::Unknown(other))),
    }
}

impl Serialize for Board {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        write_board(self.clone()).serialize(to)
    }
}

impl<'de> Deserialize<'de> for Board {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Board, D::Error> {
        read_board(StoredBoard::deserialize(from)?).map_err(de::Error::custom)
    }
}

fn write_board(board: Board) -> StoredBoard {
    let names: Vec<BranchName> = board.branches.keys().cloned().collect();
    let mut branches = Vec::new();
    for (name, branch) in board.branches {
        let pushes = branch.pushes.into_iter();
        let pushes =
            pushes.map(|push| (push.at, push.before, push.commit, push.concerned, push.known));
        branches.push((name, branch.count, pushes.collect()));
    }
    let mut reports = BTreeMap::new();
    for (run, Report { estate, job, execution, commit, outcome }) in board.reports {
        reports.insert(run, (estate, job, execution, commit, outcome));
    }
    let estates = board.estates.into_iter();
    StoredBoard {
        format: FORMAT,
        clock: board.clock,
        history: board.history,
        settings_version: board.settings_version,
        renumbered: board.renumbered,
        branches,
        estates: estates.map(|(name, estate)| (name, write_estate(estate, &names))).collect(),
        requests: board.requests,
        requests_since: board.requests_since,
        reports,
    }
}

fn read_board(stored: StoredBoard) -> Result<Board, FormatError> {
    let mut board = Board::with_history(stored.history);
    board.clock = stored.clock;
    board.settings_version = stored.settings_version;
    board.renumbered = stored.renumbered;
    board.requests = stored.requests;
    board.requests_since = stored.requests_since;
    let names: Vec<BranchName> = stored.branches.iter().map(|(name, ..)| name.clone()).collect();
    for (name, estate) in stored.estates {
        if estate.touched > stored.clock {
            return Err(FormatError::Damaged("an estate is ahead of the clock"));
        }
        if board.estates.insert(name, read_estate(estate, &names)?).is_some() {
            return Err(FormatError::Damaged("it lists an estate twice"));
        }
    }
    let all: EstateSet = (0..board.estates.len()).collect();
    for (name, count, stored_pushes) in stored.branches {
        let mut pushes = Vec::new();
        for (at, before, commit, concerned, known) in stored_pushes {
            if !concerned.is_subset(&all) || !known.is_subset(&concerned) {
                return Err(FormatError::Damaged("a push concerns an unknown estate"));
            }
            pushes.push(Push { at, before, commit, concerned, known });
        }
        if !pushes.iter().map(|push| push.at).chain([stored.clock]).is_sorted() {
            return Err(FormatError::Damaged("its pushes are out of order"));
        }
        board.branches.insert(name, Branch { count, pushes });
    }
    for (run, (estate, job, execution, commit, outcome)) in stored.reports {
        board.reports.insert(run, Report { estate, job, execution, commit, outcome });
    }
    Ok(board)
}

fn write_estate(estate: Estate, branches: &[BranchName]) -> StoredEstate {
    let settings = estate.settings;
    let flags = [
        (Flag::Webhooks, settings.has_webhooks),
        (Flag::Approval, settings.requires_approval),
        (Flag::OwnApproval, settings.has_own_approval),
        (Flag::Paused, settings.is_paused),
        (Flag::Removed, estate.is_removed),
        (Flag::Restored, estate.is_restored),
    ];
    let mut marks = Vec::new();
    for (key, mark) in estate.marks {
        marks.push((key.change, key.setback, key.source, mark.at, mark.target, mark.is_newest));
    }
    let follows = estate.follows.into_iter();
    StoredEstate {
        branch: settings.branch.and_then(|name| branches.binary_search(&name).ok()),
        paths: settings.paths_digest,
        stage: settings.stage,
        flags: flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)).collect(),
        declared: estate.declared,
        reads: estate.reads,
        outputs: estate.used_outputs,
        contents: write_contents(estate.contents),
        pin: estate.pin.map(write_position),
        rollback: estate.rollback,
        follows: follows.map(|(change, followed)| (change, followed.since, followed.run)).collect(),
        marks,
        target: estate.target_since,
        due: estate.due,
        stale: estate.stale_target,
        held: estate.held_until,
        touched: estate.touched,
        runs: estate.runs.into_iter().map(write_run).collect(),
        last: estate.last_run,
    }
}

fn read_estate(stored: StoredEstate, branches: &[BranchName]) -> Result<Estate, FormatError> {
    let branch = stored.branch.and_then(|position| branches.get(position));
    if branch.is_some() != stored.branch.is_some() {
        return Err(FormatError::Damaged("an estate follows an unknown branch"));
    }
    let mut marks = BTreeMap::new();
    for (change, setback, source, at, target, is_newest) in stored.marks {
        marks.insert(MarkKey { change, setback, source }, Mark { at, target, is_newest });
    }
    let follows = stored.follows.into_iter();
    Ok(Estate {
        settings: EstateSettings {
            branch: branch.cloned(),
            has_webhooks: stored.flags.contains(&Flag::Webhooks),
            paths_digest: stored.paths,
            stage: stored.stage,
            requires_approval: stored.flags.contains(&Flag::Approval),
            has_own_approval: stored.flags.contains(&Flag::OwnApproval),
            is_paused: stored.flags.contains(&Flag::Paused),
        },
        is_removed: stored.flags.contains(&Flag::Removed),
        declared: stored.declared,
        reads: stored.reads,
        used_outputs: stored.outputs,
        contents: read_contents(stored.contents),
        pin: stored.pin.map(read_position),
        rollback: stored.rollback,
        follows: follows.map(|(change, since, run)| (change, Followed { since, run })).collect(),
        marks,
        target_since: stored.target,
        due: stored.due,
        stale_target: stored.stale,
        held_until: stored.held,
        is_restored: stored.flags.contains(&Flag::Restored),
        touched: stored.touched,
        runs: stored.runs.into_iter().map(read_run).collect(),
        last_run: stored.last,
    })
}

fn write_run(run: Run) -> StoredRun {
    StoredRun {
        id: run.id,
        number: run.number,
        cause: run.cause,
        kind: run.kind,
        position: write_position(run.position),
        phase: match run.phase {
            Phase::Waiting => StoredPhase::Waiting,
            Phase::Planning => StoredPhase::Planning,
            Phase::Applying(admission) => {
                let Admission { job, target, before } = *admission;
                StoredPhase::Applying { job, target, before: write_contents(before) }
            }
        },
        execution: run.execution,
        plan_job: run.plan_job,
        early: run.is_early,
        plan: run.plan,
        approval: run.approval.map(|approval| {
            (approval.digest, approval.shown_at, approval.reasons.into_iter().collect())
        }),
        approvals_since: run.approvals_since,
        lifted: run.lifted,
    }
}

fn read_run(stored: StoredRun) -> Run {
    Run {
        id: stored.id,
        number: stored.number,
        cause: stored.cause,
        kind: stored.kind,
        position: read_position(stored.position),
        phase: match stored.phase {
            StoredPhase::Waiting => Phase::Waiting,
            StoredPhase::Planning => Phase::Planning,
            StoredPhase::Applying { job, target, before } => {
                Phase::Applying(Box::new(Admission { job, target, before: read_contents(before) }))
            }
        },
        execution: stored.execution,
        plan_job: stored.plan_job,
        is_early: stored.early,
        plan: stored.plan,
        approval: stored.approval.map(|(digest, shown_at, reasons)| Approval {
            digest,
            shown_at,
            reasons: reasons.into_iter().collect(),
        }),
        approvals_since: stored.approvals_since,
        lifted: stored.lifted,
    }
}

/// The reached commit is left out if it is the applied one.
fn write_contents(contents: Contents) -> StoredContents {
    let reached = (contents.reached != contents.applied).then(|| write_position(contents.reached));
    (write_position(contents.applied), reached, contents.apart, contents.is_destroyed)
}

fn read_contents((applied, reached, apart, is_destroyed): StoredContents) -> Contents {
    let applied = read_position(applied);
    let reached = reached.map_or_else(|| applied.clone(), read_position);
    Contents { applied, reached, apart, is_destroyed }
}

fn write_position(position: Position) -> StoredPosition {
    (position.commit, position.push, position.reach)
}

fn read_position((commit, push, reach): StoredPosition) -> Position {
    Position { commit, push, reach }
}
