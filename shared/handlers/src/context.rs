use backends::stores::ContractTerms;
use engine_apply::context::Context;
use engine_model::environment::Environment;
use engine_model::environment::hooks::Hook;
use engine_model::environment::stop::Stop;
use engine_model::saved_plan::LockedProvider;
use engine_model::transaction_config::TransactionConfig;
use engine_transaction::estate::Estate;
use providers::install::Locks;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::ProviderAddress;

/// Everything that an operation such as plan or apply uses: an estate, the engine's environment,
/// and the installed providers.
#[derive(Clone)]
pub struct OperationContext {
    /// The estate whose records are read and written.
    pub estate: Estate,
    /// The settings that the estate's store must have. `None` for a directory store.
    pub contract: Option<ContractTerms>,
    /// Clock, files, providers and observers.
    pub environment: Environment,
    /// The signal through which an interrupt or a deadline stops the operation.
    pub stop: Stop,
    /// The timeouts and limits of transactions.
    pub terms: TransactionConfig,
    /// The provider versions and hashes from the lock file.
    pub locked: BTreeMap<ProviderAddress, LockedProvider>,
}

/// Converts a lock file's selections to the form that saved plans store.
pub fn locked_providers(locks: &Locks) -> BTreeMap<ProviderAddress, LockedProvider> {
    locks
        .0
        .iter()
        .map(|(address, lock)| {
            let hashes = lock.hashes.iter().map(ToString::to_string).collect();
            (address.clone(), LockedProvider { version: lock.version.to_string(), hashes })
        })
        .collect()
}

impl OperationContext {
    /// The engine with all observers.
    pub(crate) fn context(&self) -> Context {
        Context::new(self.environment.clone(), self.stop.clone())
    }

    /// The engine with one more observer.
    pub(crate) fn observed_by(&self, hook: Arc<dyn Hook>) -> Context {
        let mut environment = self.environment.clone();
        environment.hooks.push(hook);
        Context::new(environment, self.stop.clone())
    }

    /// The engine without observers, for reads that should not appear in progress output.
    pub(crate) fn unobserved(&self) -> Context {
        self.context().unobserved()
    }

    /// Seconds since the epoch.
    pub(crate) fn now(&self) -> i64 {
        self.environment.clock.seconds()
    }
}
