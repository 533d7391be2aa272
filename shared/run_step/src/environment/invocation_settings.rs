//! Reads `deployment.toml` once for each invocation of a function. A step needs it up to a dozen
//! times, and each read would wait for the store.

use run_model::deployment::Deployment;
use std::sync::Arc;
use tokio::sync::OnceCell;

tokio::task_local! {
    static SETTINGS: Arc<OnceCell<Arc<Deployment>>>;
}

/// Runs an invocation, which keeps the first settings that it reads.
pub fn scope<F: Future>(invocation: F) -> impl Future<Output = F::Output> {
    SETTINGS.scope(Arc::default(), Box::pin(invocation))
}

/// The settings of the current invocation. Outside a [`scope`], the cell is always empty.
pub(super) fn current() -> Arc<OnceCell<Arc<Deployment>>> {
    SETTINGS.try_with(Arc::clone).unwrap_or_default()
}
