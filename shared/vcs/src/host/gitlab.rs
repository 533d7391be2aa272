//! The GitLab client.

use super::access::{self, AccessGap};
use super::api::{Api, Credential, Dialect, MAX_RESPONSE_BYTES, Paging};
use super::gitlab_status::Status;
use super::reviews::gitlab;
use super::reviews::merge::{Discussion, Merge};
use super::{RepositoryHost, pull_request_head, test_merge};
use crate::commits::{CommitMessage, Description, HistoryCommit};
use crate::markers::MarkedComment;
use crate::repository::{
    Additions, CommitState, Comparison, PullRequestHead, RefKind, Repository, TestMerge,
};
use async_trait::async_trait;
use bytes::Bytes;
use http::header::LINK;
use http::{HeaderMap, HeaderName, Method, StatusCode};
use modules::bundle::TreeEntry;
use project_settings::secrets::Secret;
use providers::https::Https;
use run_model::host_error::HostError;
use run_model::source::Commit;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use url::Url;
use values::quote::percent_encoded;

/// The most pages of a tree that are read, at 100 entries each.
const TREE_PAGES: usize = 1_000;
const DIALECT: Dialect =
    Dialect { headers: &[("accept", "*/*")], paging: Paging::NextPageHeader, paces_writes: false };

/// A project at GitLab.
pub struct GitLab {
    api: Api,
    /// `/projects/PATH`
    project: String,
}

#[derive(Deserialize)]
struct MergeRequest {
    iid: u64,
    state: String,
    target_branch: String,
}

/// A branch or a tag.
#[derive(Deserialize)]
struct Pointer {
    commit: Identified,
}

#[derive(Deserialize)]
struct Identified {
    id: String,
}

#[derive(Deserialize)]
struct Compared {
    commits: Vec<ListedCommit>,
    diffs: Vec<Diff>,
    /// Set if a time or size limit omitted some diffs. The list of commits is still complete.
    compare_timeout: bool,
}

#[derive(Deserialize)]
struct ListedCommit {
    id: String,
    author_email: Option<String>,
    message: Option<String>,
    #[serde(default)]
    parent_ids: Vec<String>,
}

impl From<ListedCommit> for HistoryCommit {
    fn from(ListedCommit { id, author_email, message, parent_ids }: ListedCommit) -> HistoryCommit {
        HistoryCommit::new(id, author_email, &message.unwrap_or_default(), parent_ids)
    }
}

#[derive(Deserialize)]
struct Diff {
    old_path: String,
    new_path: String,
}

impl GitLab {
    /// A client for the project `HOST/GROUP/…/NAME`. `api` overrides the host's default API URL.
    pub fn new(
        https: Arc<dyn Https>,
        repository: &str,
        api: Option<&str>,
        token: Option<Secret>,
    ) -> GitLab {
        let (host, path) = repository.split_once('/').unwrap_or((repository, ""));
        let root = api.map(str::to_owned).unwrap_or_else(|| format!("https://{host}/api/v4"));
        let root = root.trim_end_matches('/').to_owned();
        let token = token.map(|token| {
            (HeaderName::from_static("private-token"), Arc::new(token) as Arc<dyn Credential>)
        });
        GitLab {
            api: Api { https, root, token, dialect: &DIALECT },
            project: format!("/projects/{}", percent_encoded(path)),
        }
    }

    fn notes(&self, merge_request: u64) -> String {
        format!("{}/merge_requests/{merge_request}/notes", self.project)
    }
}

#[async_trait]
impl Repository for GitLab {
    async fn archive(&self, sha: &str, limit: u64) -> Result<Bytes, HostError> {
        let path =
            format!("{}/repository/archive.tar.gz?sha={}", self.project, percent_encoded(sha));
        self.api.get_bytes(&path, limit).await
    }

    async fn commit_at(&self, kind: RefKind, name: &str) -> Result<String, HostError> {
        let kind = match kind {
            RefKind::Branch => "branches",
            RefKind::Tag => "tags",
        };
        let path = format!("{}/repository/{kind}/{}", self.project, percent_encoded(name));
        Ok(self.api.get::<Pointer>(&path).await?.commit.id)
    }

    async fn compare(&self, base: &str, head: &str) -> Result<Comparison, HostError> {
        Ok(self.additions(base, head).await?.comparison)
    }

    async fn additions(&self, base: &str, head: &str) -> Result<Additions, HostError> {
        let project = &self.project;
        let base = percent_encoded(base);
        let head = percent_encoded(head);
        let path = format!("{project}/repository/compare?from={base}&to={head}");
        let Compared { commits, diffs, compare_timeout } = self.api.get(&path).await?;
        let comparison = if commits.is_empty() && diffs.is_empty() && !compare_timeout {
            Comparison::Contained
        } else {
            let files = diffs.into_iter().flat_map(|diff| [diff.old_path, diff.new_path]);
            Comparison::Ahead { files: (!compare_timeout).then(|| files.collect()) }
        };
        let commits =
            Some(commits.into_iter().map(|listed| HistoryCommit::from(listed).commit).collect());
        Ok(Additions { comparison, commits, contains_base: false })
    }

