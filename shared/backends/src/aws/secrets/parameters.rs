//! Parameter Store of AWS Systems Manager.

use super::{refusal, region_of};
use crate::aws::request::{AwsRequestError, AwsService};
use aws_config::SdkConfig;
use http::Request;
use http::header::CONTENT_TYPE;
use project_settings::secrets::SecretErrorKind::{Permanent, Transient};
use project_settings::secrets::{Secret, SecretError};
use providers::https::Https;
use serde_json::json;

/// The parameter with this name or ARN, decrypted.
pub async fn read_parameter(
    sdk: &SdkConfig,
    https: &dyn Https,
    name: &str,
) -> Result<Secret, SecretError> {
    let failed = |problem, kind| SecretError { name: name.to_owned(), problem, kind };
    let answer = async {
        let service = AwsService::new(sdk, "ssm", region_of(name))?;
        let request = Request::post(service.url("/"))
            .header(CONTENT_TYPE, "application/x-amz-json-1.1")
            .header("x-amz-target", "AmazonSSM.GetParameter");
        let body = json!({"Name": name, "WithDecryption": true});
        service.send(https, request, body.to_string().into()).await
    };
    let answer = answer.await.map_err(|error| match error {
        AwsRequestError::Refused { status, code } => refusal(name, status, &code),
        error if error.is_retryable() => failed(error.to_string(), Transient),
        error => failed(error.to_string(), Permanent),
    })?;
    let text = answer["Parameter"]["Value"].as_str();
    text.map(Secret::new).ok_or_else(|| failed("it has no string value".to_owned(), Permanent))
}
