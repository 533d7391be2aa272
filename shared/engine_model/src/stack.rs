//! Grows the stack for recursion over values and types, which may be nested thousands of levels
//! deep.

/// Runs one step of a deep recursion, on a new stack segment if the current one is nearly full.
pub fn deep<R>(step: impl FnOnce() -> R) -> R {
    stacker::maybe_grow(64 * 1024, 1024 * 1024, step)
}
