//! The report function: orders runs across estates, renders their plans, starts drift checks for
//! CloudTrail events, and sends notifications.

use bootstrap::{Failure, Function, observed_response};
use lambda_runtime::LambdaEvent;
use run_control::dispatch::{Dispatcher, Request, Response, WithMachine};
use run_control::network::repository_hosts;
use run_control::render::EarlyRenderInvocation;
use run_control::render::RenderInvocation;
use run_control::selection::WithWorkers;
use run_model::reference::ReportInvocation;
use run_step::error::StepError;
use state_machine::executions::StepFunctions;
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    bootstrap::serve(handle)
}

async fn handle(
    function: Arc<Function>,
    event: LambdaEvent<Request>,
) -> Result<WithWorkers<Response>, Failure> {
    let (request, context) = event.into_parts();
    let run = match &request {
        Request::Render(RenderInvocation { run, .. })
        | Request::RenderEarly(EarlyRenderInvocation { run, .. })
        | Request::Report(WithMachine { invocation: ReportInvocation { run, .. }, .. }) => {
            let run = run.clone();
            let step = dispatch(&function, request);
            let response = observed_response(&context, &run, step, Response::answer).await?;
            return Ok(WithWorkers::for_run(response, &run, &function.environment));
        }
        Request::Order(invocation) => Some(invocation.run.run.to_string()),
        Request::Refusal(invocation) => Some(invocation.run.run.to_string()),
        Request::Announce(invocation) => Some(invocation.announce.run.to_string()),
        _ => None,
    };
    let response = dispatch(&function, request).await.map_err(|error| {
        tracing::warn!(run, code = error.code(), "the request will be retried: {error}");
        Failure::Unavailable
    })?;
    if let Response::Sweep(answer) = &response {
        tracing::info!(request_id = %context.request_id, ?answer, "step finished");
    }
    Ok(WithWorkers::unselected(response))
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
