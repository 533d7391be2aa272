//! The `gcs` backend: the objects `PREFIX/WORKSPACE.tfstate` in a Cloud Storage bucket.

mod credentials;
mod federation;
mod fields;
mod writing;

use super::backend::{Absence, Backend};
use super::environment::Access;
use super::rest::{self, escape};
use super::{BackendError, BackendReader, BackendSettings, BackendState, LockHolder, StateBackend};
use crate::terraform::Held;
use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use http::request::Builder;
use http::{Request, Response, StatusCode};
use project_settings::secrets::Secret;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use url::Url;
use writing::GcsState;

const USED: [&str; 10] = [
    "bucket",
    "prefix",
    "credentials",
    "access_token",
    "impersonate_service_account",
    "impersonate_service_account_delegates",
    "encryption_key",
    "kms_encryption_key",
    "storage_custom_endpoint",
    "universe_domain",
];
const VARIABLES: [(&str, &[&str]); 6] = [
    ("access_token", &["GOOGLE_OAUTH_ACCESS_TOKEN"]),
    ("credentials", &["GOOGLE_BACKEND_CREDENTIALS", "GOOGLE_CREDENTIALS"]),
    (
        "impersonate_service_account",
        &["GOOGLE_BACKEND_IMPERSONATE_SERVICE_ACCOUNT", "GOOGLE_IMPERSONATE_SERVICE_ACCOUNT"],
    ),
    ("encryption_key", &["GOOGLE_ENCRYPTION_KEY"]),
    ("kms_encryption_key", &["GOOGLE_KMS_ENCRYPTION_KEY"]),
    (
        "storage_custom_endpoint",
        &["GOOGLE_BACKEND_STORAGE_CUSTOM_ENDPOINT", "GOOGLE_STORAGE_CUSTOM_ENDPOINT"],
    ),
];
/// OpenTofu's variable for `universe_domain`, which selects a sovereign cloud.
const UNIVERSE_VARIABLE: &str = "GOOGLE_BACKEND_UNIVERSE_DOMAIN";
const ENDPOINT: &str = "https://storage.googleapis.com/storage/v1/";
const STATE: &str = ".tfstate";

pub(super) struct Gcs;

