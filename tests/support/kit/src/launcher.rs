//! Starts in-process providers.

use async_trait::async_trait;
use providers::{Provider, ProviderError, Providers};
use std::sync::Arc;
use values::address::ProviderAddress;

type Start = dyn Fn(&ProviderAddress) -> Arc<dyn Provider> + Send + Sync;

/// The providers of a test. By default, none is installed.
#[derive(Default)]
pub struct TestProviders {
    instances: Vec<Arc<dyn Provider>>,
    start: Option<Box<Start>>,
    fingerprint: Option<String>,
}

impl TestProviders {
    /// Calls `start` for each instance that is started, whatever its address.
    pub fn new<P: Provider + 'static>(
        start: impl Fn(&ProviderAddress) -> P + Send + Sync + 'static,
    ) -> Self {
        let start: Box<Start> = Box::new(move |address| Arc::new(start(address)));
        Self { start: Some(start), ..Self::default() }
    }

    /// Returns this instance whenever its address is started, such as the builtin provider.
    #[must_use]
    pub fn with_instance(mut self, provider: impl Provider + 'static) -> Self {
        self.instances.push(Arc::new(provider));
        self
    }

    /// Gives all providers a fingerprint. Without one, a plan never skips their resources.
    #[must_use]
    pub fn with_fingerprint(mut self, fingerprint: &str) -> Self {
        self.fingerprint = Some(fingerprint.to_owned());
        self
    }
}

#[async_trait]
impl Providers for TestProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        if let Some(instance) = self.instances.iter().find(|instance| instance.address() == address)
        {
            return Ok(instance.clone());
        }
        match &self.start {
            Some(start) => Ok(start(address)),
            None => Err(ProviderError::NotInstalled { provider: address.clone() }),
        }
    }

    async fn fingerprint(&self, _: &ProviderAddress) -> Option<String> {
        self.fingerprint.clone()
    }
}
