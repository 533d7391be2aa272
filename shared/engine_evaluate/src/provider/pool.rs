//! The providers of one operation. Each configuration has its own process, and each schema is
//! requested once. Calls that need no configuration share a spare process, which the first
//! configuration then takes over.

use crate::provider::concurrency::{AdaptiveRefreshes, Limiter, RefreshWindow};
use crate::provider::doubles::Doubles;
use crate::provider::open_ephemerals::OpenEphemerals;
use engine_model::environment::Environment;
use engine_model::hashing::HashMap;
use engine_model::hiding;
use engine_model::locking::{read, write};
use language::diagnostics::Diagnostic;
use providers::limits::CallLimits;
use providers::{Provider, ProviderError, ProviderSchema, Providers, TypedSchema};
use std::hash::Hash;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, RwLock};
use tokio::sync::{Mutex, OwnedMutexGuard, RwLockReadGuard, Semaphore};
use values::Value;
use values::address::{ProviderAddress, ProviderConfigAddress, ResourceInstance};
use values::remedy::PLUMB;

pub struct ProviderPool {
    source: Arc<dyn Providers>,
    running: RwLock<HashMap<ProviderConfigAddress, Arc<dyn Provider>>>,
    /// Processes that are started but not yet assigned to a configuration.
    spare: RwLock<HashMap<ProviderAddress, Arc<dyn Provider>>>,
    /// Read-locked while a caller uses whichever process is running, and write-locked to retire
    /// one.
    borrowed: tokio::sync::RwLock<()>,
    schemas: RwLock<HashMap<ProviderAddress, Arc<ProviderSchema>>>,
    configurations: RwLock<HashMap<ProviderConfigAddress, Value>>,
    /// Held while starting, so that one configuration never has two processes.
    starting: Locks<ProviderConfigAddress>,
    /// Held while starting a spare process, so that a provider has at most one.
    starting_spare: Locks<ProviderAddress>,
    /// Limits how many processes start at once.
    launches: Semaphore,
    /// Set once the pool is closed. No provider starts afterwards.
    closed: AtomicBool,
    /// The open ephemeral resources of these providers.
    pub ephemerals: OpenEphemerals,
    /// The mocks and overrides of a test.
    pub doubles: Arc<Doubles>,
    pub(crate) limiter: Limiter,
    pub(crate) adaptive: Option<Arc<AdaptiveRefreshes>>,
}

impl ProviderPool {
    pub fn new(
        environment: &Environment,
        doubles: Arc<Doubles>,
        window: RefreshWindow,
    ) -> ProviderPool {
        let CallLimits { limits, refreshes } = environment.providers.call_limits();
        let clock = environment.clock.clone();
        ProviderPool {
            source: environment.providers.clone(),
            limiter: Limiter::new(limits),
            adaptive: AdaptiveRefreshes::new(refreshes, environment.parallelism, window, clock),
            running: RwLock::default(),
            spare: RwLock::default(),
            borrowed: tokio::sync::RwLock::new(()),
            schemas: RwLock::default(),
            configurations: RwLock::default(),
            starting: Locks(RwLock::default()),
            starting_spare: Locks(RwLock::default()),
            launches: Semaphore::new(environment.parallelism.clamp(1, Semaphore::MAX_PERMITS)),
            closed: AtomicBool::new(false),
            ephemerals: OpenEphemerals::default(),
            doubles,
        }
    }

    /// The running provider of a configuration, which is started if necessary.
    pub async fn start(
        &self,
        address: &ProviderConfigAddress,
    ) -> Result<Arc<dyn Provider>, Vec<Diagnostic>> {
        let _starting = self.starting.lock(address).await;
        if let Some(running) = self.running(address) {
            return Ok(running);
        }
        self.any_or_spare(&address.provider).await?;
        if let Some(provider) = self.assign_spare(address) {
            return Ok(provider);
        }
        let provider = self.in_place_of(address, self.launch(&address.provider).await?);
        write(&self.running).insert(address.clone(), provider.clone());
        self.unless_closed(&address.provider, provider).await
    }

