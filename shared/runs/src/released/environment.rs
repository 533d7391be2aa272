//! A function's environment, and what steps read from it and from the deployment's settings.

use super::deployment::Deployment;
use super::deployment_tables::{AccessTable, DeployedEstate};
use super::project::{LocalDeployment, OpenBundle};
use engine::environment::clock::Clock;
use engine::environment::hooks::Hook;
use engine::environment::identifiers::RunId;
use engine::environment::random::Random;
use engine::record::key::EstateName;
use operations::OperationContext;
use operations::backends::stores::{StoreSurroundings, Stores};
use operations::project::Project;
use operations::signing::plan_key::PlanKey;
use providers::SchemaCache;
use providers::install::{Network, Platform, Version, VersionConstraints};
use providers::plugin::watchdog::WatchdogCommand;
use records::ArtifactStore;
use run_model::artifact::ArtifactReference;
use run_model::reference::Mode;
use run_step::environment as working;
use run_step::environment::estate_inputs::{Session, SessionName};
use run_step::environment::function::FunctionEnvironmentError;
use run_step::environment::local::Handover;
use run_step::environment::provider_cache::ProviderUse;
use run_step::environment::provider_mirror::{self, MirrorError, PackageFolder, UnpackedChecksums};
use run_store::states::RunStates;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use values::address::ProviderAddress;

/// The resources and settings that the process gives to a function.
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
    /// Clients of clouds and clusters.
    pub surroundings: Arc<dyn StoreSurroundings>,
    /// The clock.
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

impl FunctionEnvironment {
    /// The stores, the key and the policies that the deployment was created with.
    pub fn project(&self) -> Result<Project, FunctionEnvironmentError> {
        self.working().project()?.try_into().map_err(FunctionEnvironmentError::Environment)
    }

    /// The states of runs.
    pub async fn run_states(&self) -> Result<RunStates, FunctionEnvironmentError> {
        self.working().run_states().await
    }

    /// The deployment's settings.
    pub async fn deployment(&self) -> Result<Deployment, FunctionEnvironmentError> {
        Ok(Arc::unwrap_or_clone(self.working().deployment().await?).try_into()?)
    }

    /// The stores of an estate.
    pub async fn stores(&self, estate: &EstateName) -> Result<Stores, FunctionEnvironmentError> {
        self.working().stores(estate).await.map(Stores::from)
    }

    /// The key that authenticates plans.
    pub async fn key(&self) -> Result<PlanKey, FunctionEnvironmentError> {
        self.working().key().await
    }

    /// Unpacks a source archive in place of the last one, and finds the estate in it.
    pub async fn open_bundle(
        &self,
        artifacts: &dyn ArtifactStore,
        reference: &ArtifactReference,
        estate: &EstateName,
    ) -> Result<OpenBundle, FunctionEnvironmentError> {
        self.working()
            .open_bundle(artifacts, reference, estate)
            .await
            .map(OpenBundle::from_working_type)
    }

    /// The context in which a step plans an estate.
    pub async fn workplace(
        &self,
        estate: &EstateName,
        stores: &Stores,
        bundle: &OpenBundle,
        inputs: &EstateInputs,
        hooks: Vec<Arc<dyn Hook>>,
    ) -> Result<OperationContext, FunctionEnvironmentError> {
        let stores = stores.into();
        let bundle = bundle.working();
        let used_for = ProviderUse::Planning(Mode::Deploy);
        self.working().context_for(used_for, estate, &stores, &bundle, &inputs.0, hooks).await
    }

    /// The working environment, which shares the caches and the handover with this one.
    pub(super) fn working(&self) -> working::function::FunctionEnvironment {
        working::function::FunctionEnvironment {
            variables: self.variables.clone(),
            inherited: self.inherited.clone(),
            watchdog: self.watchdog.clone(),
            scratch: self.scratch.clone(),
            package_room: self.package_room,
            package_checksums: self.package_checksums.clone(),
            store_environment: self.surroundings.clone(),
            clock: self.clock.clone(),
            random: self.random.clone(),
            schemas: self.schemas.clone(),
            local: self.local.as_ref().map(LocalDeployment::working),
            handover: self.handover.clone(),
        }
    }
}

/// The variables, the environment and the identity of an estate in one step.
pub struct EstateInputs(working::estate_inputs::EstateInputs);

impl EstateInputs {
    /// Reads an estate's secrets and parameters, and assumes the role of `access`.
    pub async fn read(
        function: &FunctionEnvironment,
        estate: &DeployedEstate,
        access: &AccessTable,
        run: &RunId,
    ) -> Result<EstateInputs, FunctionEnvironmentError> {
        let function = function.working();
        let estate = estate.clone().into();
        let access = access.clone().into();
        let session = Session { name: SessionName::OfRun, run, estate: None };
        let inputs =
            working::estate_inputs::EstateInputs::read(&function, &estate, &access, session);
        inputs.await.map(EstateInputs)
    }
}

/// The sources of provider packages that a deployment allows.
pub struct ProviderSources(working::provider_sources::ProviderSources);

impl ProviderSources {
    /// The sources of packages for `platform`, reached through `network`.
    pub fn new(deployment: &Deployment, network: Network, platform: Platform) -> ProviderSources {
        ProviderSources(working::provider_sources::ProviderSources::new(
            &deployment.working(),
            network,
            platform,
        ))
    }

    /// The newest version that the allowed sources have and that meets the constraints.
    pub async fn newest(
        &self,
        provider: &ProviderAddress,
        constraints: &VersionConstraints,
    ) -> Result<Version, MirrorError> {
        self.0.newest(provider, constraints).await
    }
}

/// Installs every locked package in the folder from its archive, and returns their locations.
///
/// # Errors
/// If a package is missing, does not fit, or does not match its lock.
pub async fn install(
    mirror: &dyn ArtifactStore,
    locks: &providers::install::Locks,
    folder: &PackageFolder,
) -> Result<providers::install::ProviderPackages, MirrorError> {
    provider_mirror::install(mirror, &records::MemoryStore::new(), locks, folder).await
}
