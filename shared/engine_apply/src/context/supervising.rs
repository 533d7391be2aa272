//! Runs an operation until it ends, is stopped or reaches its deadline, and closes its providers.

use super::Context;
use engine_evaluate::ephemeral;
use engine_evaluate::provider::pool::ProviderPool;
use engine_model::environment::stop::{Deadline, StopCause, StopLevel};
use std::sync::Arc;
use std::time::Duration;

/// How long closing ephemeral resources may take after an operation was aborted.
const CLOSING: Duration = Duration::from_secs(5);

impl Context {
    pub(super) async fn supervise<T>(
        &self,
        pool: &Arc<ProviderPool>,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        self.supervise_until(pool, None, work).await
    }

    /// Runs the work like [`Context::run_stoppable`]. Then closes open ephemeral resources, as far
    /// as time allows, and always stops and reaps the providers.
    pub(super) async fn supervise_until<T>(
        &self,
        pool: &Arc<ProviderPool>,
        deadline: Option<Deadline>,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let result = self.run_stoppable(pool, deadline, work).await;
        let in_time = result.is_some() || self.stop.cause() == Some(StopCause::Interrupt);
        if in_time && pool.ephemerals.are_open() {
            tokio::select! {
                biased;
                () = ephemeral::close_left(&pool.ephemerals, &self.environment) => {}
                () = self.environment.clock.sleep(CLOSING) => {}
            }
        }
        pool.close().await;
        result
    }

    /// Runs the work, and forwards a stop request to the providers. Returns `None` if the operation
    /// is aborted or reaches its deadline.
    pub(super) async fn run_stoppable<T>(
        &self,
        pool: &Arc<ProviderPool>,
        deadline: Option<Deadline>,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let due = async {
            match deadline {
                Some(deadline) => deadline.watch(&*self.environment.clock, &self.stop).await,
                None => std::future::pending().await,
            }
        };
        let pass_on = async {
            self.stop.reached(StopLevel::Graceful).await;
            for hook in &self.environment.hooks {
                hook.stopping();
            }
            let abandon = self.stop.abandon_when_cancelled(&*self.environment.clock);
            tokio::join!(biased; pool.stop(), abandon);
            std::future::pending::<()>().await;
        };
        tokio::select! {
            // If several are ready at once, the first listed wins.
            biased;
            result = work => Some(result),
            () = self.stop.aborted() => None,
            () = due => None,
            () = pass_on => None,
        }
    }
}
