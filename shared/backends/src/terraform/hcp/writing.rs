//! Locks a workspace of HCP Terraform, and adds state versions to it.

use super::Workspace;
use crate::state_content::{StateVersion, emptied, parse};
use crate::terraform::state::shown_id;
use crate::terraform::{BackendError, Held, LockHolder, StateBackend, rest};
use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Method, Response, StatusCode};
use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// A workspace cannot be unlocked until its newest state version is processed.
const PENDING: &str = "latest state version is still pending";
/// How often an unlock is tried again meanwhile, and after which pause.
const PENDING_POLLS: u32 = 30;
const PENDING_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct HcpState {
    workspace: Workspace,
    holder: LockHolder,
    /// Whether this process holds the workspace's lock. The server cannot say, because a lock
    /// belongs to a user and has no id.
    is_locked: AtomicBool,
}

#[derive(Deserialize)]
struct Outputs {
    #[serde(default)]
    outputs: BTreeMap<String, Output>,
}

/// A root output of a state version. The server shows these, and serves them to `terraform output`
/// and `tfe_outputs`.
#[derive(Deserialize, Serialize)]
struct Output {
    #[serde(default)]
    sensitive: bool,
    value: Box<RawValue>,
    #[serde(rename = "type")]
    ty: Box<RawValue>,
}

impl HcpState {
    pub(super) fn new(workspace: Workspace, holder: LockHolder) -> HcpState {
        HcpState { workspace, holder, is_locked: AtomicBool::new(false) }
    }

    async fn post(&self, action: &str, body: Json) -> Result<Response<Bytes>, String> {
        let path = format!("workspaces/{}/{action}", self.workspace.id);
        self.workspace.organization.send(Method::POST, &path, body.to_string().into()).await
    }

    /// The argument of `terraform force-unlock`.
    fn lock_id(&self) -> String {
        shown_id(Some(&format!("{}/{}", self.workspace.organization.name, self.workspace.name)))
    }

    fn not_released(&self, problem: String) -> BackendError {
        BackendError::NotUnlocked { place: self.place(), problem, id: self.lock_id() }
    }

    fn locked_by(&self, holder: Option<&str>) -> BackendError {
        let holder = rest::line(holder.unwrap_or("another process"));
        BackendError::Locked { place: self.place(), holder, id: self.lock_id() }
    }

    /// The error for the workspace's lock, if it is locked.
    async fn current_lock(&self) -> Option<BackendError> {
        let workspace = self.workspace.organization.describe(&self.workspace.name).await.ok()?;
        let holder = workspace["relationships"]["locked-by"]["data"]["id"].as_str();
        (workspace["attributes"]["locked"] == true).then(|| self.locked_by(holder))
    }

    async fn release(&self) -> Result<(), String> {
        let organization = &self.workspace.organization;
        let path = format!("workspaces/{}/actions/unlock", self.workspace.id);
        let mut request = organization.request(Method::POST, &path, "{}".into())?;
        request.extensions_mut().insert(retries::Idempotent);
        let mut polls = 0..PENDING_POLLS;
        loop {
            let response = organization.access.send(request.clone()).await?;
            if !String::from_utf8_lossy(response.body()).contains(PENDING) {
                // A conflict means that the lock was forced open, and may now be someone else's.
                return match response.status() {
                    StatusCode::CONFLICT => Ok(()),
                    _ => rest::success(response).map(drop),
                };
            }
            polls.next().ok_or_else(|| format!("the {PENDING}"))?;
            tokio::time::sleep(PENDING_PAUSE).await;
        }
    }

    async fn add_version(&self, content: Bytes, over: Option<Held>) -> Result<bool, String> {
        // The API has no conditional write, but accepts one only from the holder of the lock.
        let current = self.workspace.current_version().await?;
        if current.as_ref().and_then(|version| version["id"].as_str())
            != over.as_ref().and_then(|held| held.version.as_deref())
        {
            return Ok(false);
        }
        let (StateVersion { serial, lineage }, outputs) = parse::<StateVersion>(&content)
            .zip(parse::<Outputs>(&content))
            .ok_or("the state is invalid")?;
        let outputs = serde_json::to_vec(&outputs.outputs).map_err(|error| error.to_string())?;
        let former = over.and_then(|held| parse::<StateVersion>(&held.content));
        let attributes = json!({
            "serial": serial,
            // Moving a state with Terraform changes its lineage. Restoring the former lineage needs
            // `force`.
            "force": former.is_some_and(|former| former.lineage != lineage),
            "lineage": lineage,
            "md5": hex::encode(Md5::digest(&content)),
            "state": STANDARD.encode(&content),
            "json-state-outputs": STANDARD.encode(outputs),
        });
        let version = json!({ "data": { "type": "state-versions", "attributes": attributes } });
        rest::success(self.post("state-versions", version).await?).map(|_| true)
    }
}

#[async_trait]
impl StateBackend for HcpState {
    fn place(&self) -> String {
        self.workspace.place()
    }

    async fn lock(&self) -> Result<(), BackendError> {
        let response = self.post("actions/lock", json!({ "reason": self.holder.reason() })).await;
        let unknown = |problem| self.not_released(format!("{problem}, and it may have been taken"));
        let error = match response {
            Ok(response) if response.status().is_success() => {
                self.is_locked.store(true, Ordering::Relaxed);
                return Ok(());
            }
            Ok(response) if response.status() == StatusCode::CONFLICT => self.locked_by(None),
            Ok(response) if response.status().is_server_error() => {
                unknown(rest::refusal(&response))
            }
            Ok(response) => {
                let problem = format!("the token may not lock it: {}", rest::refusal(&response));
                BackendError::Unwritable { place: self.place(), problem }
            }
            Err(problem) => unknown(problem),
        };
        Err(self.current_lock().await.unwrap_or(error))
    }

    async fn unlock(&self) -> Result<(), BackendError> {
        if !self.is_locked.load(Ordering::Relaxed) {
            return Ok(());
        }
        let released = self.release().await;
        self.is_locked.store(false, Ordering::Relaxed);
        released.map_err(|problem| self.not_released(problem))
    }

    async fn read(&self) -> Result<Option<Held>, BackendError> {
        self.workspace.state().await
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, BackendError> {
        self.add_version(content, over)
            .await
            .map_err(|problem| BackendError::Unwritable { place: self.place(), problem })
    }

    async fn delete(&self, held: Held) -> Result<(), BackendError> {
        self.write(emptied(&held.content).into(), Some(held)).await.map(drop)
    }
}
