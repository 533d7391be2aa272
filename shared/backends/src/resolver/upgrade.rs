//! Estates of releases before 0.1.4. They are *unregistered*: their headers name neither the server
//! of their state nor their environment, and their applies did not update the index of owners.

use super::index::Summary;
use crate::pointer::Pointer;
use crate::state_content::is_empty;
use engine_model::record_format::key::EstateName;

/// The source for estates that have not registered themselves. An earlier release may have changed
/// them since they were indexed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unregistered {
    Indexed,
    Reread,
}

impl Unregistered {
    /// Earlier releases leave a pointer only in a state that they migrate. Without a state, only
    /// the headers show their records.
    pub(super) fn for_state(file: Option<&[u8]>) -> Unregistered {
        if file.is_none_or(|file| is_empty(file) && Pointer::find(file).is_none()) {
            Unregistered::Reread
        } else {
            Unregistered::Indexed
        }
    }
}

pub(super) fn is_unregistered(summary: &Summary) -> bool {
    summary.server.is_none() && summary.has_header()
}

/// Whether an estate that has not recorded its environment has this one in its name.
pub(super) fn is_named_after(name: &EstateName, summary: &Summary, environment: &str) -> bool {
    summary.server.is_none() && name.as_str().contains(environment)
}
