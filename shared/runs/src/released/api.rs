//! The API's request handler.

use super::environment::FunctionEnvironment;
use engine::environment::identifiers::RunId;
use futures::future::BoxFuture;
use operations::aws::secrets::Secrets;
use providers::https::Https;
use run_api::{self as working, ApiError, ApiRequest, ApiResponse};
use run_store::states::RunStates;
use state_machine::executions::Executions;

/// The request handler.
pub struct Api<'a>(working::Api<'a>);

impl<'a> Api<'a> {
    /// Opens the store of runs, and reads the deployment's current settings.
    pub async fn open(
        environment: &'a FunctionEnvironment,
        executions: &'a dyn Executions,
        secrets: &'a dyn Secrets,
    ) -> Result<Api<'a>, ApiError> {
        working::Api::open(&environment.working(), executions, secrets).await.map(Api)
    }

    /// Like `open`, with a store of runs that is already open.
    pub async fn of(
        environment: &'a FunctionEnvironment,
        states: RunStates,
        executions: &'a dyn Executions,
        secrets: &'a dyn Secrets,
    ) -> Result<Api<'a>, ApiError> {
        working::Api::with_states(&environment.working(), states, executions, secrets)
            .await
            .map(Api)
    }

    /// Handles a request. [`ApiError::response`] gives the response to send for an error.
    pub fn answer<'r>(
        &'r self,
        request: &'r ApiRequest,
    ) -> BoxFuture<'r, Result<ApiResponse, ApiError>> {
        self.0.handle(request)
    }

    /// Handles the login's own routes and reads the session cookie. Call it before [`Api::answer`],
    /// once for each `Api`. Returns a response if the request needs no further handling.
    pub async fn authenticate(
        &mut self,
        request: &mut ApiRequest,
        https: &dyn Https,
    ) -> Result<Option<ApiResponse>, ApiError> {
        self.0.authenticate(request, https).await
    }

    /// Gives the caller the groups in its bearer token. API Gateway must have verified that token.
    pub fn trust_bearer_token(&mut self, request: &ApiRequest) {
        self.0.trust_bearer_token(request);
    }

    /// Whether the request was authenticated by a session cookie, so that its sender can log out.
    pub fn has_session(&self, request: &ApiRequest) -> bool {
        self.0.has_session(request)
    }

    /// Completes the interrupted work of an earlier process, in every estate.
    pub async fn finish_all(&self) -> Result<(), ApiError> {
        self.0.finish_all().await
    }

    /// Starts a drift scan for each schedule that had a time in the five minutes up to and
    /// including `tick`, an RFC 3339 time.
    pub async fn start_due_scans(&self, tick: &str) -> Result<Vec<RunId>, ApiError> {
        self.0.start_due_scans(tick).await
    }

    /// Starts the drift scan that is scheduled for `time`. It covers the named estates, or else
    /// every estate that has a repository and no schedule of its own.
    pub async fn look_for_drift(
        &self,
        time: &str,
        estates: Option<&[&str]>,
    ) -> Result<Vec<RunId>, ApiError> {
        self.0.start_drift_scan(time, estates).await
    }
}