    async fn history(&self, sha: &str, page: usize) -> Result<Vec<HistoryCommit>, HostError> {
        let project = &self.project;
        let sha = percent_encoded(sha);
        let path = format!("{project}/repository/commits?ref_name={sha}&per_page=100&page={page}");
        Ok(self.api.get::<Vec<ListedCommit>>(&path).await?.into_iter().map(Into::into).collect())
    }

    async fn file(&self, sha: &str, path: &str, limit: u64) -> Result<Option<Bytes>, HostError> {
        let path = percent_encoded(path);
        let sha = percent_encoded(sha);
        let path = format!("{}/repository/files/{path}/raw?ref={sha}", self.project);
        let content = self.api.get_bytes(&path, limit).await?;
        // GitLab serves a link as the path of its target, which has no line break.
        Ok(content.contains(&b'\n').then_some(content))
    }

    async fn describe(&self, sha: &str) -> Result<Description, HostError> {
        let path = format!("{}/repository/commits/{}", self.project, percent_encoded(sha));
        Ok(self.api.get::<CommitMessage>(&path).await?.into())
    }

    async fn pull_request_head(&self, number: u64) -> Result<Option<PullRequestHead>, HostError> {
        pull_request_head::at_gitlab(&self.api, &self.project, number).await
    }

    async fn test_merge(&self, number: u64) -> Result<TestMerge, HostError> {
        test_merge::at_gitlab(&self.api, &self.project, number).await
    }

    async fn tree(&self, sha: &str) -> Result<Option<Vec<TreeEntry>>, HostError> {
        let first = format!(
            "{}/repository/tree?ref={}&recursive=true&per_page=100&pagination=keyset",
            self.project,
            percent_encoded(sha)
        );
        let mut path = first.clone();
        let mut tree = Vec::new();
        for _ in 0..TREE_PAGES {
            let response =
                self.api.exchange(&Method::GET, &path, Bytes::new(), MAX_RESPONSE_BYTES).await?;
            if response.status() == StatusCode::NOT_FOUND && path == first {
                return Ok(None);
            }
            let next = next_page_token(response.headers());
            let body = self.api.successful(&Method::GET, &path, response)?;
            tree.extend(self.api.parse_response::<Vec<TreeEntry>>(&path, &body)?);
            let Some(token) = next else { return Ok(Some(tree)) };
            path = format!("{first}&page_token={}", percent_encoded(&token));
        }
        Err(self.api.too_many_files(sha))
    }

    async fn blob(&self, id: &str, limit: u64) -> Result<Bytes, HostError> {
        let path = format!("{}/repository/blobs/{}/raw", self.project, percent_encoded(id));
        self.api.get_bytes(&path, limit).await
    }
}

#[async_trait]
impl RepositoryHost for GitLab {
    async fn set_status(
        &self,
        commit: &Commit,
        context: &str,
        state: CommitState,
        description: &str,
        link: Option<&str>,
    ) -> Result<(), HostError> {
        let api = &self.api;
        let project = &*self.project;
        Status { api, project, commit, name: context, state, description, link }.set().await
    }

    async fn pull_request_of(&self, commit: &Commit) -> Result<Option<u64>, HostError> {
        let project = &self.project;
        let sha = percent_encoded(&commit.sha);
        let path = format!("{project}/repository/commits/{sha}/merge_requests");
        let merge_requests: Vec<MergeRequest> = self.api.get(&path).await?;
        let merged = |request: &&MergeRequest| {
            request.state == "merged" && request.target_branch == commit.branch
        };
        Ok(merge_requests.iter().find(merged).map(|request| request.iid))
    }

    async fn merge(&self, number: u64) -> Result<Merge, HostError> {
        gitlab::merge(&self.api, &self.project, number).await
    }

    async fn discussion(&self, merge: &Merge, marker: &str) -> Result<Discussion, HostError> {
        gitlab::discussion(&self.api, &self.project, merge, marker).await
    }

    async fn access_gaps(&self, branch: &str) -> Result<Vec<AccessGap>, HostError> {
        access::gaps_of_gitlab_token(&self.api, &self.project, branch).await
    }

    async fn find_comment(
        &self,
        pull_request: u64,
        marker: &str,
    ) -> Result<Option<u64>, HostError> {
        self.api.comment(&self.notes(pull_request), marker).await
    }

    async fn marked_comments(&self, pull_request: u64) -> Result<Vec<MarkedComment>, HostError> {
        self.api.marked_comments(&self.notes(pull_request)).await
    }

    async fn put_comment(
        &self,
        pull_request: u64,
        existing: Option<u64>,
        text: &str,
    ) -> Result<(), HostError> {
        let notes = self.notes(pull_request);
        let body = json!({"body": text});
        match existing {
            Some(ours) => {
                let path = format!("{notes}/{ours}");
                self.api.write(Method::PUT, &path, &body).await
            }
            None => self.api.write(Method::POST, &notes, &body).await,
        }
    }
}

/// The cursor in the link to the next page. The link itself is not followed, so the token goes only
/// to the configured API.
fn next_page_token(headers: &HeaderMap) -> Option<String> {
    let next = headers
        .get_all(LINK)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|links| links.split(','))
        .find(|link| link.contains("rel=\"next\""))?;
    let url = Url::parse(next.split_once('<')?.1.split_once('>')?.0).ok()?;
    url.query_pairs().find(|(name, _)| name == "page_token").map(|(_, token)| token.into_owned())
}
