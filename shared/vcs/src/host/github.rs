//! The GitHub client.

use super::api::{Api, Credential, Dialect, Paging};
use super::reviews::github;
use super::reviews::merge::{Discussion, Merge};
use super::{RepositoryHost, github_compare, github_tree, pull_request_head, test_merge};
use crate::commits::{CommitMessage, Description, HistoryCommit};
use crate::markers::MarkedComment;
use crate::repository::{
    Additions, CommitState, Comparison, PullRequestHead, RefKind, Repository, TestMerge,
};
use async_trait::async_trait;
use bytes::Bytes;
use http::Method;
use http::header::AUTHORIZATION;
use modules::bundle::{GitHubBlob, TreeEntry};
use project_settings::secrets::Secret;
use providers::https::Https;
use run_model::host_error::{HostError, HostErrorKind};
use run_model::source::Commit;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::quote::percent_encoded;

/// Enterprise servers refuse an API version that is newer than they are, and all supported ones
/// know this one.
const HEADERS: &[(&str, &str)] =
    &[("accept", "application/vnd.github+json"), ("x-github-api-version", "2022-11-28")];
const DIALECT: Dialect =
    Dialect { headers: HEADERS, paging: Paging::FullPages, paces_writes: true };

/// A repository at GitHub.
pub struct GitHub {
    pub(super) api: Api,
    /// `/repos/OWNER/NAME`
    pub(super) repository: String,
}

#[derive(Deserialize)]
struct PullRequest {
    number: u64,
    #[serde(default)]
    merged_at: Option<String>,
    base: Base,
}

#[derive(Deserialize)]
struct Base {
    #[serde(rename = "ref")]
    branch: String,
}

#[derive(Deserialize)]
pub(super) struct Installation {
    id: u64,
    /// The events that the app's webhook delivers.
    #[serde(default)]
    pub(super) events: Vec<String>,
}

#[derive(Deserialize)]
struct InstallationToken {
    token: String,
}

/// A ref, or an annotated tag.
#[derive(Deserialize)]
struct Pointer {
    object: Object,
}

#[derive(Deserialize)]
pub(super) struct Object {
    #[serde(rename = "type")]
    kind: String,
    sha: String,
}

impl GitHub {
    /// A client for the repository `HOST/OWNER/NAME`. `api` overrides the host's default API URL.
    pub fn new(
        https: Arc<dyn Https>,
        repository: &str,
        api: Option<&str>,
        token: Option<Secret>,
    ) -> GitHub {
        let (host, path) = repository.split_once('/').unwrap_or((repository, ""));
        let usual = if host.eq_ignore_ascii_case("github.com") {
            "https://api.github.com".to_owned()
        } else {
            format!("https://{host}/api/v3")
        };
        let root = api.map(str::to_owned).unwrap_or(usual).trim_end_matches('/').to_owned();
        let token =
            token.map(|token| (AUTHORIZATION, Arc::new(bearer(&token)) as Arc<dyn Credential>));
        GitHub {
            api: Api { https, root, token, dialect: &DIALECT },
            repository: format!("/repos/{}", segments(path)),
        }
    }

    pub(super) fn authorized_by(mut self, credential: Arc<dyn Credential>) -> GitHub {
        self.api.token = Some((AUTHORIZATION, credential));
        self
    }

    fn comments(&self, pull_request: u64) -> String {
        format!("{}/issues/{pull_request}/comments", self.repository)
    }

    /// The commit that a ref's object stands for, through any annotated tags.
    pub(super) async fn commit_of(&self, mut object: Object) -> Result<String, HostError> {
        while object.kind == "tag" {
            let path = format!("{}/git/tags/{}", self.repository, percent_encoded(&object.sha));
            object = self.api.get::<Pointer>(&path).await?.object;
        }
        Ok(object.sha)
    }

    /// The installation of the GitHub App whose JWT is this client's token.
    pub(super) async fn installation(&self) -> Result<Installation, HostError> {
        self.api.get(&format!("{}/installation", self.repository)).await
    }

    /// Exchanges a GitHub App's JWT, which must be this client's token, for an installation token
    /// that is limited to this repository.
    pub(super) async fn installation_token(&self) -> Result<Secret, HostError> {
        let path = format!("/app/installations/{}/access_tokens", self.installation().await?.id);
        let body = json!({"repositories": [self.repository.rsplit('/').next()]});
        let issued: InstallationToken = self.api.post(&path, &body).await?;
        Ok(Secret::new(issued.token))
    }
}

#[async_trait]
impl Repository for GitHub {
    async fn archive(&self, sha: &str, limit: u64) -> Result<Bytes, HostError> {
        let path = format!("{}/tarball/{}", self.repository, percent_encoded(sha));
        self.api.get_bytes(&path, limit).await
    }

    async fn commit_at(&self, kind: RefKind, name: &str) -> Result<String, HostError> {
        let path = format!("{}/git/ref/{}/{}", self.repository, kind.namespace(), segments(name));
        self.commit_of(self.api.get::<Pointer>(&path).await?.object).await
    }

    async fn compare(&self, base: &str, head: &str) -> Result<Comparison, HostError> {
        let path = github_compare::path(&self.repository, base, head);
        Ok(github_compare::read(&self.api, &path).await?.comparison)
    }

