//! The context of one command: its directory, workspace, output and clients.

use crate::advice::Advice;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::lock_timeout::LockTimeout;
use crate::parallelism::Parallelism;
use crate::project::{LocatedProject, invalid_workspace};
use crate::reporter::{OutputOptions, Reporter};
use crate::stores::{ProcessStoreEnvironment, RememberedProfiles};
use crate::working_directory::{STORE, WorkingDirectory};
use crate::{WATCHDOG, cli_config, required_providers};
use backends::remote_state::StateFiles;
use backends::resolver::{KnownEstates, Resolver};
use backends::stores::ContractTerms;
use backends::terraform::{BackendEnvironment, BackendReader, Confinement};
use backends::{StoreEnvironment, tfe_outputs};
use engine_model::environment::Environment;
use engine_model::environment::clock::Clock;
use engine_model::environment::hooks::Hook;
use engine_model::environment::identifiers::Principal;
use engine_model::environment::random::Random;
use engine_model::environment::stop::Stop;
use engine_model::record_format::key::EstateName;
use engine_model::source::Source;
use engine_transaction::estate::Estate;
use handlers::OperationContext;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{Queries, Storage};
use language::variables::VariableArgument;
use machine::{SystemRandom, WallClock};
use project_settings::Project;
use project_settings::workspace::WorkspaceName;
use providers::builtin::BuiltinProvider;
use providers::cache::CacheDirectory;
use providers::https::{HttpsClient, Netrc, Proxies};
use providers::install::{CliConfig, Locks, Network, ProviderPackages};
use providers::limits::CallLimits;
use providers::plugin::watchdog::WatchdogCommand;
use providers::plugin::{PluginHost, PluginTimeouts};
use providers::services::Services;
use providers::{InstalledProviders, Providers, SchemaCache, limited};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The default time limit for a registry's response, and for each chunk of its body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The context of one command.
pub(crate) struct Session {
    pub(crate) environment: Arc<ProcessEnvironment>,
    pub(crate) directory: WorkingDirectory,
    pub(crate) reporter: Arc<Reporter>,
    pub(crate) stop: Stop,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    /// The selected workspace.
    pub(crate) workspace: WorkspaceName,
    /// Whether `TF_WORKSPACE` overrides the workspace that was selected in the directory.
    pub(crate) workspace_is_overridden: bool,
    /// The command's `-var` and `-var-file` flags.
    pub(crate) variable_arguments: Vec<VariableArgument>,
    /// Whether the command is given a saved plan.
    pub(crate) names_saved_plan: bool,
    /// Whether Terragrunt may run the command to read the outputs of a dependency.
    pub(crate) serves_dependency: bool,
    pub(crate) lock_timeout: LockTimeout,
    /// The estate that `-estate` or `PLUMB_ESTATE` names.
    estate: Option<String>,
    pub(crate) resolving: ResolverState,
    services: OnceLock<Arc<Services>>,
    backend_environment: OnceLock<Arc<BackendEnvironment>>,
    store_environment: OnceLock<Arc<dyn StoreEnvironment>>,
    /// The root module's `backend` or `cloud` block, once the module was read.
    pub(crate) storage: OnceLock<Option<Storage>>,
}

/// The resolver of one command, and its results so far.
#[derive(Default)]
pub(crate) struct ResolverState {
    pub(crate) resolver: OnceLock<Resolver>,
    /// Whether the resolved location matches the saved one, or may replace it.
    pub(crate) accepted: AtomicBool,
    /// Whether the command worked from Terraform's state.
    pub(crate) read_terraform: AtomicBool,
    /// Whether Terraform's state is a mirror that an earlier command has not updated.
    pub(crate) found_outdated_mirror: AtomicBool,
}

