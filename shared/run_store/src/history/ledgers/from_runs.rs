//! Derives a ledger from an estate's runs. No other decision searches old runs.

use crate::history::branch::Branch;
use crate::states::{RunStateError, RunStates};
use futures::future::try_join_all;
use run_model::board::Kind;
use run_model::codes::UNTOUCHED;
use run_model::deployment::Deployment;
use run_model::kind::RunKind;
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use serde_json::{Value, json};

/// The most runs of an estate that are read. If none of them has applied a commit, the applied
/// commit is unknown.
const SEARCHED: usize = 300;

/// The ledger in format 4, or `None` if no run has been fetched. If a run cannot be read, the
/// ledger cannot either.
pub(super) async fn ledger(
    states: &RunStates,
    deployment: &Deployment,
    estate: &EstateReference,
) -> Result<Option<Value>, RunStateError> {
    let branch = Branch::from_settings(deployment, estate);
    let has_pushes = branch.as_ref().is_some_and(|branch| branch.is_followed(deployment));
    let counts = |run: &StoredRun| {
        let request = run.unverified_request();
        let own_branch = request.commit.as_ref().map(Branch::from_commit);
        request.kind().applies()
            && run.status() != Status::Requested
            && run.progress.code.as_deref() != Some(UNTOUCHED)
            && (own_branch.is_none() || own_branch == branch)
    };
    let is_last = |run: &StoredRun| {
        let request = run.unverified_request();
        counts(run)
            && is_done(run.status())
            && request.board_kind() == Kind::Full
            && (request.kind() == RunKind::Push || !has_pushes)
    };
    let read = async {
        let mut runs = states.newest_runs_until(estate, SEARCHED, is_last).await?;
        runs.retain(counts);
        let runs: Vec<_> = runs.into_iter().rev().map(|run| states.verify(run)).collect();
        try_join_all(runs).await
    };
    match read.await {
        Ok(runs) => Ok((!runs.is_empty()).then(|| replay(&runs))),
        Err(error @ RunStateError::Unreadable { .. }) => {
            tracing::warn!(%error, estate = %estate.0, "cannot read the estate's runs");
            Ok(Some(Value::Null))
        }
        Err(error) => Err(error),
    }
}

fn is_done(status: Status) -> bool {
    matches!(status, Status::Applied | Status::NothingToDo)
}

/// `runs` are oldest first.
fn replay(runs: &[Run]) -> Value {
    let mut position = None;
    let mut applied = None;
    let mut hold = None;
    let mut changes = Vec::new();
    let mut open = Vec::new();
    for run in runs {
        let kind = run.request.board_kind();
        let commit = run.commit().map(|commit| commit.sha.as_str());
        if !run.status().is_final() {
            let scope = if kind == Kind::Full { "full" } else { "other" };
            open.push(json!({"run": run.id, "commit": commit, "scope": scope}));
        }
        match kind {
            Kind::Full if commit.is_some() && is_done(run.status()) => {
                // A person who has chosen another commit than the last push may have rolled back.
                let is_apart =
                    run.kind().is_requested() && position.is_some() && position != commit;
                hold = is_apart.then_some("other");
                applied = Some(json!({"commit": commit, "run": run.id}));
                changes = vec![json!({"commit": commit, "impact": "affected", "state": "applied"})];
                position = commit;
            }
            Kind::Full if commit.is_some() => {
                let state = match run.status() {
                    Status::Declined | Status::Cancelled => "declined",
                    Status::Failed | Status::Rejected => "failed",
                    _ => "tried",
                };
                let pushers = run.request.pushed_by();
                changes.push(
                    json!({"commit": commit, "impact": "affected", "state": state, "pushers": pushers}),
                );
                position = commit;
            }
            Kind::Destroy if run.status() == Status::Applied => {
                hold = Some("destroyed");
                applied = None;
            }
            Kind::Upload | Kind::Variables if run.status() == Status::Applied => {
                hold = Some("other");
            }
            _ => {}
        }
    }
    let hold = hold.map(|kind| json!({"reason": {"kind": kind}}));
    let ledger = json!({
        "position": position, "applied": applied, "hold": hold, "changes": changes, "runs": open,
    });
    json!({"format": 4, "ledger": ledger})
}
