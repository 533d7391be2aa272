//! Starts scheduled drift scans.

use super::log::Log;
use engine_model::environment::clock::Clock;
use project_settings::secrets::Secrets;
use run_api::Api;
use run_step::environment::function::FunctionEnvironment;
use state_machine::executions::Executions;
use state_machine::schedule::Schedule;
use std::sync::Arc;
use std::time::Duration;

/// The longest sleep before the clock is read again. Timers stop while a laptop is suspended.
const LONGEST_SLEEP: Duration = Duration::from_secs(10);

/// Starts a drift scan of `estates` at each time of the schedule, until the future is dropped.
pub(crate) async fn scan_on_schedule(
    estates: Vec<String>,
    schedule: Schedule,
    environment: Arc<FunctionEnvironment>,
    executions: Arc<dyn Executions>,
    secrets: Arc<dyn Secrets>,
    clock: Arc<dyn Clock>,
    log: Arc<Log>,
) {
    while let Some(next) = schedule.next(clock.now()) {
        loop {
            let left = Duration::try_from(next.duration_since(clock.now())).unwrap_or_default();
            if left.is_zero() {
                break;
            }
            clock.sleep(left.min(LONGEST_SLEEP)).await;
        }
        let look = async {
            let api = Api::open(&environment, &*executions, &*secrets).await?;
            let estates: Vec<&str> = estates.iter().map(String::as_str).collect();
            let reconciled = api.reconcile(&next.to_string()).await;
            reconciled.and(api.start_drift_scan(&next.to_string(), Some(&estates)).await)
        };
        if let Err(error) = look.await {
            log.line(&format!("{}: failed to start the drift scan: {error}", estates.join(", ")));
        }
    }
}