impl Session {
    /// Enters `directory`, if there is one, and selects the workspace.
    ///
    /// # Errors
    /// If the directory cannot be entered, or the workspace's name is unreadable or invalid. The
    /// error has already been reported.
    pub(crate) fn begin(
        invocation: &Invocation,
        directory: Option<&Path>,
        environment: ProcessEnvironment,
        output_options: OutputOptions,
    ) -> Result<Session, Failure> {
        let clock: Arc<dyn Clock> = Arc::new(WallClock);
        let reporter = Arc::new(Reporter::new(
            output_options,
            Advice::new(invocation),
            &environment,
            clock.clone(),
        ));
        let estate = invocation
            .estate
            .clone()
            .or_else(|| environment.get("PLUMB_ESTATE").map(str::to_owned));
        let overriding = environment.get("TF_WORKSPACE").map(str::to_owned);
        let workspace_is_overridden = overriding.is_some();
        let begin = || {
            // A named estate gets the same `path.cwd` from every directory, as it does in a run.
            let starting = invocation.estate.is_none().then_some(&*environment.started_in);
            let directory = WorkingDirectory::enter(directory, starting, &environment)?;
            // Errors in `plumb.toml` are left to the commands that need it.
            let located = LocatedProject::find(directory.origin(), estate.as_deref(), &environment);
            let defined = located.ok().and_then(|located| located.table().workspace);
            let name = match overriding {
                Some(name) => Some(name),
                // The directory has one selection for all of its estates.
                None if defined.is_some() && estate.is_some() => None,
                None => directory.selected_workspace()?,
            };
            let workspace = match name {
                Some(name) => WorkspaceName::new(&name).map_err(invalid_workspace)?,
                None => defined.unwrap_or_default(),
            };
            Ok((directory, workspace))
        };
        match begin() {
            Ok((directory, workspace)) => Ok(Session {
                environment: Arc::new(environment),
                directory,
                reporter,
                stop: Stop::new(),
                clock,
                random: Arc::new(SystemRandom),
                workspace,
                workspace_is_overridden,
                variable_arguments: Vec::new(),
                names_saved_plan: false,
                serves_dependency: false,
                lock_timeout: LockTimeout::default(),
                estate,
                resolving: ResolverState::default(),
                services: OnceLock::new(),
                backend_environment: OnceLock::new(),
                store_environment: OnceLock::new(),
                storage: OnceLock::new(),
            }),
            Err(failure) => {
                reporter.failure(&failure, None);
                Err(Failure::Reported)
            }
        }
    }

    /// Reports a command's failure, if any, and returns its exit code.
    pub(crate) fn conclude(&self, result: Result<u8, Failure>, command: &str) -> u8 {
        result.unwrap_or_else(|failure| {
            self.reporter.failure(&failure, Some(command));
            1
        })
    }

    pub(crate) fn principal(&self) -> Principal {
        Principal::from_stored(self.environment.user())
    }

    /// The estate's name for requests to a deployment: the directory's estate, or else the name
    /// given with `-estate`, which need not be in any local `plumb.toml`.
    ///
    /// # Errors
    /// If the directory selects no estate and no valid name was given.
    pub(crate) fn deployed_estate(&self) -> Result<EstateName, Failure> {
        // A deployment finds a defined workspace in `plumb.toml` itself.
        let project = self.default_project().and_then(|project| match project.table().workspace {
            Some(_) => Ok(project),
            None => project.in_workspace(&self.workspace),
        });
        match (project, self.estate.as_deref()) {
            (Ok(project), _) => Ok(project.estate.name),
            (Err(failure), None) => Err(failure),
            (Err(failure), Some(name)) => EstateName::new(name).map_err(|_| failure),
        }
    }

    /// The directory's project, with the estate of the selected workspace.
    ///
    /// # Errors
    /// If `plumb.toml` is unreadable or invalid, or does not determine the directory's estate.
    pub(crate) fn project(&self) -> Result<LocatedProject, Failure> {
        self.default_project()?.in_workspace(&self.workspace)
    }

