//! AWS Secrets Manager.

use super::{refusal, region_of};
use crate::aws::retrying::log_failure;
use async_trait::async_trait;
use aws_config::{Region, SdkConfig};
use aws_sdk_secretsmanager::error::{DisplayErrorContext, ProvideErrorMetadata};
use aws_sdk_secretsmanager::{Client, Config};
use project_settings::secrets::SecretErrorKind::{Permanent, Transient};
use project_settings::secrets::{Secret, SecretError, Secrets};

/// Reads secrets from AWS Secrets Manager.
#[derive(Clone, Debug)]
pub struct SecretsManager(Client);

impl SecretsManager {
    /// Uses the account and region of `sdk`, unless a secret's ARN names others.
    pub fn of(sdk: &SdkConfig) -> SecretsManager {
        SecretsManager(Client::new(sdk))
    }

    /// Reads a secret without trimming whitespace, which may be part of a key or password.
    pub async fn read_exactly(&self, name: &str) -> Result<Secret, SecretError> {
        let failed = |problem, kind| SecretError { name: name.to_owned(), problem, kind };
        let mut request = self.0.get_secret_value().secret_id(name).customize();
        if let Some(region) = region_of(name) {
            request =
                request.config_override(Config::builder().region(Region::new(region.to_owned())));
        }
        let answer = request.send().await;
        let answer =
            answer.inspect_err(|error| log_failure("secretsmanager:GetSecretValue", name, error));
        // Never report the response body: a truncated one holds part of the secret.
        let answer = answer.map_err(|error| match error.raw_response() {
            Some(answer) => {
                refusal(name, answer.status().as_u16(), error.code().unwrap_or_default())
            }
            None => failed(format!("no response: {}", DisplayErrorContext(&error)), Transient),
        })?;
        let text = answer.secret_string.filter(|text| !text.trim().is_empty());
        text.map(Secret::new).ok_or_else(|| failed("it has no string value".to_owned(), Permanent))
    }
}

#[async_trait]
impl Secrets for SecretsManager {
    async fn read(&self, name: &str) -> Result<Secret, SecretError> {
        Ok(Secret::new(self.read_exactly(name).await?.expose().trim()))
    }
}
