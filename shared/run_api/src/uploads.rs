//! Receives source archives, and stores them as they are. Only `fetch` unpacks them, because it has
//! no right to approve.
//!
//! A large archive does not fit into a Lambda event, so a stack lets the client write it to the
//! bucket. `plumb serve` takes it in the request that starts the run.

use super::error::ApiError;
use super::names::named;
use super::routes::Route;
use super::{Api, ApiRequest, ApiResponse};
use crate::responses::{BucketRequest, UploadTarget};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hex::FromHex;
use modules::bundle::Bounds;
use records::{Key, PutMode};
use run_control::size_limits::SizeLimits;
use run_model::artifact::{ArtifactReference, digest};
use run_model::deployment::Action;
use run_model::reference::EstateReference;
use run_store::artifact::ArtifactError;
use run_store::keys;
use run_store::stores::PresignedPut;
use serde::Deserialize;
use std::time::Duration;

/// The size limit of a request's body without its source archive, in bytes. GitHub's webhooks are
/// never larger.
const MAX_BODY_BYTES: u64 = 25 << 20;
/// The slowest upload speed to allow for, in bytes per second.
const MIN_UPLOAD_SPEED: u64 = 128 << 10;

/// The source archive of a request for a run.
#[derive(Clone, Copy)]
pub(super) enum Archive<'a> {
    /// Its content, in base64.
    Inline(&'a str),
    /// The SHA-256 digest of an archive that the caller has written to the bucket.
    Uploaded(&'a str),
}

/// The body of `POST /uploads`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StartUpload {
    estate: String,
    sha256: String,
    size: u64,
}

/// The size limit of an uploaded source archive, in bytes. `fetch` applies the same limit to its
/// unpacked files.
fn max_upload_bytes() -> u64 {
    Bounds::default().bytes
}

/// Returns the size of a source archive, if it is within the limit.
///
/// # Errors
/// If it is too large.
pub fn check_upload_size(bytes: u64) -> Result<u32, ApiError> {
    check_size(bytes, max_upload_bytes())
}

fn check_size(bytes: u64, limit: u64) -> Result<u32, ApiError> {
    match u32::try_from(bytes) {
        Ok(size) if bytes <= limit => Ok(size),
        _ => Err(ApiError::UploadTooLarge { bytes, limit }),
    }
}

/// The time to allow for sending this many bytes.
pub fn upload_time(bytes: u64) -> Duration {
    Duration::from_secs(bytes / MIN_UPLOAD_SPEED)
}

/// The most bytes that a server should read of a request's body.
pub fn max_body_bytes(api: &Api<'_>, request: &ApiRequest) -> u64 {
    let may_upload = |name: &String| {
        named(name).is_ok_and(|estate| api.permitted(request, Action::Upload, &estate).is_ok())
    };
    let starts_run = matches!(Route::parse(&request.method, &request.path), Ok(Route::StartRun));
    if starts_run && api.deployment.estates.keys().any(may_upload) {
        MAX_BODY_BYTES + max_upload_bytes().div_ceil(3) * 4
    } else {
        MAX_BODY_BYTES
    }
}

/// Tells a client where to send an archive. Nothing is stored yet.
pub(super) async fn start(api: &Api<'_>, request: &ApiRequest) -> Result<ApiResponse, ApiError> {
    let body: StartUpload = request.parsed()?;
    let folder = Folder::of_caller(api, request, &named(&body.estate)?)?;
    // In a stack, `api` has little memory exactly if `fetch` has.
    let limit = SizeLimits::for_function(&api.environment).checkout().bytes;
    let size = check_size(body.size, limit)?;
    let sha256 = parse_digest("sha256", &body.sha256)?;
    let key = folder.key(&hex::encode(sha256))?;
    let signed = api.environment.presign_artifact(&key, size, &sha256).await?;
    let put = signed.map(|PresignedPut { url, headers }| BucketRequest { url, headers });
    Ok(ApiResponse::json(200, &UploadTarget { put }))
}

/// Stores a run's archive, or finds it among the caller's uploads.
pub(super) async fn receive(
    api: &Api<'_>,
    request: &ApiRequest,
    estate: &EstateReference,
    archive: Archive<'_>,
) -> Result<ArtifactReference, ApiError> {
    let folder = Folder::of_caller(api, request, estate)?;
    let artifacts = api.environment.stores(&estate.0).await?.artifacts;
    match archive {
        Archive::Inline(encoded) => {
            let content = STANDARD
                .decode(encoded)
                .map_err(|_| ApiError::Body("`bundle` is not valid base64".to_owned()))?;
            check_upload_size(content.len() as u64)?;
            let digest = digest(&content);
            let key = folder.key(&digest)?;
            // Overwrite, because an existing copy may be about to expire.
            let stored = artifacts.put(&key, content.into(), PutMode::Overwrite).await;
            stored.map_err(ArtifactError::from)?;
            Ok(ArtifactReference { key: key.into(), digest })
        }
        Archive::Uploaded(sha256) => {
            let digest = hex::encode(parse_digest("upload", sha256)?);
            let key = folder.key(&digest)?;
            let listed = artifacts.list(key.as_str()).await.map_err(ArtifactError::from)?;
            if listed.is_empty() {
                return Err(ApiError::NoUpload { digest });
            }
            Ok(ArtifactReference { key: key.into(), digest })
        }
    }
}

/// The folder of one principal's uploads to one estate. A run's page shows the digest of its
/// archive, so a shared folder would let others plan that archive, and print its files.
struct Folder(String);

impl Folder {
    fn of_caller(
        api: &Api<'_>,
        request: &ApiRequest,
        estate: &EstateReference,
    ) -> Result<Folder, ApiError> {
        let principal = api.permitted(request, Action::Upload, estate)?;
        let owner = serde_json::json!([estate.0.as_str(), principal.as_str()]);
        Ok(Folder(digest(owner.to_string().as_bytes())))
    }

    fn key(&self, digest: &str) -> Result<Key, ArtifactError> {
        Ok(keys::upload(&self.0, &digest)?)
    }
}

fn parse_digest(field: &str, text: &str) -> Result<[u8; 32], ApiError> {
    FromHex::from_hex(text).map_err(|_| {
        ApiError::Body(format!("`{field}` must be a SHA-256 digest of 64 hexadecimal digits"))
    })
}
