//! The Gitea client. Requests that Gitea serves as GitHub does go through the GitHub client.

mod commits;
mod pull_requests;
mod trees;

use super::RepositoryHost;
use super::access::{self, AccessGap};
use super::api::{Api, Dialect, Paging};
use super::github::{self, GitHub};
use super::reviews::github::discussion;
use super::reviews::merge::{Discussion, Merge};
use crate::commits::{Description, HistoryCommit};
use crate::markers::MarkedComment;
use crate::repository::{Additions, CommitState, Comparison, PullRequestHead, RefKind, Repository};
use async_trait::async_trait;
use bytes::Bytes;
use modules::bundle::TreeEntry;
use project_settings::secrets::Secret;
use providers::https::Https;
use run_model::host_error::{HostError, HostErrorKind};
use run_model::source::Commit;
use serde::Deserialize;
use std::sync::Arc;

const DIALECT: Dialect =
    Dialect { headers: &[("accept", "*/*")], paging: Paging::TotalHeader, paces_writes: false };

/// A repository at Gitea, which makes no test merges.
pub struct Gitea {
    common: GitHub,
}

#[derive(Deserialize)]
struct Ref {
    #[serde(rename = "ref")]
    name: String,
    object: github::Object,
}

impl Gitea {
    /// A client for the repository `HOST/OWNER/NAME`. `api` overrides the host's default API URL.
    pub fn new(
        https: Arc<dyn Https>,
        repository: &str,
        api: Option<&str>,
        token: Option<Secret>,
    ) -> Gitea {
        let host = repository.split('/').next().unwrap_or_default();
        let usual = format!("https://{host}/api/v1");
        let mut common = GitHub::new(https, repository, api.or(Some(&usual)), token);
        common.api.dialect = &DIALECT;
        Gitea { common }
    }

    fn api(&self) -> &Api {
        &self.common.api
    }

    /// The API path of something in this repository.
    fn path(&self, rest: &str) -> String {
        format!("{}/{rest}", self.common.repository)
    }

    /// The commit of a ref, whose `name` starts with `refs/`.
    async fn commit_at_ref(&self, name: &str) -> Result<String, HostError> {
        // Gitea lists every ref that starts with the name.
        let path = self.path(&format!("git/{}", github::segments(name)));
        let refs: Vec<Ref> = self.api().get(&path).await?;
        let Some(exact) = refs.into_iter().find(|reference| reference.name == name) else {
            return Err(self.api().failed(format!("has no {name}"), HostErrorKind::Absent));
        };
        self.common.commit_of(exact.object).await
    }

    /// Reports a failure as `Absent` if the commit does not exist. Most of Gitea's endpoints
    /// respond to that with 400 or 500.
    async fn unless_missing<T>(
        &self,
        sha: &str,
        result: Result<T, HostError>,
    ) -> Result<T, HostError> {
        match result {
            Err(error) if error.kind != HostErrorKind::Forbidden => {
                let missing = self.commit(sha).await.err();
                Err(missing
                    .filter(|missing| missing.kind == HostErrorKind::Absent)
                    .unwrap_or(error))
            }
            result => result,
        }
    }
}

#[async_trait]
impl Repository for Gitea {
    async fn archive(&self, sha: &str, limit: u64) -> Result<Bytes, HostError> {
        self.unless_missing(sha, self.common.archive(sha, limit).await).await
    }

    async fn commit_at(&self, kind: RefKind, name: &str) -> Result<String, HostError> {
        self.commit_at_ref(&format!("refs/{}/{name}", kind.namespace())).await
    }

    async fn compare(&self, base: &str, head: &str) -> Result<Comparison, HostError> {
        Ok(self.additions(base, head).await?.comparison)
    }

    async fn additions(&self, base: &str, head: &str) -> Result<Additions, HostError> {
        self.unless_missing(base, self.read_additions(base, head).await).await
    }

    async fn history(&self, sha: &str, page: usize) -> Result<Vec<HistoryCommit>, HostError> {
        self.history_page(sha, page).await
    }

    async fn file(&self, sha: &str, path: &str, limit: u64) -> Result<Option<Bytes>, HostError> {
        self.common.file(sha, path, limit).await
    }

    async fn describe(&self, sha: &str) -> Result<Description, HostError> {
        Ok(self.commit(sha).await?.into())
    }

    async fn pull_request_head(&self, number: u64) -> Result<Option<PullRequestHead>, HostError> {
        self.common.pull_request_head(number).await
    }

    async fn tree(&self, sha: &str) -> Result<Option<Vec<TreeEntry>>, HostError> {
        let entries = self.entries(sha, trees::Depth::Recursive).await;
        let entries = self.unless_missing(sha, entries).await?;
        entries.map(Some).ok_or_else(|| self.api().too_many_files(sha))
    }

    async fn blob(&self, id: &str, limit: u64) -> Result<Bytes, HostError> {
        self.common.blob(id, limit).await
    }
}

#[async_trait]
impl RepositoryHost for Gitea {
    async fn set_status(
        &self,
        commit: &Commit,
        context: &str,
        state: CommitState,
        description: &str,
        link: Option<&str>,
    ) -> Result<(), HostError> {
        let written = self.common.set_status(commit, context, state, description, link).await;
        self.unless_missing(&commit.sha, written).await
    }

    async fn pull_request_of(&self, commit: &Commit) -> Result<Option<u64>, HostError> {
        self.find_pull_request(commit).await
    }

    async fn merge(&self, number: u64) -> Result<Merge, HostError> {
        self.read_merge(number).await
    }

    async fn discussion(&self, merge: &Merge, marker: &str) -> Result<Discussion, HostError> {
        let times = self.review_times(merge.number).await?;
        discussion(self.api(), &self.common.repository, merge, marker, &times).await
    }

    async fn access_gaps(&self, _branch: &str) -> Result<Vec<AccessGap>, HostError> {
        access::gaps_of_gitea_token(self.api(), &self.common.repository).await
    }

    async fn find_comment(
        &self,
        pull_request: u64,
        marker: &str,
    ) -> Result<Option<u64>, HostError> {
        self.common.find_comment(pull_request, marker).await
    }

    async fn marked_comments(&self, pull_request: u64) -> Result<Vec<MarkedComment>, HostError> {
        self.common.marked_comments(pull_request).await
    }

    async fn put_comment(
        &self,
        pull_request: u64,
        existing: Option<u64>,
        text: &str,
    ) -> Result<(), HostError> {
        self.common.put_comment(pull_request, existing, text).await
    }
}
