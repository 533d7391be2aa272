/// Runs one level of a recursion over deeply nested data, growing the stack if it is nearly full.
pub(crate) fn with_stack<R>(f: impl FnOnce() -> R) -> R {
    stacker::maybe_grow(64 * 1024, 1024 * 1024, f)
}