    /// Like [`Session::project`], for the default workspace.
    ///
    /// # Errors
    /// As [`Session::project`].
    pub(crate) fn default_project(&self) -> Result<LocatedProject, Failure> {
        LocatedProject::find(self.directory.origin(), self.estate.as_deref(), &self.environment)
    }

    /// Whether `-estate` or `PLUMB_ESTATE` names the estate.
    pub(crate) fn names_estate(&self) -> bool {
        self.estate.is_some()
    }

    /// Reads the CLI configuration.
    ///
    /// # Errors
    /// If it is unreadable or invalid.
    pub(crate) fn cli_config(&self) -> Result<CliConfig, Failure> {
        cli_config::read(&self.environment, &self.directory.path, self.dialect())
    }

    /// An HTTPS client that uses the environment's proxies. `timeout` is its timeout.
    pub(crate) fn https(&self, timeout: Duration) -> HttpsClient {
        let variable = |name: &str| self.environment.get(name).map(str::to_owned);
        HttpsClient::new(timeout).with_proxies(Proxies::of_environment(variable))
    }

    /// The client for provider and module registries. It discovers each host's services only once.
    ///
    /// # Errors
    /// If the CLI configuration is unreadable or invalid.
    pub(crate) fn services(&self) -> Result<Arc<Services>, Failure> {
        if let Some(services) = self.services.get() {
            return Ok(services.clone());
        }
        let services = self.hosts()?.with_netrc(self.netrc());
        Ok(self.services.get_or_init(|| Arc::new(services)).clone())
    }

    /// A client with the tokens and service addresses of the CLI configuration.
    fn hosts(&self) -> Result<Services, Failure> {
        let config = self.cli_config()?;
        let seconds = self.environment.get("TF_REGISTRY_CLIENT_TIMEOUT");
        let seconds = seconds.and_then(|text| text.parse().ok()).filter(|seconds| *seconds > 0);
        let client = self.https(seconds.map_or(REQUEST_TIMEOUT, Duration::from_secs));
        let mut services = Services::new(Arc::new(client), config.credentials);
        if let Some(settings) = config.credentials_helper {
            let helper = cli_config::credentials_helper(settings, &self.environment);
            services = services.with_helper(helper);
        }
        for (host, offered) in config.hosts {
            services = services.with_host(host, offered).map_err(|host| {
                let detail = format!("The host block {host} does not have a valid hostname.");
                Failure::error("Invalid CLI configuration", detail)
            })?;
        }
        Ok(services)
    }

    /// The file that `NETRC` names, or `.netrc` in the home directory.
    pub(crate) fn netrc(&self) -> Netrc {
        let path = self
            .environment
            .get("NETRC")
            .map(PathBuf::from)
            .or_else(|| Some(self.directory.home()?.join(".netrc")));
        let Some(path) = path.filter(|path| path.is_file()) else { return Netrc::default() };
        match language::encoding::read_to_string(&path) {
            Ok(text) => Netrc::parse(&text),
            Err(error) => {
                let detail = format!(
                    "{} could not be read: {error}. Module archives will be downloaded without its credentials.",
                    path.display()
                );
                self.reporter.report([Diagnostic::warning("Failed to read .netrc", detail)]);
                Netrc::default()
            }
        }
    }

    /// The source of AWS and Kubernetes credentials for stores.
    pub(crate) fn store_environment(&self) -> Arc<dyn StoreEnvironment> {
        let process = ProcessStoreEnvironment(self.environment.clone());
        self.store_environment.get_or_init(|| Arc::new(RememberedProfiles::new(process))).clone()
    }

    /// Reads AWS's files again for each store, as a server must. Call it before any store opens.
    pub(crate) fn always_reload_aws_profiles(&self) {
        let process = ProcessStoreEnvironment(self.environment.clone());
        self.store_environment.get_or_init(|| Arc::new(process));
    }

