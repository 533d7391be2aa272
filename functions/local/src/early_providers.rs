//! Starts the locked providers in the background, while a plan loads its configuration and opens
//! its store.

use crate::session::Session;
use engine_model::saved_plan::LockedProvider;
use handlers::OperationContext;
use providers::{Providers, limited};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::JoinSet;
use values::address::ProviderAddress;

/// The providers of the lock file, started but not configured. They are verified like any others.
pub(crate) struct EarlyProviders {
    providers: Arc<dyn Providers>,
    locked: BTreeMap<ProviderAddress, LockedProvider>,
    starting: JoinSet<()>,
}

impl EarlyProviders {
    /// Returns `None` if the lock file or the CLI configuration is invalid. Loading the
    /// configuration reports that.
    pub(crate) fn start(session: &Session) -> Option<EarlyProviders> {
        let locks = session.directory.locks().ok()?;
        let providers = session.providers(&locks).ok()?;
        let locked = handlers::locked_providers(&locks);
        let mut starting = JoinSet::new();
        for address in locked.keys() {
            let providers = providers.clone();
            let address = address.clone();
            starting.spawn(async move { providers.start_early(&address).await });
        }
        Some(EarlyProviders { providers, locked, starting })
    }

    /// Makes `context` use these providers, unless the lock file has changed since they started.
    pub(crate) fn hand_to(&self, context: &mut OperationContext) {
        if context.locked == self.locked {
            let limits = context.environment.providers.call_limits();
            context.environment.providers = limited(self.providers.clone(), limits);
        }
    }

    /// Ends the providers that were not used, without waiting for those that are still starting.
    pub(crate) async fn close(mut self) {
        self.starting.shutdown().await;
        self.providers.close_unused().await;
    }
}
