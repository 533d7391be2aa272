//! The `cloud` block and the `remote` backend: workspaces of HCP Terraform or Terraform Enterprise.

mod mapping;
mod writing;

use super::backend::{Absence, Backend};
use super::environment::Access;
use super::rest::{self, escape};
use super::{BackendError, BackendReader, BackendSettings, BackendState, LockHolder, StateBackend};
use crate::terraform::Held;
use async_trait::async_trait;
use bytes::Bytes;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{Method, Request, Response, StatusCode};
use mapping::Mapping;
use project_settings::secrets::Secret;
use providers::services::{DiscoveryError, HostName, RequestError};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use url::Url;
use values::remedy::PLUMB;
use writing::HcpState;

const USED: [&str; 4] = ["hostname", "organization", "token", "workspaces"];
/// Settings that can come from environment variables. Only a `cloud` block reads them; the `remote`
/// backend does not.
const VARIABLES: [(&str, &[&str]); 2] =
    [("hostname", &["TF_CLOUD_HOSTNAME"]), ("organization", &["TF_CLOUD_ORGANIZATION"])];
const HOST: &str = "app.terraform.io";
const JSON_API: &str = "application/vnd.api+json";

pub(super) struct Hcp;

#[async_trait]
impl Backend for Hcp {
    fn state_id(&self, settings: &BackendSettings, workspace: &str) -> Option<String> {
        let name = Mapping::from_settings(settings).ok()?.name(workspace).ok()?;
        Some(format!("{}/{name}", settings.string("organization")?))
    }

    fn may_be_partial(&self, settings: &BackendSettings) -> bool {
        settings.kind == "remote" && self.state_id(settings, DEFAULT_WORKSPACE).is_none()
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
        let organization = Organization::connect(settings, reader.access(settings)?).await?;
        organization.workspace(workspace).await?.read().await
    }

    /// The read has found the workspace, and checked that the token may read its states.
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
        if !Mapping::from_settings(settings).is_ok_and(|mapping| mapping.filters().is_some()) {
            return Ok(BTreeSet::new());
        }
        Organization::connect(settings, reader.access(settings)?).await?.workspaces(None).await
    }

    async fn open(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<Box<dyn StateBackend>, BackendError> {
        let access = reader.access(settings)?.for_writing();
        let organization = Organization::connect(settings, access).await?;
        Ok(Box::new(HcpState::new(organization.workspace(workspace).await?, holder)))
    }
}

