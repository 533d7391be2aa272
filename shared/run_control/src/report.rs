//! The step that records a run's end, or its wait for an approval, and sends the notifications.

mod changed_protection;
mod run_status;

use crate::notify::annotations::name_downstream;
use crate::notify::{Notifier, NotifyError, Report};
use crate::render::ensure_rendered;
use crate::run_output::{details, find_approval, run_text};
use crate::{findings, review, usage};
use run_model::link;
use run_model::reference::{Answer, Mode, Outcome, ReportInvocation};
use run_model::run::Run;
use run_model::status::Status;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::logging::loggable;
use run_step::step::refuse_stopped;
use run_store::events;
use run_store::states::RunStates;

/// The result of the report step.
#[derive(Debug)]
pub struct Reported {
    /// The response to the state machine.
    pub answer: Answer,
    /// The notifications that failed. They do not affect the run.
    pub failures: Vec<NotifyError>,
}

/// Records a run's status and sends its notifications. `notifiers` returns the recipients for the
/// run's state, and `api` is the address of the deployment's API.
///
/// # Errors
/// If the state cannot be read or written. [`StepError::Cancelled`] or [`StepError::Superseded`] if
/// the run would wait for an approval but was stopped.
pub async fn report<F>(
    environment: &FunctionEnvironment,
    invocation: ReportInvocation,
    api: Option<&str>,
    notifiers: impl FnOnce(Run) -> F,
) -> Result<Reported, StepError>
where
    F: Future<Output = Vec<Result<Box<dyn Notifier>, NotifyError>>>,
{
    let ReportInvocation { run, outcome, code, task_token, .. } = invocation;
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
    if outcome == Outcome::Applied {
        // Ignore a failure to render the plan. The apply has already happened, so it must be
        // reported even if its plan cannot be shown.
        if let Err(error) = ensure_rendered(environment, &run).await {
            tracing::warn!(error = loggable(&error), "cannot render the applied plan");
        }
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
    usage::at_end(environment, &states, &run, outcome).await?;
    let state = run_status::record(&states, &run, outcome, code, task_token).await?;
    if outcome == Outcome::Waiting {
        refuse_stopped(&state)?;
        ensure_rendered(environment, &run).await?;
    }
    let state = states.with_rendering(state).await?;
    events::record_failure(&states, &state).await?;
    let report = compose(environment, &states, &state, api).await?;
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
    let (approval, text) =
        futures::join!(find_approval(states, state), run_text(state, &stores, api));
    let mut details = details(state, approval.as_ref(), &stores, api).await;
    name_downstream(&mut details, state);
    let mut report =
        Report { details: Some(Box::new(details)), ..Report::from_run(state, text, api) };
    let deployment = environment.deployment().await?;
    if let Some(pages) = deployment.page_address() {
        report.link = Some(link::link(pages, &report.estate, &report.run));
    }
    // This must come last. It stores a hash of the pull request comment that this report produces,
    // so any later change to the report would make the posted comment look edited.
    review::prepare_comment(states, &deployment, state, &mut report).await?;
    Ok(report)
}
