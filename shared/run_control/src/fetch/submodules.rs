//! Downloads those of a commit's git submodules whose repositories `deployment.toml` allows.

use super::download;
use crate::size_limits::SizeLimits;
use modules::bundle::{BundleError, BundleFiles, Mount};
use run_model::deployment::Deployment;
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::source::{Commit, RevisionName};
use run_step::error::StepError;
use run_step::step::Step;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vcs::repository::{Repositories, Repository};
use vcs::submodules::{self, SubmoduleSource};

/// The most submodules of one commit, at all depths. Each takes at least two requests.
const MAX_SUBMODULES: usize = 100;

/// A commit of the estate's repository or of a submodule.
pub(super) struct Origin {
    pub(super) repository: Arc<dyn Repository>,
    /// The repository's name in the deployment.
    pub(super) name: String,
    pub(super) sha: String,
}

/// The files of a commit and its submodules. Files of a very large commit are stubs without
/// content, and paths that could not be fetched are placeholders.
pub(super) struct CommitTree {
    pub(super) files: BundleFiles,
    pub(super) origins: Vec<Origin>,
    /// The repositories of the submodules that the deployment does not allow.
    pub(super) refused: BTreeSet<String>,
}

/// Adds every submodule to the `files` of a commit if its repository is among `allowed`. The others
/// stay placeholders.
pub(super) async fn download(
    step: &Step<'_>,
    (repositories, deployment): (&dyn Repositories, &Deployment),
    (repository, commit): (Arc<dyn Repository>, &Commit),
    files: BundleFiles,
    allowed: &[String],
) -> Result<CommitTree, StepError> {
    let root = Origin { repository, name: commit.repository.clone(), sha: commit.sha.clone() };
    let limit = SizeLimits::for_function(step.environment).with_submodules();
    let mut bytes = content_size(&files);
    // These lists are filled breadth first, so a submodule always comes after the repository that
    // contains it. The final loop relies on that to insert the innermost submodules first.
    let mut origins = vec![root];
    let mut commits = vec![files];
    let mut mounts: Vec<(usize, Mount, usize)> = Vec::new();
    let mut refused = BTreeSet::new();
    let mut parent = 0;
    while parent < commits.len() {
        let gitmodules = commits[parent].get(submodules::FILE).map(|file| file.content.clone());
        let sources = submodules::sources(&gitmodules.unwrap_or_default(), &origins[parent].name);
        let mut children = BTreeMap::<(&str, String), usize>::new();
        for mount in commits[parent].mounts() {
            let is_pinned = RevisionName::of_hash(&mount.commit).is_some();
            let source = if is_pinned { sources.get(&mount.submodule) } else { None };
            let Some(name) = source.and_then(|source| source.among(allowed, deployment)) else {
                if let Some(SubmoduleSource::Hosted(name)) = source {
                    refused.insert(name.clone());
                }
                continue;
            };
            let child = *children.entry((name, mount.commit.clone())).or_insert(commits.len());
            if child == commits.len() {
                if child > MAX_SUBMODULES {
                    return Err(too_many(commit));
                }
                let repository = repositories.open(name).await?;
                let (files, _) = download::commit_files(step, &*repository, name, &mount.commit)
                    .await
                    .map_err(|error| with_submodule_hint(error, &mount))?;
                bytes += content_size(&files);
                if bytes > limit {
                    return Err(BundleError::TooLarge { limit, unit: "bytes" }.into());
                }
                origins.push(Origin { repository, name: name.into(), sha: mount.commit.clone() });
                commits.push(files);
            }
            mounts.push((parent, mount, child));
        }
        parent += 1;
    }
    for (parent, mount, child) in mounts.iter().rev() {
        let (parents, children) = commits.split_at_mut(*child);
        parents[*parent].mount(mount, &children[0])?;
    }
    Ok(CommitTree { files: commits.swap_remove(0), origins, refused })
}

fn content_size(files: &BundleFiles) -> u64 {
    files.iter().map(|(_, file)| file.content.len() as u64).sum()
}

fn too_many(commit: &Commit) -> StepError {
    let problem = format!(
        "has more than {MAX_SUBMODULES} submodules; remove repositories that no estate needs from \
         its `submodules` in deployment.toml"
    );
    let host = commit.repository.clone();
    let kind = HostErrorKind::Permanent;
    RepositoryError::from(HostError { host, problem, kind }).into()
}

fn with_submodule_hint(mut error: StepError, mount: &Mount) -> StepError {
    if let StepError::Repository(RepositoryError::Host(error)) = &mut error
        && !error.is_retryable()
    {
        let Mount { submodule, commit, .. } = mount;
        error.problem += &format!(
            ". The submodule {submodule:?} needs commit {commit}; check that it was pushed"
        );
    }
    error
}
