//! The threads that the engine needs from its runtime.

use std::num::NonZeroUsize;
use std::sync::LazyLock;
use std::thread::available_parallelism;

/// The number of concurrent evaluations. More would only compete for the cores.
pub static CORES: LazyLock<usize> =
    LazyLock::new(|| available_parallelism().map_or(1, NonZeroUsize::get));

/// The number of worker threads that a runtime needs to run evaluations inline: one more than
/// evaluations can occupy. With fewer, each evaluation moves to a blocking thread, which usually
/// costs more than the evaluation itself.
pub fn worker_threads() -> usize {
    *CORES + 1
}
