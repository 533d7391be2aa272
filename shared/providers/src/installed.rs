use crate::builtin::BuiltinProvider;
use crate::cache::{CacheEntry, CacheStore};
use crate::install::{Package, PackageError, ProviderPackages, VerifiedPackages};
use crate::plugin::{PluginCommand, PluginHost};
use crate::{
    Commands, Provider, ProviderError, ProviderSchema, Providers, Response, SchemaCache,
    SharedSchema, StartFailure,
};
use async_trait::async_trait;
use jiff::Timestamp;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::OnceCell;
use values::address::ProviderAddress;

/// The providers of one working directory: the builtin one, and those that are installed. Packages
/// are verified once, before the first start.
pub struct InstalledProviders {
    packages: Arc<ProviderPackages>,
    host: Arc<PluginHost>,
    schemas: Arc<SchemaCache>,
    builtin: Arc<BuiltinProvider>,
    verified: Mutex<HashMap<ProviderAddress, Arc<OnceCell<Package>>>>,
    schema_store: Option<Arc<dyn CacheStore>>,
    checksums: Option<VerifiedPackages>,
    started_early: Mutex<HashMap<ProviderAddress, Arc<EarlyStart>>>,
}

type Started = Result<Arc<dyn Provider>, ProviderError>;

/// An instance that was started ahead of its first use. The mutex is held while it starts.
type EarlyStart = tokio::sync::Mutex<Option<Started>>;

impl InstalledProviders {
    /// The providers that `packages` names, started by `host`.
    pub fn new(
        packages: ProviderPackages,
        host: Arc<PluginHost>,
        schemas: Arc<SchemaCache>,
        builtin: Arc<BuiltinProvider>,
    ) -> InstalledProviders {
        InstalledProviders {
            packages: Arc::new(packages),
            host,
            schemas,
            builtin,
            verified: Mutex::default(),
            schema_store: None,
            checksums: None,
            started_early: Mutex::default(),
        }
    }

    /// Caches provider schemas in `store`. A provider that allows it is then not asked for its
    /// schema again.
    #[must_use]
    pub fn with_schema_store(self, store: Arc<dyn CacheStore>) -> InstalledProviders {
        InstalledProviders { schema_store: Some(store), ..self }
    }

    /// Caches package checksums in `store`, so that a package is hashed again only if its files
    /// have changed. The store must be local to this machine.
    #[must_use]
    pub fn with_checksum_store(
        self,
        store: Arc<dyn CacheStore>,
        now: Timestamp,
    ) -> InstalledProviders {
        InstalledProviders { checksums: Some(VerifiedPackages { store, started: now }), ..self }
    }

    fn is_plugin_package(&self, address: &ProviderAddress) -> bool {
        !address.is_builtin() && !self.packages.running.contains_key(address)
    }

    async fn package(&self, address: &ProviderAddress) -> Result<Package, ProviderError> {
        let cell = lock(&self.verified).entry(address.clone()).or_default().clone();
        let package = cell.get_or_try_init(|| self.verify(address)).await;
        package.cloned().map_err(|error| match error {
            PackageError::NotInstalled => ProviderError::NotInstalled { provider: address.clone() },
            PackageError::ChecksumMismatch { version } => ProviderError::ChecksumMismatch {
                provider: address.clone(),
                version: version.to_string(),
            },
            PackageError::Read(_) => ProviderError::Start {
                provider: address.clone(),
                reason: Box::new(StartFailure::Own { detail: error.to_string() }),
            },
        })
    }

    async fn verify(&self, address: &ProviderAddress) -> Result<Package, PackageError> {
        let hash = match (&self.checksums, self.packages.locked_directory(address)) {
            (Some(checksums), Some((directory, lock))) => {
                Some(checksums.hash(&directory, |hash| lock.hashes.contains(hash)).await?)
            }
            _ => None,
        };
        let packages = self.packages.clone();
        let address = address.clone();
        let verified = tokio::task::spawn_blocking(move || packages.verified_with(&address, hash));
        verified.await.map_err(std::io::Error::from)?
    }

    /// A cache key that covers everything a package's schema depends on. `None` for a provider
    /// under development, which may change at any time.
    fn schema_key(&self, address: &ProviderAddress, package: &Package) -> Option<String> {
        let (version, hash) = package.verified.as_ref()?;
        Some(format!("{address} {version} {hash} {}", self.host.feature_switches()))
    }

    /// The schema that the instances of a package share, filled from the store if it is there.
    async fn shared_schema(
        &self,
        address: &ProviderAddress,
        package: &Package,
    ) -> Arc<SharedSchema> {
        let Some(key) = self.schema_key(address, package) else { return Arc::default() };
        let shared = self.schemas.entry(&key);
        if let Some(store) = &self.schema_store {
            shared.load(CacheEntry::new(store.clone(), "schema", &key)).await;
        }
        shared
    }

    fn early_start(&self, address: &ProviderAddress) -> Arc<EarlyStart> {
        lock(&self.started_early).entry(address.clone()).or_default().clone()
    }

    async fn start_package(&self, address: &ProviderAddress) -> Started {
        let package = self.package(address).await?;
        let key = self.schema_key(address, &package);
        let schema = key.map(|key| self.schemas.entry(&key)).unwrap_or_default();
        let command = PluginCommand::new(package.program.clone());
        // The schema is read from the store while the process starts.
        let (started, _) = futures::join!(
            self.host.start(address, &command, schema),
            self.shared_schema(address, &package),
        );
        Ok(Arc::new(started?))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[async_trait]
impl Providers for InstalledProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        if *address == ProviderAddress::builtin() {
            return Ok(self.builtin.clone());
        }
        if let Some(running) = self.packages.running.get(address) {
            return Ok(Arc::new(self.host.attach(address, running).await?));
        }
        let early = self.early_start(address).lock().await.take();
        match early {
            Some(started) => started,
            None => self.start_package(address).await,
        }
    }

    async fn start_early(&self, address: &ProviderAddress) {
        if self.is_plugin_package(address) {
            let mut early = self.early_start(address).lock_owned().await;
            if early.is_none() {
                *early = Some(self.start_package(address).await);
            }
        }
    }

    async fn fingerprint(&self, address: &ProviderAddress) -> Option<String> {
        if !self.is_plugin_package(address) {
            return address.is_builtin().then(|| address.to_string());
        }
        let key = self.schema_key(address, &self.package(address).await.ok()?)?;
        Some(format!("{key} {}", self.host.default_arguments()))
    }

    async fn close_unused(&self) {
        let unused: Vec<_> = lock(&self.started_early)
            .values()
            .filter_map(|early| early.try_lock().ok()?.take()?.ok())
            .collect();
        for provider in unused {
            provider.close().await;
        }
    }

    async fn schema(
        &self,
        address: &ProviderAddress,
    ) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        if self.is_plugin_package(address) {
            let package = self.package(address).await?;
            if let Some(schema) = self.shared_schema(address, &package).await.get() {
                return Ok(Response::ok(schema));
            }
        }
        let provider = self.start(address).await?;
        let schema = provider.schema().await;
        provider.close().await;
        schema
    }

    fn commands(&self) -> Option<Arc<dyn Commands>> {
        Some(self.host.clone())
    }
}
