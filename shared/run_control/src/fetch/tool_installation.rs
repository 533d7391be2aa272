//! Downloads the external programs that an estate is configured to use, such as Terragrunt, into
//! the deployment's mirror.

use super::module_installation::ModuleNetwork;
use crate::size_limits::SizeLimits;
use bytes::Bytes;
use providers::https::{retrying, shown};
use records::{ArtifactStore, PutMode, StoreError};
use run_model::deployment::{Tool, ToolLocation};
use run_step::environment::path_lock;
use run_step::environment::tools::{self, MAX_ARCHIVE_BYTES, ToolError};
use run_step::error::StepError;
use run_step::step::Step;

pub(super) async fn install(step: &Step<'_>, network: &ModuleNetwork) -> Result<(), StepError> {
    let deployment = step.environment.deployment().await?;
    let limit = MAX_ARCHIVE_BYTES.min(SizeLimits::for_function(step.environment).archive());
    for (tool, location) in deployment.tools_of(&step.run.estate.0) {
        let mirror = step.environment.provider_mirror(step.run.mode).await?;
        let path = step.environment.package_root().join(tool.sha256.to_string());
        let _turn = path_lock::lock(&path).await;
        add(&*mirror, network, &tool, location, limit).await?;
    }
    Ok(())
}

async fn add(
    mirror: &dyn ArtifactStore,
    network: &ModuleNetwork,
    tool: &Tool,
    location: &ToolLocation,
    limit: u64,
) -> Result<(), ToolError> {
    if is_mirrored(mirror, tool).await? {
        return Ok(());
    }
    let key = tools::mirror_key(&tool.sha256)?;
    let archive = download_verified(network, tool, location, limit).await?;
    match mirror.put(&key, archive, PutMode::Create).await {
        // Another run has stored the archive first.
        Err(StoreError::AlreadyExists { .. }) => Ok(()),
        stored => Ok(stored?),
    }
}

pub async fn is_mirrored(mirror: &dyn ArtifactStore, tool: &Tool) -> Result<bool, ToolError> {
    let key = tools::mirror_key(&tool.sha256)?;
    Ok(mirror.list(key.as_str()).await?.iter().any(|entry| entry.key == key))
}

/// The tool's archive, if it matches its checksum and has at most `limit` bytes.
pub async fn download_verified(
    network: &ModuleNetwork,
    tool: &Tool,
    location: &ToolLocation,
    limit: u64,
) -> Result<Bytes, ToolError> {
    let archive = download(network, tool, location, limit).await?;
    tools::verify(tool, &archive)?;
    Ok(archive)
}

async fn download(
    network: &ModuleNetwork,
    tool: &Tool,
    location: &ToolLocation,
    limit: u64,
) -> Result<Bytes, ToolError> {
    let failed = |cause: String| {
        ToolError::new(tool, format!("{cause}. Check its `url` in deployment.toml"))
    };
    let url = match location {
        ToolLocation::Https(url) => url,
        ToolLocation::File(path) => {
            let read = async {
                if tokio::fs::metadata(path).await?.len() > limit {
                    Err(std::io::ErrorKind::FileTooLarge.into())
                } else {
                    tokio::fs::read(path).await
                }
            };
            let read = read.await.map_err(|error| failed(format!("{}: {error}", path.display())));
            return Ok(read?.into());
        }
    };
    let request = http::Request::get(url.as_str())
        .body(Bytes::new())
        .map_err(|error| failed(error.to_string()))?;
    let unavailable = |cause: String| ToolError::new(tool, cause).retryable_if(true);
    let response = retrying::download(&*network.https, request, limit).await.map_err(|error| {
        if error.is_retryable() {
            unavailable(format!("{}: {error}", shown(url)))
        } else {
            failed(format!("{}: {error}", shown(url)))
        }
    })?;
    let status = response.status();
    if !status.is_success() {
        let cause = format!("{} responded with {status}", shown(url));
        return Err(if retries::is_transient(status.as_u16()) {
            unavailable(cause + retries::ADVICE)
        } else {
            failed(cause)
        });
    }
    Ok(response.into_body())
}
