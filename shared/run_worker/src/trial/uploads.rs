//! Tries the kinds of upload that runs depend on, through the stores that they use.

use bytes::Bytes;
use records::{PutMode, StoreError};
use run_model::trial::{ESTATE, Uploads};
use run_step::step::Step;
use run_store::keys;
use std::error::Error;

/// More than one of the chunks in which the SDK streams a file with a trailing checksum.
const STREAMED_BYTES: usize = (1 << 20) + 1;
/// With one of these, the stores send no checksums.
const ENDPOINT_VARIABLES: [&str; 3] =
    ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "PLUMB__STORE__S3__ENDPOINT"];

type UploadResult = Result<(), Box<dyn Error + Send + Sync>>;

pub(super) async fn try_all(step: &Step<'_>) -> Uploads {
    let variables = &step.environment.variables;
    Uploads {
        conditional: conditional(step).await.map_err(|error| error.to_string()),
        streamed: streamed(step).await.map_err(|error| error.to_string()),
        sends_checksums: !ENDPOINT_VARIABLES.iter().any(|name| variables.contains_key(*name)),
    }
}

async fn conditional(step: &Step<'_>) -> UploadResult {
    let store = &step.stores.records;
    // A retry of the step must not find the record of an interrupted attempt.
    let attempt = engine_model::environment::identifiers::WriteId::new(&*step.environment.random);
    let key = keys::trial_record(ESTATE, &attempt)?;
    let first = store.put_if_absent(&key, "first".into()).await?;
    refused(store.put_if_absent(&key, "again".into()).await, "If-None-Match on an upload")?;
    let second = store.put_if_version(&key, "second".into(), &first).await?;
    refused(store.put_if_version(&key, "stale".into(), &first).await, "If-Match on an upload")?;
    Ok(store.delete(&key, &second).await?)
}

fn refused<T>(result: Result<T, StoreError>, condition: &str) -> UploadResult {
    match result {
        Err(StoreError::Conflict { .. }) => Ok(()),
        Err(error) => Err(error.into()),
        Ok(_) => Err(format!("the bucket ignored {condition}").into()),
    }
}

async fn streamed(step: &Step<'_>) -> UploadResult {
    let content: Bytes = (0..=250).cycle().take(STREAMED_BYTES).collect();
    let store = &step.stores.artifacts;
    let key = run_store::trial::upload_key(&step.run.run)?;
    let file = step.environment.scratch.join("trial-upload");
    tokio::fs::create_dir_all(&step.environment.scratch).await?;
    tokio::fs::write(&file, &content).await?;
    let stored = store.put_file(&key, &file, PutMode::Create).await;
    tokio::fs::remove_file(&file).await?;
    stored?;
    if store.get(&key).await? == Some(content) {
        Ok(())
    } else {
        Err("the bucket returned other content than was uploaded".into())
    }
}
