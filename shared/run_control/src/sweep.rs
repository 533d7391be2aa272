//! The step that reports the end of a drift scan.

use crate::drift_overview::DriftReader;
use crate::notify::{EstateLook, Notifier, NotifyError, SweepReport};
use crate::run_output::parts;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::codes::{CANCELLED, SUPERSEDED};
use run_model::reference::RunReference;
use run_model::run::StoredRun;
use run_model::run::lifecycle::Event;
use run_model::sweep::{SweepAnswer, SweepEnd, SweepInvocation, look};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_store::states::{RunStateError, RunStates};
use run_store::summary::ReadBudget;
use std::collections::BTreeSet;
use views::drift_report::{DriftLook, DriftOutcome};

/// How many runs are read at once.
const AT_ONCE: usize = 16;
/// The error code that a scan reports for a drift check whose run record does not exist.
const ABSENT: &str = "absent";

/// The result of reporting a drift scan.
#[derive(Debug)]
pub struct SweepReported {
    /// The response to the state machine.
    pub answer: SweepAnswer,
    /// The notifications that failed. They do not affect the scan.
    pub failures: Vec<NotifyError>,
}

/// Sends one report of a scan to `notifiers`, if a finding is new or resolved or a check failed.
/// Unfinished runs are marked as failed, because their executions have ended. `api` is the address
/// of the deployment's API.
///
/// # Errors
/// If the list of runs or a run state cannot be read or written.
pub async fn report_sweep(
    environment: &FunctionEnvironment,
    invocation: SweepInvocation,
    api: Option<&str>,
    notifiers: Vec<Result<Box<dyn Notifier>, NotifyError>>,
) -> Result<SweepReported, StepError> {
    let states = environment.run_states().await?;
    let id = invocation.drift.id;
    let runs = states.sweep(&id).await?;
    let estates: BTreeSet<_> = runs.iter().map(|run| run.estate.clone()).collect();
    let transitions: Vec<_> =
        runs.iter().map(|run| states.drift_transitions(&run.estate, &run.run)).collect();
    let mut new_findings = 0;
    let mut resolved_findings = 0;
    let mut transitions = iter(transitions).buffer_unordered(AT_ONCE);
    while let Some(estate_transitions) = transitions.try_next().await? {
        new_findings += estate_transitions.new.len();
        resolved_findings += estate_transitions.resolved.len();
    }
    drop(transitions);
    let looks = runs.into_iter().map(|run| seen(environment, &states, run, api));
    let looks: Vec<EstateLook> = iter(looks).buffered(AT_ONCE).try_collect().await?;
    // Read the drift overview once to fill its caches, so that the page loads quickly for people
    // who follow the notification. A failure is harmless, because page requests fill the caches
    // too.
    let budget = ReadBudget::for_scan(&*environment.clock);
    let reader = DriftReader { environment, states: &states, budget };
    if let Err(error) = reader.read(&Vec::from_iter(estates)).await {
        tracing::warn!(%error, "cannot fill the caches of the drift report");
    }
    // A failed scan raises an alarm. A check that gave way to an apply or a person is no failure.
    let has_failed = looks
        .iter()
        .filter_map(|estate| estate.look.code.as_deref())
        .any(|code| code != SUPERSEDED && code != CANCELLED);
    let report = SweepReport {
        new_findings,
        resolved_findings,
        ..SweepReport::new(id.as_str(), looks, api)
    };
    let has_news = new_findings + resolved_findings + report.not_checked > 0;
    let mut failures = Vec::new();
    if has_news {
        for notifier in notifiers {
            let sent = match notifier {
                Ok(notifier) => notifier.notify_of_sweep(&report).await,
                Err(error) => Err(error),
            };
            failures.extend(sent.err());
        }
    }
    let SweepReport { estates, drifted, not_checked, .. } = report;
    let answer = if has_failed { SweepEnd::Failed } else { SweepEnd::Success };
    Ok(SweepReported { answer: SweepAnswer { answer, estates, drifted, not_checked }, failures })
}

/// The result of one estate's drift check.
async fn seen(
    environment: &FunctionEnvironment,
    states: &RunStates,
    run: RunReference,
    api: Option<&str>,
) -> Result<EstateLook, StepError> {
    let estate = run.estate.0.as_str().to_owned();
    let state = match ended(states, &run).await {
        Ok(state) => state,
        Err(RunStateError::Absent { .. }) => {
            let run = run.run.to_string();
            let outcome = DriftOutcome::NotChecked;
            let code = Some(ABSENT.to_owned());
            let look = DriftLook {
                run,
                at: states.clock().seconds(),
                outcome,
                objects: 0,
                code,
                link: None,
            };
            return Ok(EstateLook { estate, look });
        }
        Err(error) => return Err(error.into()),
    };
    let mut drifted = Vec::new();
    if state.status().is_success() && state.progress.has_changes {
        let stores = environment.stores(&run.estate.0).await?;
        let plan = parts(&state.progress, &stores)
            .await
            .into_iter()
            .filter_map(|part| part.plan)
            .next_back();
        drifted = plan.map(|plan| plan.drift).unwrap_or_default();
    }
    Ok(EstateLook { estate, look: look(&state, drifted, api).0 })
}

/// Reads a run's state, first failing the run if it has not ended.
async fn ended(states: &RunStates, run: &RunReference) -> Result<StoredRun, RunStateError> {
    let state = states.stored_run(&run.estate, &run.run).await?;
    if state.status().is_final() {
        // Update the estate's summary of runs, in case the Lambda invocation that ended this run
        // crashed before doing so.
        states.summarize(&state).await;
        return Ok(state);
    }
    match states.handle(&run.estate, &run.run, &Event::Abandoned).await {
        // The run ended in the meantime.
        Err(RunStateError::Ended { .. }) => states.stored_run(&run.estate, &run.run).await,
        handled => Ok(handled?.state),
    }
}
