//! The identity of a simulated process.

/// A process: one invocation, or [`OUTSIDE`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProcessId(pub(crate) usize);

/// The test driver, which starts processes. It is never killed or suspended.
pub const OUTSIDE: ProcessId = ProcessId(0);
