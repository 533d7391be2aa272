//! Room for recursion over values and types, which may be nested thousands of levels deep.

/// Runs a step of such a recursion: makes more stack where the thread's own is nearly used up.
pub(crate) fn deep<R>(step: impl FnOnce() -> R) -> R {
    stacker::maybe_grow(64 * 1024, 1024 * 1024, step)
}