    /// Gives the provider's spare process to a configuration, if there is one.
    fn assign_spare(&self, address: &ProviderConfigAddress) -> Option<Arc<dyn Provider>> {
        let mut spare = write(&self.spare);
        let provider = self.in_place_of(address, spare.remove(&address.provider)?);
        write(&self.running).insert(address.clone(), provider.clone());
        Some(provider)
    }

    /// Any process of a provider. A spare one is started if there is none.
    async fn any_or_spare(
        &self,
        address: &ProviderAddress,
    ) -> Result<Arc<dyn Provider>, Vec<Diagnostic>> {
        let _starting = self.starting_spare.lock(address).await;
        if let Some(provider) = self.any(address) {
            return Ok(provider);
        }
        let provider = self.launch(address).await?;
        write(&self.spare).insert(address.clone(), provider.clone());
        self.unless_closed(address, provider).await
    }

    /// Starts a process. A provider's first one also loads its schema.
    async fn launch(
        &self,
        address: &ProviderAddress,
    ) -> Result<Arc<dyn Provider>, Vec<Diagnostic>> {
        let _permit = self.launches.acquire().await;
        let provider =
            self.source.start(address).await.map_err(|e| vec![failed_to_start(address, &e)])?;
        if let Err(errors) = self.learn_schema(address, &*provider).await {
            provider.close().await;
            return Err(errors);
        }
        Ok(provider)
    }

    /// Stops a process that has just joined a closed pool. An evaluation may continue briefly after
    /// its operation was aborted.
    async fn unless_closed(
        &self,
        address: &ProviderAddress,
        provider: Arc<dyn Provider>,
    ) -> Result<Arc<dyn Provider>, Vec<Diagnostic>> {
        if self.closed.load(Ordering::SeqCst) {
            provider.close().await;
            let detail =
                format!("The provider {address} was not started because the operation is ending.");
            return Err(vec![Diagnostic::error("Operation interrupted", detail)]);
        }
        Ok(provider)
    }

    async fn learn_schema(
        &self,
        address: &ProviderAddress,
        provider: &dyn Provider,
    ) -> Result<(), Vec<Diagnostic>> {
        if self.schema(address).is_none() {
            let answer = provider.schema().await.map_err(|e| vec![failed_to_start(address, &e)])?;
            let (schema, _) = answer.into_result().map_err(|reported| {
                reported
                    .into_iter()
                    .map(|diagnostic| Diagnostic::error(diagnostic.summary, diagnostic.detail))
                    .collect::<Vec<_>>()
            })?;
            write(&self.schemas).insert(address.clone(), schema);
        }
        Ok(())
    }

    /// The mock of this configuration, or `real` if it is not mocked.
    fn in_place_of(
        &self,
        address: &ProviderConfigAddress,
        real: Arc<dyn Provider>,
    ) -> Arc<dyn Provider> {
        match self.schema(&address.provider) {
            Some(schemas) => self.doubles.for_provider(address, real, schemas),
            None => real,
        }
    }

    pub fn running(&self, address: &ProviderConfigAddress) -> Option<Arc<dyn Provider>> {
        read(&self.running).get(address).cloned()
    }

    /// The process to use for a configuration in a walk that configures none, once [one was
    /// started](Self::unconfigured).
    pub(crate) fn shared(&self, address: &ProviderConfigAddress) -> Option<Arc<dyn Provider>> {
        Some(self.in_place_of(address, self.any(&address.provider)?))
    }

    fn any(&self, address: &ProviderAddress) -> Option<Arc<dyn Provider>> {
        let spare = read(&self.spare).get(address).cloned();
        spare.or_else(|| {
            let running = read(&self.running);
            running
                .iter()
                .find(|(config, _)| config.provider == *address)
                .map(|(_, provider)| provider.clone())
        })
    }

    /// The running instances of a provider block.
    pub fn instances(
        &self,
        block: &ProviderConfigAddress,
    ) -> Vec<(ProviderConfigAddress, Arc<dyn Provider>)> {
        read(&self.running)
            .iter()
            .filter(|(instance, _)| instance.without_key() == *block)
            .map(|(instance, provider)| (instance.clone(), provider.clone()))
            .collect()
    }

