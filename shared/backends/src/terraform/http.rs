//! The `http` backend: one URL that returns the state.

use super::BackendReader;
use super::backend::{Absence, Backend};
use super::http_connection::{self, AUTHORITY, CERTIFICATE, KEY, SKIP};
use super::state::{LockHolder, StateBackend, locked};
use super::{BackendError, BackendSettings, BackendState, rest};
use crate::state_content::emptied;
use crate::terraform::Held;
use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Request, Response, StatusCode};
use md5::{Digest, Md5};
use providers::https::{ConnectionSettings, Https, basic, retrying, shown};
use retries::Idempotent;
use std::collections::BTreeSet;
use std::sync::Arc;
use url::Url;

const USED: [&str; 8] =
    ["address", "username", "password", "headers", SKIP, AUTHORITY, CERTIFICATE, KEY];
/// Settings for writing and locking, which reading does not use, and for retries, which have one
/// policy.
const IGNORED: [&str; 8] = [
    "update_method",
    "lock_address",
    "lock_method",
    "unlock_address",
    "unlock_method",
    "retry_max",
    "retry_wait_min",
    "retry_wait_max",
];
/// The maximum size of a state, in bytes.
const MAX_STATE_BYTES: u64 = 1 << 30;
/// GitLab's message if the project is visible and lacks the state. A hidden project has "404
/// Project Not Found".
const NO_GITLAB_STATE: &str = "404 Not found";

pub(super) struct Http;

#[async_trait]
impl Backend for Http {
    fn has_workspaces(&self) -> bool {
        false
    }

