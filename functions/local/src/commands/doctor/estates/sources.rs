//! Groups the estates by the commit that they are tried from.

use super::AREA;
use crate::commands::doctor::findings::{Cause, Outcome};
use crate::commands::doctor::repositories::Heads;
use crate::commands::doctor::target::Target;
use async_trait::async_trait;
use backends::git;
use bytes::Bytes;
use run_model::host_error::RepositoryError;
use run_model::source::Commit;
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::Mutex;
use vcs::repository::{Repositories, Repository};

pub(super) enum Source {
    /// A commit that is the head of the estates' branches.
    Head(Commit),
    /// The archive of this clone's `HEAD`, for estates that have no repository.
    Upload(Bytes),
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Head(head) => write!(f, "commit {:.7} of {}", head.sha, head.repository),
            Source::Upload(_) => f.write_str("this clone's HEAD"),
        }
    }
}

type Group<'t> = (Source, Vec<&'t str>);

/// The estates of each source, and those that have none.
pub(super) fn group(target: &Target, heads: Heads) -> (Vec<Group<'_>>, Vec<(&str, Cause)>) {
    let by_branch: BTreeMap<_, _> =
        heads.iter().map(|head| ((&head.repository, &head.branch), head)).collect();
    let mut by_commit = BTreeMap::new();
    let mut uploaded = Vec::new();
    let mut without_source = Vec::new();
    let skipped = |message: &str, fix: &str| AREA.cause(Outcome::NotChecked, message, fix);
    for (name, estate) in &target.deployment.estates {
        let name = name.as_str();
        let repository = estate.repository.as_ref();
        match repository.map(|repository| by_branch.get(&(repository, &estate.branch))) {
            Some(Some(&head)) => {
                let new = || (Source::Head(head.clone()), Vec::new());
                by_commit.entry((&head.repository, &head.sha)).or_insert_with(new).1.push(name);
            }
            Some(None) => {
                let message = "These estates were not tried, because their branch was not read.";
                without_source.push((name, skipped(message, "See Repositories.")));
            }
            None if target.project.estates.contains_key(name) => uploaded.push(name),
            None => {
                let message = "These estates were not tried, because they have no repository and are not in this plumb.toml.";
                let fix = "Run this command in the clone that they are uploaded from.";
                without_source.push((name, skipped(message, fix)));
            }
        }
    }
    let mut groups: Vec<_> = by_commit.into_values().collect();
    if uploaded.is_empty() {
        return (groups, without_source);
    }
    match archive_of_head(&target.root) {
        Ok(archive) => groups.push((Source::Upload(archive), uploaded)),
        Err(error) => {
            let message = format!(
                "These estates were not tried, because they have no repository and this directory's HEAD cannot be archived: {error}"
            );
            let cause = skipped(&message, "Run this command in a clone that has a commit.");
            without_source.extend(uploaded.into_iter().map(|name| (name, cause.clone())));
        }
    }
    (groups, without_source)
}

fn archive_of_head(root: &Path) -> Result<Bytes, Box<dyn Error>> {
    // Outside a repository, `git archive` would answer with its usage.
    git::run(root, &["rev-parse", "--verify", "HEAD"])?;
    let file = tempfile::NamedTempFile::new()?;
    let output = format!("--output={}", file.path().display());
    git::run(root, &["archive", "--format=tar.gz", &output, "HEAD"])?;
    Ok(std::fs::read(file.path())?.into())
}

/// Opens each repository once, because a GitHub App requests a token each time.
pub(super) struct OpenedRepositories<'a> {
    all: &'a dyn Repositories,
    opened: Mutex<BTreeMap<String, Arc<dyn Repository>>>,
}

impl<'a> OpenedRepositories<'a> {
    pub(super) fn new(all: &'a dyn Repositories) -> OpenedRepositories<'a> {
        OpenedRepositories { all, opened: Mutex::default() }
    }
}

#[async_trait]
impl Repositories for OpenedRepositories<'_> {
    async fn open(&self, name: &str) -> Result<Arc<dyn Repository>, RepositoryError> {
        let mut opened = self.opened.lock().await;
        if let Some(repository) = opened.get(name) {
            return Ok(repository.clone());
        }
        let repository = self.all.open(name).await?;
        opened.insert(name.to_owned(), repository.clone());
        Ok(repository)
    }
}
