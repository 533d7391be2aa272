use crate::limits::CallLimits;
use crate::{Commands, Provider, ProviderError, ProviderSchema, Response};
use async_trait::async_trait;
use std::sync::Arc;
use values::address::ProviderAddress;

/// Where the engine gets providers from.
///
/// Each start creates a separate instance, to be configured once. The instances of one provider
/// share its schema.
///
/// A method that a wrapper does not override is forwarded to the providers
/// [beneath](Providers::beneath) it.
#[async_trait]
pub trait Providers: Send + Sync {
    /// Starts an instance. The caller must close it.
    ///
    /// # Errors
    /// If the provider is not installed, does not match the lock file, or fails to start.
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError>;

    /// The providers that these wrap. Most have none.
    fn beneath(&self) -> Option<&dyn Providers> {
        None
    }

    /// Starts an instance in advance, unless one is already starting or waiting. The next
    /// [`Providers::start`] returns it, or its error. Call [`Providers::close_unused`] at the end.
    async fn start_early(&self, address: &ProviderAddress) {
        if let Some(beneath) = self.beneath() {
            beneath.start_early(address).await;
        }
    }

    /// Closes the instances that were started early and never used. It does not wait for one that
    /// is still starting: cancel that call first.
    async fn close_unused(&self) {
        if let Some(beneath) = self.beneath() {
            beneath.close_unused().await;
        }
    }

    /// A fingerprint of the provider's package and environment, which changes if the provider is
    /// known to behave differently. `None` if it may change at any time.
    async fn fingerprint(&self, address: &ProviderAddress) -> Option<String> {
        self.beneath()?.fingerprint(address).await
    }

    /// The schema of a provider: from the cache, or from an instance that is started for it.
    ///
    /// # Errors
    /// The same as for [`Providers::start`], and if the schema cannot be read.
    async fn schema(
        &self,
        address: &ProviderAddress,
    ) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        if let Some(beneath) = self.beneath() {
            return beneath.schema(address).await;
        }
        let provider = self.start(address).await?;
        let schema = provider.schema().await;
        provider.close().await;
        schema
    }

    /// The runner for provisioners' commands, whose processes are cleaned up like those of
    /// providers. `None` if no process may be started.
    fn commands(&self) -> Option<Arc<dyn Commands>> {
        self.beneath()?.commands()
    }

    /// Set by [`limited`].
    fn call_limits(&self) -> CallLimits {
        self.beneath().map(Providers::call_limits).unwrap_or_default()
    }
}

/// The same providers, with these limits in place of any that they had.
pub fn limited(providers: Arc<dyn Providers>, limits: CallLimits) -> Arc<dyn Providers> {
    Arc::new(LimitedProviders { providers, limits })
}

struct LimitedProviders {
    providers: Arc<dyn Providers>,
    limits: CallLimits,
}

#[async_trait]
impl Providers for LimitedProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        self.providers.start(address).await
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.providers)
    }

    fn call_limits(&self) -> CallLimits {
        self.limits.clone()
    }
}
