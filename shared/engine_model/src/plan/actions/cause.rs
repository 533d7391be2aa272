//! Why an action is invoked.

use language::module::{ActionOnFailure, TriggerEvent};
use values::address::ResourceInstance;

/// Why an action is invoked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The `-invoke` option. An action that uses `caller` is invoked once for each caller.
    Command { caller: Option<ResourceInstance> },
    /// A change of a resource instance.
    Change(Triggered),
}

/// The event of a resource instance that invokes an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Triggered {
    pub resource: ResourceInstance,
    pub event: TriggerEvent,
    /// The index of the `action_trigger` block in the resource.
    pub block: usize,
    /// The index of the action in its `action_trigger` block.
    pub position: usize,
    pub on_failure: ActionOnFailure,
    /// Whether the block's condition was unknown in the plan, so that the apply decides.
    pub is_conditional: bool,
}
