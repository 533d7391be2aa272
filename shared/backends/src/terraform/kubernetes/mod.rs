//! The `kubernetes` backend: each workspace's state is compressed and stored in a Secret, or split
//! over several if it is large.

mod writing;

use super::backend::{Absence, Backend, Server};
use super::{BackendError, BackendReader, BackendSettings, BackendState, LockHolder, StateBackend};
use crate::{StoreEnvironment, cluster};
use async_trait::async_trait;
use bytes::Bytes;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use flate2::read::GzDecoder;
use project_settings::paths::normalize;
use records::kubernetes::{Cluster, ClusterAccess};
use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};
use writing::KubernetesState;

const USED: [&str; 6] = [
    "secret_suffix",
    "namespace",
    "config_path",
    "config_paths",
    "config_context",
    "in_cluster_config",
];
/// Settings that only writing uses, or that Terraform no longer uses.
const IGNORED: [&str; 2] = ["labels", "load_config_file"];
/// Environment variables for unsupported settings. Reading fails if one is set.
const REFUSED: [&str; 10] = [
    "KUBE_HOST",
    "KUBE_USER",
    "KUBE_PASSWORD",
    "KUBE_INSECURE",
    "KUBE_CLIENT_CERT_DATA",
    "KUBE_CLIENT_KEY_DATA",
    "KUBE_CLUSTER_CA_CERT_DATA",
    "KUBE_CTX_AUTH_INFO",
    "KUBE_CTX_CLUSTER",
    "KUBE_TOKEN",
];

const DEFAULT_NAMESPACE: &str = "default";
/// Selects the Secrets that hold states.
const STATES: &str = "tfstate=true";
/// The key of the state in a Secret.
const VALUE: &str = "tfstate";
/// The maximum length of a Secret's name.
const MAX_NAME_LENGTH: usize = 253;
/// An upper bound on the number of Secrets for one state.
const MAX_PARTS: usize = 1024;
/// The maximum size of a decompressed state, in bytes.
const MAX_STATE_BYTES: u64 = 1 << 30;

pub(super) struct Kubernetes;

