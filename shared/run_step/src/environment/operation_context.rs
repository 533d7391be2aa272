//! Builds the context in which a step plans, validates or applies an estate.

use super::checkout_files::{self, Folders};
use super::estate_inputs::EstateInputs;
use super::function::{
    FunctionEnvironment, FunctionEnvironmentError, OpenBundle, PARALLELISM_VARIABLE, STORE,
};
use super::output_access::Reader;
use super::provider_cache::ProviderUse;
use super::provider_mirror::{self, PackageFolder};
use super::step_disk::StepDisk;
use async_trait::async_trait;
use backends::remote_state::StateFiles;
use backends::resolver::{KnownEstates, OutputAccess};
use backends::stores::Stores;
use backends::tfe_outputs;
use engine_model::environment::Environment;
use engine_model::environment::hooks::Hook;
use engine_model::record_format::key::{EstateKeys, EstateName};
use engine_transaction::estate::{Estate, EstateError};
use handlers::{OperationContext, locked_providers};
use language::files::{Disk, FileSystem};
use project_settings::{Project, StoreTable};
use providers::builtin::BuiltinProvider;
use providers::limits::{CallLimits, RefreshConcurrency};
use providers::plugin::{PluginHost, PluginTimeouts};
use providers::{InstalledProviders, Provider, ProviderError, Providers, limited};
use run_model::reference::Mode;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use values::address::ProviderAddress;

/// How many instances are worked on at once by default.
const PARALLELISM: usize = 10;
/// A folder of unpacked providers that the function has already, as on a mounted file system.
const BAKED_VARIABLE: &str = "PLUMB_BAKED_PROVIDERS";

impl OpenBundle {
    /// The files of `local` backends. A state file may be outside the repository, and only its
    /// outputs can be read.
    pub fn state_files(&self) -> Arc<dyn FileSystem> {
        Arc::new(Disk::new(self.directory.clone()))
    }
}

impl FunctionEnvironment {
    /// The folder of unpacked providers. All steps of `plumb serve` share one, because nothing is
    /// evicted there.
    pub fn package_root(&self) -> PathBuf {
        self.scratch_of_all_steps().join("providers")
    }

    fn scratch_of_all_steps(&self) -> PathBuf {
        self.local.as_ref().map_or_else(|| self.scratch.clone(), |local| local.scratch())
    }

    /// The disk of a step that works in this checkout.
    pub fn disk(&self, bundle: &OpenBundle) -> StepDisk {
        StepDisk::new(bundle, &self.scratch_of_all_steps())
    }

    /// The whole environment of an estate's providers, provisioners and commands.
    pub fn estate_environment(&self, inputs: &EstateInputs) -> BTreeMap<OsString, OsString> {
        let mut variables = inputs.environment(&self.inherited);
        variables.extend(inputs.google.iter().flat_map(|google| google.variables.clone()));
        variables
    }

    /// The context in which a step works on an estate, with the provider packages and the cache
    /// access that this use allows.
    pub async fn context_for(
        &self,
        used_for: ProviderUse,
        estate: &EstateName,
        stores: &Stores,
        bundle: &OpenBundle,
        inputs: &EstateInputs,
        hooks: Vec<Arc<dyn Hook>>,
    ) -> Result<OperationContext, FunctionEnvironmentError> {
        let name = name_of_records(estate, bundle, inputs)?;
        self.check_protection(estate, &name, stores).await?;
        let project = self.project()?;
        let folder = PackageFolder {
            root: self.package_root(),
            room: self.package_room,
            baked: self.variables.get(BAKED_VARIABLE).map(PathBuf::from),
            checksums: self.package_checksums.clone(),
        };
        let mirror = self.provider_mirror(used_for.mode()).await?;
        let runs = self.run_states().await?;
        let packages =
            provider_mirror::install(&*mirror, runs.store(), &bundle.locks, &folder).await?;
        let timeouts = PluginTimeouts::default();
        let variables = self.estate_environment(inputs);
        let host = PluginHost::new(self.watchdog.clone(), variables, timeouts)
            .in_directory(bundle.directory.clone());
        // A store in a cluster is opened for one estate, and a workspace is an estate of its own.
        let workspace_stores =
            if matches!(project.store, StoreTable::Kubernetes(_)) && name != *estate {
                Some(self.stores(&name).await?)
            } else {
                None
            };
        let stores = workspace_stores.as_ref().unwrap_or(stores);
        let remote = Arc::new(self.remote_states(bundle, inputs)?);
        let builtin = Arc::new(BuiltinProvider::new(self.random.clone(), Some(remote.clone())));
        let schemas = self.schemas.clone();
        let providers = InstalledProviders::new(packages, Arc::new(host), schemas, builtin);
        let providers = Arc::new(self.with_provider_cache(providers, used_for, estate).await?);
        let mut providers = tfe_outputs::redirect(providers, remote);
        if let Some(google) = inputs.google.clone() {
            providers = google.wrap(providers);
        }
        let providers = match used_for {
            ProviderUse::Planning(Mode::Drift) => {
                let providers = inputs.identities.substitute(providers);
                let folders = Folders {
                    module: bundle.directory.clone(),
                    own: [bundle.root.clone(), self.scratch.clone()],
                    discarded: self.scratch_of_all_steps(),
                };
                checkout_files::restoring(providers, folders)
            }
            ProviderUse::Planning(_) => inputs.identities.substitute(providers),
            ProviderUse::Applying => providers,
        };
        let parallelism = self.parallelism()?;
        let refreshes = match used_for {
            // The stack always passes its parameter, so only another value shows a choice.
            _ if parallelism != PARALLELISM => RefreshConcurrency::Fixed,
            // A scan checks several estates at once, often in one account, and no user waits for
            // it.
            ProviderUse::Planning(Mode::Drift) => RefreshConcurrency::OnlyFewer,
            _ => RefreshConcurrency::Adaptive,
        };
        let limits = match bundle.project(estate) {
            // A caller may have built the bundle without a plumb.toml.
            Err(FunctionEnvironmentError::NoEstate { .. }) => Vec::new(),
            project => project?.limits,
        };
        let providers = limited(providers, CallLimits { limits, refreshes });
        self.context_with(providers, name, stores, bundle, inputs, hooks)
    }

