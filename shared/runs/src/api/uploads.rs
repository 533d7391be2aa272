//! Stores uploaded source archives as they are. Only `fetch` unpacks them, because it has no right
//! to approve.

use super::{Api, ApiError};
use crate::run::artifact::{self, ArtifactReference};
use crate::run::reference::EstateReference;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// The size limit of an uploaded source archive, in bytes. In base64 it must fit into Lambda's 6 MB
/// event.
pub const LARGEST_UPLOAD: usize = 4 << 20;
/// The folder of uploads in the artifact store. No estate can have this name.
const FOLDER: &str = "~uploads";

impl Api<'_> {
    pub(super) async fn keep_upload(
        &self,
        estate: &EstateReference,
        encoded: &str,
    ) -> Result<ArtifactReference, ApiError> {
        let archive = STANDARD.decode(encoded);
        let archive =
            archive.map_err(|_| ApiError::Body("`bundle` is not valid base64".to_owned()))?;
        if archive.len() > LARGEST_UPLOAD {
            return Err(ApiError::UploadTooLarge { bytes: archive.len() });
        }
        let stores = self.environment.stores(&estate.0).await?;
        Ok(artifact::put_by_digest(&*stores.artifacts, FOLDER, archive.into()).await?)
    }
}
