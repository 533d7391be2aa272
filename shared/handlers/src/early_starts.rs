//! Starts providers while an operation waits for the store or the cloud. A large provider takes
//! half a second to start. It is configured only when the engine takes it.

use crate::context::OperationContext;
use async_trait::async_trait;
use engine_model::environment::stop::StopLevel;
use engine_model::plan::Plan;
use futures::StreamExt;
use futures::channel::mpsc::{UnboundedSender, unbounded};
use providers::{Provider, ProviderError, Providers};
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::ProviderAddress;

/// Requests the start of providers, without waiting for it.
#[derive(Clone)]
pub(crate) struct EarlyStarts(UnboundedSender<ProviderAddress>);

impl EarlyStarts {
    /// Runs `work` together with the starts that it requests, and then closes unused providers.
    pub(crate) async fn during<F: Future>(
        context: &OperationContext,
        work: impl FnOnce(EarlyStarts) -> F,
    ) -> F::Output {
        let providers = &context.environment.providers;
        let (requests, requested) = unbounded::<ProviderAddress>();
        let work = Box::pin(work(EarlyStarts(requests.clone())));
        let working = async {
            let output = work.await;
            requests.close_channel();
            output
        };
        let start = |address: ProviderAddress| async move { providers.start_early(&address).await };
        let starting = async {
            tokio::select! {
                biased;
                () = requested.for_each_concurrent(None, start) => {}
                () = context.stop.reached(StopLevel::Graceful) => {}
            }
        };
        let (output, ()) = futures::join!(working, starting);
        providers.close_unused().await;
        output
    }

    /// Starts the providers of an authentic plan's changes.
    pub(crate) fn start_for(&self, plan: &Plan) {
        let used: BTreeSet<_> =
            plan.effective_changes().map(|change| &change.provider.provider).collect();
        for address in used {
            self.request(address);
        }
    }

    /// A context that starts another process for each one that it takes, if the parallelism has
    /// room for both. An apply's checks use it, because its changes need processes of their own.
    pub(crate) fn restocking(&self, context: &OperationContext, plan: &Plan) -> OperationContext {
        let planned = plan.changes.resources.iter().map(|change| &change.provider);
        let read = plan.refreshed.values().map(|instance| &instance.provider);
        let configurations: BTreeSet<_> = planned.chain(read).collect();
        let mut context = context.clone();
        if 2 * configurations.len() <= context.environment.parallelism {
            let beneath = context.environment.providers.clone();
            context.environment.providers = Arc::new(Restocking { beneath, starts: self.clone() });
        }
        context
    }

    fn request(&self, address: &ProviderAddress) {
        // This fails only if the operation is stopping.
        #[expect(clippy::let_underscore_must_use, reason = "an early start only saves time")]
        let _ = self.0.unbounded_send(address.clone());
    }
}

struct Restocking {
    beneath: Arc<dyn Providers>,
    starts: EarlyStarts,
}

#[async_trait]
impl Providers for Restocking {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let provider = self.beneath.start(address).await?;
        self.starts.request(address);
        Ok(provider)
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.beneath)
    }
}
