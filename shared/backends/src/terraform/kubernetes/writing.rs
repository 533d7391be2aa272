//! Locks and writes a state in the `kubernetes` backend. The lock is a Lease with a holder.

use super::{StateSecret, VALUE};
use crate::terraform::state::locked;
use crate::terraform::{BackendError, BackendSettings, Held, LockHolder, StateBackend};
use async_trait::async_trait;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use records::kubernetes::{ClusterObject, ObjectKind};
use serde_json::{Value as Json, json};
use std::fmt::Display;
use std::io::Write;

/// The annotation of the Lease that describes its holder.
const LOCK_INFO: &str = "app.terraform.io/lock-info";
/// The maximum size of one Secret, in bytes.
const SECRET_SIZE: usize = 1 << 20;

pub(super) struct KubernetesState {
    secret: StateSecret,
    /// The labels by which Terraform finds its Secrets.
    labels: Json,
    holder: LockHolder,
}

impl KubernetesState {
    pub(super) fn new(
        secret: StateSecret,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<KubernetesState, BackendError> {
        let mut labels = json!({
            "tfstate": "true",
            "tfstateSecretSuffix": settings.required("secret_suffix")?,
            "tfstateWorkspace": workspace,
            "app.kubernetes.io/managed-by": "terraform",
        });
        for (name, value) in settings.texts("labels")? {
            labels[name] = value.into();
        }
        Ok(KubernetesState { secret, labels, holder })
    }

    fn object(&self, kind: ObjectKind, name: &str) -> ClusterObject {
        self.secret.cluster.object(kind, &self.secret.namespace, name)
    }

    fn lease(&self) -> ClusterObject {
        self.object(ObjectKind::Lease, &format!("lock-{}", self.secret.name))
    }

    fn unwritable(&self, problem: impl Display) -> BackendError {
        BackendError::Unwritable { place: self.place(), problem: problem.to_string() }
    }

    fn held_by(&self, lease: &Json) -> BackendError {
        let info = lease["metadata"]["annotations"][LOCK_INFO].as_str().unwrap_or_default();
        locked(self.place(), info.as_bytes())
    }
}

#[async_trait]
impl StateBackend for KubernetesState {
    fn place(&self) -> String {
        self.secret.place()
    }

    async fn lock(&self) -> Result<(), BackendError> {
        let object = self.lease();
        let lease = object.read().await.map_err(|error| self.unwritable(error))?;
        let mut lease = lease.unwrap_or_else(|| json!({ "metadata": { "labels": self.labels } }));
        if !lease["spec"]["holderIdentity"].is_null() {
            return Err(self.held_by(&lease));
        }
        lease["spec"]["holderIdentity"] = self.holder.id.as_str().into();
        lease["metadata"]["annotations"][LOCK_INFO] = self.holder.to_json("").into();
        match object.write(lease).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(self.held_by(&object.read().await.ok().flatten().unwrap_or_default())),
            Err(error) if error.is_in_doubt => {
                Err(self.holder.not_released(self.place(), error.to_string()))
            }
            Err(error) => Err(self.unwritable(error)),
        }
    }

    async fn unlock(&self) -> Result<(), BackendError> {
        let failed = |problem: String| self.holder.not_released(self.place(), problem);
        let object = self.lease();
        let lease = object.read().await.map_err(|error| failed(error.to_string()))?;
        let is_own = |lease: &Json| lease["spec"]["holderIdentity"] == *self.holder.id;
        let Some(mut lease) = lease.filter(is_own) else { return Ok(()) };
        lease["spec"]["holderIdentity"] = Json::Null;
        if let Some(annotations) = lease["metadata"]["annotations"].as_object_mut() {
            annotations.remove(LOCK_INFO);
        }
        if object.write(lease).await.map_err(|error| failed(error.to_string()))? {
            Ok(())
        } else {
            Err(failed("another client changed its Lease".to_owned()))
        }
    }

    async fn read(&self) -> Result<Option<Held>, BackendError> {
        let state = super::read(&self.secret).await?;
        Ok(state.file.map(|content| Held { content, version: None }))
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, BackendError> {
        let mut packed = GzEncoder::new(Vec::new(), Compression::default());
        let packed = packed
            .write_all(&content)
            .and_then(|()| packed.finish())
            .map_err(|error| self.unwritable(error))?;
        let second = self.object(ObjectKind::Secret, &format!("{}-part-1", self.secret.name));
        if packed.len() > SECRET_SIZE
            || second.read().await.map_err(|error| self.unwritable(error))?.is_some()
        {
            return Err(BackendError::InParts { place: self.place() });
        }
        // The version is read before the content is compared, so the write fails after any change
        // that the comparison missed.
        let object = self.object(ObjectKind::Secret, &self.secret.name);
        let secret = object.read().await.map_err(|error| self.unwritable(error))?;
        if self.read().await?.map(|held| held.content) != over.map(|held| held.content) {
            return Ok(false);
        }
        let mut secret = secret.unwrap_or_else(
            || json!({ "metadata": { "labels": self.labels, "annotations": { "encoding": "gzip" } } }),
        );
        secret["data"][VALUE] = STANDARD.encode(packed).into();
        object.write(secret).await.map_err(|error| self.unwritable(error))
    }

    async fn delete(&self, _: Held) -> Result<(), BackendError> {
        let secret = self.object(ObjectKind::Secret, &self.secret.name);
        secret.delete().await.map_err(|error| self.unwritable(error))
    }
}
