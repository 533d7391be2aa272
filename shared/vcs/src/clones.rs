//! Reads commits from local git clones.

use crate::commits::{Description, HistoryCommit};
use crate::repository::{Additions, Comparison, RefKind, Repositories, Repository};
use async_trait::async_trait;
use backends::git::{self, Git};
use bytes::Bytes;
use modules::bundle::{TreeEntry, TreeMode};
use run_model::deployment::Deployment;
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;

/// The prefix of a repository's `api` setting that marks it as a local clone.
pub(crate) const SCHEME: &str = "file://";
/// The most characters of an error message of git that are shown.
const MAX_ERROR_LENGTH: usize = 4 << 10;
/// The size limit of a hash or a name, in bytes.
const SHORT_OUTPUT: u64 = 4 << 10;
/// The size limit of a list of files, in bytes.
const LISTING: u64 = 128 << 20;

/// Reads repositories whose `api` is a folder, such as `file:///home/ada/infrastructure`, with git.
/// All others are read through their hosts.
pub struct Clones<'a> {
    /// The settings that list the repositories.
    pub deployment: &'a Deployment,
    /// The environment that git inherits.
    pub environment: Vec<(OsString, OsString)>,
    /// The hosts of all other repositories.
    pub hosts: &'a dyn Repositories,
}

#[async_trait]
impl Repositories for Clones<'_> {
    async fn open(&self, repository: &str) -> Result<Arc<dyn Repository>, RepositoryError> {
        let table = self.deployment.repositories.get(repository);
        let api = table.and_then(|table| table.api.as_deref()).unwrap_or_default();
        let Some(folder) = api.strip_prefix(SCHEME) else {
            return self.hosts.open(repository).await;
        };
        Ok(Arc::new(LocalClone {
            folder: folder.to_owned(),
            git: Git::new(self.environment.clone()),
        }))
    }
}

/// Describes a commit from the clone that contains `folder`. `environment` is what git inherits.
///
/// # Errors
/// If there is no such clone, or it lacks the commit.
pub async fn describe(
    folder: &Path,
    mut environment: Vec<(OsString, OsString)>,
    sha: &str,
) -> Result<Description, HostError> {
    // A partial clone would ask its remote for a commit that it lacks.
    environment.push(("GIT_NO_LAZY_FETCH".into(), "1".into()));
    LocalClone { folder: folder.to_string_lossy().into_owned(), git: Git::new(environment) }
        .describe(sha)
        .await
}

struct LocalClone {
    folder: String,
    git: Git,
}

#[async_trait]
impl Repository for LocalClone {
    async fn archive(&self, sha: &str, limit: u64) -> Result<Bytes, HostError> {
        if sha.starts_with('-') {
            return Err(self.failed(format!("has no commit {sha}"), HostErrorKind::Absent));
        }
        self.git(&["archive", "--format=tar.gz", "--prefix=source/", sha], limit).await
    }

    async fn commit_at(&self, kind: RefKind, name: &str) -> Result<String, HostError> {
        let reference = format!("refs/{}/{name}", kind.namespace());
        // Check that the ref exists first, because git would resolve a name that ends in `-gHASH`
        // to that commit.
        let listed = self
            .git(&["for-each-ref", "--count=1", "--format=%(refname)", &reference], SHORT_OUTPUT)
            .await?;
        if listed.trim_ascii() != reference.as_bytes() {
            return Err(self.failed(format!("has no {reference}"), HostErrorKind::Absent));
        }
        let sha = self.git(&["rev-list", "-1", &reference, "--"], SHORT_OUTPUT).await?;
        Ok(String::from_utf8_lossy(sha.trim_ascii()).into_owned())
    }

