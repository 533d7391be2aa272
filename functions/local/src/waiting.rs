//! Waits for the running applies of an estate.

use crate::failure::Failure;
use crate::session::Session;
use backends::RunError;
use engine_model::environment::identifiers::PlanId;
use engine_model::environment::stop::StopLevel;
use engine_model::record_format::body::{Phase, TransactionBody};
use engine_transaction::estate::Estate;
use std::time::Duration;

/// The pause between two looks at the estate.
const PAUSE: Duration = Duration::from_secs(1);

/// Waits until no apply of the estate is running, or the time is up.
///
/// # Errors
/// If the store fails, or the user interrupts the wait.
pub(crate) async fn wait_for_all(session: &Session, estate: &Estate) -> Result<(), Failure> {
    let mut announced = Vec::new();
    while has_time(session) {
        let running = running(session, estate).await?;
        if running.is_empty() {
            break;
        }
        announce(session, &running, &mut announced);
        pause(session).await?;
    }
    Ok(())
}

/// Waits until one of the estate's running applies has ended, or the time is up. Returns whether
/// there was any time left, and so whether to try a busy plan again.
///
/// # Errors
/// As [`wait_for_all`].
pub(crate) async fn wait_for_any(session: &Session, estate: &Estate) -> Result<bool, Failure> {
    if !has_time(session) {
        return Ok(false);
    }
    let first = running(session, estate).await?;
    announce(session, &first, &mut Vec::new());
    loop {
        pause(session).await?;
        let now = running(session, estate).await?;
        let has_ended = |apply: &TransactionBody| now.iter().all(|other| other.plan != apply.plan);
        if first.is_empty() || first.iter().any(has_ended) || !has_time(session) {
            return Ok(true);
        }
    }
}

/// Like [`wait_for_any`], if an earlier attempt at this plan has the lease. That attempt may have
/// been killed.
///
/// # Errors
/// As [`wait_for_all`].
pub(crate) async fn wait_for_earlier_attempt(
    session: &Session,
    estate: &Estate,
    plan: &PlanId,
) -> Result<bool, Failure> {
    if !has_time(session) {
        return Ok(false);
    }
    let transaction = estate.transaction(plan).await.map_err(RunError::from)?;
    // If the attempt was put off, something else has stopped it.
    if transaction.is_some_and(|body| body.phase == Phase::Waiting) {
        return Ok(false);
    }
    wait_for_any(session, estate).await
}

/// Waits until these plans' applies, which have given up, no longer count as running. That needs no
/// flag, because it ends with their leases.
///
/// # Errors
/// As [`wait_for_all`].
pub(crate) async fn wait_for_leases(
    session: &Session,
    estate: &Estate,
    plans: &[PlanId],
) -> Result<(), Failure> {
    let mut is_announced = false;
    while running(session, estate).await?.iter().any(|apply| plans.contains(&apply.plan)) {
        if !is_announced {
            session.reporter.say("Waiting for the lease of the interrupted apply to end...\n");
            is_announced = true;
        }
        pause(session).await?;
    }
    Ok(())
}

fn has_time(session: &Session) -> bool {
    session.lock_timeout.has_time(session.clock.now())
}

async fn running(session: &Session, estate: &Estate) -> Result<Vec<TransactionBody>, Failure> {
    let Some(header) = estate.read_header().await.map_err(RunError::from)? else {
        return Ok(Vec::new());
    };
    let terms = session.project()?.project.terms();
    let running = estate.running_transactions(&header, &terms).await.map_err(RunError::from)?;
    if !running.is_empty() && has_time(session) {
        session.lock_timeout.note_wait(header.serial);
    }
    Ok(running)
}

fn announce(session: &Session, running: &[TransactionBody], announced: &mut Vec<PlanId>) {
    for TransactionBody { plan, run, principal, .. } in running {
        if !announced.contains(plan) {
            announced.push(plan.clone());
            session
                .reporter
                .say(&format!("Waiting for the apply of run {run} by {principal}...\n"));
        }
    }
}

async fn pause(session: &Session) -> Result<(), Failure> {
    tokio::select! {
        () = session.clock.sleep(PAUSE) => Ok(()),
        () = session.stop.reached(StopLevel::Graceful) => Err(RunError::Interrupted.into()),
    }
}
