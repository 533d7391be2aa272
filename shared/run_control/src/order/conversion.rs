//! Makes a deployment's first board, from the records of earlier releases if it has any.
//!
//! Several functions may do this at once, and one board wins. So all else that it writes can be
//! repeated, and is written first.

use super::{PARALLELISM, settings};
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::board::{Board, Concern, OldApply, OldRecords, PlanDigest, Settings};
use run_model::branch_log::Move;
use run_model::deployment::Deployment;
use run_model::estate_record::Knowledge;
use run_model::origin::{Admission, Origin};
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_model::status::Status;
use run_step::environment::function::FunctionEnvironment;
use run_store::history::branch::{Branch, follower};
use run_store::history::ledgers::Ledgers;
use run_store::states::{RunStateError, RunStates};

pub(super) async fn first_board(
    environment: &FunctionEnvironment,
    states: &RunStates,
    deployment: &Deployment,
) -> Result<Board, RunStateError> {
    let Ledgers { mut records, notes } = Ledgers::read(states, deployment).await?;
    if notes.is_empty() {
        return Ok(Board::default());
    }
    for run in open_runs(states, &records).await? {
        if let Some(apply) = admit_if_applying(states, &run).await? {
            records.applies.insert(run.id.clone(), apply);
        }
    }
    let judge = |estate: &EstateReference, moves: &[Move]| {
        let Some(notes) = notes.get(estate) else { return Concern::Possible };
        let known = if notes.covered.is_some() { Knowledge::Complete } else { Knowledge::Partial };
        notes.record.concern_of(follower(deployment, estate), moves, known)
    };
    let settings = first_settings(environment, deployment).await;
    let board = Board::from_ledgers(&settings, &records, &judge);

    let mut writes = Vec::new();
    for (estate, notes) in &notes {
        let branch = Branch::from_settings(deployment, estate);
        let log = branch.and_then(|branch| records.logs.get(&branch.on_board()));
        writes.push(notes.store(states, estate, &board, log));
    }
    iter(writes).buffer_unordered(PARALLELISM).try_collect::<()>().await?;
    Ok(board)
}

/// Any settings that are read later have a higher version.
pub(super) async fn first_settings(
    environment: &FunctionEnvironment,
    deployment: &Deployment,
) -> Settings {
    let estates = settings::estates(environment, deployment, &Board::default(), None).await;
    Settings { version: 1, estates }
}

/// The runs that the records list as open, unless they have expired or cannot be read.
pub(super) async fn open_runs(
    states: &RunStates,
    records: &OldRecords,
) -> Result<Vec<Run>, RunStateError> {
    let mut reads = Vec::new();
    for (estate, old) in &records.estates {
        for run in old.ledger.open_runs() {
            reads.push(readable_run(states, estate, run));
        }
    }
    let runs: Vec<_> = iter(reads).buffer_unordered(PARALLELISM).try_collect().await?;
    Ok(runs.into_iter().flatten().collect())
}

async fn readable_run(
    states: &RunStates,
    estate: &EstateReference,
    run: &RunId,
) -> Result<Option<Run>, RunStateError> {
    match states.read_run(estate, run).await {
        Err(error @ (RunStateError::Absent { .. } | RunStateError::Unreadable { .. })) => {
            tracing::warn!(%error, "cannot tell whether an open run is applying");
            Ok(None)
        }
        read => read.map(Some),
    }
}

/// With the admission in its origin, the apply can go on even if it moves to the long runner.
async fn admit_if_applying(
    states: &RunStates,
    run: &Run,
) -> Result<Option<OldApply>, RunStateError> {
    let plan = run.request.plan.as_ref().or(run.progress.plan.as_ref());
    let (Some(plan), Status::Applying) = (plan, run.status()) else { return Ok(None) };
    if run.origin().is_some_and(|origin| origin.admission == Admission::BeforeBoard) {
        let admission = Admission::Plan(plan.plan_digest.clone());
        let admit = |origin: &mut Origin| origin.admission = admission.clone();
        states.change_origin(&run.estate, &run.id, admit).await?;
    }
    let digest = PlanDigest(plan.plan_digest.clone());
    Ok(Some(OldApply { kind: run.request.board_kind(), digest }))
}
