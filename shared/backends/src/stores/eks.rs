//! Connects to an EKS cluster with AWS credentials. A Lambda function has neither a kubeconfig nor
//! the credential plugin that a kubeconfig would run.

use super::StoresError;
use crate::aws::eks::token;
use crate::aws::request::{AwsRequestError, AwsService, TIMEOUT};
use async_trait::async_trait;
use aws_config::SdkConfig;
use bytes::Bytes;
use http::Request;
use providers::https::{HttpsClient, Proxies};
use records::kubernetes::{Cluster, TokenSource};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// How long a token is used. It is valid for 15 minutes, but only as long as the credentials that
/// signed it.
const TOKEN_REUSE: Duration = Duration::from_secs(60);

/// Looks up the cluster's endpoint and creates a client. The client renews its token, because a
/// step that runs on CodeBuild can outlast one token.
pub(super) async fn connect(
    sdk: &SdkConfig,
    region: &str,
    name: &str,
    proxies: Proxies,
) -> Result<Cluster, StoresError> {
    let failed = |error: AwsRequestError| StoresError::Eks {
        cluster: name.to_owned(),
        problem: error.to_string(),
        is_retryable: error.is_retryable(),
    };
    let eks = AwsService::new(sdk, "eks", Some(region)).map_err(failed)?;
    let request = Request::get(eks.url(&format!("/clusters/{name}")));
    let https = HttpsClient::new(TIMEOUT).with_proxies(proxies);
    let answer = eks.send(&https, request, Bytes::new()).await.map_err(failed)?;
    let server = answer["cluster"]["endpoint"].as_str().unwrap_or_default();
    let authority = answer["cluster"]["certificateAuthority"]["data"].as_str();
    let token = token(sdk, region, name).await.map_err(failed)?;
    let sdk = sdk.clone();
    let region = region.to_owned();
    let cluster = name.to_owned();
    let tokens = EksTokens { sdk, region, cluster, latest: Mutex::new((token, Instant::now())) };
    Ok(Cluster::with_token_source(server, authority, Arc::new(tokens))?)
}

struct EksTokens {
    sdk: SdkConfig,
    region: String,
    cluster: String,
    /// The latest token and when it was signed.
    latest: Mutex<(String, Instant)>,
}

#[async_trait]
impl TokenSource for EksTokens {
    async fn token(&self) -> String {
        let mut latest = self.latest.lock().await;
        // If signing fails, the old token is probably still valid, and the next request tries
        // again.
        if latest.1.elapsed() > TOKEN_REUSE
            && let Ok(token) = token(&self.sdk, &self.region, &self.cluster).await
        {
            *latest = (token, Instant::now());
        }
        latest.0.clone()
    }
}
