use crate::files::FileSystem;
use jiff::Timestamp;
use std::path::Path;

/// The environment that functions can use in addition to their arguments.
pub struct FunctionContext<'a> {
    /// The file system that `file` and related functions read.
    pub files: &'a dyn FileSystem,
    /// The directory that file functions resolve relative paths against. It is itself relative to
    /// the base directory of `files`.
    pub base_directory: &'a Path,
    /// The directory that `abspath` resolves relative paths against.
    pub working_directory: &'a Path,
    /// The directory that `~` expands to, if it is known.
    pub home_directory: Option<&'a Path>,
    /// Whether functions such as `uuid` and `timestamp` return unknown values, as they do while
    /// planning.
    pub pure_only: bool,
    /// The wall clock, for `timestamp`.
    pub now: Timestamp,
    /// When the plan was made, for `plantimestamp`. Without a plan, as in `plumb validate`, the
    /// function's result is unknown.
    pub plan_timestamp: Option<Timestamp>,
    /// Randomness, for `uuid` and the salt of `bcrypt`.
    pub random: &'a dyn Random,
}

/// A source of unpredictable bytes.
pub trait Random: Send + Sync {
    /// Fills the buffer. It cannot return an error, but an implementation that fails must never
    /// fall back to predictable bytes.
    fn fill(&self, buffer: &mut [u8]);
}
