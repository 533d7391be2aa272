//! Runs evaluations on the runtime's threads, and always leaves one free for provider calls and
//! lease renewal.

use std::num::NonZeroUsize;
use std::sync::LazyLock;
use std::thread::available_parallelism;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;
use values::remedy;

/// The number of concurrent evaluations. More would only compete for the cores.
static CORES: LazyLock<usize> =
    LazyLock::new(|| available_parallelism().map_or(1, NonZeroUsize::get));

static EVALUATIONS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(*CORES));

/// The number of worker threads that a runtime needs to run evaluations inline: one more than
/// evaluations can occupy. With fewer, each evaluation moves to a blocking thread, which usually
/// costs more than the evaluation itself.
pub fn worker_threads() -> usize {
    *CORES + 1
}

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
