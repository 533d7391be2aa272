//! A plan key in AWS KMS. The role that plans can generate MACs, the roles that validate and apply
//! can only verify them, and no role can read the key.

use crate::aws::retrying::log_failure;
use async_trait::async_trait;
use aws_sdk_kms::Client;
use aws_sdk_kms::error::{DisplayErrorContext, ProvideErrorMetadata, SdkError};
use aws_sdk_kms::operation::verify_mac::VerifyMacError;
use aws_sdk_kms::primitives::Blob;
use aws_sdk_kms::types::MacAlgorithmSpec;
use engine_model::saved_plan::{PlanDigest, PlanSignature, PlanSigner, PlanVerifier, SigningError};
use std::error::Error as StdError;

/// Keeps these MACs apart from any other use of the same key.
const CONTEXT: &[u8] = b"plumbline saved plan\0";
const ALGORITHM: &str = "HMAC_SHA_256";
/// The errors that KMS documents as retryable.
const TRANSIENT_CODES: [&str; 4] = [
    "KMSInternalException",
    "KeyUnavailableException",
    "DependencyTimeoutException",
    "ThrottlingException",
];

/// An HMAC key of AWS KMS (key spec `HMAC_256`).
#[derive(Clone, Debug)]
pub struct KmsKey {
    client: Client,
    key: String,
}

impl KmsKey {
    /// The key, in the account and region of `sdk`.
    pub fn of(sdk: &aws_config::SdkConfig, key: impl Into<String>) -> KmsKey {
        KmsKey::new(Client::new(sdk), key)
    }

    /// The key with this ARN, id or alias (`alias/...`). Sends nothing.
    pub fn new(client: Client, key: impl Into<String>) -> KmsKey {
        KmsKey { client, key: key.into() }
    }

    fn refused<E>(&self, action: &str, error: SdkError<E>) -> SigningError
    where
        E: ProvideErrorMetadata + StdError + Send + Sync + 'static,
    {
        let key = &self.key;
        log_failure(&format!("kms:{action}"), key, &error);
        let message = match error.code() {
            Some("AccessDeniedException") => format!(
                "kms:{action} on {key} was denied; grant that permission to the caller's role, in its IAM policy or in the key policy"
            ),
            Some("NotFoundException") => format!(
                "the key {key} does not exist in this account and region; set plans.hmac_key to the key's ARN, or create a key with `aws kms create-key --key-usage GENERATE_VERIFY_MAC --key-spec HMAC_256`"
            ),
            Some("DisabledException") => {
                format!("the key {key} is disabled; run `aws kms enable-key --key-id {key}`")
            }
            Some("KMSInvalidStateException") => format!(
                "the key {key} cannot be used in its current state; if it is pending deletion, run `aws kms cancel-key-deletion --key-id {key}` and then `aws kms enable-key --key-id {key}`"
            ),
            Some("InvalidKeyUsageException") => format!(
                "the key {key} is not a 256-bit HMAC key, which kms:{action} requires; create one with `aws kms create-key --key-usage GENERATE_VERIFY_MAC --key-spec HMAC_256`"
            ),
            _ => format!("kms:{action} with {key} failed: {}", DisplayErrorContext(&error)),
        };
        let source: Box<dyn StdError + Send + Sync> = if may_succeed_later(&error) {
            Box::new(Transient(Box::new(error)))
        } else {
            Box::new(error)
        };
        SigningError { message, source: Some(source) }
    }
}

/// Marks the source of a [`SigningError`] that a retry may fix.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct Transient(Box<dyn StdError + Send + Sync>);

/// Whether KMS failed, throttled the request or did not respond, so that the same request may
/// succeed later.
pub fn is_transient(error: &SigningError) -> bool {
    error.source.as_ref().is_some_and(|source| source.is::<Transient>())
}

fn may_succeed_later<E: ProvideErrorMetadata>(error: &SdkError<E>) -> bool {
    let is_server_error = |status: u16| status == 429 || status >= 500;
    match error {
        SdkError::TimeoutError(_) | SdkError::ResponseError(_) => true,
        SdkError::DispatchFailure(failure) => !failure.is_user(),
        SdkError::ServiceError(response) => {
            is_server_error(response.raw().status().as_u16())
                || error.code().is_some_and(|code| TRANSIENT_CODES.contains(&code))
        }
        _ => false,
    }
}

fn message(digest: &PlanDigest) -> Blob {
    Blob::new([CONTEXT, &digest.0].concat())
}

#[async_trait]
impl PlanSigner for KmsKey {
    async fn sign(&self, digest: &PlanDigest) -> Result<PlanSignature, SigningError> {
        let answer = self
            .client
            .generate_mac()
            .key_id(&self.key)
            .mac_algorithm(MacAlgorithmSpec::HmacSha256)
            .message(message(digest))
            .send()
            .await
            .map_err(|error| self.refused("GenerateMac", error))?;
        let mac = answer.mac.ok_or_else(|| SigningError {
            message: format!("kms:GenerateMac with {} returned no MAC", self.key),
            source: None,
        })?;
        Ok(PlanSignature {
            algorithm: ALGORITHM.into(),
            key: answer.key_id.unwrap_or_else(|| self.key.clone()),
            mac: hex::encode(mac),
        })
    }
}

#[async_trait]
impl PlanVerifier for KmsKey {
    /// Verifies with the configured key, ignoring the key that the plan names.
    async fn verify(
        &self,
        digest: &PlanDigest,
        signature: &PlanSignature,
    ) -> Result<bool, SigningError> {
        let Ok(mac) = hex::decode(&signature.mac) else { return Ok(false) };
        // KMS rejects an empty MAC with a different error than a wrong one.
        if signature.algorithm != ALGORITHM || mac.is_empty() {
            return Ok(false);
        }
        let answer = self
            .client
            .verify_mac()
            .key_id(&self.key)
            .mac_algorithm(MacAlgorithmSpec::HmacSha256)
            .message(message(digest))
            .mac(Blob::new(mac))
            .send()
            .await;
        match answer {
            Ok(answer) => Ok(answer.mac_valid),
            Err(error) => match error.as_service_error() {
                Some(VerifyMacError::KmsInvalidMacException(_)) => Ok(false),
                _ => Err(self.refused("VerifyMac", error)),
            },
        }
    }
}
