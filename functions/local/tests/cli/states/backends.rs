//! A server for each type of backend, with room for several states. All are empty at first.

use super::files;
use serde_json::{Value, json};
use std::path::PathBuf;
use test_servers::{BucketServer, ClusterServer, GcsServer, HttpBackend, Page, Site};

/// How many states a story can need: one at first, and two for each action.
const STATES: usize = 2 * super::LENGTH + 1;

pub(crate) enum Backend {
    /// The configuration has no `backend` block.
    Absent,
    /// The states are in this directory. If it is relative, each checkout has its own.
    Local(PathBuf),
    S3(BucketServer),
    Http(Vec<HttpBackend>),
    Gcs(GcsServer),
    Azure(Site),
    Kubernetes(ClusterServer),
    Cloud(Site),
}

/// Selects one state of a backend.
pub(super) struct Address {
    /// The root module, from which relative paths start.
    pub(super) directory: PathBuf,
    pub(super) key: usize,
    pub(super) workspace: &'static str,
}

impl Backend {
    pub(super) fn http() -> Backend {
        Backend::Http((0..STATES).map(|_| HttpBackend::start()).collect())
    }

    pub(super) fn azure() -> Backend {
        let site = Site::start();
        let url = site.url("");
        let cloud = json!({
            "authentication": { "loginEndpoint": url },
            "resourceManager": url,
            "suffixes": { "storage": "test" },
        });
        site.put("/metadata/endpoints", Page::json(cloud.to_string()));
        site.put("/tenant/", Page::json(r#"{"access_token":"token","expires_in":3600}"#));
        let account = json!({ "properties": { "primaryEndpoints": { "blob": url } } });
        site.put("/subscriptions/", Page::json(account.to_string()));
        site.put("/states", Page::file("<EnumerationResults><Blobs/></EnumerationResults>"));
        site.put("/states/", Page::status(404).with_header("x-ms-error-code", "BlobNotFound"));
        Backend::Azure(site)
    }

    pub(super) fn cloud() -> Backend {
        let site = Site::start();
        site.put("/.well-known/terraform.json", Page::json(r#"{"tfe.v2":"/api/v2/"}"#));
        let workspace = json!({
            "data": {
                "id": "ws",
                "attributes": { "permissions": { "can-read-state-versions": true } },
            },
        });
        site.put("/api/v2/organizations/", Page::json(workspace.to_string()));
        Backend::Cloud(site)
    }

    pub(super) fn is_in_checkout(&self) -> bool {
        match self {
            Backend::Local(directory) => directory.is_relative(),
            other => matches!(other, Backend::Absent),
        }
    }

    /// Whether the simulated Terraform can read and write the states.
    pub(super) fn holds_states(&self) -> bool {
        !matches!(self, Backend::Azure(_) | Backend::Kubernetes(_) | Backend::Cloud(_))
    }

    pub(super) fn has_workspaces(&self) -> bool {
        self.holds_states() && !matches!(self, Backend::Http(_))
    }

    pub(super) fn certificate(&self) -> &str {
        match self {
            Backend::Azure(site) | Backend::Cloud(site) => site.certificate(),
            _ => "",
        }
    }

    /// The type, and the settings that all estates have in common.
    pub(crate) fn common(&self) -> (&'static str, String) {
        match self {
            Backend::Absent | Backend::Local(_) => ("local", String::new()),
            Backend::Http(_) => ("http", String::new()),
            Backend::S3(server) => (
                "s3",
                format!(
                    "bucket = \"records\"\nregion = \"us-east-1\"\nuse_path_style = true\nendpoints = {{ s3 = {:?} }}\n",
                    server.endpoint()
                ),
            ),
            Backend::Gcs(server) => (
                "gcs",
                format!(
                    "bucket = \"states\"\naccess_token = \"token\"\nstorage_custom_endpoint = {:?}\n",
                    server.endpoint()
                ),
            ),
            Backend::Azure(site) => (
                "azurerm",
                format!(
                    "metadata_host = {:?}\nstorage_account_name = \"account\"\ncontainer_name = \"states\"\nresource_group_name = \"group\"\n\
                     subscription_id = \"subscription\"\ntenant_id = \"tenant\"\nclient_id = \"client\"\nclient_secret = \"secret\"\n\
                     use_azuread_auth = true\nlookup_blob_endpoint = true\n",
                    site.host()
                ),
            ),
            Backend::Kubernetes(server) => (
                "kubernetes",
                format!("namespace = \"team\"\nconfig_path = {:?}\n", server.kubeconfig()),
            ),
            Backend::Cloud(site) => (
                "cloud",
                format!(
                    "hostname = {:?}\ntoken = \"token\"\nworkspaces {{ name = \"app\" }}\n",
                    site.host()
                ),
            ),
        }
    }

    /// The setting that selects one of the states.
    pub(crate) fn setting(&self, state: usize) -> (&'static str, String) {
        let name = format!("state-{state}-a");
        match self {
            Backend::Absent => ("path", "terraform.tfstate".to_owned()),
            Backend::Local(directory) => {
                ("path", format!("{}/{name}.tfstate", directory.display()))
            }
            Backend::Http(servers) => ("address", servers[state].address().to_owned()),
            Backend::S3(_) | Backend::Azure(_) => ("key", name),
            Backend::Gcs(_) => ("prefix", name),
            Backend::Kubernetes(_) => ("secret_suffix", name),
            Backend::Cloud(_) => ("organization", name),
        }
    }

    /// [`Backend::setting`] and the settings that go with it, as lines of HCL or TOML.
    pub(super) fn settings(&self, state: usize) -> Vec<String> {
        let (name, value) = self.setting(state);
        let mut lines = vec![format!("{name} = {value:?}\n")];
        match self {
            Backend::Local(_) => lines.push(format!("workspace_dir = \"{value}.d\"\n")),
            Backend::S3(_) if state.is_multiple_of(2) => {
                lines.push("use_lockfile = \"true\"\n".to_owned())
            }
            Backend::Http(_) => {
                lines.extend(["lock", "unlock"].map(|verb| format!("{verb}_address = {value:?}\n")))
            }
            _ => {}
        }
        lines
    }

    /// The `terraform` block. Without a state, it is a partial configuration.
    pub(super) fn block(&self, state: Option<usize>) -> String {
        let (kind, common) = self.common();
        let header = match self {
            Backend::Absent => return String::new(),
            Backend::Cloud(_) => kind.to_owned(),
            _ => format!("backend {kind:?}"),
        };
        let state_settings = state.map(|key| self.settings(key).concat()).unwrap_or_default();
        format!("terraform {{\n{header} {{\n{common}{state_settings}}}\n}}\n")
    }

    /// The name of the file or object in which Terraform keeps a state.
    pub(super) fn object(&self, address: &Address) -> String {
        let name = self.setting(address.key).1;
        let workspace = address.workspace;
        match self {
            Backend::Gcs(_) => format!("{name}/{workspace}.tfstate"),
            _ if workspace == "default" => name,
            Backend::S3(_) => format!("env:/{workspace}/{name}"),
            _ => format!("{name}.d/{workspace}/terraform.tfstate"),
        }
    }

    pub(super) fn get(&self, address: &Address) -> Option<Value> {
        let name = self.object(address);
        let file = match self {
            Backend::S3(server) => server.get(&name)?,
            Backend::Gcs(server) => server.get(&name)?,
            Backend::Http(servers) => servers[address.key].state()?,
            _ => std::fs::read(address.directory.join(name)).ok()?.into(),
        };
        serde_json::from_slice(&file).ok()
    }

    pub(super) fn put(&self, address: &Address, state: &Value) {
        let name = self.object(address);
        let file = state.to_string();
        match self {
            Backend::S3(server) => server.put(&name, file),
            Backend::Gcs(server) => server.put(&name, file),
            Backend::Http(servers) => servers[address.key].put(file),
            _ => files::write(&address.directory.join(name), file),
        }
    }

    pub(super) fn remove(&self, address: &Address) {
        let name = self.object(address);
        match self {
            Backend::S3(server) => server.remove(&name),
            Backend::Gcs(server) => server.remove(&name),
            Backend::Http(servers) => servers[address.key].remove(),
            _ => files::remove(&address.directory.join(name)),
        }
    }
}
