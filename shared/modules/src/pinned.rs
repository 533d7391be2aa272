//! Shares the download of a Git package that is pinned to a commit, and so never changes.

use super::address::{DownloadMethod, PackageAddress};
use super::bundle::{ArchiveLayout, Bounds, BundleFiles, folder_files};
use super::error::PackageError;
use super::folder::{self, LeftOut};
use super::packages::{Package, PackageKind, PackageSources};
use async_trait::async_trait;
use bytes::Bytes;
use futures::future::BoxFuture;
use std::path::Path;

/// The number of digits in a commit's full hash.
const HASH_LENGTH: usize = 40;

/// A store of packages for installations that have the same credentials.
#[async_trait]
pub trait PinnedPackages: Send + Sync {
    /// Returns the stored result of `download` for this address, or runs it and stores the result.
    async fn get_or_download(
        &self,
        address: &str,
        commit: &str,
        download: BoxFuture<'_, Result<Bytes, PackageError>>,
    ) -> Result<Bytes, PackageError>;
}

/// Like [`PackageSources::fetch`], but takes a pinned package from `store`.
pub(super) async fn fetch(
    store: &dyn PinnedPackages,
    sources: &PackageSources<'_>,
    package: &Package,
    to: &Path,
) -> Result<LeftOut, PackageError> {
    let Some(commit) = pinned_commit(package) else { return sources.fetch(package, to).await };
    let mut downloaded = None;
    let download = Box::pin(async {
        downloaded = Some(sources.fetch(package, to).await?);
        pack(to, sources.bounds)
    });
    let archive = store.get_or_download(&package.address, &commit, download).await?;
    if let Some(left_out) = downloaded {
        return Ok(left_out);
    }
    if archive.is_empty() {
        return sources.fetch(package, to).await;
    }
    BundleFiles::from_archive(&*archive, ArchiveLayout::Plain, sources.bounds)?.write_to(to)?;
    Ok(LeftOut::new())
}

fn pinned_commit(package: &Package) -> Option<String> {
    let mut address = PackageAddress::parse(&package.address).ok()?;
    if package.kind != PackageKind::Source || address.way != DownloadMethod::Git {
        return None;
    }
    let reference = address.url.take("ref")?;
    let is_hash =
        reference.len() == HASH_LENGTH && reference.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then_some(reference)
}

/// The archive of a package. It is empty if the package has symbolic links, because copies in their
/// place would give the modules behind them other paths.
fn pack(package: &Path, bounds: Bounds) -> Result<Bytes, PackageError> {
    if folder::has_links(package, bounds)? {
        return Ok(Bytes::new());
    }
    let mut files = BundleFiles::default();
    for (path, file) in folder_files(package, bounds)? {
        files.extend([(path.to_string_lossy().into_owned(), file)]);
    }
    Ok(files.to_archive()?)
}
