//! Commit statuses at GitLab, where each is a job of one of the commit's pipelines.
//!
//! Without a pipeline's ID or a ref, a status goes to the newest pipeline, or to a new one of the
//! first branch that has the commit. Either may belong to another ref. And a pending status keeps
//! its pipeline from ending, even if the result has gone to a newer one.
//!
//! A merge request shows only its `head_pipeline`. With merged results, that pipeline belongs to a
//! temporary merge commit, and takes statuses only under that commit's hash.

use super::api::{Api, MAX_RESPONSE_BYTES};
use crate::repository::CommitState;
use http::{Method, StatusCode};
use run_model::host_error::{HostError, HostErrorKind};
use run_model::source::Commit;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use values::quote::percent_encoded;

/// GitLab's error for setting a pending status twice.
const ALREADY_PENDING: &str = "Cannot transition status via :enqueue";
const STATUS_ROLE: &str =
    "On a protected branch, it needs a role that may merge there: by default, Maintainer";
/// The most merged results of a merge request that are searched for a pending status.
const MAX_MERGED_RESULTS: usize = 5;

/// A status to set on a commit of `/projects/PATH`.
pub(super) struct Status<'a> {
    pub(super) api: &'a Api,
    pub(super) project: &'a str,
    pub(super) commit: &'a Commit,
    pub(super) name: &'a str,
    pub(super) state: CommitState,
    pub(super) description: &'a str,
    pub(super) link: Option<&'a str>,
}

#[derive(Deserialize)]
struct Pipeline {
    id: u64,
    sha: String,
    #[serde(rename = "ref")]
    reference: String,
}

#[derive(Default, Deserialize)]
struct MergeRequest {
    head_pipeline: Option<Pipeline>,
    source_branch: Option<String>,
}

#[derive(Default, Deserialize)]
struct MergeBase {
    id: Option<String>,
}

#[derive(Default, Deserialize)]
struct MergeCommit {
    parent_ids: Vec<String>,
}

impl Pipeline {
    fn is_merged_result(&self) -> bool {
        self.reference.starts_with("refs/merge-requests/") && self.reference.ends_with("/merge")
    }
}

#[derive(Deserialize)]
struct Job {
    status: String,
    pipeline_id: Option<u64>,
    #[serde(rename = "ref")]
    reference: Option<String>,
}