    async fn read(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Result<BackendState, BackendError> {
        let settings = settings.clone().with_variables(|name| reader.variable(name));
        read(&settings, workspace, &Client::new(reader, &settings)?).await
    }

    /// Servers also return 404 for what they hide, as GitLab does for a project that the token may
    /// not see. So a 404 counts only if it is not an error page, or is GitLab's response for a
    /// missing state.
    async fn confirm_absence(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<Absence, BackendError> {
        let settings = settings.clone().with_variables(|name| reader.variable(name));
        let address = state_address(&settings, DEFAULT_WORKSPACE)?;
        let place = shown(&address);
        let client = Client::new(reader, &settings)?;
        let response = send(&settings, "GET", address, Bytes::new(), &client).await?;
        let status = response.status();
        let is_empty = response.body().trim_ascii().is_empty();
        let is_absent = match status {
            StatusCode::OK | StatusCode::NO_CONTENT => is_empty,
            StatusCode::NOT_FOUND => {
                is_empty || rest::json(&response)["message"] == NO_GITLAB_STATE
            }
            _ if retries::is_transient(status.as_u16()) => {
                let problem = rest::returned(&response, None);
                return Err(BackendError::Refused { place, problem });
            }
            _ => false,
        };
        if is_absent {
            return Ok(Absence::Proven);
        }
        Ok(Absence::Unproven(format!(
            "{place} returned {status} with an error page, so the address may be wrong or the credentials may lack access"
        )))
    }

    async fn workspaces(
        &self,
        _: &BackendReader,
        _: &BackendSettings,
    ) -> Result<BTreeSet<String>, BackendError> {
        Ok(BTreeSet::new())
    }

    async fn open(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<Box<dyn StateBackend>, BackendError> {
        let settings = settings.clone().with_variables(|name| reader.variable(name));
        let address = state_address(&settings, workspace)?;
        let client = Client::new(reader, &settings)?;
        Ok(Box::new(HttpState { settings, address, client, holder }))
    }
}

/// Sends requests with retries, and with the backend's TLS settings.
struct Client {
    https: Arc<dyn Https>,
    connection: ConnectionSettings,
}

impl Client {
    fn new(reader: &BackendReader, settings: &BackendSettings) -> Result<Client, BackendError> {
        let connection = http_connection::read(reader, settings)?;
        Ok(Client { https: reader.https.clone(), connection })
    }

    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, BackendError> {
        request.extensions_mut().insert(self.connection.clone());
        Ok(retrying::send(&*self.https, request, MAX_STATE_BYTES).await?)
    }
}

async fn read(
    settings: &BackendSettings,
    workspace: &str,
    client: &Client,
) -> Result<BackendState, BackendError> {
    let address = state_address(settings, workspace)?;
    // The URL without credentials, because it is shown and recorded.
    let place = shown(&address);
    let response = send(settings, "GET", address, Bytes::new(), client).await?;
    let file = match response.status() {
        StatusCode::OK if !response.body().is_empty() => Some(response.into_body()),
        StatusCode::OK | StatusCode::NO_CONTENT | StatusCode::NOT_FOUND => None,
        _ => return Err(BackendError::Refused { place, problem: rest::returned(&response, None) }),
    };
    Ok(BackendState { place, file })
}

fn state_address(settings: &BackendSettings, workspace: &str) -> Result<Url, BackendError> {
    settings.check(&USED, &IGNORED)?;
    let address =
        url(settings, "address")?.ok_or_else(|| settings.wrong("address", "is not set"))?;
    match workspace {
        DEFAULT_WORKSPACE => Ok(address),
        _ => Err(settings.wrong(
            "address",
            "identifies a single state: this backend does not support workspaces",
        )),
    }
}

fn url(settings: &BackendSettings, name: &str) -> Result<Option<Url>, BackendError> {
    settings
        .text(name)?
        .map(Url::parse)
        .transpose()
        .map_err(|_| settings.wrong(name, "is not a valid URL"))
}

async fn send(
    settings: &BackendSettings,
    method: &str,
    address: Url,
    body: Bytes,
    client: &Client,
) -> Result<Response<Bytes>, BackendError> {
    client.send(request(settings, method, address, body)?).await
}

fn request(
    settings: &BackendSettings,
    method: &str,
    mut address: Url,
    body: Bytes,
) -> Result<Request<Bytes>, BackendError> {
    let address_login = basic(&address);
    // These fail only for URLs that cannot have credentials.
    let _ = address.set_username("");
    let _ = address.set_password(None);
    let mut request = Request::builder().method(method).uri(address.as_str());
    if let Some(name) = settings.text("username")? {
        let password = settings.text("password")?.unwrap_or_default();
        let token = STANDARD.encode(format!("{name}:{password}"));
        request = request.header(AUTHORIZATION, format!("Basic {token}"));
    } else if let Some(authorization) = address_login {
        request = request.header(AUTHORIZATION, authorization);
    }
    for (name, value) in settings.texts("headers")? {
        request = request.header(name, value);
    }
    if !body.is_empty() {
        request = request
            .header(CONTENT_TYPE, "application/json")
            .header("content-md5", STANDARD.encode(Md5::digest(&body)));
    }
    request.body(body).map_err(|error| BackendError::Refused {
        place: shown(&address),
        problem: error.to_string(),
    })
}

/// The state at an address, with its lock.
struct HttpState {
    settings: BackendSettings,
    address: Url,
    client: Client,
    holder: LockHolder,
}

impl HttpState {
    /// Sends the lock info to the URL configured for `action` ("lock" or "unlock"). Returns `None`
    /// if there is no such URL.
    async fn send_lock(&self, action: &str) -> Result<Option<Response<Bytes>>, BackendError> {
        let settings = &self.settings;
        let Some(address) = url(settings, &format!("{action}_address"))? else { return Ok(None) };
        let usual = action.to_uppercase();
        let method = settings.text(&format!("{action}_method"))?.unwrap_or(&usual);
        let body = self.holder.to_json("").into();
        let mut request = request(settings, method, address, body)?;
        // An unlock names its lock, so a second one does not release another process's.
        if action == "unlock" {
            request.extensions_mut().insert(Idempotent);
        }
        Ok(Some(self.client.send(request).await?))
    }

    fn unwritable(&self, request: &str, response: &Response<Bytes>) -> BackendError {
        let problem = format!("the {request} failed: {}", rest::returned(response, None));
        BackendError::Unwritable { place: self.place(), problem }
    }
}

#[async_trait]
impl StateBackend for HttpState {
    fn place(&self) -> String {
        shown(&self.address)
    }

    async fn lock(&self) -> Result<(), BackendError> {
        let Some(response) = self.send_lock("lock").await? else { return Ok(()) };
        match response.status() {
            StatusCode::OK => Ok(()),
            StatusCode::CONFLICT | StatusCode::LOCKED => Err(locked(self.place(), response.body())),
            status if status.is_server_error() => {
                let problem =
                    format!("{}, and may have stored it", rest::returned(&response, None));
                Err(self.holder.not_released(self.place(), problem))
            }
            _ => Err(self.unwritable("lock", &response)),
        }
    }

    async fn unlock(&self) -> Result<(), BackendError> {
        if self.settings.string("lock_address").is_none() {
            return Ok(());
        }
        let problem = match self.send_lock("unlock").await {
            Ok(Some(response)) if !response.status().is_success() => {
                rest::returned(&response, None)
            }
            Ok(_) => return Ok(()),
            Err(error) => error.to_string(),
        };
        Err(self.holder.not_released(self.place(), problem))
    }

    async fn read(&self) -> Result<Option<Held>, BackendError> {
        let state = read(&self.settings, DEFAULT_WORKSPACE, &self.client).await?;
        Ok(state.file.map(|content| Held { content, version: None }))
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, BackendError> {
        // The protocol has no conditional write. Reading again just before the write makes it less
        // likely to overwrite another writer's state if there is no lock.
        if self.read().await?.map(|held| held.content) != over.map(|held| held.content) {
            return Ok(false);
        }
        let mut address = self.address.clone();
        if self.settings.string("lock_address").is_some() {
            address.query_pairs_mut().append_pair("ID", &self.holder.id);
        }
        let method = self.settings.text("update_method")?.unwrap_or("POST");
        let response = send(&self.settings, method, address, content, &self.client).await?;
        match response.status() {
            StatusCode::OK | StatusCode::CREATED | StatusCode::NO_CONTENT => Ok(true),
            _ => Err(self.unwritable("update", &response)),
        }
    }

    async fn delete(&self, held: Held) -> Result<(), BackendError> {
        self.write(emptied(&held.content).into(), Some(held)).await.map(drop)
    }
}
