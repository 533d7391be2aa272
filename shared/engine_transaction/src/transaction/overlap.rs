//! A conflict with a record that is in neither the write set nor the read set of a plan.

use values::address::ResourceInstance;

/// A claim on the record is in the plan's way, and a recorded change makes the plan stale.
pub(super) struct Overlap<'r> {
    pub(super) address: &'r ResourceInstance,
    /// A clause that follows "it was written since the plan was made, and".
    pub(super) reason: String,
    /// Whether the other run has made its change.
    pub(super) is_recorded: bool,
}
