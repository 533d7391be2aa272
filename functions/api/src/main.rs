//! The API function: handles webhooks, requests, schedules and CloudTrail events, and starts
//! executions.

use aws_lambda_events::apigw::{ApiGatewayV2httpRequest, ApiGatewayV2httpResponse};
use aws_lambda_events::encodings::Body;
use aws_lambda_events::http::header::{HeaderMap, HeaderValue};
use backends::aws::secrets::SecretsManager;
use bootstrap::{Failure, Function};
use lambda_runtime::{Context, LambdaEvent};
use run_api::{Api, ApiError, ApiRequest, ApiResponse};
use run_step::environment::function::FunctionEnvironmentError;
use serde_json::Value;
use state_machine::executions::StepFunctions;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use trigger::Trigger;

mod request;
mod trigger;

/// The ARN of the state machine.
const STATE_MACHINE_VARIABLE: &str = "PLUMB_STATE_MACHINE";
/// The address of the API that has an authorizer, for the commands that pages show.
const API_VARIABLE: &str = "PLUMB_API";
/// A login makes three requests to the issuer, and API Gateway waits 30 seconds.
const ISSUER_TIMEOUT: Duration = Duration::from_secs(8);

fn main() -> ExitCode {
    bootstrap::serve(handle)
}

async fn handle(function: Arc<Function>, event: LambdaEvent<Value>) -> Result<Value, Failure> {
    let (payload, context) = event.into_parts();
    let sdk = function.aws().await;
    let machine = function.environment.variables.get(STATE_MACHINE_VARIABLE);
    let executions = StepFunctions::of(&sdk, machine.cloned().unwrap_or_default());
    let secrets = SecretsManager::of(&sdk);
    let open = || Api::open(&function.environment, &executions, &secrets);
    match Trigger::from_payload(payload) {
        Trigger::CloudTrail(events) => {
            let environment = &function.environment;
            let states =
                environment.run_states().await.map_err(|error| unavailable(&error.into()))?;
            let receipt = run_api::intake::receive(environment, &states, &executions, &events)
                .await
                .map_err(|error| unavailable(&error))?;
            tracing::info!(?receipt, "CloudTrail events handled");
            Ok(Value::Null)
        }
        Trigger::Schedule(payload) => start_scans(open().await, &payload).await,
        Trigger::Request(payload) => respond(&function, open().await, payload, &context).await,
    }
}

async fn start_scans(api: Result<Api<'_>, ApiError>, payload: &Value) -> Result<Value, Failure> {
    let time = payload["time"].as_str().unwrap_or_default();
    let begun = async {
        let api = api?;
        let reconciled = api.reconcile(time).await;
        let runs = if payload["schedules"] == "estates" {
            api.start_due_scans(time).await
        } else {
            api.start_drift_scan(time, None).await
        };
        reconciled.and(runs)
    };
    match begun.await {
        Ok(runs) if runs.is_empty() => Ok(Value::Null),
        Ok(runs) => {
            tracing::info!(runs = runs.len(), "drift scan started");
            Ok(Value::Null)
        }
        // A rate schedule first fires when the stack is created, before its settings can be
        // uploaded.
        Err(ApiError::Environment(error))
            if matches!(*error, FunctionEnvironmentError::NoDeployment { .. }) =>
        {
            tracing::warn!("drift scan skipped: {error}");
            Ok(Value::Null)
        }
        Err(error) => Err(unavailable(&error)),
    }
}

async fn respond(
    function: &Function,
    api: Result<Api<'_>, ApiError>,
    payload: Value,
    context: &Context,
) -> Result<Value, Failure> {
    let request: ApiGatewayV2httpRequest = match serde_json::from_value(payload) {
        Ok(request) => request,
        Err(error) => {
            tracing::error!("the event is not an API Gateway HTTP API request: {error}");
            return Err(Failure::Unavailable);
        }
    };
    let has_verified_token = request::has_verified_token(&request);
    let mut request = request::from_event(request);
    let answer = async {
        let mut api = api?;
        if has_verified_token {
            api.trust_bearer_token(&request);
        }
        let https = function.environment.https(ISSUER_TIMEOUT);
        if let Some(response) = api.authenticate(&mut request, &https).await? {
            return Ok(response);
        }
        if api.has_session(&request) {
            request.address = function.environment.variables.get(API_VARIABLE).cloned();
        }
        api.handle(&request).await
    };
    let response = answer.await.unwrap_or_else(|error| refused(&error, &request));
    tracing::info!(
        request_id = %context.request_id,
        method = %request.method,
        path = %request.path,
        status = response.status,
        "request handled"
    );
    encoded(response)
}

fn refused(error: &ApiError, request: &ApiRequest) -> ApiResponse {
    tracing::warn!("{error}");
    error.response(request)
}

fn unavailable(error: &ApiError) -> Failure {
    tracing::error!("{error}");
    Failure::Unavailable
}

fn encoded(response: ApiResponse) -> Result<Value, Failure> {
    let mut headers = HeaderMap::new();
    let mut cookies = Vec::new();
    for (name, value) in response.headers() {
        if name == "set-cookie" {
            cookies.push(value);
        } else if let Ok(value) = HeaderValue::from_str(&value) {
            headers.insert(name, value);
        }
    }
    let mut answer = ApiGatewayV2httpResponse::default();
    answer.status_code = i64::from(response.status);
    answer.headers = headers;
    answer.cookies = cookies;
    answer.body = Some(Body::Text(response.body));
    serde_json::to_value(answer).map_err(|error| {
        tracing::error!("cannot encode the response as JSON: {error}");
        Failure::Unavailable
    })
}