#[async_trait]
impl Backend for Kubernetes {
    fn required_settings(&self) -> &'static [&'static str] {
        &["secret_suffix"]
    }

    fn server(&self, settings: &BackendSettings, directory: &Path) -> Server {
        let listed = settings.list("config_paths").unwrap_or_default();
        let path = settings.string("config_path").or(listed.first().copied());
        let path = path.map(|path| {
            if path.starts_with('~') {
                PathBuf::from(path)
            } else {
                normalize(&directory.join(path))
            }
        });
        match (path, settings.string("config_context")) {
            (None, None) => Server::Unnamed,
            (path, context) => Server::Named(format!("{path:?} {context:?}")),
        }
    }

    async fn read(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Result<BackendState, BackendError> {
        read(&connect(reader, settings, workspace).await?).await
    }

    /// The API returns the same 404 if the Secret's namespace does not exist.
    async fn confirm_absence(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<Absence, BackendError> {
        let StateSecret { cluster, namespace, .. } =
            connect(reader, settings, DEFAULT_WORKSPACE).await?;
        let problem = match cluster.has_namespace(&namespace).await {
            Ok(true) => return Ok(Absence::Proven),
            Ok(false) => "does not exist".to_owned(),
            // Terraform needs no access to the namespace itself. Another state in it shows that it
            // exists.
            Err(error) => match cluster.secret_labels(&namespace, STATES).await {
                Ok(states) if !states.is_empty() => return Ok(Absence::Proven),
                _ => format!("may not exist ({error})"),
            },
        };
        Ok(Absence::Unproven(format!(
            "the namespace {namespace} of {} {problem}",
            cluster.server()
        )))
    }

    async fn workspaces(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<BTreeSet<String>, BackendError> {
        let Some(suffix) = settings.string("secret_suffix") else { return Ok(BTreeSet::new()) };
        workspaces(&connect(reader, settings, DEFAULT_WORKSPACE).await?, suffix).await
    }

    async fn open(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<Box<dyn StateBackend>, BackendError> {
        let secret = connect(reader, settings, workspace).await?;
        Ok(Box::new(KubernetesState::new(secret, settings, workspace, holder)?))
    }
}

/// The first Secret of a workspace's state.
struct StateSecret {
    cluster: Cluster,
    namespace: String,
    name: String,
}

async fn connect(
    reader: &BackendReader,
    settings: &BackendSettings,
    workspace: &str,
) -> Result<StateSecret, BackendError> {
    let environment = &*reader.store_environment;
    settings.check(&USED, &IGNORED)?;
    if let Some(name) = REFUSED.iter().find(|name| environment.variable(name).is_some()) {
        return Err(settings.wrong(
            name,
            "is set in the environment but is not supported; download the state with \"terraform state pull\" instead",
        ));
    }
    let name = format!("tfstate-{workspace}-{}", settings.required("secret_suffix")?);
    if !is_name(&name) {
        return Err(settings
            .wrong("secret_suffix", "does not form a valid Secret name with this workspace"));
    }
    let namespace = settings
        .text("namespace")?
        .map(str::to_owned)
        .or_else(|| environment.variable("KUBE_NAMESPACE"))
        .unwrap_or_else(|| DEFAULT_NAMESPACE.to_owned());
    let access = access(settings, &reader.directory, environment)?;
    let cluster = cluster::connect(&access, environment).await?;
    Ok(StateSecret { cluster, namespace, name })
}

impl StateSecret {
    fn place(&self) -> String {
        let StateSecret { cluster, namespace, name } = self;
        format!("the Secret {name} in namespace {namespace} of {}", cluster.server())
    }
}

/// The workspaces that have a Secret with this suffix, in the namespace of `secret`.
async fn workspaces(secret: &StateSecret, suffix: &str) -> Result<BTreeSet<String>, BackendError> {
    let listed =
        secret.cluster.secret_labels(&secret.namespace, STATES).await.map_err(|error| {
            BackendError::Refused {
                place: format!("the namespace {}", secret.namespace),
                problem: error.to_string(),
            }
        })?;
    let with_suffix = listed
        .into_iter()
        .filter(|labels| labels.get("tfstateSecretSuffix").is_some_and(|label| label == suffix));
    Ok(with_suffix.filter_map(|mut labels| labels.remove("tfstateWorkspace")).collect())
}

async fn read(secret: &StateSecret) -> Result<BackendState, BackendError> {
    let StateSecret { cluster, namespace, name } = secret;
    let place = secret.place();
    let refused =
        |problem: &str| BackendError::Refused { place: place.clone(), problem: problem.to_owned() };
    let mut packed = Vec::new();
    for part in 0..MAX_PARTS {
        let part_name = match part {
            0 => name.clone(),
            part => format!("{name}-part-{part}"),
        };
        let Some(mut values) = cluster.secret(namespace, &part_name).await? else { break };
        match values.remove(VALUE) {
            Some(value) => packed.extend_from_slice(&value),
            // The Secret exists, but no state has been written to it yet.
            None if part == 0 => break,
            None => return Err(refused(&format!("{part_name} has no value {VALUE:?}"))),
        }
    }
    if packed.is_empty() {
        return Ok(BackendState { place, file: None });
    }
    let mut file = Vec::new();
    // Leftover parts of an earlier, longer state follow the end of the gzip stream and are ignored.
    let mut unpacking = GzDecoder::new(packed.as_slice()).take(MAX_STATE_BYTES + 1);
    match unpacking.read_to_end(&mut file) {
        Err(_) => Err(refused(
            "the compressed state is incomplete or damaged; if it is being written, try again afterwards",
        )),
        Ok(_) if file.len() as u64 > MAX_STATE_BYTES => {
            Err(refused("it is larger than 1 GiB when decompressed"))
        }
        Ok(_) => Ok(BackendState { place, file: Some(Bytes::from(file)) }),
    }
}

impl BackendReader {
    /// Whether the backend or the environment names a kubeconfig that a repository could supply.
    /// Its `exec` entry would run a program.
    pub fn may_run_program(&self, backend: &BackendSettings) -> bool {
        if backend.kind != "kubernetes" {
            return false;
        }
        let environment = &*self.store_environment;
        let is_absolute = |path: &str| expanded(path, Path::new(""), environment).is_absolute();
        let listed = backend.list("config_paths").unwrap_or_default();
        let mut in_block = listed.into_iter().chain(backend.string("config_path"));
        let [single, many] = ["KUBE_CONFIG_PATH", "KUBE_CONFIG_PATHS"]
            .map(|name| environment.variable(name).unwrap_or_default());
        let mut in_environment = many.split(':').chain([&*single]).filter(|path| !path.is_empty());
        let are_own = in_block
            .all(|path| path.starts_with("~/.kube/") && !path.contains("..") && is_absolute(path));
        !(are_own && in_environment.all(is_absolute))
    }
}

/// Chooses how to reach the cluster by Terraform's rules, which ignore `KUBECONFIG`.
fn access(
    settings: &BackendSettings,
    directory: &Path,
    environment: &dyn StoreEnvironment,
) -> Result<ClusterAccess, BackendError> {
    let inside = if settings.switch("in_cluster_config")? {
        true
    } else {
        environment.variable("KUBE_IN_CLUSTER_CONFIG").is_some_and(|switch| switch == "true")
    };
    let within = ClusterAccess::in_pod(|name| environment.variable(name));
    if inside {
        return Ok(within);
    }
    let single_path = settings
        .text("config_path")?
        .map(str::to_owned)
        .or_else(|| environment.variable("KUBE_CONFIG_PATH"));
    let paths = match single_path {
        Some(path) => vec![path],
        None => match settings.list("config_paths")?.as_slice() {
            [] => {
                let paths = environment.variable("KUBE_CONFIG_PATHS").unwrap_or_default();
                paths.split(':').filter(|path| !path.is_empty()).map(str::to_owned).collect()
            }
            paths => paths.iter().map(|path| (*path).to_owned()).collect(),
        },
    };
    let path = match paths.as_slice() {
        [] => return Ok(within),
        [path] => expanded(path, directory, environment),
        _ => {
            return Err(
                settings.wrong("config_paths", "lists several files, but only one is supported")
            );
        }
    };
    let context = settings
        .text("config_context")?
        .map(str::to_owned)
        .or_else(|| environment.variable("KUBE_CTX"));
    Ok(ClusterAccess::Kubeconfig { path, context })
}

/// Resolves a path against the working directory, or against the home directory if it starts with
/// `~`.
fn expanded(path: &str, directory: &Path, environment: &dyn StoreEnvironment) -> PathBuf {
    let below_home = match path {
        "~" => Some(""),
        path => path.strip_prefix("~/"),
    };
    match below_home.zip(environment.variable("HOME")) {
        Some((rest, home)) => Path::new(&home).join(rest),
        None => directory.join(path),
    }
}

/// Whether this is a valid name for a Secret.
fn is_name(name: &str) -> bool {
    name.len() <= MAX_NAME_LENGTH && name.split('.').all(is_label)
}

fn is_label(label: &str) -> bool {
    let is_edge = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let bytes = label.as_bytes();
    bytes.iter().all(|byte| is_edge(*byte) || *byte == b'-')
        && bytes.first().copied().is_some_and(is_edge)
        && bytes.last().copied().is_some_and(is_edge)
}
