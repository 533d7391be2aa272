//! Individual requests for Secrets, and the interpretation of their responses.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::api::{DeleteParams, ListParams, ObjectList, PostParams, Preconditions};
use kube::core::Status;
use kube::{Api, Error};
use retries::{ADVICE, causes};
use thiserror::Error as ThisError;

use super::access::{AccessRequest, review};
use super::response::{Cause, Failure, answer};
use super::version::SecretVersion;
use super::{Cluster, Place, Refusal};
use crate::StoreError;

/// How many times a request is sent before its failure is reported.
pub(super) const ATTEMPTS: u32 = 4;
/// The cap on the retry delay that a server can request.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(10);

/// Why a write failed.
#[derive(Debug)]
pub(super) enum WriteFailure {
    /// The write's condition did not hold, possibly because an earlier attempt succeeded.
    Lost,
    /// The write did not happen, and may succeed after this delay.
    Throttled(Duration),
    /// The write may or may not have happened.
    Doubt(Cause),
    /// The write was refused and did not happen.
    Refused(StoreError),
}

/// Why a page could not be read.
#[derive(Debug)]
pub(super) enum PageFailure {
    /// The listing has expired and must be restarted.
    Gone,
    Store(StoreError),
}

/// A cause with the advice to try again.
#[derive(Debug, ThisError)]
#[error("{cause}{ADVICE}", cause = causes(&**.0))]
struct Temporary(#[source] Cause);

/// Sends the requests of one store.
#[derive(Clone, Debug)]
pub(super) struct Requests {
    pub(super) cluster: Cluster,
    pub(super) place: Arc<Place>,
    pub(super) time_out: Duration,
}

impl Requests {
    fn secrets(&self) -> Api<Secret> {
        Api::namespaced(self.cluster.client.clone(), &self.place.namespace)
    }

    /// Reads one Secret.
    pub(super) async fn get(&self, name: &str) -> Result<Option<Secret>, StoreError> {
        let secrets = self.secrets();
        match self.read(|| secrets.get(name)).await {
            Ok(secret) => Ok(Some(secret)),
            Err(Failure::Status(status)) if is_absent(&status, name) => Ok(None),
            Err(failure) => Err(self.explain("get", failure).await),
        }
    }

    /// Reads one page of the namespace's Secrets. Without a continuation token, starts a new
    /// listing of the latest state.
    pub(super) async fn page(
        &self,
        limit: u32,
        token: Option<&str>,
    ) -> Result<ObjectList<Secret>, PageFailure> {
        let mut params = ListParams::default().limit(limit);
        params.continue_token = token.map(str::to_owned);
        let secrets = self.secrets();
        match self.read(|| secrets.list(&params)).await {
            Ok(page) => Ok(page),
            Err(Failure::Status(status)) if status.code == 410 => Err(PageFailure::Gone),
            Err(failure) => Err(PageFailure::Store(self.explain("list", failure).await)),
        }
    }

    /// Reads the namespace itself.
    pub(super) async fn namespace(&self) -> Result<Namespace, Failure> {
        let namespaces: Api<Namespace> = Api::all(self.cluster.client.clone());
        self.read(|| namespaces.get(&self.place.namespace)).await
    }

    /// Sends an idempotent request, and retries it if there is no response or a temporary error.
    async fn read<T, F>(&self, request: impl Fn() -> F) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let mut attempt = 1;
        loop {
            let failure = match answer(self.time_out, request()).await {
                Err(failure) if attempt < ATTEMPTS => failure,
                answered => return answered,
            };
            let pause = match &failure {
                Failure::NoAnswer(_) => back_off(attempt),
                Failure::Status(status) if is_retryable(status) => pause(status, attempt),
                Failure::Status(_) | Failure::Credentials(_) => return Err(failure),
            };
            tokio::time::sleep(pause).await;
            attempt += 1;
        }
    }

    /// Creates a Secret. Fails with `Lost` if the name is taken.
    pub(super) async fn create(&self, secret: &Secret) -> Result<Secret, WriteFailure> {
        let secrets = self.secrets();
        let created = answer(self.time_out, secrets.create(&PostParams::default(), secret)).await;
        match created {
            Ok(secret) => Ok(secret),
            Err(failure) => Err(self.write_failure("create", failure, false).await),
        }
    }

    /// Replaces a Secret, if it still has the version in `secret`'s metadata.
    pub(super) async fn replace(
        &self,
        name: &str,
        secret: &Secret,
    ) -> Result<Secret, WriteFailure> {
        let secrets = self.secrets();
        let params = PostParams::default();
        let replacing = secrets.replace(name, &params, secret);
        match answer(self.time_out, replacing).await {
            Ok(secret) => Ok(secret),
            Err(failure) => Err(self.write_failure("update", failure, true).await),
        }
    }

    /// Deletes a Secret if it still has this version. Returns the Secret if finalizers keep it
    /// alive.
    pub(super) async fn delete(
        &self,
        name: &str,
        version: &SecretVersion,
    ) -> Result<Option<Secret>, WriteFailure> {
        let params = DeleteParams {
            preconditions: Some(Preconditions {
                resource_version: Some(version.resource_version.clone()),
                uid: Some(version.uid.clone()),
            }),
            ..Default::default()
        };
        match answer(self.time_out, self.secrets().delete(name, &params)).await {
            Ok(left) => Ok(left.left()),
            Err(failure) => Err(self.write_failure("delete", failure, true).await),
        }
    }

    /// Deletes a part. No version is needed, because its name determines its content. Succeeds if
    /// the part does not exist.
    pub(super) async fn delete_part(&self, name: &str) -> Result<(), StoreError> {
        let secrets = self.secrets();
        let params = DeleteParams::default();
        match self.read(|| secrets.delete(name, &params)).await {
            Ok(_) => Ok(()),
            Err(Failure::Status(status)) if is_absent(&status, name) => Ok(()),
            Err(failure) => Err(self.explain("delete", failure).await),
        }
    }

    async fn write_failure(
        &self,
        verb: &'static str,
        failure: Failure,
        absence_is_loss: bool,
    ) -> WriteFailure {
        match failure {
            Failure::NoAnswer(cause) => WriteFailure::Doubt(self.service(verb, cause).into()),
            Failure::Status(status) if is_admission_conflict(verb, &status) => {
                WriteFailure::Throttled(pause(&status, 1))
            }
            Failure::Status(status) if status.code == 409 => WriteFailure::Lost,
            Failure::Status(status) if absence_is_loss && is_of_kind(&status, "secrets") => {
                WriteFailure::Lost
            }
            Failure::Status(status) if status.code == 429 => {
                WriteFailure::Throttled(pause(&status, 1))
            }
            Failure::Status(status) if status.code >= 500 => {
                WriteFailure::Doubt(self.service(verb, status).into())
            }
            failure => WriteFailure::Refused(self.explain(verb, failure).await),
        }
    }

    /// Converts a failure to a store error. The API server returns 403 both for a missing Role and
    /// for a denial by admission control, so this queries the authorizer to distinguish them.
    pub(super) async fn explain(&self, verb: &'static str, failure: Failure) -> StoreError {
        let place = self.place.clone();
        let status = match failure {
            Failure::Credentials(answer) => return self.unauthenticated(answer).into(),
            Failure::NoAnswer(source) => return self.transient(verb, source),
            Failure::Status(status) => status,
        };
        let causes =
            status.details.as_ref().map(|details| details.causes.as_slice()).unwrap_or_default();
        match status.code {
            401 => self.unauthenticated(status.message.clone()).into(),
            403 if causes.iter().any(|cause| cause.reason == "NamespaceTerminating") => {
                Refusal::NamespaceTerminating { place }.into()
            }
            403 => {
                let request = AccessRequest {
                    verb,
                    group: "",
                    resource: "secrets",
                    name: "",
                    namespace: &place.namespace,
                };
                match review(&self.cluster, request, self.time_out).await {
                    Ok(review) if review.allowed => {
                        Refusal::AdmissionDenied { verb, answer: status.message.clone(), place }
                            .into()
                    }
                    Ok(review) => {
                        let resource = "secrets";
                        let reason = review.reason;
                        Refusal::NotAuthorized { verb, resource, reason, place }.into()
                    }
                    // If the access review fails too, the denial could come from either RBAC or
                    // admission control.
                    Err(_) => self.service(verb, status),
                }
            }
            404 if is_of_kind(&status, "namespaces") => self.missing(),
            // An error that names a field is a bug in our request. One without a field comes from
            // an admission policy.
            422 if causes.iter().all(|cause| cause.field.is_empty()) => {
                Refusal::AdmissionDenied { verb, answer: status.message.clone(), place }.into()
            }
            _ if is_retryable(&status) => self.transient(verb, status),
            _ => self.service(verb, status),
        }
    }

    pub(super) fn missing(&self) -> StoreError {
        let place = &self.place;
        let remedy = format!("{} create namespace {}", place.kubectl_of_cluster(), place.namespace);
        StoreError::RootMissing { root: format!("{place} ({remedy})") }
    }

    fn unauthenticated(&self, answer: String) -> Refusal {
        let server = self.place.server.clone();
        Refusal::Unauthenticated { server, answer, kubectl: self.place.kubectl_of_cluster() }
    }

    /// The error for a server that was too busy on every attempt.
    pub(super) fn throttled_error(&self, verb: &str) -> StoreError {
        self.transient(verb, format!("all {ATTEMPTS} attempts were rejected"))
    }

    fn transient(&self, verb: &str, source: impl Into<Cause>) -> StoreError {
        self.service(verb, Temporary(source.into()))
    }

    fn service(&self, verb: &str, source: impl Into<Cause>) -> StoreError {
        StoreError::Service {
            service: self.place.to_string(),
            operation: format!("{verb} secrets"),
            source: source.into(),
        }
    }
}

