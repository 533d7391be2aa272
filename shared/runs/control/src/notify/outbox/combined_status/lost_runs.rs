//! Keeps a commit's status from waiting for runs that will never exist.
//!
//! A webhook names its estates before it records their runs, and its handler may die in between.
//! An estate that lacks the commit then gets a run from the check of the branch. Any other gets
//! none.

use crate::notify::outbox::{DeliveryError, Sender};
use run_model::ledger::Event;
use run_model::reference::EstateReference;
use run_model::source::Commit;
use run_store::ledger::branch::{Branch, follower};
use run_store::states::RunStateError;
use run_store::tally::{Phase, Tally};

/// The estates whose runs were never recorded, and that do not lack the commit. It is empty while
/// the rollout waits for anything else.
pub(super) async fn unneeded(
    sender: Sender<'_>,
    commit: &Commit,
    tally: &Tally,
) -> Result<Vec<EstateReference>, DeliveryError> {
    let estates = without_runs(sender, tally).await?;
    if estates.is_empty() {
        return Ok(estates);
    }
    let states = sender.states();
    let ledgers = states.ledgers(&estates).await?;
    let log = states.branch_log(&Branch::from_commit(commit)).await?;
    let Some(log) = log.filter(|log| log.since(&commit.sha).is_some()) else {
        return Ok(Vec::new());
    };
    let mut unneeded = Vec::new();
    for (name, mut ledger) in ledgers {
        let estate = follower(&sender.outbox.hosts.deployment, &name);
        ledger.handle(&Event::BranchMoved { estate, log: &log });
        if ledger.position() == Some(log.head()) && !ledger.may_lack(&commit.sha) {
            unneeded.push(name);
        }
    }
    Ok(unneeded)
}

/// The estates that have not ended, if some have, and none of the others has a run. A webhook
/// records all its runs before it starts any.
async fn without_runs(
    sender: Sender<'_>,
    tally: &Tally,
) -> Result<Vec<EstateReference>, RunStateError> {
    let phases = || tally.estates.values().map(|(_, phase)| *phase);
    if !phases().any(Phase::has_ended)
        || !phases().all(|phase| phase.has_ended() || phase == Phase::Expected)
    {
        return Ok(Vec::new());
    }
    let mut estates = Vec::new();
    for (estate, standing) in &tally.estates {
        let (Some(run), Phase::Expected) = standing else { continue };
        let Ok(estate) = EstateReference::try_from(estate.clone()) else { continue };
        match sender.states().stored_run(&estate, run).await {
            Ok(_) => return Ok(Vec::new()),
            Err(RunStateError::Absent { .. }) => estates.push(estate),
            Err(error) => return Err(error),
        }
    }
    Ok(estates)
}