    /// The network access that the provider installer needs.
    ///
    /// # Errors
    /// As [`Session::services`].
    pub(crate) fn network(&self) -> Result<Network, Failure> {
        Ok(Network { services: self.services()?, now: self.clock.now().as_second() })
    }

    /// The client that reads Terraform's states from backends.
    pub(crate) fn backends(&self) -> BackendReader {
        let environment =
            self.backend_environment.get_or_init(|| self.environment_of_backends(None));
        self.backends_in(environment.clone())
    }

    /// Like [`Session::backends`], for settings that are trusted no more than in a run.
    pub(crate) fn confined_backends(&self, confinement: Confinement) -> BackendReader {
        self.backends_in(self.environment_of_backends(Some(confinement)))
    }

    fn backends_in(&self, environment: Arc<BackendEnvironment>) -> BackendReader {
        let https = Arc::new(self.https(BackendReader::TIMEOUT));
        let directory = self.directory.path.clone();
        let store_environment = self.store_environment();
        BackendReader { directory, store_environment, https, environment: Some(environment) }
    }

    fn environment_of_backends(&self, confinement: Option<Confinement>) -> Arc<BackendEnvironment> {
        Arc::new(BackendEnvironment {
            variables: self.environment.inherited.iter().cloned().collect(),
            clock: self.clock.clone(),
            hosts: self.hosts().map_err(|failure| match failure {
                Failure::Diagnostics(errors, _) => {
                    errors.iter().map(|error| &*error.detail).collect()
                }
                _ => "the CLI configuration is invalid".to_owned(),
            }),
            confinement,
        })
    }

    /// The estates whose outputs this directory can read. Errors in `plumb.toml` are left to the
    /// commands that need it.
    pub(crate) fn known_estates(&self) -> KnownEstates {
        let working_directory = &self.directory.path;
        let (project, root) = match self.project() {
            Ok(located) => (located.project, located.root),
            Err(_) => (Project::default(), working_directory.clone()),
        };
        KnownEstates {
            working_directory: working_directory.clone(),
            project,
            root,
            store: STORE.into(),
            store_environment: self.store_environment(),
            clock: self.clock.clone(),
            random: self.random.clone(),
        }
    }

    /// The installed providers, at their locked versions.
    ///
    /// # Errors
    /// If the CLI configuration is unreadable or invalid.
    pub(crate) fn providers(&self, locks: &Locks) -> Result<Arc<dyn Providers>, Failure> {
        let config = self.cli_config()?;
        let watchdog = WatchdogCommand {
            program: self.environment.program.clone(),
            args: vec![WATCHDOG.into()],
        };
        let inherited = self.environment.inherited.clone();
        let host = PluginHost::new(watchdog, inherited, PluginTimeouts::default()).in_cli();
        let estates = self.known_estates();
        let backends = self.backends();
        let files = StateFiles::new(self.directory.files.clone());
        let remote = files.with_estates(estates).with_backends(backends);
        let remote = Arc::new(remote);
        let builtin = BuiltinProvider::new(self.random.clone(), Some(remote.clone()));
        let mut providers = InstalledProviders::new(
            self.directory.packages(config, locks.clone()),
            Arc::new(host),
            Arc::new(SchemaCache::default()),
            Arc::new(builtin),
        );
        if let Some(directory) = self.environment.provider_cache() {
            let cache = Arc::new(CacheDirectory::new(directory));
            providers = providers
                .with_schema_store(cache.clone())
                .with_checksum_store(cache, self.clock.now());
        }
        Ok(tfe_outputs::redirect(Arc::new(providers), remote))
    }

