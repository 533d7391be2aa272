//! Why an action is invoked.

use super::OwedAction;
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
    /// The entry of the estate's list, as the plan saw it, if an earlier apply has left the action.
    pub owed: Option<Box<OwedAction>>,
}

impl Triggered {
    /// The entry in `owed`, for the address that the instance has after the plan's moves.
    pub fn owed_after_moves(&self) -> Option<OwedAction> {
        let mut entry = *self.owed.clone()?;
        entry.following.resource = self.resource.to_string();
        Some(entry)
    }
}
