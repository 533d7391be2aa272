//! Lets the runs of drift scans share one download of each module that is pinned to a commit.
//!
//! No other run reads or writes these entries, so nothing that is applied comes from them.

use super::cache::Downloads;
use async_trait::async_trait;
use bytes::Bytes;
use futures::future::BoxFuture;
use modules::{PackageCache, PackageError, PinnedPackages};
use run_model::artifact::digest;
use run_model::deployment::DeployedEstate;
use run_model::kind::RunKind;
use run_step::step::Step;
use serde_json::json;

struct ScannedModules {
    downloads: Downloads,
    /// The estate's Git logins, with the names of their secrets. They are part of each key, so that
    /// an estate gets only packages that it could download itself.
    logins: Vec<[String; 3]>,
}

/// The cache for a run's modules.
pub(super) fn cache(step: &Step<'_>, settings: &DeployedEstate) -> PackageCache {
    if step.state.kind() != RunKind::ScheduledCheck {
        return PackageCache::default();
    }
    let mut logins = Vec::new();
    for (host, login) in &settings.modules.git {
        logins.push([host.clone(), login.username.clone(), login.token.clone()]);
    }
    let downloads = Downloads::for_step(step);
    PackageCache::with_pinned(Box::new(ScannedModules { downloads, logins }))
}

#[async_trait]
impl PinnedPackages for ScannedModules {
    async fn get_or_download(
        &self,
        address: &str,
        commit: &str,
        download: BoxFuture<'_, Result<Bytes, PackageError>>,
    ) -> Result<Bytes, PackageError> {
        // An address may contain a password, and an error may show this name.
        let source = digest(json!([address, self.logins]).to_string().as_bytes());
        let name = format!("scanned module {source}");
        match self.downloads.get_or_download(&name, &[commit], download).await {
            Ok(result) => result,
            Err(error) if error.is_retryable() => {
                Err(PackageError::ObjectsUnanswered(error.to_string()))
            }
            Err(error) => Err(PackageError::Objects(error.to_string())),
        }
    }
}
