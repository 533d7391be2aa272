//! The `azurerm` backend: the blob `KEY`, and `KEYenv:WORKSPACE` for other workspaces than the
//! default one.

mod account;
mod cloud;
mod entra;
mod shared_key;
mod writing;

use super::BackendReader;
use super::LockHolder;
use super::StateBackend;
use super::backend::{Absence, Backend};
use super::environment::Access;
use super::{BackendError, BackendSettings, BackendState, rest};
use account::{Account, Authorization};
use async_trait::async_trait;
use bytes::Bytes;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use http::request::Builder;
use http::{Method, Request, Response, StatusCode};
use percent_encoding::percent_decode_str;
use quick_xml::Reader;
use quick_xml::errors::IllFormedError;
use quick_xml::escape::unescape;
use quick_xml::events::Event;
use std::collections::BTreeSet;
use writing::AzureState;

/// The settings that have no environment variable.
const NAMES: [&str; 4] = ["storage_account_name", "container_name", "key", "resource_group_name"];
/// The settings that can come from the environment, each with its variables.
const VARIABLES: [(&str, &[&str]); 26] = [
    ("subscription_id", &["ARM_SUBSCRIPTION_ID"]),
    ("lookup_blob_endpoint", &["ARM_USE_DNS_ZONE_ENDPOINT"]),
    ("snapshot", &["ARM_SNAPSHOT"]),
    ("environment", &["ARM_ENVIRONMENT"]),
    ("metadata_host", &["ARM_METADATA_HOSTNAME", "ARM_METADATA_HOST"]),
    ("access_key", &["ARM_ACCESS_KEY"]),
    ("sas_token", &["ARM_SAS_TOKEN"]),
    ("use_azuread_auth", &["ARM_USE_AZUREAD"]),
    ("tenant_id", &["ARM_TENANT_ID"]),
    ("client_id", &["ARM_CLIENT_ID"]),
    ("client_id_file_path", &["ARM_CLIENT_ID_FILE_PATH"]),
    ("client_certificate", &["ARM_CLIENT_CERTIFICATE"]),
    ("client_certificate_path", &["ARM_CLIENT_CERTIFICATE_PATH"]),
    ("client_certificate_password", &["ARM_CLIENT_CERTIFICATE_PASSWORD"]),
    ("client_secret", &["ARM_CLIENT_SECRET"]),
    ("client_secret_file_path", &["ARM_CLIENT_SECRET_FILE_PATH"]),
    ("use_oidc", &["ARM_USE_OIDC"]),
    (
        "ado_pipeline_service_connection_id",
        &[
            "ARM_ADO_PIPELINE_SERVICE_CONNECTION_ID",
            "ARM_OIDC_AZURE_SERVICE_CONNECTION_ID",
            "AZURESUBSCRIPTION_SERVICE_CONNECTION_ID",
        ],
    ),
    (
        "oidc_request_token",
        &["ARM_OIDC_REQUEST_TOKEN", "ACTIONS_ID_TOKEN_REQUEST_TOKEN", "SYSTEM_ACCESSTOKEN"],
    ),
    (
        "oidc_request_url",
        &["ARM_OIDC_REQUEST_URL", "ACTIONS_ID_TOKEN_REQUEST_URL", "SYSTEM_OIDCREQUESTURI"],
    ),
    ("oidc_token", &["ARM_OIDC_TOKEN"]),
    ("oidc_token_file_path", &["ARM_OIDC_TOKEN_FILE_PATH"]),
    ("use_aks_workload_identity", &["ARM_USE_AKS_WORKLOAD_IDENTITY"]),
    ("use_msi", &["ARM_USE_MSI"]),
    ("msi_endpoint", &["ARM_MSI_ENDPOINT"]),
    ("use_cli", &["ARM_USE_CLI"]),
];
/// OpenTofu's encryption settings. They are taken from the environment only to be refused. The
/// misspelt name is OpenTofu's.
const UNSUPPORTED: [(&str, &[&str]); 2] = [
    ("customer_provided_key", &["ARM_CUSTOMER_PROVIDED_KEY"]),
    ("encryption_scope", &["ARM_ENCRYPTION_SCOPE", "ARM_ENCYRPTION_SCOPE"]),
];
const WORKSPACE: &str = "env:";
const API_VERSION: &str = "2023-11-03";

