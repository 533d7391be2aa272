//! Reads the account's quota of concurrent Lambda executions.

use super::Api;
use crate::responses::LambdaConcurrency;
use backends::aws::request::{AwsRequestError, AwsService};
use bytes::Bytes;
use serde_json::Value;
use std::time::Duration;

/// API Gateway waits 30 seconds.
const LAMBDA_TIMEOUT: Duration = Duration::from_secs(10);
/// The quota of a new account, which is assumed if Lambda does not report one.
const LOWEST_QUOTA: u64 = 10;

impl Api<'_> {
    /// How many runs a client should keep at work, if they can take the API's concurrency.
    pub(super) async fn runs_at_once(&self) -> Option<u64> {
        if !self.environment.api_shares_concurrency() {
            return None;
        }
        let unreserved = match self.lambda_concurrency().await {
            LambdaConcurrency::Known { unreserved, .. } => unreserved,
            LambdaConcurrency::Unknown { .. } => LOWEST_QUOTA,
        };
        Some((unreserved / 2).max(1))
    }

    pub(super) async fn lambda_concurrency(&self) -> LambdaConcurrency {
        let unknown = |problem| LambdaConcurrency::Unknown { problem };
        match self.account_settings().await {
            Ok(settings) => {
                let number = |name: &str| settings["AccountLimit"][name].as_u64();
                match (number("ConcurrentExecutions"), number("UnreservedConcurrentExecutions")) {
                    (Some(limit), Some(unreserved)) => {
                        LambdaConcurrency::Known { limit, unreserved }
                    }
                    _ => unknown("Lambda returned no limits".to_owned()),
                }
            }
            Err(error) => unknown(error.to_string()),
        }
    }

    async fn account_settings(&self) -> Result<Value, AwsRequestError> {
        let sdk = self.environment.store_environment.aws(None).await;
        let lambda = AwsService::new(&sdk, "lambda", None)?;
        let request = http::Request::get(lambda.url("/2016-08-19/account-settings"));
        lambda.send(&self.environment.https(LAMBDA_TIMEOUT), request, Bytes::new()).await
    }
}
