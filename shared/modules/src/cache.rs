//! Remembers the responses of registries, and downloaded packages. A failure is remembered too.

use super::error::PackageError;
use super::folder::{self, LeftOut};
use super::packages::{Package, PackageKind, PackageSources};
use super::pinned::{self, PinnedPackages};
use super::registry::{Offered, RegistryError};
use language::Dialect;
use language::module::{RegistryModule, RemoteModule};
use language::version::Version;
use std::collections::HashMap;
use std::fs;
use std::hash::Hash;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;

type Shared<T, E> = Result<T, Arc<E>>;
/// A module, its version, and whether the response is read as OpenTofu reads it.
type LocationKey = (String, Version, bool);

/// Results by key. A caller waits for the result that another is working on.
struct Memo<K, V>(Mutex<HashMap<K, Arc<OnceCell<V>>>>);

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Memo(Mutex::default())
    }
}

impl<K: Eq + Hash, V> Memo<K, V> {
    fn cell(&self, key: K) -> Arc<OnceCell<V>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone()
    }
}

/// What installations with the same credentials can share.
#[derive(Default)]
pub struct PackageCache {
    /// Where packages are kept. Without it, each installation downloads its own.
    folder: Option<PathBuf>,
    downloads: AtomicUsize,
    pinned: Option<Box<dyn PinnedPackages>>,
    packages: Memo<Package, Shared<(PathBuf, LeftOut), PackageError>>,
    offered: Memo<String, Shared<Arc<Offered>, RegistryError>>,
    locations: Memo<LocationKey, Shared<(RemoteModule, PackageKind), RegistryError>>,
}

impl PackageCache {
    /// A cache that keeps packages in `folder`, an absolute path. Installed modules are links into
    /// it, so they must only be read.
    pub fn in_folder(folder: PathBuf) -> PackageCache {
        PackageCache { folder: Some(folder), ..PackageCache::default() }
    }

    /// A cache that shares the packages of pinned commits with other processes.
    pub fn with_pinned(store: Box<dyn PinnedPackages>) -> PackageCache {
        PackageCache { pinned: Some(store), ..PackageCache::default() }
    }

    /// Puts a copy of the package in `to`, as [`PackageSources::fetch`] does.
    pub(super) async fn fetch(
        &self,
        sources: &PackageSources<'_>,
        package: &Package,
        to: &Path,
    ) -> Result<LeftOut, PackageError> {
        match &self.pinned {
            Some(store) => pinned::fetch(&**store, sources, package, to).await,
            None => sources.fetch(package, to).await,
        }
    }

    pub(super) async fn versions(
        &self,
        sources: &PackageSources<'_>,
        module: &RegistryModule,
    ) -> Shared<Arc<Offered>, RegistryError> {
        let request = async { sources.versions(module).await.map(Arc::new).map_err(Arc::new) };
        let cell = self.offered.cell(module.package());
        cell.get_or_init(|| request).await.clone()
    }

    pub(super) async fn location(
        &self,
        sources: &PackageSources<'_>,
        module: &RegistryModule,
        version: &Version,
        dialect: Dialect,
    ) -> Shared<(RemoteModule, PackageKind), RegistryError> {
        let request = async { sources.location(module, version, dialect).await.map_err(Arc::new) };
        let key = (module.to_string(), version.clone(), dialect == Dialect::OpenTofu);
        let cell = self.locations.cell(key);
        cell.get_or_init(|| request).await.clone()
    }

    /// Makes `to` a link to the package. `None` if this cache keeps no packages.
    pub(super) async fn link(
        &self,
        sources: &PackageSources<'_>,
        package: &Package,
        to: &Path,
    ) -> Option<Shared<LeftOut, PackageError>> {
        let cache_folder = self.folder.as_ref()?;
        let failed =
            |source| Arc::new(PackageError::Files { path: to.display().to_string(), source });
        let download = async {
            let kept =
                cache_folder.join(self.downloads.fetch_add(1, Ordering::Relaxed).to_string());
            fs::create_dir_all(cache_folder).map_err(failed)?;
            let left_out = sources.fetch(package, &kept).await;
            left_out.map(|left_out| (kept, left_out)).map_err(Arc::new)
        };
        let cell = self.packages.cell(package.clone());
        Some(cell.get_or_init(|| download).await.clone().and_then(|(kept, left_out)| {
            let parent = to.parent().map_or(Ok(()), fs::create_dir_all);
            let linked = parent.and_then(|()| folder::remove(to)).and_then(|()| symlink(kept, to));
            linked.map(|()| left_out).map_err(failed)
        }))
    }
}
