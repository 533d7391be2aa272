//! The public paths of release 443fdb22 for items that have moved or were renamed. Use the new
//! paths in new code.

pub use crate::environment::clock;
pub use crate::environment::hooks;
pub use crate::environment::identifiers;
pub use crate::environment::random;
pub use crate::graph::operation_graph;
pub use crate::plan::actions;
pub use crate::plan::changes;
pub use crate::plan::deferral;
pub use crate::plan::dependents;
pub use crate::plan::query;
pub use crate::plan::reads;
pub use crate::stages::verdict;
pub use crate::state::backend_location;
pub use crate::state::existing_state;
pub use crate::{InFlightCalls as Unanswered, PollConfig as Patience};

#[doc(hidden)]
pub mod remembered {
    pub use crate::recorder::in_memory::InMemoryRecorder as RememberedRecords;
    pub use crate::recorder::in_memory::*;
}
