//! Starts the work that a stack's schedules start: drift scans, and the comparison of branches with
//! their estates.

use super::log::Log;
use engine_model::environment::clock::Clock;
use jiff::Timestamp;
use project_settings::secrets::Secrets;
use run_api::{Api, ApiError};
use run_step::environment::function::FunctionEnvironment;
use state_machine::executions::Executions;
use state_machine::schedule::Schedule;
use std::sync::Arc;
use std::time::Duration;

/// The longest sleep before the clock is read again. Timers stop while a laptop is suspended.
const MAX_SLEEP: Duration = Duration::from_secs(10);

/// The time between two comparisons of the branches with their estates, as in a stack. The server
/// makes the first when it starts.
const CHECK_OF_BRANCHES: Duration = Duration::from_secs(5 * 60);

/// The work that a schedule starts.
pub(crate) enum Job {
    /// Starts the runs that estates lack, for example after a lost webhook or an outage of the
    /// host.
    CheckBranches,
    /// A drift scan of these estates.
    ScanForDrift(Schedule, Vec<String>),
}

impl Job {
    fn next(&self, after: Timestamp) -> Option<Timestamp> {
        match self {
            Job::CheckBranches => after.checked_add(CHECK_OF_BRANCHES).ok(),
            Job::ScanForDrift(schedule, _) => schedule.next(after),
        }
    }
}

#[derive(Clone)]
pub(crate) struct Scheduler {
    pub(crate) environment: Arc<FunctionEnvironment>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) executions: Arc<dyn Executions>,
    pub(crate) secrets: Arc<dyn Secrets>,
    pub(crate) log: Arc<Log>,
}

impl Scheduler {
    /// Starts a job at each of its times, until the future is dropped.
    pub(crate) async fn repeat(self, job: Job) {
        let clock = &self.clock;
        while let Some(next) = job.next(clock.now()) {
            loop {
                let time_left =
                    Duration::try_from(next.duration_since(clock.now())).unwrap_or_default();
                if time_left.is_zero() {
                    break;
                }
                clock.sleep(time_left.min(MAX_SLEEP)).await;
            }
            let Err(error) = self.start(&job, next).await else { continue };
            self.log.line(&match &job {
                Job::CheckBranches => format!("Failed to start the check of branches: {error}"),
                Job::ScanForDrift(_, estates) => {
                    format!("{}: failed to start the drift scan: {error}", estates.join(", "))
                }
            });
        }
    }

    async fn start(&self, job: &Job, time: Timestamp) -> Result<(), ApiError> {
        let api = Api::open(&self.environment, &*self.executions, &*self.secrets).await?;
        let time = time.to_string();
        let reconciled = api.reconcile(&time).await;
        let Job::ScanForDrift(_, estates) = job else { return reconciled };
        let estates: Vec<&str> = estates.iter().map(String::as_str).collect();
        reconciled.and(api.start_drift_scan(&time, Some(&estates)).await.map(drop))
    }
}