impl Status<'_> {
    /// Sets the status in the current pipeline of the commit's branch or merge request, and in each
    /// that still waits for it.
    pub(super) async fn set(&self) -> Result<(), HostError> {
        let Commit { sha, branch, pull_request, .. } = self.commit;
        let pipelines: Vec<Pipeline> =
            self.read(&format!("pipelines?sha={}&per_page=100", percent_encoded(sha))).await?;
        let (own_ref, MergeRequest { head_pipeline, source_branch }) = match pull_request {
            Some(number) => (
                format!("refs/merge-requests/{number}/head"),
                self.read(&format!("merge_requests/{number}")).await?,
            ),
            None => (branch.clone(), MergeRequest::default()),
        };
        let current = match &head_pipeline {
            Some(head) if self.is_tested_by(head).await? => Some(head),
            _ => pipelines
                .iter()
                .filter(|pipeline| pipeline.reference == own_ref)
                .max_by_key(|pipeline| pipeline.id),
        };
        let tested = current.map_or(sha, |pipeline| &pipeline.sha);
        let is_posted = match current {
            Some(Pipeline { id, reference, .. }) => {
                match self.post(tested, Some(*id), Some(reference)).await {
                    // The pipeline is archived, or of a kind that takes no statuses.
                    Err(error) if error.kind == HostErrorKind::Absent => false,
                    posted => posted.map(|()| true)?,
                }
            }
            None => false,
        };
        if !is_posted {
            let reference =
                if pull_request.is_some() { source_branch } else { self.own_branch().await? };
            self.post(sha, None, reference.as_deref()).await?;
        }
        if self.state == CommitState::Pending {
            return Ok(());
        }
        if pipelines.len() > usize::from(tested == sha) {
            self.end_pending(sha).await?;
        }
        if let Some((number, head)) = pull_request.zip(head_pipeline.as_ref())
            && head.is_merged_result()
        {
            let mut others: Vec<Pipeline> =
                self.read(&format!("merge_requests/{number}/pipelines")).await?;
            others.retain(|pipeline| pipeline.id != head.id && pipeline.is_merged_result());
            others.truncate(MAX_MERGED_RESULTS);
            for other in &others {
                if self.is_tested_by(other).await? {
                    self.end_pending(&other.sha).await?;
                }
            }
        }
        Ok(())
    }

    /// The commit's branch, unless a person has submitted a commit that it lacks. A pipeline for
    /// that commit would become the branch's latest.
    async fn own_branch(&self) -> Result<Option<String>, HostError> {
        let Commit { sha, branch, .. } = self.commit;
        let path = format!(
            "repository/merge_base?refs%5B%5D={}&refs%5B%5D={}",
            percent_encoded(sha),
            percent_encoded(branch)
        );
        let MergeBase { id } = self.read(&path).await?;
        Ok(id.is_none_or(|base| base == *sha).then(|| branch.clone()))
    }

    /// Whether a pipeline is for this commit. A merge request's may be for an earlier or later one.
    async fn is_tested_by(&self, pipeline: &Pipeline) -> Result<bool, HostError> {
        if !pipeline.is_merged_result() {
            return Ok(pipeline.sha == self.commit.sha);
        }
        let MergeCommit { parent_ids } =
            self.read(&format!("repository/commits/{}", percent_encoded(&pipeline.sha))).await?;
        Ok(parent_ids.get(1) == Some(&self.commit.sha))
    }

    /// Sets the status in each pipeline of a commit in which it is pending.
    async fn end_pending(&self, sha: &str) -> Result<(), HostError> {
        let commit = percent_encoded(sha);
        let name = percent_encoded(self.name);
        let path = format!("repository/commits/{commit}/statuses?name={name}&per_page=100");
        let jobs: Vec<Job> = self.read(&path).await?;
        for job in jobs {
            if job.status == "pending" && job.pipeline_id.is_some() {
                unless_refused(self.post(sha, job.pipeline_id, job.reference.as_deref()).await)?;
            }
        }
        Ok(())
    }

    /// The response is empty if GitLab refuses, as it does for a project without CI.
    async fn read<T: DeserializeOwned + Default>(&self, path: &str) -> Result<T, HostError> {
        unless_refused(self.api.get(&format!("{}/{path}", self.project)).await)
    }

    async fn post(
        &self,
        sha: &str,
        pipeline: Option<u64>,
        reference: Option<&str>,
    ) -> Result<(), HostError> {
        let Status { api, project, name, state, description, link, .. } = self;
        let state = match state {
            CommitState::Pending => "pending",
            CommitState::Success => "success",
            CommitState::Failure => "failed",
        };
        let path = format!("{project}/statuses/{}", percent_encoded(sha));
        let mut body = json!({"state": state, "name": name, "description": description});
        if let Some(link) = link {
            body["target_url"] = json!(link);
        }
        if let Some(pipeline) = pipeline {
            body["pipeline_id"] = Value::from(pipeline);
        }
        if let Some(reference) = reference {
            body["ref"] = json!(reference);
        }
        let body = body.to_string().into();
        let response = api.exchange(&Method::POST, &path, body, MAX_RESPONSE_BYTES).await?;
        let status = response.status();
        let message = String::from_utf8_lossy(response.body());
        if status == StatusCode::BAD_REQUEST && message.contains(ALREADY_PENDING) {
            return Ok(());
        }
        api.successful(&Method::POST, &path, response).map(drop).map_err(|error| match status {
            StatusCode::FORBIDDEN if error.kind == HostErrorKind::Forbidden => {
                HostError { problem: format!("{}. {STATUS_ROLE}", error.problem), ..error }
            }
            // GitLab locks a commit while it updates one of its statuses.
            StatusCode::CONFLICT => HostError { kind: HostErrorKind::Transient, ..error },
            _ => error,
        })
    }
}

/// Ignores a failure that a retry would not fix.
fn unless_refused<T: Default>(result: Result<T, HostError>) -> Result<T, HostError> {
    result.or_else(|error| if error.is_retryable() { Err(error) } else { Ok(T::default()) })
}