    /// Stops the processes of a configuration that is no longer needed.
    pub async fn retire(&self, address: &ProviderConfigAddress) {
        let _unborrowed = self.borrowed.write().await;
        // Each process stays in the pool until it has exited, so that an abort in the meantime
        // stops it too.
        for (instance, provider) in self.instances(address) {
            provider.close().await;
            write(&self.running).remove(&instance);
        }
    }

    /// The provider to call for one instance, with any test mocks or overrides applied.
    pub(crate) fn doubled(
        &self,
        address: &ProviderConfigAddress,
        running: &Arc<dyn Provider>,
        instance: &ResourceInstance,
    ) -> Arc<dyn Provider> {
        match self.schema(&address.provider) {
            Some(schemas) => self.doubles.for_instance(address, running, &schemas, instance),
            None => running.clone(),
        }
    }

    /// Any running process of a provider, for validation and functions. An unconfigured one is
    /// started if there is none. It is not retired while the guard is held.
    pub(crate) async fn unconfigured(
        &self,
        address: &ProviderAddress,
    ) -> Result<(Arc<dyn Provider>, RwLockReadGuard<'_, ()>), Vec<Diagnostic>> {
        let guard = self.borrowed.read().await;
        Ok((self.any_or_spare(address).await?, guard))
    }

    /// Starts a provider if its schema is not known yet.
    ///
    /// # Errors
    /// If it cannot be started.
    pub async fn load_schema(&self, address: &ProviderAddress) -> Result<(), Vec<Diagnostic>> {
        if self.schema(address).is_some() {
            return Ok(());
        }
        self.unconfigured(address).await.map(drop)
    }

    /// The schema of a provider that has been started.
    pub fn schema(&self, address: &ProviderAddress) -> Option<Arc<ProviderSchema>> {
        read(&self.schemas).get(address).cloned()
    }

    /// The arguments that a provider was last configured with, including their marks.
    pub fn configuration(&self, address: &ProviderConfigAddress) -> Option<Value> {
        read(&self.configurations).get(address).cloned()
    }

    /// Conceals what an object has taken from secrets in its provider's configuration.
    pub fn conceal_defaults(
        &self,
        address: &ProviderConfigAddress,
        schema: &TypedSchema,
        object: &Value,
    ) -> Value {
        match self.configuration(address) {
            Some(arguments) => hiding::conceal_defaults(&arguments, &schema.block, object),
            None => object.clone(),
        }
    }

    pub(crate) fn record_configuration(&self, address: &ProviderConfigAddress, config: Value) {
        write(&self.configurations).insert(address.clone(), config);
    }

    fn all(&self) -> Vec<Arc<dyn Provider>> {
        read(&self.spare).values().chain(read(&self.running).values()).cloned().collect()
    }

    /// Asks every running provider to cancel its calls.
    pub async fn stop(&self) {
        for provider in self.all() {
            // If this fails, `close` still stops the process.
            let _ = provider.stop().await;
        }
    }

    /// Stops every provider process, and prevents new ones.
    pub async fn close(&self) {
        self.closed.store(true, Ordering::SeqCst);
        for provider in self.all() {
            provider.close().await;
        }
        write(&self.running).clear();
        write(&self.spare).clear();
    }
}

/// One lock for each key.
struct Locks<K>(RwLock<HashMap<K, Arc<Mutex<()>>>>);

impl<K: Clone + Eq + Hash> Locks<K> {
    async fn lock(&self, key: &K) -> OwnedMutexGuard<()> {
        let lock = write(&self.0).entry(key.clone()).or_default().clone();
        lock.lock_owned().await
    }
}

fn failed_to_start(address: &ProviderAddress, error: &ProviderError) -> Diagnostic {
    match error {
        ProviderError::NotInstalled { .. } => Diagnostic::error(
            "Inconsistent dependency lock file",
            format!(
                "The following dependency selections recorded in the lock file are inconsistent with the current configuration:\n  - provider {address}: required by this configuration but no version is selected\n\nTo make the initial dependency selections that will initialize the dependency lock file, run:\n  {PLUMB} init"
            ),
        ),
        error => Diagnostic::error(
            "Failed to load plugin schemas",
            format!("Error while loading schemas for plugin components: {error}."),
        ),
    }
}