    async fn compare(&self, base: &str, head: &str) -> Result<Comparison, HostError> {
        if let Some(sha) = [base, head].into_iter().find(|sha| sha.starts_with('-')) {
            return Err(self.failed(format!("has no commit {sha}"), HostErrorKind::Absent));
        }
        let ahead = self
            .git(&["rev-list", "-1", &format!("{base}..{head}^{{commit}}"), "--"], SHORT_OUTPUT)
            .await?;
        if ahead.is_empty() {
            return Ok(Comparison::Contained);
        }
        let range = format!("{base}...{head}");
        let diff = [
            "diff",
            "--name-only",
            "--no-renames",
            "--no-relative",
            "--ignore-submodules=none",
            "-z",
            &range,
            "--",
        ];
        // Commits without a common ancestor have no such diff.
        let names = self
            .git(&diff, LISTING)
            .await
            .inspect_err(|error| tracing::info!(%error, "cannot list the changed files"))
            .ok();
        Ok(Comparison::Ahead { files: names.map(|names| records(&names).collect()) })
    }

    async fn additions(&self, base: &str, head: &str) -> Result<Additions, HostError> {
        let comparison = self.compare(base, head).await?;
        let format = "--format=%H%n%P%n%ae%n%B";
        let range = format!("{base}..{head}");
        let log =
            ["log", "-z", "--reverse", "--topo-order", "--no-show-signature", format, &range, "--"];
        let commit = |record: String| {
            let mut lines = record.splitn(4, '\n');
            let sha = lines.next()?.to_owned();
            let parents = lines.next()?.split_whitespace().map(str::to_owned).collect();
            let author = lines.next().map(str::to_owned);
            Some(HistoryCommit::new(sha, author, lines.next().unwrap_or_default(), parents).commit)
        };
        let commits = records(&self.git(&log, LISTING).await?).map(commit).collect();
        Ok(Additions { comparison, commits, contains_base: false })
    }

    async fn describe(&self, sha: &str) -> Result<Description, HostError> {
        let log =
            ["log", "-1", "--no-show-signature", "--format=%ae%n%B", "--end-of-options", sha, "--"];
        let output = self.git(&log, LISTING).await?;
        let output = String::from_utf8_lossy(&output);
        let (author, message) = output.split_once('\n').unwrap_or_default();
        Ok(Description { message: message.to_owned(), author: author.to_owned() })
    }

    async fn tree(&self, sha: &str) -> Result<Option<Vec<TreeEntry>>, HostError> {
        let listed = self.git(&["ls-tree", "-r", "-z", "--end-of-options", sha], LISTING).await?;
        let entry = |record: String| {
            let (object, path) = record.split_once('\t')?;
            let mode = object.split(' ').next()?;
            let id = object.rsplit(' ').next()?;
            Some(TreeEntry { path: path.into(), mode: mode.to_owned().into(), id: id.into() })
        };
        Ok(Some(records(&listed).filter_map(entry).collect()))
    }

    async fn file(&self, sha: &str, path: &str, limit: u64) -> Result<Option<Bytes>, HostError> {
        let mut entries = self.tree(sha).await?.into_iter().flatten();
        match entries.find(|entry| entry.path == path && entry.mode == TreeMode::File) {
            Some(entry) => self.blob(&entry.id, limit).await.map(Some),
            None => Ok(None),
        }
    }

    async fn blob(&self, id: &str, limit: u64) -> Result<Bytes, HostError> {
        self.git(&["cat-file", "blob", id], limit).await
    }
}

/// The records of git's `-z` output.
fn records(output: &[u8]) -> impl Iterator<Item = String> {
    output
        .split(|byte| *byte == 0)
        .filter(|record| !record.is_empty())
        .map(|record| String::from_utf8_lossy(record).into_owned())
}

impl LocalClone {
    fn failed(&self, problem: String, kind: HostErrorKind) -> HostError {
        HostError { host: format!("the clone {}", self.folder), problem, kind }
    }

    /// Runs git and returns its output. It is an error if that exceeds `limit` bytes.
    async fn git(&self, arguments: &[&str], limit: u64) -> Result<Bytes, HostError> {
        let mut command = self.git.command();
        command.args(["-C", &self.folder]).args(arguments);
        match git::output(command, limit).await {
            Ok(content) => Ok(content.into()),
            Err(error) => {
                let problem = format!("cannot be read: {:.MAX_ERROR_LENGTH$}", error.to_string());
                Err(self.failed(problem, HostErrorKind::Permanent))
            }
        }
    }
}
