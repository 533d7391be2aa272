//! Builds the context in which a step plans, validates or applies an estate.

use crate::checkout_files::{self, Folders};
use crate::external_programs;
use async_trait::async_trait;
use backends::stores::Stores;
use backends::tfe_outputs;
use engine_model::environment::Environment;
use engine_model::environment::hooks::Hook;
use engine_model::record_format::key::{EstateKeys, EstateName};
use engine_transaction::estate::{Estate, EstateError};
use handlers::{OperationContext, locked_providers};
use project_settings::{Project, StoreTable};
use providers::builtin::BuiltinProvider;
use providers::limits::{CallLimits, RefreshConcurrency};
use providers::plugin::{PluginHost, PluginTimeouts};
use providers::{InstalledProviders, Provider, ProviderError, Providers, limited};
use run_model::reference::Mode;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::environment::function::{
    FunctionEnvironment, FunctionEnvironmentError, OpenBundle, PARALLELISM_VARIABLE,
};
use run_step::environment::provider_cache::ProviderUse;
use run_step::environment::stack_region;
use std::num::NonZeroUsize;
use std::sync::Arc;
use values::address::ProviderAddress;

/// How many instances are worked on at once by default.
const PARALLELISM: usize = 10;

/// The context in which a step works on an estate, with the provider packages and the cache
/// access that this use allows.
pub(crate) async fn context_for(
    function: &FunctionEnvironment,
    used_for: ProviderUse,
    estate: &EstateName,
    stores: &Stores,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
    hooks: Vec<Arc<dyn Hook>>,
) -> Result<OperationContext, FunctionEnvironmentError> {
    let name = name_of_records(estate, bundle, inputs)?;
    check_protection(function, estate, &name, stores).await?;
    let project = function.project()?;
    let packages = function.unpack_providers(used_for.mode(), &bundle.locks).await?;
    let timeouts = PluginTimeouts::default();
    let variables = inputs.provider_environment();
    let host = PluginHost::new(function.watchdog.clone(), variables, timeouts)
        .in_directory(bundle.directory.clone());
    let host = stack_region::share_with_google(host, function, inputs);
    // A store in a cluster is opened for one estate, and a workspace is an estate of its own.
    let workspace_stores = if matches!(project.store, StoreTable::Kubernetes(_)) && name != *estate
    {
        Some(function.stores(&name).await?)
    } else {
        None
    };
    let stores = workspace_stores.as_ref().unwrap_or(stores);
    let remote = Arc::new(function.remote_states(bundle, inputs)?);
    let builtin = Arc::new(BuiltinProvider::new(function.random.clone(), Some(remote.clone())));
    let schemas = function.schemas.clone();
    let providers = InstalledProviders::new(packages, Arc::new(host), schemas, builtin);
    let providers = Arc::new(function.with_provider_cache(providers, used_for, estate).await?);
    let providers = inputs.federated(tfe_outputs::redirect(providers, remote));
    let providers = stack_region::explain_failures(providers, function, inputs);
    let providers = external_programs::guarded(providers);
    let providers = match used_for {
        ProviderUse::Planning(Mode::Drift) => {
            let providers = inputs.identities.substitute(providers);
            let folders = Folders {
                module: bundle.directory.clone(),
                own: [bundle.root.clone(), function.scratch.clone()],
                discarded: function.scratch_of_all_steps(),
            };
            checkout_files::restoring(providers, folders)
        }
        ProviderUse::Planning(_) => inputs.identities.substitute(providers),
        ProviderUse::Applying => providers,
    };
    let parallelism = parallelism(function)?;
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
    context_with(function, providers, name, stores, bundle, inputs, hooks)
}

/// Refuses an estate whose records IAM assigns to the other set of workers.
async fn check_protection(
    function: &FunctionEnvironment,
    estate: &EstateName,
    records: &EstateName,
    stores: &Stores,
) -> Result<(), FunctionEnvironmentError> {
    let protected = function.protected_estates();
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
pub(crate) fn context_without_providers(
    function: &FunctionEnvironment,
    estate: &EstateName,
    stores: &Stores,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> Result<OperationContext, FunctionEnvironmentError> {
    let name = name_of_records(estate, bundle, inputs)?;
    context_with(function, Arc::new(NoProviders), name, stores, bundle, inputs, Vec::new())
}

fn context_with(
    function: &FunctionEnvironment,
    providers: Arc<dyn Providers>,
    name: EstateName,
    stores: &Stores,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
    hooks: Vec<Arc<dyn Hook>>,
) -> Result<OperationContext, FunctionEnvironmentError> {
    let project = function.project()?;
    let parallelism = parallelism(function)?;
    let clock = function.clock.clone();
    let random = function.random.clone();
    let records = stores.records.clone();
    let opened = Estate::open(records, "", name, clock.clone(), random.clone())
        .map_err(EstateError::from)?
        .with_object_writer(stores.object_writer.clone())
        .taking_turns(bundle.settings.take_turns);
    Ok(OperationContext {
        estate: opened.with_artifacts(stores.artifacts.clone()).with_journals(stores.journals),
        contract: stores.contract.clone(),
        environment: Environment {
            files: Arc::new(function.disk(bundle)),
            working_directory: bundle.directory.clone(),
            process_directories: None,
            home_directory: function.home_directory(),
            clock,
            random,
            providers,
            hooks,
            parallelism,
            workspace: inputs.workspace.as_str().into(),
        },
        stop: function.handover.begin(),
        terms: project.terms(),
        locked: locked_providers(&bundle.locks),
    })
}

fn parallelism(function: &FunctionEnvironment) -> Result<usize, FunctionEnvironmentError> {
    let Some(text) = function.variables.get(PARALLELISM_VARIABLE) else { return Ok(PARALLELISM) };
    text.parse()
        .map(NonZeroUsize::get)
        .map_err(|_| FunctionEnvironmentError::Parallelism(text.clone()))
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