pub(super) struct Azure;

#[async_trait]
impl Backend for Azure {
    fn required_settings(&self) -> &'static [&'static str] {
        &["storage_account_name", "container_name", "key"]
    }

    fn state_id(&self, settings: &BackendSettings, workspace: &str) -> Option<String> {
        let account = settings.string("storage_account_name")?;
        let container = settings.string("container_name")?;
        Some(format!(
            "azurerm://{account}/{container}/{}",
            blob_name(&without_dots(&decoded(settings.string("key")?)), workspace)
        ))
    }

    fn may_be_partial(&self, settings: &BackendSettings) -> bool {
        self.state_id(settings, DEFAULT_WORKSPACE).is_none()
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
        Container::connect(settings, reader.access(settings)?).await?.read(workspace).await
    }

    /// Azure returns `BlobNotFound` only if the container exists and the caller may read it.
    async fn confirm_absence(
        &self,
        _: &BackendReader,
        _: &BackendSettings,
    ) -> Result<Absence, BackendError> {
        Ok(Absence::Proven)
    }

    async fn workspaces(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<BTreeSet<String>, BackendError> {
        if self.state_id(settings, DEFAULT_WORKSPACE).is_none() {
            return Ok(BTreeSet::new());
        }
        Container::connect(settings, reader.access(settings)?).await?.workspaces().await
    }

    async fn open(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<Box<dyn StateBackend>, BackendError> {
        let container =
            Container::connect(settings, reader.access(settings)?.for_writing()).await?;
        Ok(Box::new(AzureState::new(container, workspace, holder)))
    }
}

fn blob_name(key: &str, workspace: &str) -> String {
    match workspace {
        DEFAULT_WORKSPACE => key.to_owned(),
        workspace => format!("{key}{WORKSPACE}{workspace}"),
    }
}

/// Terraform puts the key into URLs as it is, so the server decodes it.
fn decoded(key: &str) -> String {
    percent_decode_str(key).decode_utf8_lossy().into_owned()
}

/// Resolves the segments `.` and `..`, as in a URL.
fn without_dots(key: &str) -> String {
    let mut segments = Vec::new();
    for segment in key.split('/') {
        match segment {
            "." => {}
            ".." => segments.truncate(segments.len().saturating_sub(1)),
            segment => segments.push(segment),
        }
    }
    segments.join("/")
}

/// A backend's container, with credentials.
struct Container {
    access: Access,
    account: Account,
    name: String,
    key: String,
    /// Whether a blob gets a snapshot before it is overwritten.
    snapshot: bool,
}

impl Container {
    async fn connect(
        settings: &BackendSettings,
        access: Access,
    ) -> Result<Container, BackendError> {
        let access = access.with_sources(&VARIABLES);
        let settings = &access.complete(&access.complete(settings, &VARIABLES), &UNSUPPORTED);
        let used = NAMES.into_iter().chain(VARIABLES.map(|(name, _)| name));
        settings.check(&used.collect::<Vec<_>>(), &["timeout_seconds"])?;
        let mut container = Container {
            name: settings.required("container_name")?.to_owned(),
            key: decoded(settings.required("key")?),
            snapshot: settings.switch("snapshot")?,
            account: Account::find(settings, &access).await?,
            access,
        };
        // Terraform sends dots as they are. Only a listing shows whether the server has kept them
        // in the blob's name.
        let resolved = without_dots(&container.key);
        if resolved != container.key && container.list(&container.key).await?.is_empty() {
            container.key = resolved;
        }
        Ok(container)
    }

    async fn read(&self, workspace: &str) -> Result<BackendState, BackendError> {
        let blob = blob_name(&self.key, workspace);
        let place = self.place(&blob);
        match self.find(Method::GET, &blob).await {
            // Terraform creates an empty blob to take its first lock.
            Ok(response) => {
                let file = response.map(Response::into_body).filter(|body| !body.is_empty());
                Ok(BackendState { place, file })
            }
            Err(problem) => Err(BackendError::Refused { place, problem }),
        }
    }

    async fn workspaces(&self) -> Result<BTreeSet<String>, BackendError> {
        let prefix = format!("{}{WORKSPACE}", self.key);
        let blobs = self.list(&prefix).await?;
        let names = blobs.iter().filter_map(|blob| blob.strip_prefix(&prefix));
        Ok(names.filter(|name| !name.contains('/')).map(str::to_owned).collect())
    }

    async fn list(&self, prefix: &str) -> Result<Vec<String>, BackendError> {
        let refused = |problem| BackendError::Refused { place: self.place(prefix), problem };
        let mut names = Vec::new();
        let mut marker = None::<String>;
        loop {
            let mut query = vec![("restype", "container"), ("comp", "list"), ("prefix", prefix)];
            query.extend(marker.as_deref().map(|marker| ("marker", marker)));
            let listed = self
                .send(self.request(Method::GET, None, &query), Bytes::new())
                .await
                .and_then(rest::success)
                .map_err(refused)?;
            let page = ListingPage::parse(&String::from_utf8_lossy(listed.body()))
                .map_err(|error| refused(format!("the list of blobs is not valid XML: {error}")))?;
            names.extend(page.names);
            marker = page.next_marker;
            if marker.is_none() {
                return Ok(names);
            }
        }
    }

    fn place(&self, blob: &str) -> String {
        format!("azurerm://{}/{}/{blob}", self.account.name, self.name)
    }

    fn request(&self, method: Method, blob: Option<&str>, query: &[(&str, &str)]) -> Builder {
        let mut segments = vec![&*self.name];
        match blob {
            // If the name has `.` or `..` segments, send it as one segment with escaped slashes.
            // Otherwise the HTTP client would resolve the dots, and change the path after the
            // request was signed.
            Some(blob) if without_dots(blob) != blob => segments.push(blob),
            blob => segments.extend(blob.into_iter().flat_map(|name| name.split('/'))),
        }
        let path: Vec<String> = segments.into_iter().map(rest::escape).collect();
        let mut query = vec![rest::query(query)];
        if let Authorization::Sas(token) = &self.account.authorization {
            query.push(token.expose().to_owned());
        }
        query.retain(|part| !part.is_empty());
        let separator = if query.is_empty() { "" } else { "?" };
        let url =
            format!("{}/{}{separator}{}", self.account.endpoint, path.join("/"), query.join("&"));
        let date = self.access.environment.clock.now().strftime("%a, %d %b %Y %H:%M:%S GMT");
        let request = Request::builder().method(method).uri(url);
        request.header("x-ms-version", API_VERSION).header("x-ms-date", date.to_string())
    }

    async fn send(&self, request: Builder, body: Bytes) -> Result<Response<Bytes>, String> {
        let request = match &self.account.authorization {
            Authorization::Sas(_) => rest::build(request, body)?,
            Authorization::Token(token) => rest::build(rest::bearer(request, token), body)?,
            Authorization::Key(key) => {
                shared_key::sign(rest::build(request, body)?, &self.account.name, key)?
            }
        };
        self.access.send(request).await
    }

    /// Sends GET or HEAD for a blob. `None` only if the container exists and lacks the blob.
    async fn find(&self, method: Method, blob: &str) -> Result<Option<Response<Bytes>>, String> {
        let response = self.send(self.request(method, Some(blob), &[]), Bytes::new()).await?;
        match (response.status(), rest::header(&response, "x-ms-error-code")) {
            (StatusCode::NOT_FOUND, Some("BlobNotFound")) => Ok(None),
            _ => rest::success(response).map(Some),
        }
    }
}

/// One response to a request for a list of blobs.
#[derive(Default)]
struct ListingPage {
    names: Vec<String>,
    next_marker: Option<String>,
}

impl ListingPage {
    fn parse(xml: &str) -> quick_xml::Result<ListingPage> {
        const ROOT: &str = "EnumerationResults";
        let mut page = ListingPage::default();
        let mut reader = Reader::from_str(xml);
        loop {
            match reader.read_event()? {
                Event::Start(tag) if &*tag == "Name" => {
                    page.names.push(unescape(&reader.read_text(tag.name())?)?.into_owned());
                }
                Event::Start(tag) if &*tag == "NextMarker" => {
                    let marker = unescape(&reader.read_text(tag.name())?)?.into_owned();
                    page.next_marker = (!marker.is_empty()).then_some(marker);
                }
                Event::End(tag) if &*tag == ROOT => return Ok(page),
                Event::Eof => return Err(IllFormedError::MissingEndTag(ROOT.to_owned()).into()),
                _ => {}
            }
        }
    }
}