    async fn additions(&self, base: &str, head: &str) -> Result<Additions, HostError> {
        let path = github_compare::path(&self.repository, base, head);
        let mut additions = github_compare::read(&self.api, &path).await?;
        if additions.commits.is_none() {
            additions.commits = github_compare::all_commits(&self.api, &path).await?;
        }
        Ok(additions)
    }

    async fn history(&self, sha: &str, page: usize) -> Result<Vec<HistoryCommit>, HostError> {
        github_compare::history(&self.api, &self.repository, sha, page).await
    }

    async fn file(&self, sha: &str, path: &str, limit: u64) -> Result<Option<Bytes>, HostError> {
        let path = segments(path);
        let sha = percent_encoded(sha);
        let path = format!("{}/contents/{path}?ref={sha}", self.repository);
        let body = self.api.get_bytes(&path, limit.saturating_add(limit / 2)).await?;
        // GitHub follows a link to a file. Other links and large files come without content.
        let content = serde_json::from_slice::<GitHubBlob>(&body).ok();
        Ok(content.and_then(|content| content.decode().ok()).filter(|bytes| !bytes.is_empty()))
    }

    async fn describe(&self, sha: &str) -> Result<Description, HostError> {
        let path = format!("{}/git/commits/{}", self.repository, percent_encoded(sha));
        Ok(self.api.get::<CommitMessage>(&path).await?.into())
    }

    async fn pull_request_head(&self, number: u64) -> Result<Option<PullRequestHead>, HostError> {
        pull_request_head::at_github(&self.api, &self.repository, number).await
    }

    async fn test_merge(&self, number: u64) -> Result<TestMerge, HostError> {
        test_merge::at_github(&self.api, &self.repository, number).await
    }

    async fn tree(&self, sha: &str) -> Result<Option<Vec<TreeEntry>>, HostError> {
        github_tree::list(&self.api, &self.repository, sha).await
    }

    async fn blob(&self, id: &str, limit: u64) -> Result<Bytes, HostError> {
        let path = format!("{}/git/blobs/{}", self.repository, percent_encoded(id));
        // Base64 and its line breaks add less than half.
        let body = self.api.get_bytes(&path, limit.saturating_add(limit / 2)).await?;
        let blob: GitHubBlob = self.api.parse_response(&path, &body)?;
        blob.decode().map_err(|error| {
            let problem = format!("returned an unexpected response for {path}: {error}");
            self.api.failed(problem, HostErrorKind::Permanent)
        })
    }
}

#[async_trait]
impl RepositoryHost for GitHub {
    async fn set_status(
        &self,
        commit: &Commit,
        context: &str,
        state: CommitState,
        description: &str,
        link: Option<&str>,
    ) -> Result<(), HostError> {
        let state = match state {
            CommitState::Pending => "pending",
            CommitState::Success => "success",
            CommitState::Failure => "failure",
        };
        let path = format!("{}/statuses/{}", self.repository, percent_encoded(&commit.sha));
        let mut body = json!({"state": state, "context": context, "description": description});
        if let Some(link) = link {
            body["target_url"] = json!(link);
        }
        self.api.write(Method::POST, &path, &body).await
    }

    async fn pull_request_of(&self, commit: &Commit) -> Result<Option<u64>, HostError> {
        let path = format!("{}/commits/{}/pulls", self.repository, percent_encoded(&commit.sha));
        let pull_requests: Vec<PullRequest> = self.api.get(&path).await?;
        let merged = |request: &&PullRequest| {
            request.merged_at.is_some() && request.base.branch == commit.branch
        };
        Ok(pull_requests.iter().find(merged).map(|request| request.number))
    }

    async fn merge(&self, number: u64) -> Result<Merge, HostError> {
        github::merge(&self.api, &self.repository, number).await
    }

    async fn discussion(&self, merge: &Merge, marker: &str) -> Result<Discussion, HostError> {
        github::discussion(&self.api, &self.repository, merge, marker, &BTreeMap::new()).await
    }

    async fn find_comment(
        &self,
        pull_request: u64,
        marker: &str,
    ) -> Result<Option<u64>, HostError> {
        self.api.comment(&self.comments(pull_request), marker).await
    }

    async fn marked_comments(&self, pull_request: u64) -> Result<Vec<MarkedComment>, HostError> {
        self.api.marked_comments(&self.comments(pull_request)).await
    }

    async fn put_comment(
        &self,
        pull_request: u64,
        existing: Option<u64>,
        text: &str,
    ) -> Result<(), HostError> {
        let body = json!({"body": text});
        match existing {
            Some(ours) => {
                let path = format!("{}/issues/comments/{ours}", self.repository);
                self.api.write(Method::PATCH, &path, &body).await
            }
            None => self.api.write(Method::POST, &self.comments(pull_request), &body).await,
        }
    }
}

pub(super) fn bearer(token: &Secret) -> Secret {
    Secret::new(format!("Bearer {}", token.expose()))
}

/// Percent-encodes a name for a URL path, but keeps its slashes, as GitHub requires.
pub(super) fn segments(name: &str) -> String {
    name.split('/').map(percent_encoded).collect::<Vec<_>>().join("/")
}
