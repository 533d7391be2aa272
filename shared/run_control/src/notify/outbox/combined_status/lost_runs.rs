//! Keeps a commit's status from waiting for runs that will never exist.
//!
//! A webhook names its estates before it records their runs, and its handler may die in between.
//! An estate that lacks the commit then gets a run from the check of the branch. Any other gets
//! none. If an estate leaves the deployment, not even a run that was recorded starts.

use crate::notify::outbox::{DeliveryError, Sender};
use run_model::branch_log::Move;
use run_model::ledger::{Event, Impact};
use run_model::reference::EstateReference;
use run_model::source::Commit;
use run_store::ledger::branch::{Branch, follower};
use run_store::states::RunStateError;
use run_store::tally::{EventKind, Phase, Standing, Tally, standing_of};
use std::collections::BTreeMap;

/// The results of the estates whose runs were lost, and that will get no other. It is empty
/// while the rollout waits for anything else.
pub(super) async fn results(
    sender: Sender<'_>,
    commit: &Commit,
    tally: &Tally,
) -> Result<Vec<(String, Standing)>, DeliveryError> {
    let estates = without_runs(sender, tally).await?;
    if estates.is_empty() {
        return Ok(Vec::new());
    }
    let states = sender.states();
    let ledgers = states.ledgers(&estates).await?;
    let log = states.branch_log(&Branch::from_commit(commit)).await?;
    let Some(log) = log.filter(|log| log.since(&commit.sha).is_some()) else {
        return Ok(Vec::new());
    };
    let is_of_commit = |moved: &&Move| moved.push == commit.sha || moved.after == commit.sha;
    let moves: Vec<&Move> = log.pushes().flatten().filter(is_of_commit).collect();
    let mut events = BTreeMap::<&str, Vec<_>>::new();
    for event in &tally.events {
        events.entry(&event.estate).or_default().push(event.clone());
    }
    let mut results = Vec::new();
    for (name, mut ledger) in ledgers {
        let former_paths = ledger.paths().to_vec();
        let mut estate = follower(&sender.outbox.hosts.deployment, &name);
        if !is_deployed(sender, &name) {
            estate.paths = &former_paths;
        }
        ledger.handle(&Event::BranchMoved { estate, log: &log });
        let may_lack = ledger.position() != Some(log.head()) || ledger.may_lack(&commit.sha);
        if may_lack && is_deployed(sender, &name) {
            continue;
        }
        // Unless another run has applied the commit, a later change may have reverted it.
        let affects = |moved: &&Move| {
            if estate.paths.is_empty() {
                ledger.has_used(&moved.files)
            } else {
                ledger.impact_of(estate, moved) == Impact::Affected
            }
        };
        let is_affected = !ledger.is_not_enabled() && moves.iter().any(affects);
        let phase = if is_affected { Phase::Failed } else { Phase::Untouched };
        let of_other_run = events.get(name.0.as_str()).and_then(|events| standing_of(events));
        results.push((name.0.to_string(), of_other_run.unwrap_or((None, phase))));
    }
    Ok(results)
}

fn is_deployed(sender: Sender<'_>, estate: &EstateReference) -> bool {
    sender.outbox.hosts.deployment.estates.contains_key(estate.0.as_str())
}

/// The estates that have not ended, if any run has a result for the commit, and none of them has a
/// run that can start. A webhook records all its runs before it starts any.
async fn without_runs(
    sender: Sender<'_>,
    tally: &Tally,
) -> Result<Vec<EstateReference>, RunStateError> {
    let phases = || tally.estates.values().map(|(_, phase)| *phase);
    let is_carried = tally.events.iter().any(|event| event.kind == EventKind::Carried);
    if !(is_carried || phases().any(Phase::has_ended))
        || !phases().all(|phase| phase.has_ended() || phase == Phase::Expected)
    {
        return Ok(Vec::new());
    }
    let mut estates = Vec::new();
    for (estate, standing) in &tally.estates {
        let (Some(run), Phase::Expected) = standing else { continue };
        let Ok(estate) = EstateReference::try_from(estate.clone()) else { continue };
        match sender.states().stored_run(&estate, run).await {
            Ok(_) if is_deployed(sender, &estate) => return Ok(Vec::new()),
            Ok(_) | Err(RunStateError::Absent { .. }) => estates.push(estate),
            Err(error) => return Err(error),
        }
    }
    Ok(estates)
}