    /// The environment that the engine runs in.
    pub(crate) fn engine(
        &self,
        providers: Arc<dyn Providers>,
        hooks: Vec<Arc<dyn Hook>>,
        parallelism: Parallelism,
    ) -> Environment {
        let selected = self.workspace.as_str();
        // Commands that depend on the backend or on plumb.toml have reported their errors by now.
        let workspace_value =
            self.estate_backend().map(|backend| backend.workspace_value(selected));
        let limits =
            self.default_project().map(|located| located.project.limits).unwrap_or_default();
        let limits = CallLimits { limits, refreshes: parallelism.refreshes() };
        Environment {
            files: self.directory.files.clone(),
            working_directory: self.directory.entered_as.clone(),
            process_directories: self.directory.process.clone(),
            home_directory: self.directory.home(),
            clock: self.clock.clone(),
            random: self.random.clone(),
            providers: limited(providers, limits),
            hooks,
            parallelism: parallelism.get(),
            workspace: workspace_value.as_deref().unwrap_or(selected).into(),
        }
    }

    /// Everything that an operation needs to work on `estate`.
    ///
    /// # Errors
    /// If the lock file or the CLI configuration cannot be used.
    pub(crate) fn context(
        &self,
        estate: Estate,
        contract: Option<ContractTerms>,
        parallelism: Parallelism,
    ) -> Result<OperationContext, Failure> {
        let locks = self.directory.locks()?;
        let providers = self.providers(&locks)?;
        let environment = self.engine(providers, self.reporter.hooks(), parallelism);
        let located = self.project()?;
        let terms = located.project.terms();
        let estate = estate.taking_turns(located.table().take_turns);
        Ok(OperationContext {
            estate: estate.with_commit(backends::git::checked_out_commit(&self.directory.path)),
            contract,
            environment,
            stop: self.stop.clone(),
            terms,
            locked: handlers::locked_providers(&locks),
        })
    }

    /// Loads the configuration, and checks that its modules and providers are installed. Returns it
    /// with any warnings.
    ///
    /// # Errors
    /// If it is invalid, or `plumb init` must run first.
    pub(crate) fn configuration(&self) -> Result<(Source, Diagnostics), Failure> {
        let (source, mut diagnostics, packages) = self.checked_configuration()?;
        diagnostics.extend(required_providers::development_overrides(&packages));
        Ok((source, diagnostics))
    }

    /// Like [`Session::configuration`], but also loads the query files.
    ///
    /// # Errors
    /// As [`Session::configuration`].
    pub(crate) fn configuration_with_queries(&self) -> Result<(Source, Diagnostics), Failure> {
        let (source, mut diagnostics, packages) = self.checked(self.load(Queries::Read)?)?;
        diagnostics.extend(required_providers::development_overrides(&packages));
        Ok((source, diagnostics))
    }

    /// Like [`Session::configuration`], but also returns the provider packages, and does not warn
    /// about development overrides.
    ///
    /// # Errors
    /// As [`Session::configuration`].
    pub(crate) fn checked_configuration(
        &self,
    ) -> Result<(Source, Diagnostics, ProviderPackages), Failure> {
        self.checked(self.load(Queries::Ignored)?)
    }

    fn checked(
        &self,
        (mut source, diagnostics): (Source, Diagnostics),
    ) -> Result<(Source, Diagnostics, ProviderPackages), Failure> {
        let sources = source.configuration.sources.clone();
        if diagnostics.has_errors() {
            return Err(Failure::Diagnostics(diagnostics, sources));
        }
        let settings = &source.configuration.root.module.settings;
        if let Some(error) =
            settings.backend().and_then(|backend| backend.unknown_kind("Invalid backend type"))
        {
            return Err(Failure::Diagnostics(error.into(), sources));
        }
        self.require_initialized_storage()?;
        let root = &source.configuration.root.module;
        let storage = if root.has_computed_storage() {
            self.initialized_storage(root, &sources)?
        } else {
            settings.storage.clone()
        };
        self.storage.get_or_init(|| storage);
        source.backend = self.backend()?.configured(settings);
        let locks = self.directory.locks()?;
        let packages = self.directory.packages(self.cli_config()?, locks);
        required_providers::check(&source.configuration, &packages)?;
        Ok((source, diagnostics, packages))
    }
}
