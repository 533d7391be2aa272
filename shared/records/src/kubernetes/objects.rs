//! Conditional writes of objects that other programs own, such as Terraform's state and its lock.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::Api;
use kube::api::{ApiResource, DeleteParams, DynamicObject, ListParams, PostParams};
use serde_json::Value as Json;

use super::Cluster;
use super::requests::is_of_kind;
use super::response::{Failure, answer};

/// How long one request may take.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A kind of object.
#[derive(Clone, Copy, Debug)]
pub enum ObjectKind {
    /// `v1` Secret.
    Secret,
    /// `coordination.k8s.io/v1` Lease.
    Lease,
}

/// A request failed. Requests are not retried.
#[derive(Debug, thiserror::Error)]
#[error("{problem}")]
pub struct ObjectError {
    problem: String,
    /// Whether the write may have succeeded despite the error.
    pub is_in_doubt: bool,
}

impl From<Failure> for ObjectError {
    fn from(failure: Failure) -> ObjectError {
        let (problem, is_in_doubt) = match failure {
            Failure::Status(status) => (status.message.clone(), status.code >= 500),
            Failure::Credentials(problem) => (problem, false),
            Failure::NoAnswer(cause) => (cause.to_string(), true),
        };
        ObjectError { problem, is_in_doubt }
    }
}

/// A handle to one Kubernetes object, which may not exist.
pub struct ClusterObject {
    api: Api<DynamicObject>,
    resource: ApiResource,
    name: String,
}

impl Cluster {
    /// Returns a handle to an object. No request is sent.
    pub fn object(&self, kind: ObjectKind, namespace: &str, name: &str) -> ClusterObject {
        let resource = match kind {
            ObjectKind::Secret => ApiResource::erase::<Secret>(&()),
            ObjectKind::Lease => ApiResource::erase::<Lease>(&()),
        };
        let api = Api::namespaced_with(self.client.clone(), namespace, &resource);
        ClusterObject { api, resource, name: name.to_owned() }
    }

    /// Whether a namespace exists.
    ///
    /// # Errors
    /// If access is denied or the server does not respond.
    pub async fn has_namespace(&self, name: &str) -> Result<bool, ObjectError> {
        let namespaces: Api<Namespace> = Api::all(self.client.clone());
        match answer(REQUEST_TIMEOUT, namespaces.get(name)).await {
            Ok(_) => Ok(true),
            Err(Failure::Status(status)) if is_of_kind(&status, "namespaces") => Ok(false),
            Err(failure) => Err(failure.into()),
        }
    }

    /// The labels of the Secrets that match a label selector. Their content is not requested.
    ///
    /// # Errors
    /// If access is denied or the server does not respond.
    pub async fn secret_labels(
        &self,
        namespace: &str,
        selector: &str,
    ) -> Result<Vec<BTreeMap<String, String>>, ObjectError> {
        let secrets: Api<Secret> = Api::namespaced(self.client.clone(), namespace);
        let params = ListParams::default().labels(selector);
        let listed = answer(REQUEST_TIMEOUT, secrets.list_metadata(&params)).await?;
        Ok(listed.items.into_iter().filter_map(|secret| secret.metadata.labels).collect())
    }
}

impl ClusterObject {
    /// The object, if it exists.
    ///
    /// # Errors
    /// If access is denied or the server does not respond.
    pub async fn read(&self) -> Result<Option<Json>, ObjectError> {
        match answer(REQUEST_TIMEOUT, self.api.get(&self.name)).await {
            Ok(object) => serde_json::to_value(object).map(Some).map_err(invalid),
            Err(Failure::Status(status)) if is_of_kind(&status, &self.resource.plural) => Ok(None),
            Err(failure) => Err(failure.into()),
        }
    }

    /// Deletes the object, if it exists.
    ///
    /// # Errors
    /// As [`ClusterObject::read`].
    pub async fn delete(&self) -> Result<(), ObjectError> {
        match answer(REQUEST_TIMEOUT, self.api.delete(&self.name, &DeleteParams::default())).await {
            Ok(_) => Ok(()),
            Err(Failure::Status(status)) if is_of_kind(&status, &self.resource.plural) => Ok(()),
            Err(failure) => Err(failure.into()),
        }
    }

    /// Replaces the object if it still has the `resourceVersion` in `object`, or creates it if
    /// `object` has none. Returns false if another writer changed it first.
    ///
    /// # Errors
    /// As [`ClusterObject::read`].
    pub async fn write(&self, mut object: Json) -> Result<bool, ObjectError> {
        object["apiVersion"] = self.resource.api_version.as_str().into();
        object["kind"] = self.resource.kind.as_str().into();
        object["metadata"]["name"] = self.name.as_str().into();
        let object: DynamicObject = serde_json::from_value(object).map_err(invalid)?;
        let params = PostParams::default();
        let written = match object.metadata.resource_version {
            Some(_) => {
                answer(REQUEST_TIMEOUT, self.api.replace(&self.name, &params, &object)).await
            }
            None => answer(REQUEST_TIMEOUT, self.api.create(&params, &object)).await,
        };
        match written {
            Ok(_) => Ok(true),
            Err(Failure::Status(status)) if status.code == 409 => Ok(false),
            Err(failure) => Err(failure.into()),
        }
    }
}

/// The parser's message is left out, because it may quote a Secret.
fn invalid(_: serde_json::Error) -> ObjectError {
    ObjectError { problem: "the object is not valid".to_owned(), is_in_doubt: false }
}
