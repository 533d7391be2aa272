//! The cache of one invocation of a function: `deployment.toml`, and the service's records. A step
//! needs them up to a dozen times, and each read would wait for the store.

use records::Copies;
use run_model::deployment::Deployment;
use std::sync::Arc;
use tokio::sync::OnceCell;

#[derive(Clone, Default)]
pub(super) struct InvocationCache {
    /// The first settings that the invocation has read.
    pub(super) settings: Arc<OnceCell<Arc<Deployment>>>,
    /// The records of the store of runs.
    pub(super) runs: Copies,
}

tokio::task_local! {
    static CACHE: InvocationCache;
}

/// Runs an invocation with an empty cache, which ends with it.
pub fn scope<F: Future>(invocation: F) -> impl Future<Output = F::Output> {
    CACHE.scope(InvocationCache::default(), Box::pin(invocation))
}

/// The cache of the current invocation. Outside a [`scope`], it is a new one.
pub(super) fn current() -> InvocationCache {
    CACHE.try_with(InvocationCache::clone).unwrap_or_default()
}