impl BackendReader {
    /// The name of a workspace in HCP Terraform, if its runs are remote.
    pub(crate) async fn name_in_remote_runs(
        &self,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Option<String> {
        let organization = Organization::connect(settings, self.access(settings).ok()?).await;
        let workspace = organization.ok()?.workspace(workspace).await.ok()?;
        workspace.runs_remotely.then_some(workspace.name)
    }
}

/// The host's name, in one spelling.
pub(super) fn host(settings: &BackendSettings) -> String {
    let hostname = settings.string("hostname").unwrap_or(HOST);
    hostname
        .parse::<HostName>()
        .map_or_else(|_| hostname.to_owned(), |host| host.as_str().to_owned())
}

/// An organization's API, with a token.
struct Organization {
    access: Access,
    token: Secret,
    host: HostName,
    api: Url,
    name: String,
    mapping: Mapping,
}

/// A workspace that exists and that the token may see.
struct Workspace {
    organization: Organization,
    name: String,
    id: String,
    runs_remotely: bool,
}

impl Organization {
    async fn connect(
        settings: &BackendSettings,
        access: Access,
    ) -> Result<Organization, BackendError> {
        let variables: &[_] = if settings.kind == "cloud" { &VARIABLES } else { &[] };
        let access = access.with_sources(&VARIABLES);
        let settings = &access.complete(settings, variables);
        // Only the `token` setting needs this guard. A token from any other source was configured
        // for this very host, so the deployment trusts the host.
        if settings.string("token").is_some() && host(settings) != HOST {
            access.guard_endpoint(settings, "hostname", &["token"])?;
        }
        settings.check(&USED, &[])?;
        let name = settings.required("organization")?.to_owned();
        let mapping = Mapping::from_settings(settings)?;
        let host: HostName = settings
            .text("hostname")?
            .unwrap_or(HOST)
            .parse()
            .map_err(|_| settings.wrong("hostname", "is not a host name"))?;
        let hosts = access
            .environment
            .hosts
            .as_ref()
            .map_err(|problem| settings.no_credentials(problem))?;
        let token = match settings.text("token")? {
            Some(token) => Secret::new(token),
            None => {
                match hosts.token(&host).await.map_err(|error| settings.no_credentials(error))? {
                    Some(token) => Secret::new(token.reveal()),
                    None => {
                        let variable = host.as_str().replace('-', "__").replace('.', "_");
                        return Err(settings.no_credentials(format!(
                        "there is no token for {host}. Set TF_TOKEN_{variable}, or run `{PLUMB} login {host}`"
                    )));
                    }
                }
            }
        };
        let api = hosts.url(&host, "tfe.v2").await.map_err(|error| {
            let is_transient = match &error {
                DiscoveryError::Unreachable { source: RequestError::Https(error), .. } => {
                    error.transient().is_some()
                }
                DiscoveryError::Refused { status, .. } => retries::is_transient(status.as_u16()),
                _ => false,
            };
            BackendError::Refused { place: format!("{host}/{name}"), problem: error.to_string() }
                .transient_if(is_transient)
        })?;
        Ok(Organization { access, token, host, api, name, mapping })
    }

    /// Finds the workspace that the selected one maps to.
    async fn workspace(self, selected: &str) -> Result<Workspace, BackendError> {
        let name = self.mapping.name(selected)?;
        if self.mapping.has_tags() && !self.workspaces(Some(&name)).await?.contains(&name) {
            let problem = "the cloud block does not select this workspace: it does not exist, \
                lacks the block's tags, is in another project, or the token may not see it. Select \
                another workspace, or add the tags to this one";
            return Err(BackendError::Refused {
                place: self.place(&name),
                problem: problem.to_owned(),
            });
        }
        let (id, runs_remotely) = self
            .describe(&name)
            .await
            .and_then(|workspace| {
                let id = workspace["id"].as_str().ok_or("the response is not a workspace")?;
                let mode = workspace["attributes"]["execution-mode"].as_str();
                Ok((escape(id), matches!(mode, Some("remote" | "agent"))))
            })
            .map_err(|problem| BackendError::Refused { place: self.place(&name), problem })?;
        Ok(Workspace { organization: self, name, id, runs_remotely })
    }

    /// The workspaces that can be selected. With `search`, the server may leave out those whose
    /// names do not contain it.
    async fn workspaces(&self, search: Option<&str>) -> Result<BTreeSet<String>, BackendError> {
        let refused = |problem| BackendError::Refused { place: self.place(""), problem };
        let Some(mut filters) = self.mapping.filters() else { return Ok(BTreeSet::new()) };
        filters.extend(search.map(|name| ("search[name]".to_owned(), name.to_owned())));
        if let Some(project) = self.mapping.project(&self.access) {
            let by_name = [("filter[names]".to_owned(), project.to_owned())];
            let projects = self.list("projects", &by_name).await.map_err(refused)?;
            let id = projects
                .iter()
                .find(|listed| listed["attributes"]["name"] == project)
                .and_then(|project| project["id"].as_str());
            filters.extend(id.map(|id| ("filter[project][id]".to_owned(), id.to_owned())));
        }
        let listed = self.list("workspaces", &filters).await.map_err(refused)?;
        let names = listed.iter().filter_map(|workspace| workspace["attributes"]["name"].as_str());
        Ok(names.filter_map(|name| self.mapping.selected(name)).map(str::to_owned).collect())
    }

    fn place(&self, workspace: &str) -> String {
        format!("{}/{}/{workspace}", self.host, self.name)
    }

