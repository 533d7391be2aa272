//! The KMS key that a bucket gives to an object whose write names none.

use aws_sdk_s3::config::retry::RetryConfig;
use aws_sdk_s3::types::ServerSideEncryptionByDefault;

use super::answer::Failure;
use super::settings::S3Settings;

const ATTEMPTS: u32 = 4;

/// A bucket's default key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DefaultKey {
    /// The bucket names this KMS key.
    Kms(String),
    /// The bucket names none.
    None,
    /// The setting cannot be read.
    Unknown,
}

impl DefaultKey {
    pub(super) fn from_setting(setting: Option<&ServerSideEncryptionByDefault>) -> DefaultKey {
        match setting.and_then(|setting| setting.kms_master_key_id()) {
            None | Some("") => DefaultKey::None,
            Some(key) => DefaultKey::Kms(key.to_owned()),
        }
    }
}

/// Reads a bucket's default encryption.
pub(super) async fn read_setting(
    s3: &aws_sdk_s3::Client,
    settings: &S3Settings,
) -> Result<Option<ServerSideEncryptionByDefault>, Failure> {
    // The SDK's own retries are safe, because a read changes nothing.
    let retries = RetryConfig::standard().with_max_attempts(ATTEMPTS);
    let config = s3.config().to_builder().retry_config(retries);
    let response = aws_sdk_s3::Client::from_conf(config.build())
        .get_bucket_encryption()
        .bucket(&settings.bucket)
        .set_expected_bucket_owner(settings.expected_bucket_owner.clone())
        .send()
        .await;
    let configuration = match response.map_err(Failure::from) {
        Ok(response) => response.server_side_encryption_configuration,
        Err(failure) if failure.has_code("ServerSideEncryptionConfigurationNotFoundError") => None,
        Err(failure) => return Err(failure),
    };
    let rule = configuration.and_then(|configuration| configuration.rules.into_iter().next());
    Ok(rule.and_then(|rule| rule.apply_server_side_encryption_by_default))
}
