//! Reads the account's quota of concurrent Lambda executions.

use super::Api;
use crate::responses::LambdaConcurrency;
use run_control::lambda::account_limits;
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
        let sdk = self.environment.store_environment.aws(None).await;
        match account_limits(&sdk, &self.environment.https(LAMBDA_TIMEOUT)).await {
            Ok(limits) => {
                let number = |name: &str| limits[name].as_u64();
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
}
