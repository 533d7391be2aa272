//! The key that authenticates plans, whether local or in KMS.

use crate::signing::kms_key::KmsKey;
use async_trait::async_trait;
use engine_model::saved_plan::{
    HmacKey, PlanDigest, PlanSignature, PlanSigner, PlanVerifier, SigningError,
};

/// A key that makes MACs and verifies them.
#[derive(Clone, Debug)]
pub enum PlanKey {
    /// A local key, from a file or from a record of a shared store.
    File(HmacKey),
    /// A key in AWS KMS.
    Kms(KmsKey),
}

#[async_trait]
impl PlanSigner for PlanKey {
    async fn sign(&self, digest: &PlanDigest) -> Result<PlanSignature, SigningError> {
        match self {
            PlanKey::File(key) => key.sign(digest).await,
            PlanKey::Kms(key) => key.sign(digest).await,
        }
    }
}

#[async_trait]
impl PlanVerifier for PlanKey {
    async fn verify(
        &self,
        digest: &PlanDigest,
        signature: &PlanSignature,
    ) -> Result<bool, SigningError> {
        match self {
            PlanKey::File(key) => key.verify(digest, signature).await,
            PlanKey::Kms(key) => key.verify(digest, signature).await,
        }
    }
}
