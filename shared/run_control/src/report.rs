//! The step that records a run's end, or its wait for an approval, and sends the notifications.

mod changed_protection;

use crate::findings;
use crate::notify::annotations::name_downstream;
use crate::notify::{Notifier, NotifyError, Report};
use crate::run_output::{details_from, find_approval, parts, run_text};
use run_model::link;
use run_model::reference::{Answer, Mode, Outcome, ReportInvocation, RunReference};
use run_model::run::lifecycle::{self, Event};
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::logging::loggable;
use run_store::events;
use run_store::states::{RunStateError, RunStates};

/// The result of the report step.
#[derive(Debug)]
pub struct Reported {
    /// The response to the state machine.
    pub answer: Answer,
    /// The notifications that failed. They do not affect the run.
    pub failures: Vec<NotifyError>,
}

/// Gives a run its final status. That is never overwritten, so a retry changes nothing.
pub async fn record_end(
    environment: &FunctionEnvironment,
    ReportInvocation { run, outcome, code, .. }: ReportInvocation,
) -> Result<Run, StepError> {
    let states = environment.run_states().await?;
    if outcome == Outcome::Planned && run.mode == Mode::Drift {
        findings::settle(environment, &states, &run).await?;
    }
    // An incomplete check has findings too, but the run must end even if they cannot be stored.
    if outcome == Outcome::Failed
        && run.mode == Mode::Drift
        && let Err(error) = findings::settle(environment, &states, &run).await
    {
        tracing::warn!(%error, run = %run.run, "cannot store the findings of an incomplete check");
    }
    if outcome == Outcome::Failed {
        // The run must end even if the explanation cannot be stored.
        if let Err(error) = changed_protection::explain(environment, &states, &run).await {
            tracing::warn!(
                error = loggable(&error),
                "cannot check whether the estate's protection has changed"
            );
        }
    }
    let ended_by = ended_by(&states, &run, outcome).await.unwrap_or_else(|error| {
        tracing::warn!(error = loggable(&error), "cannot find who has ended the run");
        None
    });
    let event = Event::Reported { outcome, code };
    let end = |state: &mut StoredRun| {
        *state = lifecycle::handle(state.clone(), &event).state;
        state.progress.ended_by.clone_from(&ended_by);
        state.progress.execution = Some(run.execution().to_owned());
    };
    let state = match states.change_run(&run.estate, &run.run, end).await {
        Err(RunStateError::Ended { .. }) => states.stored_run(&run.estate, &run.run).await?,
        ended => ended?,
    };
    let state = states.with_rendering(state).await?;
    events::record_failure(&states, &state).await?;
    Ok(state)
}

/// The name of the person who has declined, cancelled or stopped a run, if one has.
async fn ended_by(
    states: &RunStates,
    RunReference { estate, run, .. }: &RunReference,
    outcome: Outcome,
) -> Result<Option<String>, StepError> {
    if !matches!(outcome, Outcome::Declined | Outcome::Cancelled | Outcome::Failed) {
        return Ok(None);
    }
    let run = states.read_run(estate, run).await?;
    let mut person = run.cancelled_by().or(run.request.stopped_by.as_ref()).cloned();
    if outcome == Outcome::Declined {
        person = find_approval(states, &run).await.map(|approval| approval.principal);
    }
    Ok(person.map(|person| run.request.names.shown(&person).to_owned()))
}

/// Tells the recipients that a run has ended, or waits for an approval.
pub async fn notify<F>(
    environment: &FunctionEnvironment,
    state: Run,
    api: Option<&str>,
    notifiers: impl FnOnce(Run) -> F,
) -> Result<Reported, StepError>
where
    F: Future<Output = Vec<Result<Box<dyn Notifier>, NotifyError>>>,
{
    let run = state.reference();
    let report = compose(environment, &environment.run_states().await?, &state, api).await?;
    let mut failures = Vec::new();
    for notifier in notifiers(state).await {
        let sent = match notifier {
            Ok(notifier) => notifier.notify(&report).await,
            Err(error) => Err(error),
        };
        failures.extend(sent.err());
    }
    let answer = match (report.status, report.status.is_success()) {
        (Status::WaitingForApproval, _) | (_, true) => Answer::Success { run },
        (_, false) => {
            let code = report.code.unwrap_or_else(|| report.status.to_string());
            Answer::Failed { run, code }
        }
    };
    Ok(Reported { answer, failures })
}

async fn compose(
    environment: &FunctionEnvironment,
    states: &RunStates,
    state: &Run,
    api: Option<&str>,
) -> Result<Report, StepError> {
    let stores = environment.stores(&state.estate.0).await?;
    let (approval, text, parts) = futures::join!(
        find_approval(states, state),
        run_text(state, &stores, api),
        parts(&state.progress, &stores)
    );
    let mut details = details_from(parts, state, approval.as_ref(), &stores, api).await;
    name_downstream(&mut details, state);
    let mut report =
        Report { details: Some(Box::new(details)), ..Report::from_run(state, text, api) };
    let deployment = environment.deployment().await?;
    if let Some(pages) = deployment.page_address() {
        report.link = Some(link::link(pages, &report.estate, &report.run));
    }
    Ok(report)
}
