//! Signed requests to AWS services. For a service that gets only a few kinds of request, an SDK
//! would add too much to every build and package.

use aws_config::SdkConfig;
use aws_credential_types::provider::ProvideCredentials;
use aws_credential_types::provider::error::CredentialsError;
use aws_sigv4::http_request::{SignableBody, SignableRequest, SigningSettings, sign};
use aws_sigv4::sign::v4::SigningParams;
use bytes::Bytes;
use http::{HeaderMap, Request, Response};
use providers::https::{Https, HttpsError, retrying};
use retries::{ADVICE, AwsFailure};
use serde_json::Value;
use std::error::Error;
use std::time::Duration;

/// The timeout for a response.
pub const TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum size of a response, in bytes.
const ANSWER: u64 = 1 << 20;

/// A request to an AWS service failed.
#[derive(Debug, thiserror::Error)]
pub enum AwsRequestError {
    /// A setting such as the region is missing.
    #[error("the AWS configuration has no {0}")]
    Missing(&'static str),
    /// The request could not be built or signed.
    #[error("cannot build the request: {0}")]
    Invalid(String),
    /// The service could not be reached.
    #[error(transparent)]
    Https(#[from] HttpsError),
    /// The service returned an error.
    #[error("the service returned {status} {code}{}", if is_retryable(*.status, .code) { ADVICE } else { "" })]
    Refused {
        status: u16,
        /// The error code of the service.
        code: String,
    },
}

impl AwsRequestError {
    /// Wraps an error from building a request.
    pub fn invalid(error: impl std::fmt::Display) -> AwsRequestError {
        AwsRequestError::Invalid(error.to_string())
    }

    /// Whether a retry may succeed.
    pub fn is_retryable(&self) -> bool {
        match self {
            AwsRequestError::Missing(_) | AwsRequestError::Invalid(_) => false,
            AwsRequestError::Https(error) => error.is_retryable(),
            AwsRequestError::Refused { status, code } => is_retryable(*status, code),
        }
    }
}

/// Whether a retry may succeed after a failure with this status and code. A failure with status 200
/// means that the response was truncated.
pub fn is_retryable(status: u16, code: &str) -> bool {
    matches!(status, 200 | 429 | 500..) || code.starts_with("Throttling")
}

/// A service in a region.
pub struct AwsService<'a> {
    sdk: &'a SdkConfig,
    name: &'static str,
    region: &'a str,
}

impl<'a> AwsService<'a> {
    /// Uses `region`, or the region of the AWS configuration if it is `None`.
    pub fn new(
        sdk: &'a SdkConfig,
        name: &'static str,
        region: Option<&'a str>,
    ) -> Result<AwsService<'a>, AwsRequestError> {
        let region = region.or_else(|| sdk.region().map(AsRef::as_ref));
        Ok(AwsService { sdk, name, region: region.ok_or(AwsRequestError::Missing("region"))? })
    }

    /// The URL for a path, at the configured endpoint override or else at the regional AWS
    /// endpoint.
    pub fn url(&self, path: &str) -> String {
        let AwsService { sdk, name, region } = self;
        match sdk.endpoint_url() {
            Some(endpoint) => format!("{}{path}", endpoint.trim_end_matches('/')),
            None if region.starts_with("cn-") => {
                format!("https://{name}.{region}.amazonaws.com.cn{path}")
            }
            None => format!("https://{name}.{region}.amazonaws.com{path}"),
        }
    }

    /// Signs a request, including its current headers.
    pub async fn sign(
        &self,
        request: &mut Request<Bytes>,
        settings: SigningSettings,
    ) -> Result<(), AwsRequestError> {
        use AwsRequestError::Missing;
        let provider = self.sdk.credentials_provider().ok_or(Missing("credentials"))?;
        let identity = provider.provide_credentials().await.map_err(|error| match error {
            CredentialsError::CredentialsNotLoaded(_) => Missing("usable credentials"),
            error => {
                let cause = error.source().map(retries::causes).unwrap_or_default();
                AwsRequestError::invalid(format!(
                    "the AWS credentials could not be loaded ({cause})"
                ))
            }
        })?;
        let identity = identity.into();
        let params = SigningParams::builder()
            .identity(&identity)
            .region(self.region)
            .name(self.name)
            .time(self.sdk.time_source().ok_or(Missing("time"))?.now())
            .settings(settings)
            .build()
            .map_err(AwsRequestError::invalid)?
            .into();
        let headers = request
            .headers()
            .iter()
            .filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?)));
        let url = request.uri().to_string();
        let body = SignableBody::Bytes(request.body());
        let signed = SignableRequest::new(request.method().as_str(), url, headers, body)
            .and_then(|signable| sign(signable, &params))
            .map_err(AwsRequestError::invalid)?;
        signed.into_parts().0.apply_to_request_http1x(request);
        Ok(())
    }

    /// Signs and sends a request, with retries, and parses the response as JSON.
    pub async fn send(
        &self,
        https: &dyn Https,
        request: http::request::Builder,
        body: Bytes,
    ) -> Result<Value, AwsRequestError> {
        let mut request = request.body(body).map_err(AwsRequestError::invalid)?;
        self.sign(&mut request, SigningSettings::default()).await?;
        let mut retries = retrying::retries_of(https, &request);
        loop {
            let (transient, error) = match https.send(request.clone(), ANSWER).await {
                Ok(response) if response.status().is_success() => return Ok(json(&response)),
                Ok(response) => {
                    let status = response.status();
                    let code = error_code(&response);
                    self.log_failure(&request, &response, &code);
                    let transient = retrying::failure_of(status, Some(&code), response.headers());
                    (transient, AwsRequestError::Refused { status: status.as_u16(), code })
                }
                Err(error) => (error.transient(), error.into()),
            };
            if !retries.again(transient, self.name).await {
                return Err(error);
            }
        }
    }

    /// Signs and sends a request that is not worth a retry.
    pub async fn send_once(
        &self,
        https: &dyn Https,
        request: http::request::Builder,
        body: Bytes,
    ) -> Result<(), AwsRequestError> {
        let mut request = request.body(body).map_err(AwsRequestError::invalid)?;
        self.sign(&mut request, SigningSettings::default()).await?;
        let response = https.send(request, ANSWER).await?;
        if response.status().is_success() {
            return Ok(());
        }
        let status = response.status().as_u16();
        Err(AwsRequestError::Refused { status, code: error_code(&response) })
    }

    fn log_failure(&self, request: &Request<Bytes>, response: &Response<Bytes>, code: &str) {
        // A JSON service names the operation in a header, and a REST service by method and path.
        let target = header(request.headers(), "x-amz-target");
        let (operation, resource) = match target.and_then(|target| target.split_once('.')) {
            Some((_, operation)) => (operation, None),
            None => (request.method().as_str(), Some(request.uri().path())),
        };
        let action = &format!("{}:{operation}", self.name);
        let request_id = header(response.headers(), "x-amzn-requestid");
        AwsFailure { action, resource, code: Some(code), request_id }.log();
    }
}

fn header<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

fn json(response: &Response<Bytes>) -> Value {
    serde_json::from_slice(response.body()).unwrap_or_default()
}

/// The format of an error's type is `NAMESPACE#CODE:URL`. The namespace and the URL are optional.
fn error_code(response: &Response<Bytes>) -> String {
    let content = json(response);
    let in_header = header(response.headers(), "x-amzn-errortype");
    let error_type = content["__type"].as_str().or(in_header).unwrap_or_default();
    let code = error_type.split(':').next().and_then(|name| name.rsplit('#').next());
    code.unwrap_or_default().to_owned()
}
