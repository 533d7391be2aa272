//! Stores uploaded source archives as they are. Only `fetch` unpacks them, because it has no right
//! to approve.

use super::error::ApiError;
use super::{Api, LARGEST_UPLOAD};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use run_model::artifact::ArtifactReference;
use run_model::reference::EstateReference;
use run_store::artifact;
use run_store::keys;

impl Api<'_> {
    pub(super) async fn keep_upload(
        &self,
        estate: &EstateReference,
        encoded: &str,
    ) -> Result<ArtifactReference, ApiError> {
        let archive = STANDARD
            .decode(encoded)
            .map_err(|_| ApiError::Body("`bundle` is not valid base64".to_owned()))?;
        if archive.len() > LARGEST_UPLOAD {
            return Err(ApiError::UploadTooLarge { bytes: archive.len() });
        }
        self.keep_archive(estate, archive.into()).await
    }

    pub(super) async fn keep_archive(
        &self,
        estate: &EstateReference,
        archive: Bytes,
    ) -> Result<ArtifactReference, ApiError> {
        let stores = self.environment.stores(&estate.0).await?;
        Ok(artifact::put_by_digest(&*stores.artifacts, &keys::uploads(), archive).await?)
    }
}