#[async_trait]
impl Backend for Gcs {
    fn required_settings(&self) -> &'static [&'static str] {
        &["bucket"]
    }

    fn state_id(&self, settings: &BackendSettings, workspace: &str) -> Option<String> {
        Some(format!("gs://{}/{}{workspace}{STATE}", settings.string("bucket")?, folder(settings)))
    }

    fn may_be_partial(&self, settings: &BackendSettings) -> bool {
        settings.string("prefix").is_none() || self.state_id(settings, DEFAULT_WORKSPACE).is_none()
    }

    fn has_unsupported_access(&self) -> bool {
        true
    }

    async fn read(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Result<BackendState, BackendError> {
        Bucket::connect(settings, reader.access(settings)?).await?.read(workspace).await
    }

    /// The read has listed the bucket. But `prefix` is optional, so one that was left to
    /// `-backend-config` and forgotten causes no error.
    async fn confirm_absence(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<Absence, BackendError> {
        if settings.string("prefix").is_some() {
            return Ok(Absence::Proven);
        }
        let bucket = Bucket::connect(settings, reader.access(settings)?).await?;
        let refused = |problem| BackendError::Refused { place: bucket.url_of(""), problem };
        let names = bucket.list("").await.map_err(refused)?;
        Ok(match names.iter().find(|name| name.ends_with('/')) {
            Some(folder) => Absence::Unproven(format!(
                "the backend has no prefix, and its state may be in a folder such as {}",
                bucket.url_of(&rest::line(folder))
            )),
            None => Absence::Proven,
        })
    }

    async fn workspaces(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<BTreeSet<String>, BackendError> {
        if self.state_id(settings, DEFAULT_WORKSPACE).is_none() {
            return Ok(BTreeSet::new());
        }
        Bucket::connect(settings, reader.access(settings)?).await?.workspaces().await
    }

    async fn open(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<Box<dyn StateBackend>, BackendError> {
        let bucket = Bucket::connect(settings, reader.access(settings)?.for_writing()).await?;
        Ok(Box::new(GcsState::new(bucket, workspace, holder)))
    }
}

/// The prefix as Terraform cleans it: empty, or ending with a slash.
fn folder(settings: &BackendSettings) -> String {
    let mut parts = Vec::new();
    for part in settings.string("prefix").unwrap_or_default().split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    parts.into_iter().map(|part| format!("{part}/")).collect()
}

/// Whether the endpoint is the public one, or one of Private Service Connect.
fn is_googles(endpoint: &Url) -> bool {
    let host = endpoint.host_str().unwrap_or_default();
    endpoint.scheme() == "https"
        && (host == "storage.googleapis.com" || host.ends_with(".p.googleapis.com"))
}

/// How a state is encrypted. Lock objects always use the bucket's default.
enum Encryption {
    BucketDefault,
    Customer([u8; 32]),
    Kms(String),
}

impl Encryption {
    fn from_settings(
        settings: &BackendSettings,
        access: &Access,
    ) -> Result<Encryption, BackendError> {
        match (settings.text("encryption_key")?, settings.text("kms_encryption_key")?) {
            (None, None) => Ok(Encryption::BucketDefault),
            (None, Some(name)) => Ok(Encryption::Kms(name.to_owned())),
            (Some(_), Some(_)) => {
                Err(settings.wrong("encryption_key", "cannot be set with kms_encryption_key"))
            }
            (Some(key), None) => {
                let text = access
                    .path_or_content("encryption_key", key)
                    .map_err(|problem| settings.no_credentials(problem))?;
                let key = STANDARD.decode(text.trim()).ok().and_then(|key| key.try_into().ok());
                let problem = "must be 32 bytes in base64, or the path of a file that holds them";
                key.map(Encryption::Customer)
                    .ok_or_else(|| settings.wrong("encryption_key", problem))
            }
        }
    }

    fn add_headers(&self, request: Builder) -> Builder {
        let Encryption::Customer(key) = self else { return request };
        request
            .header("x-goog-encryption-algorithm", "AES256")
            .header("x-goog-encryption-key", STANDARD.encode(key))
            .header("x-goog-encryption-key-sha256", STANDARD.encode(Sha256::digest(key)))
    }
}

/// A backend's bucket, with an access token.
struct Bucket {
    access: Access,
    token: Secret,
    /// The URL of the JSON API.
    endpoint: Url,
    name: String,
    folder: String,
    encryption: Encryption,
}

impl Bucket {
    async fn connect(settings: &BackendSettings, access: Access) -> Result<Bucket, BackendError> {
        let access = access.with_sources(&VARIABLES);
        let settings = &access.complete(settings, &VARIABLES);
        settings.check(&USED, &[])?;
        let universe = settings.text("universe_domain")?.or(access.variable(UNIVERSE_VARIABLE));
        if universe.is_some_and(|domain| !["", "googleapis.com"].contains(&domain)) {
            let problem =
                "is supported only as googleapis.com, also in GOOGLE_BACKEND_UNIVERSE_DOMAIN";
            return Err(settings.wrong("universe_domain", problem));
        }
        let name = settings.required("bucket")?.to_owned();
        settings.text("prefix")?;
        let endpoint = match settings.text("storage_custom_endpoint")? {
            None if access.variable("STORAGE_EMULATOR_HOST").is_some() => {
                let problem = "must be set, because STORAGE_EMULATOR_HOST is not supported";
                return Err(settings.wrong("storage_custom_endpoint", problem));
            }
            endpoint => Url::parse(endpoint.unwrap_or(ENDPOINT)),
        };
        let endpoint = endpoint
            .map_err(|_| settings.wrong("storage_custom_endpoint", "is not a valid URL"))?;
        if !is_googles(&endpoint) {
            const SETTING: &str = "storage_custom_endpoint";
            access.guard_endpoint(settings, SETTING, &["access_token", "credentials"])?;
            if settings.string("encryption_key").is_some() {
                access.guard_credentials(settings, SETTING, &["encryption_key"])?;
            }
        }
        let encryption = Encryption::from_settings(settings, &access)?;
        let token = credentials::access_token(settings, &access).await?;
        Ok(Bucket { access, token, endpoint, name, folder: folder(settings), encryption })
    }

    async fn read(&self, workspace: &str) -> Result<BackendState, BackendError> {
        let file = self.state(workspace).await?.map(|held| held.content);
        Ok(BackendState {
            place: self.place(workspace),
            file: file.filter(|file| !file.is_empty()),
        })
    }

    async fn workspaces(&self) -> Result<BTreeSet<String>, BackendError> {
        let place = self.url_of(&self.folder);
        let names = self
            .list(&self.folder)
            .await
            .map_err(|problem| BackendError::Refused { place, problem })?;
        let names =
            names.iter().filter_map(|name| name.strip_prefix(&self.folder)?.strip_suffix(STATE));
        Ok(names.map(str::to_owned).collect())
    }

    fn object(&self, workspace: &str) -> String {
        format!("{}{workspace}{STATE}", self.folder)
    }

    fn place(&self, workspace: &str) -> String {
        self.url_of(&self.object(workspace))
    }

    fn url_of(&self, object: &str) -> String {
        format!("gs://{}/{object}", self.name)
    }

    fn objects_url(&self) -> String {
        let api = self.endpoint.as_str().trim_end_matches('/');
        // Terraform documents the endpoint as `https://HOST/storage/v1/b`.
        let has_buckets = self.endpoint.path().trim_end_matches('/').ends_with("/b");
        let buckets = if has_buckets { "" } else { "/b" };
        format!("{api}{buckets}/{}/o", escape(&self.name))
    }

    async fn send(&self, request: Builder, body: Bytes) -> Result<Response<Bytes>, String> {
        self.access.send(rest::build(rest::bearer(request, &self.token), body)?).await
    }

    async fn state(&self, workspace: &str) -> Result<Option<Held>, BackendError> {
        let refused = |problem| BackendError::Refused { place: self.place(workspace), problem };
        let object = self.object(workspace);
        if let Some(held) = self.get(&object, &self.encryption).await.map_err(refused)? {
            return Ok(Some(held));
        }
        // A missing bucket and a wrong endpoint also give 404. Only a listing shows that the state
        // is absent.
        if self.list(&object).await.map_err(refused)?.contains(&object) {
            Err(refused("it is listed, but its download returned 404".to_owned()))
        } else {
            Ok(None)
        }
    }

    /// An object and its generation, or `None` for a 404.
    async fn get(&self, object: &str, encryption: &Encryption) -> Result<Option<Held>, String> {
        let request = Request::get(format!("{}/{}?alt=media", self.objects_url(), escape(object)));
        let response = self.send(encryption.add_headers(request), Bytes::new()).await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        let response = rest::success(response)?;
        let version = rest::header(&response, "x-goog-generation").map(str::to_owned);
        Ok(Some(Held { content: response.into_body(), version }))
    }

    /// The objects and folders whose names start with `prefix` and have no slash after it, except
    /// the one that ends a folder's name.
    async fn list(&self, prefix: &str) -> Result<Vec<String>, String> {
        let mut names = Vec::new();
        let mut page = None::<String>;
        loop {
            let mut query = vec![("prefix", prefix), ("delimiter", "/")];
            query.extend(page.as_deref().map(|page| ("pageToken", page)));
            let request = Request::get(format!("{}?{}", self.objects_url(), rest::query(&query)));
            let listing = rest::json(&rest::success(self.send(request, Bytes::new()).await?)?);
            if !listing.is_object() {
                return Err("the response is not a list of objects".to_owned());
            }
            let items = listing["items"].as_array().into_iter().flatten();
            names.extend(items.filter_map(|item| item["name"].as_str()).map(str::to_owned));
            let folders = listing["prefixes"].as_array().into_iter().flatten();
            names.extend(folders.filter_map(|folder| folder.as_str()).map(str::to_owned));
            match listing["nextPageToken"].as_str().filter(|next| !next.is_empty()) {
                Some(next) => page = Some(next.to_owned()),
                None => return Ok(names),
            }
        }
    }
}
