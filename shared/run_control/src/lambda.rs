//! The requests that trusted functions send to Lambda.

use aws_config::SdkConfig;
use backends::aws::request::{AwsRequestError, AwsService};
use bytes::Bytes;
use providers::https::Https;
use serde_json::Value;

/// Whether the caller of a function waits for its response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum InvocationType {
    RequestResponse,
    Event,
}

/// The account's quotas, as `GetAccountSettings` returns them.
pub async fn account_limits(sdk: &SdkConfig, https: &dyn Https) -> Result<Value, AwsRequestError> {
    let lambda = AwsService::new(sdk, "lambda", None)?;
    let request = http::Request::get(lambda.url("/2016-08-19/account-settings"));
    let settings = lambda.send(https, request, Bytes::new()).await?;
    Ok(settings["AccountLimit"].clone())
}

/// Makes one attempt to invoke a function, and ignores what the function responds.
pub(crate) async fn invoke(
    sdk: &SdkConfig,
    https: &dyn Https,
    function: &str,
    invocation_type: InvocationType,
    payload: Bytes,
) -> Result<(), AwsRequestError> {
    let lambda = AwsService::new(sdk, "lambda", None)?;
    let url = lambda.url(&format!("/2015-03-31/functions/{function}/invocations"));
    let header = match invocation_type {
        InvocationType::RequestResponse => "RequestResponse",
        InvocationType::Event => "Event",
    };
    let request = http::Request::post(url).header("x-amz-invocation-type", header);
    lambda.send_once(https, request, payload).await
}