/// Whether a 404 means that this Secret does not exist, and not that the URL is wrong.
fn is_absent(status: &Status, name: &str) -> bool {
    is_of_kind(status, "secrets")
        && status.details.as_ref().is_some_and(|details| details.name == name)
}

pub(super) fn is_of_kind(status: &Status, kind: &str) -> bool {
    status.code == 404
        && status.reason == "NotFound"
        && status.details.as_ref().is_some_and(|details| details.kind == kind)
}

/// Whether a 409 is about another object than the Secret. Quota admission returns its own conflict
/// when it loses a race to update a ResourceQuota. For a create, only the reason `AlreadyExists`
/// means that the name is taken.
fn is_admission_conflict(verb: &str, status: &Status) -> bool {
    let is_about_quota =
        status.details.as_ref().is_some_and(|details| details.kind == "resourcequotas");
    status.code == 409 && (is_about_quota || (verb == "create" && status.reason != "AlreadyExists"))
}

/// Whether the error is temporary, so that a retry may succeed.
fn is_retryable(status: &Status) -> bool {
    status.code == 429 || status.code >= 500
}

fn pause(status: &Status, attempt: u32) -> Duration {
    let retry_after = status.details.as_ref().map_or(0, |details| details.retry_after_seconds);
    Duration::from_secs(u64::from(retry_after)).clamp(back_off(attempt), MAX_RETRY_DELAY)
}

pub(super) fn back_off(attempt: u32) -> Duration {
    Duration::from_millis(100 << attempt.min(5))
}