    /// Refuses an estate whose records IAM assigns to the other set of workers.
    async fn check_protection(
        &self,
        estate: &EstateName,
        records: &EstateName,
        stores: &Stores,
    ) -> Result<(), FunctionEnvironmentError> {
        let protected = self.protected_estates();
        protected.check(estate, records)?;
        if !protected.is_empty() && !protected.contains(estate) {
            let strays = EstateKeys::new("", records).map_err(EstateError::from)?.all_strays();
            for entry in stores.records.list(&strays).await.map_err(EstateError::from)? {
                protected.check_stray(entry.key.as_str())?;
            }
        }
        Ok(())
    }

    /// A context in which a dry run can read an estate's state, and start no provider.
    pub fn context_without_providers(
        &self,
        estate: &EstateName,
        stores: &Stores,
        bundle: &OpenBundle,
        inputs: &EstateInputs,
    ) -> Result<OperationContext, FunctionEnvironmentError> {
        let name = name_of_records(estate, bundle, inputs)?;
        self.context_with(Arc::new(NoProviders), name, stores, bundle, inputs, Vec::new())
    }

    fn context_with(
        &self,
        providers: Arc<dyn Providers>,
        name: EstateName,
        stores: &Stores,
        bundle: &OpenBundle,
        inputs: &EstateInputs,
        hooks: Vec<Arc<dyn Hook>>,
    ) -> Result<OperationContext, FunctionEnvironmentError> {
        let project = self.project()?;
        let parallelism = self.parallelism()?;
        let clock = self.clock.clone();
        let random = self.random.clone();
        let records = stores.records.clone();
        let opened = Estate::open(records, "", name, clock.clone(), random.clone())
            .map_err(EstateError::from)?
            .with_object_writer(stores.object_writer.clone())
            .taking_turns(bundle.settings.take_turns);
        Ok(OperationContext {
            estate: opened.with_artifacts(stores.artifacts.clone()).with_journals(stores.journals),
            contract: stores.contract.clone(),
            environment: Environment {
                files: Arc::new(self.disk(bundle)),
                working_directory: bundle.directory.clone(),
                home_directory: self
                    .inherited
                    .iter()
                    .find(|(name, _)| name == "HOME")
                    .map(|(_, home)| home.into()),
                clock,
                random,
                providers,
                hooks,
                parallelism,
                workspace: inputs.workspace.as_str().into(),
            },
            stop: self.handover.begin(),
            terms: project.terms(),
            locked: locked_providers(&bundle.locks),
        })
    }

    /// The commit's estates, in the deployment's store.
    pub fn known_estates(
        &self,
        bundle: &OpenBundle,
    ) -> Result<KnownEstates, FunctionEnvironmentError> {
        Ok(KnownEstates {
            working_directory: bundle.directory.clone(),
            project: Project { estates: (*bundle.estates).clone(), ..self.project()? },
            root: bundle.root.clone(),
            store: STORE.into(),
            store_environment: self.store_environment.clone(),
            clock: self.clock.clone(),
            random: self.random.clone(),
        })
    }

    /// Reads the outputs of other estates and states with the estate's credentials, and notes which
    /// estates were read.
    pub fn remote_states(
        &self,
        bundle: &OpenBundle,
        inputs: &EstateInputs,
    ) -> Result<StateFiles, FunctionEnvironmentError> {
        let estates = self.known_estates(bundle)?;
        let mut remote = StateFiles::new(bundle.state_files())
            .with_overlay(inputs.overlay.clone())
            .with_estates(estates);
        if let Some(estate) = inputs.estate.clone() {
            remote = remote.limited_by(self.output_access(estate, inputs));
        }
        Ok(remote.with_backends(inputs.backends(bundle)).recording_in(inputs.estates_read.clone()))
    }

    /// The rules by which an estate's run sees other estates.
    pub fn output_access(
        &self,
        estate: EstateName,
        inputs: &EstateInputs,
    ) -> Arc<dyn OutputAccess> {
        Arc::new(Reader {
            function: self.clone(),
            protected: self.protected_estates(),
            estate,
            has_own_identity: inputs.has_own_identity(),
        })
    }

    fn parallelism(&self) -> Result<usize, FunctionEnvironmentError> {
        let Some(text) = self.variables.get(PARALLELISM_VARIABLE) else { return Ok(PARALLELISM) };
        text.parse()
            .map(NonZeroUsize::get)
            .map_err(|_| FunctionEnvironmentError::Parallelism(text.clone()))
    }
}

/// The estate's name with its workspace. It must not be the name of another estate.
fn name_of_records(
    estate: &EstateName,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> Result<EstateName, FunctionEnvironmentError> {
    let mut known_project = Project::default();
    let name = inputs.workspace.estate(estate, &known_project)?;
    known_project
        .estates
        .extend(bundle.estates.get(name.as_str()).map(|entry| (name.to_string(), entry.clone())));
    Ok(inputs.workspace.estate(estate, &known_project)?)
}

struct NoProviders;

#[async_trait]
impl Providers for NoProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        Err(ProviderError::NotInstalled { provider: address.clone() })
    }
}
