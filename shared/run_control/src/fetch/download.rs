//! Downloads the files of a commit: the host's archive, and the files that the archive omits.

use super::{cache, definition_files};
use crate::size_limits::SizeLimits;
use bytes::Bytes;
use futures::future::join_all;
use modules::bundle::{
    ArchiveLayout, BundleError, BundleFiles, CommitFiles, OUTLINE_BOUNDS, TreeEntry,
};
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::used_paths::Links;
use run_step::error::StepError;
use run_step::step::Step;
use std::collections::BTreeMap;
use vcs::repository::Repository;

/// The most files that are downloaded one by one because the git host's archive omits them
/// (`export-ignore`). Each takes one request.
const MAX_RESTORED_FILES: usize = 200;
/// The size limit, in bytes, of a file that is downloaded separately because the git host's archive
/// omits it.
const MAX_RESTORED_FILE_BYTES: u64 = 4 << 20;
/// After this many bytes, no more of the files that the git host's archive omits are downloaded.
const RESTORED_BYTES: usize = 32 << 20;
const AT_ONCE: usize = 8;

/// The files and links of a commit of the repository `name`, with placeholders for files that are
/// not available. If the commit exceeds the limits of a source archive, most files are returned as
/// stubs without content.
pub(super) async fn commit_files(
    step: &Step<'_>,
    repository: &dyn Repository,
    name: &str,
    sha: &str,
) -> Result<(BundleFiles, Links), StepError> {
    let download = Box::pin(complete_archive(step, repository, name, sha));
    // The suffix names the format of the cached entry, and must change with it. The limit decides
    // whether the entry has stubs.
    let limit = SizeLimits::for_function(step.environment).checkout().bytes;
    let entry = format!("{name} checkout with links within {limit}");
    let cached = cache::get_or_download(step, &entry, &[sha], download).await?;
    let mut parts = cached.splitn(2, |byte| *byte == b'\n');
    let (links, texts): (Links, BTreeMap<String, String>) =
        serde_json::from_slice(parts.next().unwrap_or_default())
            .map_err(|error| BundleError::Damaged(error.into()))?;
    let archive = parts.next().unwrap_or_default();
    let mut files = BundleFiles::from_archive(archive, ArchiveLayout::Plain, OUTLINE_BOUNDS)?;
    files.add_link_texts(texts);
    Ok((files, links))
}

/// The host's own archive of a commit. It is needed if the commit was too large to cache whole, so
/// that the cache has only stubs of its files.
pub(super) async fn host_archive(
    step: &Step<'_>,
    repository: &dyn Repository,
    name: &str,
    sha: &str,
) -> Result<Bytes, StepError> {
    let download = download_archive(repository, sha, SizeLimits::for_function(step.environment));
    cached_host_archive(step, name, sha, download).await
}

async fn download_archive(
    repository: &dyn Repository,
    sha: &str,
    limits: SizeLimits,
) -> Result<Bytes, StepError> {
    match repository.archive(sha, limits.archive()).await {
        Ok(archive) => Ok(archive),
        Err(mut error) => {
            if limits.are_reduced() && error.kind == HostErrorKind::Permanent {
                error.problem += &format!(
                    ". If the commit's archive exceeds {} MiB, raise the stack's FunctionMemory",
                    limits.archive() >> 20
                );
            }
            Err(RepositoryError::from(error).into())
        }
    }
}

async fn cached_host_archive(
    step: &Step<'_>,
    name: &str,
    sha: &str,
    download: impl Future<Output = Result<Bytes, StepError>>,
) -> Result<Bytes, StepError> {
    cache::get_or_download(step, &format!("{name} archive"), &[sha], download).await
}

async fn complete_archive(
    step: &Step<'_>,
    repository: &dyn Repository,
    name: &str,
    sha: &str,
) -> Result<Bytes, StepError> {
    // Request the list of files before the archive. GitLab allows only a few archive downloads, and
    // one would be wasted if the listing failed afterwards and the step had to be retried.
    let tree = repository.tree(sha).await.map_err(RepositoryError::from)?;
    let limits = SizeLimits::for_function(step.environment);
    if tree.as_ref().is_some_and(|tree| tree.len() as u64 > limits.commit_entries()) {
        let limit = limits.commit_entries();
        return Err(BundleError::TooLarge { limit, unit: "entries" }.into());
    }
    let archive = download_archive(repository, sha, limits).await?;
    let from_archive = async {
        complete(repository, CommitFiles::from_archive(&archive, limits.checkout())?, &tree).await
    };
    match from_archive.await {
        Err(StepError::Bundle(BundleError::TooLarge { .. })) => {}
        result => return result,
    }
    let outline = CommitFiles::outline(&archive, sha, definition_files::is_always_kept)?;
    let outline = complete(repository, outline, &tree).await?;
    cached_host_archive(step, name, sha, async { Ok(archive) }).await?;
    Ok(outline)
}

/// Adds the files that the git host's archive omits, and resolves symbolic links. Returns the links
/// as a line of JSON, followed by an archive of the files.
async fn complete(
    repository: &dyn Repository,
    mut files: CommitFiles,
    tree: &Option<Vec<TreeEntry>>,
) -> Result<Bytes, StepError> {
    match (tree, files.export_rules()) {
        (Some(tree), _) => {
            restore(repository, &mut files, tree.clone()).await.map_err(RepositoryError::from)?;
        }
        (None, Some(path)) => return Err(RepositoryError::ExportIgnore(path.to_owned()).into()),
        (None, None) => {}
    }
    let links = Links(files.links().map(|(link, target)| (link.into(), target.into())).collect());
    let mut files = files.finish()?;
    // Paths that were strings always have a JSON form.
    let links = serde_json::to_vec(&(links, files.link_texts())).unwrap_or_default();
    files.mark_broken_links();
    Ok([&links[..], b"\n", &files.to_archive()?[..]].concat().into())
}

/// Downloads what the archive omits, within the limits. The rest stays marked as missing.
async fn restore(
    repository: &dyn Repository,
    files: &mut CommitFiles,
    tree: Vec<TreeEntry>,
) -> Result<(), HostError> {
    let mut missing = files.mark_missing(tree);
    missing.truncate(MAX_RESTORED_FILES);
    let mut bytes = 0;
    for entries in missing.chunks(AT_ONCE) {
        let requests =
            entries.iter().map(|entry| repository.blob(&entry.id, MAX_RESTORED_FILE_BYTES));
        for (entry, blob) in entries.iter().zip(join_all(requests).await) {
            match blob {
                Ok(blob) => {
                    bytes += blob.len();
                    files.restore(entry, blob);
                }
                // Leave the file marked as missing, for example if it is too large. Only a run of
                // an estate that uses the file then fails.
                Err(error) if error.kind == HostErrorKind::Permanent => {}
                Err(error) => return Err(error),
            }
        }
        if bytes > RESTORED_BYTES {
            break;
        }
    }
    Ok(())
}
