//! The types that hold settings of `plumb.toml`.

use language::files::FileSystem;
use operations::aws::secrets::Secret;
use operations::backends::stores::{StoreSurroundings, StoresError};
use operations::project::{EstateTable, Project};
use operations::refresh::SuspectedDrift;
use providers::install::Locks;
use records::{ArtifactStore, Key, RecordStore};
use run_model::reference::EstateReference;
use run_step::environment::local::{OwnerFileError, SecretFiles};
use run_step::environment::{function, local};
use run_store::stores;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An unpacked source archive, with the run's estate located in it.
#[derive(Clone, Debug)]
pub struct OpenBundle {
    /// The repository's root.
    pub root: PathBuf,
    /// The root module's folder.
    pub directory: PathBuf,
    /// All estates that its `plumb.toml` names, whose outputs this one may read.
    pub estates: BTreeMap<String, EstateTable>,
    /// The estate's settings in `plumb.toml`.
    pub settings: EstateTable,
    /// The dependency lock file.
    pub locks: Locks,
}

impl OpenBundle {
    /// The files that a configuration may read, relative to the root module: the repository and the
    /// step's temporary directory.
    pub fn files(&self) -> Arc<dyn FileSystem> {
        self.working().files()
    }

    pub(super) fn from_working_type(bundle: function::OpenBundle) -> OpenBundle {
        let function::OpenBundle { root, directory, estates, settings, locks } = bundle;
        let estates = Arc::unwrap_or_clone(estates)
            .into_iter()
            .map(|(name, table)| (name, table.into()))
            .collect();
        OpenBundle { root, directory, estates, settings: settings.into(), locks }
    }

    pub(super) fn working(&self) -> function::OpenBundle {
        let OpenBundle { root, directory, estates, settings, locks } = self.clone();
        let estates = estates.into_iter().map(|(name, table)| (name, table.into())).collect();
        function::OpenBundle {
            root,
            directory,
            estates: Arc::new(estates),
            settings: settings.into(),
            locks,
        }
    }
}

/// The location and project of a local deployment.
#[derive(Clone, Debug)]
pub struct LocalDeployment {
    /// The project that sets its store, key and time limits. Its paths do not depend on the working
    /// directory.
    pub project: Project,
    /// The folder of its settings and data.
    pub folder: PathBuf,
}

impl LocalDeployment {
    /// The path of `deployment.toml`.
    pub fn settings(&self) -> PathBuf {
        self.working().settings()
    }

    /// The folder of the secrets.
    pub fn secrets(&self) -> SecretFiles {
        self.working().secrets()
    }

    /// The folder of the tokens.
    pub fn tokens(&self) -> PathBuf {
        self.working().tokens()
    }

    /// A principal's token, if it has one.
    ///
    /// # Errors
    /// If the file cannot be read, or others can read it.
    pub fn token(&self, principal: &str) -> Result<Option<Secret>, OwnerFileError> {
        self.working().token(principal)
    }

    /// The scratch folder, which may be emptied after any step.
    pub fn scratch(&self) -> PathBuf {
        self.working().scratch()
    }

    /// The folder of the executions.
    pub fn executions(&self) -> PathBuf {
        self.working().executions()
    }

    /// The mirror of provider packages.
    pub fn providers(&self) -> impl ArtifactStore + use<> {
        self.working().providers()
    }

    pub(super) fn working(&self) -> local::LocalDeployment {
        local::LocalDeployment { project: self.project.clone().into(), folder: self.folder.clone() }
    }
}

/// Where a deployment's own stores are.
pub struct DeploymentStores<'a> {
    /// The project that defines the deployment's stores.
    pub project: &'a Project,
    /// Their parent folder, if the store is a directory.
    pub root: &'a Path,
    /// The cloud clients of the process.
    pub surroundings: &'a dyn StoreSurroundings,
}

impl DeploymentStores<'_> {
    /// The states of runs, with the approvals.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub async fn runs(&self) -> Result<Arc<dyn RecordStore>, StoresError> {
        let project = self.project.clone().into();
        self.working(&project).runs().await
    }

    /// The location of a key in the store of runs: its full key in the bucket, if there is one.
    pub fn runs_location(&self, key: &Key) -> String {
        let project = self.project.clone().into();
        self.working(&project).runs_location(key)
    }

    /// The settings of the deployment.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub async fn settings(&self) -> Result<Arc<dyn ArtifactStore>, StoresError> {
        let project = self.project.clone().into();
        self.working(&project).settings().await
    }

    /// Packages of providers.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub async fn providers(&self) -> Result<Arc<dyn ArtifactStore>, StoresError> {
        let project = self.project.clone().into();
        self.working(&project).providers().await
    }

    fn working<'a>(
        &'a self,
        project: &'a project_settings::Project,
    ) -> stores::DeploymentStores<'a> {
        stores::DeploymentStores { project, root: self.root, store_environment: self.surroundings }
    }
}

/// The instances that a plan has to refresh, if it starts at `now` outside a deployment, in a store
/// that a deployment may use too.
pub async fn suspected_drift_in(
    stores: &DeploymentStores<'_>,
    estate: &EstateReference,
    now: i64,
) -> SuspectedDrift {
    let project = stores.project.clone().into();
    run_store::events::suspected_drift_in(&stores.working(&project), estate, now).await
}
