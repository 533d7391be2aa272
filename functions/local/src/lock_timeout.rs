//! `-lock-timeout=DURATION`: waits for the estate's running applies. There is no lock, so a command
//! continues when the time is up.

use crate::failure::Failure;
use crate::flags::Flags;
use crate::reporter::to_stderr;
use crate::session::Session;
use backends::RunError;
use engine_model::environment::identifiers::PlanId;
use engine_model::environment::stop::StopLevel;
use engine_model::record_format::body::TransactionBody;
use engine_transaction::estate::Estate;
use jiff::{SignedDuration, Timestamp};
use std::sync::OnceLock;
use std::time::Duration;

const FLAG: &str = "lock-timeout";

/// The pause between two looks at the estate.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct LockTimeout {
    /// The time until which the command waits. `None` if it does not wait.
    end: Option<Timestamp>,
    /// The estate's serial when the command first had to wait.
    waited_from: OnceLock<u64>,
}

impl LockTimeout {
    /// Reads the flags. An invalid duration gets only a note, because releases have accepted it.
    pub(crate) fn from_flags(flags: &Flags, now: Timestamp) -> LockTimeout {
        let Some(text) = flags.value(FLAG) else { return LockTimeout::default() };
        if text == "0" || !flags.switch("lock", true) {
            return LockTimeout::default();
        }
        let Ok(duration) = text.parse::<SignedDuration>() else {
            to_stderr(&format!(
                "Note: -{FLAG}={} has no effect: give a duration with a unit, such as 90s or 5m.\n",
                text.escape_debug()
            ));
            return LockTimeout::default();
        };
        let end = now.saturating_add(duration).unwrap_or(Timestamp::MAX);
        LockTimeout { end: Some(end), waited_from: OnceLock::new() }
    }

    pub(crate) fn waited_from(&self) -> Option<u64> {
        self.waited_from.get().copied()
    }
}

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
    session.lock_timeout.end.is_some_and(|end| session.clock.now() < end)
}

async fn running(session: &Session, estate: &Estate) -> Result<Vec<TransactionBody>, Failure> {
    let Some(header) = estate.read_header().await.map_err(RunError::from)? else {
        return Ok(Vec::new());
    };
    let terms = session.project()?.project.terms();
    let running = estate.under_way(&header, &terms).await.map_err(RunError::from)?.running;
    if !running.is_empty() {
        session.lock_timeout.waited_from.get_or_init(|| header.serial);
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
