//! The report function: orders runs across estates, renders their plans, starts drift checks for
//! CloudTrail events, and sends notifications.

use bootstrap::{Failure, Function, Handled, conclude};
use lambda_runtime::LambdaEvent;
use run_control::dispatch::{Dispatcher, Request, Response};
use run_control::jobs::{BeginInvocation, PlannedInvocation};
use run_control::network::repository_hosts;
use run_control::render::RenderInvocation;
use run_control::selection::WithWorkers;
use run_model::reference::ReportInvocation;
use run_step::error::StepError;
use state_machine::executions::StepFunctions;
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    bootstrap::serve(Request::subject, handle)
}

async fn handle(
    function: Arc<Function>,
    event: LambdaEvent<Request>,
) -> Handled<WithWorkers<Response>> {
    let request = event.payload;
    let run = match &request {
        Request::Render(RenderInvocation { run, .. })
        | Request::Begin(BeginInvocation { begin: run, .. })
        | Request::Planned(PlannedInvocation { planned: run, .. })
        | Request::Report(ReportInvocation { run, .. }) => Some(run.clone()),
        _ => None,
    };
    let result = Box::pin(dispatch(&function, request)).await;
    let (response, outcome) = conclude(result, Response::outcome);
    let response = match (response, run) {
        (Ok(response), Some(run)) => {
            Ok(WithWorkers::for_run(response, &run, &function.environment))
        }
        (Ok(response), None) => Ok(WithWorkers::unselected(response)),
        (Err(failure), Some(_)) => Err(failure),
        // The state machine expects only the steps of a run to end as cancelled or superseded.
        (Err(_), None) => Err(Failure::Unavailable),
    };
    (response, outcome)
}

async fn dispatch(function: &Function, request: Request) -> Result<Response, StepError> {
    let environment = &function.environment;
    let sdk = &function.aws().await;
    let hosts = &repository_hosts(environment, sdk).await?;
    let executions = &StepFunctions::of(sdk, request.machine().unwrap_or_default());
    let api = function.api();
    let dispatcher = Dispatcher { environment, hosts, repositories: hosts, executions, sdk, api };
    let (response, failures) = dispatcher.handle(request).await?;
    for failure in failures {
        tracing::warn!("{failure}");
    }
    Ok(response)
}
