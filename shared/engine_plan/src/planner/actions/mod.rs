//! Plans action invocations: which actions are invoked, and with which arguments.

mod graph;
mod invocation;
mod owed;
mod requested;
mod triggers;
mod validation;

pub(super) use graph::{add_vertices, called_actions};
pub(super) use requested::visit as requested;
pub(super) use triggers::visit as triggered;
pub(super) use validation::visit;
