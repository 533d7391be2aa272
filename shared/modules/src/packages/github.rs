//! Downloads GitHub repositories as archives. Lambda functions have no git, and nearly all modules
//! of the public registry are on GitHub.

use super::{MAX_ARCHIVE_BYTES, PackageSources};
use crate::address::PackageUrl;
use crate::bundle::{
    BundleFiles, CommitFiles, GitHubBlob, GitHubTree, TreeEntry, TreeMode, uses_export_ignore,
};
use crate::error::PackageError;
use bytes::Bytes;
use http::StatusCode;
use serde::de::DeserializeOwned;
use values::quote::percent_encoded;

/// GitHub's host name.
pub const GITHUB: &str = "github.com";

const ATTRIBUTES: &str = ".gitattributes";
/// The maximum number of `export-ignore` files that are downloaded one by one for a package.
const MAX_RESTORED_FILES: usize = 200;
/// The size limit of a tree or a single file, in bytes.
const MAX_RESPONSE_BYTES: u64 = 16 << 20;

/// The revision of a GitHub repository that a git address names.
///
/// The API allows sixty anonymous requests an hour, and functions share their IP addresses. Without
/// credentials, it is therefore called only for a repository that is known to use `export-ignore`.
pub(super) struct GitHubRevision<'a> {
    sources: &'a PackageSources<'a>,
    /// `OWNER/NAME`, escaped.
    repository: String,
    /// The ref or commit, escaped.
    reference: String,
    user: Option<String>,
}

impl<'a> GitHubRevision<'a> {
    /// Parses a git URL as a GitHub repository and ref.
    ///
    /// # Errors
    /// [`PackageError::NoGit`] if the address is not a repository on GitHub.
    pub(super) fn from_url(
        mut url: PackageUrl,
        sources: &'a PackageSources<'a>,
    ) -> Result<GitHubRevision<'a>, PackageError> {
        let reference = url.take("ref").filter(|reference| !reference.is_empty());
        let reference = reference.as_deref().unwrap_or("HEAD");
        let path = url.path.trim_matches('/');
        let repository = path.strip_suffix(".git").unwrap_or(path);
        // Reject `.` and `..`, which could send the token to another part of the API.
        let mut parts = repository.split('/').chain(reference.split('/'));
        let stays = parts.all(|part| !matches!(part, "" | "." | ".."));
        if !url.host.eq_ignore_ascii_case(GITHUB) || repository.split('/').count() != 2 || !stays {
            return Err(PackageError::NoGit);
        }
        let repository = escaped(repository);
        let reference = escaped(reference);
        let token = sources.github_token.as_ref();
        let token_login =
            token.map(|token| format!("x-access-token:{}", percent_encoded(token.expose().trim())));
        let user = if url.scheme == "https" { url.user.or(token_login) } else { token_login };
        Ok(GitHubRevision { sources, repository, reference, user })
    }

    /// Downloads the files that a clone would contain.
    pub(super) async fn download(&self) -> Result<BundleFiles, PackageError> {
        let GitHubRevision { repository, reference, .. } = self;
        let url = match self.user {
            Some(_) => self.api(&format!("tarball/{reference}")),
            None => format!("https://codeload.{GITHUB}/{repository}/tar.gz/{reference}"),
        };
        let archive = self.get(&url, MAX_ARCHIVE_BYTES).await?;
        let mut files = CommitFiles::from_archive(&archive, self.sources.bounds)?;
        if self.user.is_some() || self.uses_export_ignore(&files).await? {
            self.restore(&mut files).await?;
        }
        let files = files.finish()?;
        // An archive does not include the content of submodules.
        if files.get(".gitmodules").is_some_and(|file| !file.content.is_empty()) {
            Err(PackageError::NoGit)
        } else {
            Ok(files)
        }
    }

    async fn uses_export_ignore(&self, files: &CommitFiles) -> Result<bool, PackageError> {
        let visible = files.export_rules().is_some();
        if visible || files.contains(ATTRIBUTES) {
            return Ok(visible);
        }
        // `.gitattributes` often marks itself `export-ignore`, so request it separately.
        match self.raw(ATTRIBUTES).await {
            Err(PackageError::Status(StatusCode::NOT_FOUND)) => Ok(false),
            attributes => Ok(uses_export_ignore(&attributes?)),
        }
    }

    async fn restore(&self, files: &mut CommitFiles) -> Result<(), PackageError> {
        let incomplete = |problem: String| Err(PackageError::IncompleteArchive(problem));
        let GitHubTree { tree, truncated } =
            self.json(&format!("git/trees/{}?recursive=1", self.reference)).await?;
        if truncated {
            return incomplete("it has too many files to list".to_owned());
        }
        if tree.iter().any(|entry| entry.mode == TreeMode::Submodule) {
            return Err(PackageError::NoGit);
        }
        let missing = files.mark_missing(tree);
        if missing.len() > MAX_RESTORED_FILES {
            let first = &missing[0].path;
            let others = missing.len() - 1;
            return incomplete(format!("it omits {first} and {others} other files"));
        }
        let mut bytes_left = self.sources.bounds.bytes;
        for entry in &missing {
            let blob = self.blob(entry).await?;
            let Some(rest) = bytes_left.checked_sub(blob.len() as u64) else {
                return incomplete(format!("{} exceeds the size limit", entry.path));
            };
            bytes_left = rest;
            files.restore(entry, blob);
        }
        Ok(())
    }

    async fn blob(&self, entry: &TreeEntry) -> Result<Bytes, PackageError> {
        if self.user.is_none() {
            return self.raw(&entry.path).await;
        }
        let blob: GitHubBlob =
            self.json(&format!("git/blobs/{}", percent_encoded(&entry.id))).await?;
        blob.decode()
            .map_err(|_| PackageError::IncompleteArchive(format!("cannot read {}", entry.path)))
    }

    /// Downloads one file of a public repository without using the API.
    async fn raw(&self, path: &str) -> Result<Bytes, PackageError> {
        let repository = &self.repository;
        let reference = &self.reference;
        let path = escaped(path);
        let url = format!("https://raw.githubusercontent.com/{repository}/{reference}/{path}");
        self.get(&url, MAX_RESPONSE_BYTES).await
    }

    async fn json<T: DeserializeOwned>(&self, path: &str) -> Result<T, PackageError> {
        let body = self.get(&self.api(path), MAX_RESPONSE_BYTES).await?;
        serde_json::from_slice(&body).map_err(|_| {
            PackageError::IncompleteArchive(format!("the response for {path} is unexpected"))
        })
    }

    fn api(&self, path: &str) -> String {
        format!("https://api.{GITHUB}/repos/{}/{path}", self.repository)
    }

    async fn get(&self, url: &str, limit: u64) -> Result<Bytes, PackageError> {
        let mut url = PackageUrl::parse(url)?;
        url.user = self.user.clone();
        let https = self.sources.clients.https();
        super::http::get_from_api(&*https, &self.sources.netrc, &url, limit).await
    }
}

/// Escapes a path and keeps its slashes.
fn escaped(path: &str) -> String {
    path.split('/').map(percent_encoded).collect::<Vec<_>>().join("/")
}
