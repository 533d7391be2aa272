//! The setup of every function: it opens stores, the key, the configuration and providers from the
//! deployment's environment and a source archive. All functions share this one path, so that they
//! cannot differ.

use super::invocation_cache;
use super::local::{Handover, LocalDeployment};
use super::provider_mirror::{MirrorError, UnpackedChecksums};
use super::step_folder::StepFolder;
use crate::parse_cache::ParseCache;
use backends::StoreEnvironment;
use backends::aws::assumed_role::RoleError;
use backends::signing::key_file::{self, KeyFileError};
use backends::signing::kms_key::KmsKey;
use backends::signing::plan_key::PlanKey;
use backends::stores::{StoreDirectories, Stores, StoresError};
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::EstateError;
use language::encoding::{self, EncodingError};
use language::files::{ConfinedDisk, Disk, FileSystem};
use modules::bundle::BundleError;
use project_settings::paths::normalize;
use project_settings::secrets::SecretError;
use project_settings::workspace::WorkspaceError;
use project_settings::{ArtifactsTable, EstateTable, Project, ProjectError, StoreTable};
use providers::SchemaCache;
use providers::https::{HttpsClient, Proxies};
use providers::install::Locks;
use providers::plugin::watchdog::WatchdogCommand;
use records::{Key, Opening};
use run_model::deployment::{Deployment, DeploymentError, OBJECT};
use run_model::protection::{PLAN_KEY_VARIABLE, ProtectedEstates, ProtectionError};
use run_model::trial::is_trial;
use run_store::artifact::ArtifactError;
use run_store::keys;
use run_store::marked_artifacts::MarkedArtifacts;
use run_store::standard_artifacts::StandardArtifacts;
use run_store::states::RunStates;
use run_store::stores::{DeploymentStores, PresignedPut};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;

/// The address of the deployment's API.
pub const API_VARIABLE: &str = "PLUMB_API";
/// Sets how many instances are processed at once.
pub const PARALLELISM_VARIABLE: &str = "PLUMB_PARALLELISM";
/// Holds the stack's `WorkerTimeoutSeconds`.
const TIMEOUT_VARIABLE: &str = "PLUMB_WORKER_TIMEOUT_SECONDS";
/// The end of every error about invalid settings.
pub const RESTORE_SETTINGS: &str =
    "to bring back the last valid version, run `plumb settings restore`";
/// The default folder of a project's records. A source archive has none.
pub(super) const STORE: &str = ".plumb";
/// Holds `store.kubernetes` as an inline table, if the records are in a cluster. Everything else
/// stays in the bucket.
const EKS_VARIABLE: &str = "PLUMB_RECORDS_IN_EKS";

/// The resources and settings that the process gives to a function.
#[derive(Clone)]
pub struct FunctionEnvironment {
    /// The environment's variables. Those that start with `PLUMB__` say where the stores are and
    /// which key authenticates plans.
    pub variables: BTreeMap<String, String>,
    /// The environment that providers inherit.
    pub inherited: Vec<(OsString, OsString)>,
    /// The command that starts the watchdog of provider processes.
    pub watchdog: WatchdogCommand,
    /// The directory for source archives and packages. It may be emptied after any invocation.
    pub scratch: PathBuf,
    /// The most bytes that provider packages may take there.
    pub package_room: u64,
    /// The checksums of those packages that earlier invocations have verified.
    pub package_checksums: UnpackedChecksums,
    /// Whether Lambda's quota lets this process warm workers, once it has asked.
    pub has_room_for_warming: Arc<OnceCell<bool>>,
    /// Clients of clouds and clusters.
    pub store_environment: Arc<dyn StoreEnvironment>,
    pub clock: Arc<dyn Clock>,
    /// Randomness.
    pub random: Arc<dyn Random>,
    /// Schemas by the hash of their provider, from earlier invocations.
    pub schemas: Arc<SchemaCache>,
    /// The deployment, if it is local. Otherwise the variables describe it.
    pub local: Option<LocalDeployment>,
    /// Asks running work to hand over to a later process.
    pub handover: Handover,
}