    async fn list(
        &self,
        collection: &str,
        filters: &[(String, String)],
    ) -> Result<Vec<Json>, String> {
        let mut items = Vec::new();
        let mut page = 1;
        loop {
            let number = page.to_string();
            let mut query = vec![("page[size]", "100"), ("page[number]", &*number)];
            query.extend(filters.iter().map(|(name, value)| (&**name, &**value)));
            let path = format!(
                "organizations/{}/{collection}?{}",
                escape(&self.name),
                rest::query(&query)
            );
            let listed = rest::json(&rest::success(self.get(&path).await?)?);
            items.extend(listed["data"].as_array().into_iter().flatten().cloned());
            match listed["meta"]["pagination"]["next-page"].as_u64() {
                Some(next) if next > page => page = next,
                _ => return Ok(items),
            }
        }
    }

    async fn describe(&self, workspace: &str) -> Result<Json, String> {
        let path = format!("organizations/{}/workspaces/{}", escape(&self.name), escape(workspace));
        let response = self.get(&path).await?;
        // The API returns 404 both for a missing workspace and for one that the token may not see,
        // so 404 never counts as "no state".
        if response.status() == StatusCode::NOT_FOUND {
            return Err("the workspace does not exist, or the token may not see it".to_owned());
        }
        Ok(rest::json(&rest::success(response)?)["data"].clone())
    }

    async fn get(&self, path: &str) -> Result<Response<Bytes>, String> {
        self.send(Method::GET, path, Bytes::new()).await
    }

    /// `path` is relative to the API, or a URL. Only the API's host gets the token.
    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Response<Bytes>, String> {
        self.access.send(self.request(method, path, body)?).await
    }

    fn request(&self, method: Method, path: &str, body: Bytes) -> Result<Request<Bytes>, String> {
        let url = self.api.join(path).map_err(|_| "the server sent an invalid URL")?;
        let mut request = Request::builder().method(method).uri(url.as_str());
        if url.origin() == self.api.origin() || HostName::of(&url).as_ref() == Some(&self.host) {
            request = rest::bearer(request, &self.token).header(CONTENT_TYPE, JSON_API);
        }
        rest::build(request.header(ACCEPT, format!("{JSON_API}, */*")), body)
    }
}

impl Workspace {
    async fn read(&self) -> Result<BackendState, BackendError> {
        let file = self.state().await?.map(|held| held.content);
        Ok(BackendState { place: self.place(), file })
    }

    fn place(&self) -> String {
        self.organization.place(&self.name)
    }

    /// The current state, with the id of its version.
    async fn state(&self) -> Result<Option<Held>, BackendError> {
        let download = async {
            let Some(version) = self.current_version().await? else { return Ok(None) };
            let url = version["attributes"]["hosted-state-download-url"]
                .as_str()
                .ok_or("the current state version cannot be downloaded yet")?;
            let content = rest::success(self.organization.get(url).await?)?.into_body();
            if content.is_empty() {
                return Err("the download of the current state version is empty".to_owned());
            }
            let version = version["id"].as_str().map(str::to_owned);
            Ok(Some(Held { content, version }))
        };
        download.await.map_err(|problem| BackendError::Refused { place: self.place(), problem })
    }

    async fn current_version(&self) -> Result<Option<Json>, String> {
        let path = format!("workspaces/{}/current-state-version", self.id);
        let response = self.organization.get(&path).await?;
        if response.status() != StatusCode::NOT_FOUND {
            return Ok(Some(rest::json(&rest::success(response)?)["data"].clone()));
        }
        // A token that may not read states also gets 404.
        let workspace = self.organization.describe(&self.name).await?;
        let may_read = workspace["attributes"]["permissions"]["can-read-state-versions"] == true;
        if may_read && workspace["relationships"]["current-state-version"]["data"].is_null() {
            Ok(None)
        } else {
            Err("the token may not read the workspace's state versions".to_owned())
        }
    }
}
