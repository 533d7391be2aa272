//! The machine-readable reasons for the end of a run that several crates use.

/// The code of a preview that has waited too long for another.
pub const BLOCKED: &str = "blocked";
/// The code of a run that has nothing to do because its pull request changes nothing that its
/// estate uses.
pub const UNTOUCHED: &str = "untouched";
/// The code of a run whose estate is not in its commit's `plumb.toml`, and has no records.
pub const NOT_ENABLED: &str = "not_enabled";
/// The code of a run that was cancelled.
pub const CANCELLED: &str = "cancelled";
/// The code of a failed run whose apply a person has stopped.
pub const STOPPED: &str = "stopped";
/// The code of a run that a newer push replaced.
pub const SUPERSEDED: &str = "superseded";
/// The code of a run that needs more time than its deployment can give it.
pub const TOO_LONG: &str = "too_long";
/// The code of a run for which CodeBuild has refused to start a build.
pub const BUILD_QUOTA: &str = "build_quota";
/// The code of a run whose step has failed transiently for as long as the state machine retries it.
pub const UNAVAILABLE: &str = "Unavailable";
/// The code of a run whose commit the host did not provide.
pub const SOURCE: &str = "source";
/// The code of a run whose execution ended before the run did.
pub const ABANDONED: &str = "abandoned";
