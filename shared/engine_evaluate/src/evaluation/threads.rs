//! Runs evaluations on the runtime's threads, and always leaves one free for provider calls and
//! lease renewal.

use engine_model::environment::threads::{CORES, worker_threads};
use std::sync::LazyLock;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;
use values::remedy;

static EVALUATIONS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(*CORES));

/// Runs a possibly long evaluation without blocking the runtime's other work. A single-threaded
/// runtime runs it inline, which keeps its order deterministic.
pub async fn evaluating<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let runtime = Handle::current();
    if runtime.runtime_flavor() == RuntimeFlavor::CurrentThread {
        return work();
    }
    if runtime.metrics().num_workers() >= worker_threads() {
        // The semaphore is never closed, so this cannot fail. The permit is held until the work
        // ends.
        let _permit = EVALUATIONS.acquire().await;
        return work();
    }
    let audience = remedy::current();
    match tokio::task::spawn_blocking(move || remedy::with(audience, work)).await {
        Ok(result) => result,
        Err(e) => match e.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            // The runtime is shutting down and will drop this task.
            Err(_) => std::future::pending().await,
        },
    }
}
