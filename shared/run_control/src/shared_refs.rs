//! Lets the runs that fetch at the same time share one lookup of a branch or tag.
//!
//! A run uses only a lookup that began after it asked, so it sees every push that a request of its
//! own would have shown.

use crate::shared_lookup::shared;
use async_trait::async_trait;
use bytes::Bytes;
use modules::bundle::TreeEntry;
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::ids::derived_id;
use run_store::keys;
use run_store::states::RunStates;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use vcs::commits::{Description, HistoryCommit};
use vcs::repository::{
    Additions, Comparison, PullRequestHead, RefKind, Repositories, Repository, TestMerge,
};

pub(crate) struct SharedRefs<'a> {
    pub(crate) repositories: &'a dyn Repositories,
    pub(crate) states: RunStates,
}

struct Opened {
    inner: Arc<dyn Repository>,
    name: String,
    states: RunStates,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Target {
    Commit(String),
    Absent { host: String, problem: String },
}

#[async_trait]
impl Repositories for SharedRefs<'_> {
    async fn open(&self, name: &str) -> Result<Arc<dyn Repository>, RepositoryError> {
        let inner = self.repositories.open(name).await?;
        Ok(Arc::new(Opened { inner, name: name.to_owned(), states: self.states.clone() }))
    }
}

#[async_trait]
impl Repository for Opened {
    async fn commit_at(&self, kind: RefKind, name: &str) -> Result<String, HostError> {
        let id = derived_id(&[&self.name, &format!("{kind:?}"), name]);
        let request = async {
            match self.inner.commit_at(kind, name).await {
                Err(HostError { host, problem, kind: HostErrorKind::Absent }) => {
                    Ok(Target::Absent { host, problem })
                }
                result => result.map(Target::Commit),
            }
        };
        match shared(&self.states, keys::ref_lookup(id.as_str()), |_| 0, request).await? {
            Target::Commit(sha) => Ok(sha),
            Target::Absent { host, problem } => {
                Err(HostError { host, problem, kind: HostErrorKind::Absent })
            }
        }
    }

    async fn archive(&self, sha: &str, limit: u64) -> Result<Bytes, HostError> {
        self.inner.archive(sha, limit).await
    }

    async fn compare(&self, base: &str, head: &str) -> Result<Comparison, HostError> {
        self.inner.compare(base, head).await
    }

    async fn additions(&self, base: &str, head: &str) -> Result<Additions, HostError> {
        self.inner.additions(base, head).await
    }

    async fn history(&self, sha: &str, page: usize) -> Result<Vec<HistoryCommit>, HostError> {
        self.inner.history(sha, page).await
    }

    async fn file(&self, sha: &str, path: &str, limit: u64) -> Result<Option<Bytes>, HostError> {
        self.inner.file(sha, path, limit).await
    }

    async fn describe(&self, sha: &str) -> Result<Description, HostError> {
        self.inner.describe(sha).await
    }

    async fn pull_request_head(&self, number: u64) -> Result<Option<PullRequestHead>, HostError> {
        self.inner.pull_request_head(number).await
    }

    async fn test_merge(&self, number: u64) -> Result<TestMerge, HostError> {
        self.inner.test_merge(number).await
    }

    async fn tree(&self, sha: &str) -> Result<Option<Vec<TreeEntry>>, HostError> {
        self.inner.tree(sha).await
    }

    async fn blob(&self, id: &str, limit: u64) -> Result<Bytes, HostError> {
        self.inner.blob(id, limit).await
    }
}
