//! Keeps the provider packages of previews apart from those of runs that can be applied.

use super::function::{FunctionEnvironment, FunctionEnvironmentError};
use async_trait::async_trait;
use bytes::Bytes;
use records::{ArtifactEntry, ArtifactStore, Key, PutMode, StoreError};
use run_model::reference::Mode;
use run_store::keys;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

/// Reads the deployment's mirror first and the packages of previews second, and writes only the
/// latter. Runs that can be applied use the mirror directly, so they never see a package that a
/// pull request asked for.
struct PreviewMirror(Arc<dyn ArtifactStore>);

impl FunctionEnvironment {
    /// The store of provider packages for a run of this mode. The run reads from it, and `fetch`
    /// adds missing packages to it.
    pub async fn provider_mirror(
        &self,
        mode: Mode,
    ) -> Result<Arc<dyn ArtifactStore>, FunctionEnvironmentError> {
        let mirror: Arc<dyn ArtifactStore> = match &self.local {
            Some(local) => Arc::new(local.providers()),
            None => self.deployment_stores(&self.project()?).providers().await?,
        };
        Ok(match mode {
            Mode::Plan => Arc::new(PreviewMirror(mirror)),
            Mode::Deploy | Mode::Apply | Mode::Drift => mirror,
        })
    }
}

fn for_previews(key: &Key) -> Result<Key, StoreError> {
    Key::new(format!("{}{key}", keys::preview_packages()))
}

#[async_trait]
impl ArtifactStore for PreviewMirror {
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        self.0.put(&for_previews(key)?, content, mode).await
    }

    async fn put_file(&self, key: &Key, file: &Path, mode: PutMode) -> Result<(), StoreError> {
        self.0.put_file(&for_previews(key)?, file, mode).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        match self.0.get(key).await? {
            None => self.0.get(&for_previews(key)?).await,
            found => Ok(found),
        }
    }

    async fn get_range(&self, key: &Key, range: Range<u64>) -> Result<Option<Bytes>, StoreError> {
        match self.0.get_range(key, range.clone()).await? {
            None => self.0.get_range(&for_previews(key)?, range).await,
            found => Ok(found),
        }
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        let mut entries = self.0.list(prefix).await?;
        let previews = keys::preview_packages();
        for ArtifactEntry { key, size } in self.0.list(&format!("{previews}{prefix}")).await? {
            let key = Key::new(key.as_str().strip_prefix(&previews).unwrap_or_default())?;
            entries.push(ArtifactEntry { key, size });
        }
        // The sort is stable, so for a duplicate key the main mirror's entry is the one that is
        // kept.
        entries.sort_by(|a, b| a.key.cmp(&b.key));
        entries.dedup_by(|a, b| a.key == b.key);
        Ok(entries)
    }

    async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        self.0.delete(&for_previews(key)?).await
    }

    fn location(&self) -> String {
        self.0.location()
    }
}
