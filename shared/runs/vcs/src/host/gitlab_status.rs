//! Commit statuses at GitLab, where each is a job of one of the commit's pipelines.
//!
//! Without a pipeline's ID, a status goes to the newest one, which may belong to another ref. And a pending status keeps its pipeline
//! from ending, even if the result has gone to a newer one.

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
    #[serde(rename = "ref")]
    reference: String,
}

#[derive(Deserialize)]
struct Job {
    status: String,
    pipeline_id: Option<u64>,
}

impl Status<'_> {
    /// Sets the status in the newest pipeline of the commit's branch or merge request, and in each that still waits for it.
    pub(super) async fn set(&self) -> Result<(), HostError> {
        let sha = percent_encoded(&self.commit.sha);
        let pipelines: Vec<Pipeline> = self.list(&format!("pipelines?sha={sha}")).await?;
        let own = match self.commit.pull_request {
            Some(number) => format!("refs/merge-requests/{number}/head"),
            None => self.commit.branch.clone(),
        };
        let newest = pipelines.iter().filter(|it| it.reference == own).map(|it| it.id).max();
        match self.post(newest).await {
            // The pipeline is archived, or of a kind that takes no statuses.
            Err(error) if newest.is_some() && error.kind == HostErrorKind::Absent => {
                self.post(None).await?
            }
            posted => posted?,
        }
        if self.state == CommitState::Pending || pipelines.len() < 2 {
            return Ok(());
        }
        let path = format!("repository/commits/{sha}/statuses?name={}", percent_encoded(self.name));
        let jobs: Vec<Job> = self.list(&path).await?;
        let waiting = jobs.into_iter().filter(|job| job.status == "pending");
        for pipeline in waiting.filter_map(|job| job.pipeline_id).collect::<Vec<_>>() {
            unless_refused(self.post(Some(pipeline)).await)?;
        }
        Ok(())
    }

    /// The first page of a list. It is empty if GitLab refuses, as it does for a project without CI.
    async fn list<T: DeserializeOwned>(&self, query: &str) -> Result<Vec<T>, HostError> {
        unless_refused(self.api.get(&format!("{}/{query}&per_page=100", self.project)).await)
    }

    async fn post(&self, pipeline: Option<u64>) -> Result<(), HostError> {
        let Status { api, project, commit, name, state, description, link } = self;
        let state = match state {
            CommitState::Pending => "pending",
            CommitState::Success => "success",
            CommitState::Failure => "failed",
        };
        let path = format!("{project}/statuses/{}", percent_encoded(&commit.sha));
        let mut body = json!({"state": state, "name": name, "description": description});
        if let Some(link) = link {
            body["target_url"] = json!(link);
        }
        if let Some(pipeline) = pipeline {
            body["pipeline_id"] = Value::from(pipeline);
        }
        let body = body.to_string().into();
        let response = api.exchange(&Method::POST, &path, body, MAX_RESPONSE_BYTES).await?;
        let status = response.status();
        let message = String::from_utf8_lossy(response.body());
        if status == StatusCode::BAD_REQUEST && message.contains(ALREADY_PENDING) {
            return Ok(());
        }
        let written = api.successful(&Method::POST, &path, response).map(drop);
        written.map_err(|error| match status {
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
