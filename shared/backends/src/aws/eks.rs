//! The token with which AWS credentials sign in to an EKS cluster.

use crate::aws::request::{AwsRequestError, AwsService};
use aws_config::SdkConfig;
use aws_sigv4::http_request::{SignatureLocation, SigningSettings};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::Request;
use std::time::Duration;

/// The token that `aws eks get-token` returns: a presigned STS request, which the cluster sends to
/// identify the caller.
pub async fn token(sdk: &SdkConfig, region: &str, name: &str) -> Result<String, AwsRequestError> {
    let sts = AwsService::new(sdk, "sts", Some(region))?;
    let request = Request::get(sts.url("/?Action=GetCallerIdentity&Version=2011-06-15"));
    let mut request = request
        .header("x-k8s-aws-id", name)
        .body(Bytes::new())
        .map_err(AwsRequestError::invalid)?;
    let mut settings = SigningSettings::default();
    settings.signature_location = SignatureLocation::QueryParams;
    // The expiry is required, but STS accepts the request for 15 minutes whatever its value.
    settings.expires_in = Some(Duration::from_secs(60));
    sts.sign(&mut request, settings).await?;
    Ok(format!("k8s-aws-v1.{}", URL_SAFE_NO_PAD.encode(request.uri().to_string())))
}