/// A function's environment cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum FunctionEnvironmentError {
    /// The environment's settings cannot be used.
    #[error("invalid function environment: {0}")]
    Environment(#[source] ProjectError),
    /// The source archive's `plumb.toml` is invalid.
    #[error("plumb.toml in the source archive: {0}")]
    Project(#[source] ProjectError),
    /// The source archive has no `plumb.toml`, or that does not define the estate.
    #[error(
        "{file} in the source archive does not define estate {estate:?}; add [estates.{key}] to \
         the repository's {file} and commit it. If it is an environment whose files were renamed \
         or deleted, restore them: its records are kept under this name",
        file = project_settings::FILE,
        key = run_model::toml_text::key(.estate)
    )]
    NoEstate { estate: String },
    /// The source archive's `plumb.toml` is neither UTF-8 nor UTF-16.
    #[error("plumb.toml in the source archive: {0}")]
    ProjectEncoding(#[source] EncodingError),
    /// The deployment's settings are neither UTF-8 nor UTF-16.
    #[error("{OBJECT}: {0}; {RESTORE_SETTINGS}")]
    DeploymentEncoding(#[source] EncodingError),
    /// The deployment's settings are invalid.
    #[error("{OBJECT}: {0}; {RESTORE_SETTINGS}")]
    InvalidDeployment(#[source] DeploymentError),
    /// The deployment's settings lack an entry that a run needs.
    #[error("{object}: {0}", object = OBJECT)]
    Deployment(#[from] DeploymentError),
    /// The deployment has no settings.
    #[error(
        "{object} was not found in {location}; define the deployment's estates and permissions \
         with `plumb settings push`",
        object = OBJECT
    )]
    NoDeployment {
        /// The location where they were expected.
        location: String,
    },
    /// No key authenticates plans.
    #[error(
        "the function has no plan signing key; set PLUMB__PLANS__HMAC_KEY to an AWS KMS HMAC key \
         (a key file would not outlive the function)"
    )]
    NoKey,
    /// The parallelism is not a positive number.
    #[error("{PARALLELISM_VARIABLE} is {0:?}; set it to a whole number of 1 or more")]
    Parallelism(String),
    /// The key file cannot be used.
    #[error(transparent)]
    KeyFile(#[from] KeyFileError),
    /// Stores cannot be opened.
    #[error(transparent)]
    Stores(#[from] StoresError),
    /// The estate cannot be opened.
    #[error(transparent)]
    Estate(#[from] EstateError),
    /// An artifact from another function cannot be read.
    #[error(transparent)]
    Artifact(#[from] ArtifactError),
    /// The source archive cannot be unpacked.
    #[error(transparent)]
    Bundle(#[from] BundleError),
    /// Provider packages cannot be installed.
    #[error(transparent)]
    Mirror(#[from] MirrorError),
    /// A secret of the estate cannot be read.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// The estate's role cannot be assumed.
    #[error(transparent)]
    Role(#[from] RoleError),
    /// The workspace cannot be used.
    #[error(transparent)]
    Workspace(#[from] WorkspaceError),
    /// IAM cannot separate the estate from the other set of workers.
    #[error(transparent)]
    Protection(#[from] ProtectionError),
    /// The lock file cannot be read.
    #[error("invalid dependency lock file: {0}")]
    Locks(String),
}

/// An unpacked source archive, with the run's estate located in it.
#[derive(Clone, Debug)]
pub struct OpenBundle {
    /// The repository's root.
    pub root: PathBuf,
    /// The root module's folder.
    pub directory: PathBuf,
    /// All estates that its `plumb.toml` names, whose outputs this one may read.
    pub estates: Arc<BTreeMap<String, EstateTable>>,
    /// The estate's settings in `plumb.toml`.
    pub settings: EstateTable,
    /// The dependency lock file.
    pub locks: Locks,
}

impl OpenBundle {
    /// Finds an estate among the `estates` of the source archive that is unpacked in `root`.
    pub fn for_estate(
        root: PathBuf,
        estates: Arc<BTreeMap<String, EstateTable>>,
        estate: &EstateName,
    ) -> Result<OpenBundle, FunctionEnvironmentError> {
        let settings = estates.get(estate.as_str()).cloned().ok_or_else(|| no_estate(estate))?;
        let directory = root.join(&settings.directory);
        let locks = match std::fs::read(directory.join(Locks::FILE)) {
            Ok(text) => Locks::parse(Locks::FILE, &text)
                .map_err(|error| FunctionEnvironmentError::Locks(error.to_string()))?,
            // Whether a lock file is needed depends on the configuration, and is checked later.
            Err(_) => Locks::default(),
        };
        Ok(OpenBundle { root, directory, estates, settings, locks })
    }

    /// The root module's folder without symbolic links, relative to the repository's root. Relative
    /// paths start there.
    pub fn real_directory(&self) -> PathBuf {
        let written = self.directory.strip_prefix(&self.root).unwrap_or(&self.settings.directory);
        real_path_in(&self.root, &self.directory).unwrap_or_else(|| normalize(written))
    }

    /// The files that a configuration may read, relative to the root module: the repository and the
    /// step's temporary directory.
    pub fn files(&self) -> Arc<dyn FileSystem> {
        let scratch = self.root.ancestors().nth(2).unwrap_or(&self.root);
        let temporary = StepFolder::in_scratch(scratch);
        let disk = Disk::new(self.directory.clone());
        Arc::new(ConfinedDisk::new(disk, &[&self.root, temporary.path()]))
    }

    /// The archive's `plumb.toml`, as the files are now.
    pub fn project(&self, estate: &EstateName) -> Result<Project, FunctionEnvironmentError> {
        read_project(&self.root, estate)
    }
}

impl FunctionEnvironment {
    /// The stores, the key and the policies that the deployment was created with. A source archive
    /// cannot change them.
    ///
    /// # Errors
    /// If the environment's settings are invalid.
    pub fn project(&self) -> Result<Project, FunctionEnvironmentError> {
        let mut project = self.project_without_cluster()?;
        if let Some(table) = self.variables.get(EKS_VARIABLE).filter(|table| !table.is_empty()) {
            let named = Project::parse(&format!("store.kubernetes = {table}"), [], None);
            let cluster = named.map_err(FunctionEnvironmentError::Environment)?.store;
            if let StoreTable::S3(bucket) = std::mem::replace(&mut project.store, cluster) {
                project.artifacts.get_or_insert(ArtifactsTable::S3(bucket));
            }
        }
        Ok(project)
    }

    fn project_without_cluster(&self) -> Result<Project, FunctionEnvironmentError> {
        if let Some(local) = &self.local {
            return Ok(local.project.clone());
        }
        let variables = self.variables.iter().map(|(name, value)| (&**name, &**value));
        let mut project =
            Project::parse("", variables, None).map_err(FunctionEnvironmentError::Environment)?;
        if let StoreTable::S3(bucket) = &mut project.store {
            bucket.has_fixed_key = true;
        }
        Ok(project)
    }

    pub(super) fn deployment_stores<'a>(&'a self, project: &'a Project) -> DeploymentStores<'a> {
        if let Some(local) = &self.local {
            return DeploymentStores::for_server(project, local.root(), &*self.store_environment);
        }
        let root = match &project.store {
            StoreTable::Dir(table) => table.path.as_deref().and_then(|path| path.parent()),
            StoreTable::S3(_) | StoreTable::Kubernetes(_) => None,
        };
        DeploymentStores {
            project,
            root: root.unwrap_or(&self.scratch),
            store_environment: &*self.store_environment,
        }
    }

    /// The states of runs.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub async fn run_states(&self) -> Result<RunStates, FunctionEnvironmentError> {
        let store = self.deployment_stores(&self.project()?).runs().await?;
        let states = RunStates::new(store, self.clock.clone(), self.random.clone());
        Ok(states.with_copies(invocation_cache::current().runs))
    }

    /// The location of a key in the store of runs, as the state machine reads it.
    pub fn runs_location(&self, key: &Key) -> Result<String, FunctionEnvironmentError> {
        Ok(self.deployment_stores(&self.project()?).runs_location(key))
    }

    /// A request that lets a client write one artifact to a stack's bucket. `None` for
    /// `plumb serve`, whose clients may not reach its stores.
    ///
    /// # Errors
    /// If the request cannot be signed.
    pub async fn presign_artifact(
        &self,
        key: &Key,
        size: u32,
        sha256: &[u8; 32],
    ) -> Result<Option<PresignedPut>, FunctionEnvironmentError> {
        if self.local.is_some() {
            return Ok(None);
        }
        let project = self.project()?;
        Ok(self.deployment_stores(&project).presign_artifact(key, size, sha256).await?)
    }

    /// A variable that child processes inherit.
    pub fn inherited_variable(&self, name: &str) -> Option<&str> {
        self.inherited.iter().find(|(key, _)| key == name).and_then(|(_, value)| value.to_str())
    }

    /// An HTTPS client that uses the function's proxies.
    pub fn https(&self, timeout: Duration) -> HttpsClient {
        let variable = |name: &str| self.inherited_variable(name).map(str::to_owned);
        HttpsClient::new(timeout).with_proxies(Proxies::of_environment(variable))
    }

    /// The address of the deployment's API, for links and recommended commands.
    pub fn api_address(&self) -> Option<&str> {
        self.variables.get(API_VARIABLE).map(String::as_str)
    }

    /// The deployment's settings.
    ///
    /// # Errors
    /// If the settings are missing or invalid.
    pub async fn deployment(&self) -> Result<Arc<Deployment>, FunctionEnvironmentError> {
        let settings = invocation_cache::current().settings;
        settings.get_or_try_init(|| self.read_deployment()).await.cloned()
    }

    /// Reads the settings again, even if this invocation has them.
    pub async fn read_deployment(&self) -> Result<Arc<Deployment>, FunctionEnvironmentError> {
        static PARSED: ParseCache<Arc<Deployment>> = ParseCache::new();
        let parse = |text: &str| Deployment::parse(text).map(Arc::new);
        let parsed = PARSED.get_or_parse(&self.deployment_text().await?, parse);
        parsed.map_err(FunctionEnvironmentError::InvalidDeployment)
    }

    async fn deployment_text(&self) -> Result<String, FunctionEnvironmentError> {
        if let Some(local) = &self.local {
            let path = local.settings();
            let location = path.display().to_string();
            let content = tokio::fs::read(&path)
                .await
                .map_err(|_| FunctionEnvironmentError::NoDeployment { location })?;
            return decode_deployment(&content);
        }
        let store = self.deployment_stores(&self.project()?).settings().await?;
        let key = keys::deployment_settings().map_err(ArtifactError::from)?;
        let content = store.get(&key).await.map_err(ArtifactError::from)?;
        let content = content
            .ok_or_else(|| FunctionEnvironmentError::NoDeployment { location: store.location() })?;
        decode_deployment(&content)
    }

    /// The stores of an estate.
    ///
    /// # Errors
    /// If they cannot be opened.
    pub async fn stores(&self, estate: &EstateName) -> Result<Stores, FunctionEnvironmentError> {
        // A trial's records stay in the bucket, because the CLI deletes them and may have no access
        // to the cluster.
        let project =
            if is_trial(estate) { self.project_without_cluster() } else { self.project() };
        self.stores_of(&project?, estate).await
    }

    /// The stores for a caller that uses no records. They do not need the cluster, so that a
    /// failure to reach it can still be reported.
    pub async fn stores_for_notes(
        &self,
        estate: &EstateName,
    ) -> Result<Stores, FunctionEnvironmentError> {
        self.stores_of(&self.project_without_cluster()?, estate).await
    }

    async fn stores_of(
        &self,
        project: &Project,
        estate: &EstateName,
    ) -> Result<Stores, FunctionEnvironmentError> {
        let directories = StoreDirectories { root: &self.scratch, beside: &self.scratch };
        let store_environment = &*self.store_environment;
        let mut stores =
            Stores::open(project, estate, directories, Opening::Create, store_environment).await?;
        let protected = self.protected_estates();
        if protected.contains(estate) {
            stores.artifacts = Arc::new(MarkedArtifacts::for_protected_estate(stores.artifacts));
        } else if !protected.is_empty() {
            stores.artifacts = Arc::new(StandardArtifacts::new(stores.artifacts, protected));
        }
        if is_trial(estate) {
            stores.artifacts = Arc::new(MarkedArtifacts::for_trial(stores.artifacts));
        }
        Ok(stores)
    }

    /// The stack's `WorkerTimeoutSeconds`. `None` for `plumb serve`.
    pub fn worker_timeout_seconds(&self) -> Option<u16> {
        self.variables.get(TIMEOUT_VARIABLE)?.parse().ok()
    }

    /// The estates that run on the stack's protected workers.
    pub fn protected_estates(&self) -> ProtectedEstates {
        ProtectedEstates::from_variables(&self.variables)
    }

    /// Like [`FunctionEnvironment::key`], for a function that serves both sets of workers.
    pub async fn key_of(&self, estate: &EstateName) -> Result<PlanKey, FunctionEnvironmentError> {
        match self.variables.get(PLAN_KEY_VARIABLE) {
            Some(key) if self.protected_estates().contains(estate) => {
                Ok(PlanKey::Kms(KmsKey::of(&self.store_environment.aws(None).await, key)))
            }
            _ => self.key().await,
        }
    }

    /// The key that authenticates plans: an AWS KMS key, or a file if all steps run on one machine.
    ///
    /// # Errors
    /// If no key is set and the store is shared, or the key file cannot be used.
    pub async fn key(&self) -> Result<PlanKey, FunctionEnvironmentError> {
        let project = self.project()?;
        if let Some(key) = &project.plans.hmac_key {
            return Ok(PlanKey::Kms(KmsKey::of(&self.store_environment.aws(None).await, key)));
        }
        if self.local.is_none() && !matches!(project.store, StoreTable::Dir(_)) {
            return Err(FunctionEnvironmentError::NoKey);
        }
        let path = self.deployment_stores(&project).root.join("key");
        Ok(PlanKey::File(key_file::open(&path, &*self.random)?))
    }
}

/// The location of an existing path without symbolic links, relative to `root`.
pub(crate) fn real_path_in(root: &Path, path: &Path) -> Option<PathBuf> {
    let root = root.canonicalize().ok()?;
    let path = path.canonicalize().ok()?;
    path.strip_prefix(root).ok().map(Path::to_owned)
}

fn decode_deployment(content: &[u8]) -> Result<String, FunctionEnvironmentError> {
    let text = encoding::decode(content).map_err(FunctionEnvironmentError::DeploymentEncoding)?;
    Ok(String::from(&*text))
}

/// Finds an estate in an unpacked source archive. The stores, keys and policies in its `plumb.toml`
/// are ignored.
pub fn find_estate(
    root: PathBuf,
    estate: &EstateName,
) -> Result<OpenBundle, FunctionEnvironmentError> {
    let estates = Arc::new(read_project(&root, estate)?.estates);
    OpenBundle::for_estate(root, estates, estate)
}

/// The `plumb.toml` of an unpacked source archive. The error for a missing file names `estate`.
pub fn read_project(root: &Path, estate: &EstateName) -> Result<Project, FunctionEnvironmentError> {
    static PARSED: ParseCache<Project> = ParseCache::new();
    let content =
        std::fs::read(root.join(project_settings::FILE)).map_err(|_| no_estate(estate))?;
    let text = encoding::decode(&content).map_err(FunctionEnvironmentError::ProjectEncoding)?;
    if let Some(parsed) = PARSED.get(&text) {
        return Ok(parsed);
    }
    let files = ConfinedDisk::new(Disk::new(root), &[root]);
    let parsed =
        Project::parse(&text, [], Some(&files)).map_err(FunctionEnvironmentError::Project)?;
    // Environments that are found by their files can change while the text stays the same.
    if parsed.matched_paths.is_empty() {
        PARSED.set(&text, &parsed);
    }
    Ok(parsed)
}

fn no_estate(estate: &EstateName) -> FunctionEnvironmentError {
    FunctionEnvironmentError::NoEstate { estate: estate.as_str().to_owned() }
}
