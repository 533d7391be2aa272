//! The actions that an interrupted apply leaves to later plans. Records and plan files store these
//! types as they are.

use language::module::TriggerEvent;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use values::address::ActionInstance;

/// The provider call that an action follows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FollowedCall {
    Create,
    Update,
    Delete {
        /// The action's planned arguments, each as JSON, because the object that they describe is
        /// gone. Those with secrets are left out.
        arguments: BTreeMap<String, String>,
        /// Whether the object was deposed, so that its instance has another.
        is_deposed: bool,
    },
}

impl FollowedCall {
    pub fn event(&self) -> TriggerEvent {
        match self {
            FollowedCall::Create => TriggerEvent::AfterCreate,
            FollowedCall::Update => TriggerEvent::AfterUpdate,
            FollowedCall::Delete { .. } => TriggerEvent::AfterDestroy,
        }
    }
}

/// An action that must follow a provider call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowingAction {
    /// The address of the instance that the call changes.
    pub resource: String,
    pub call: FollowedCall,
    /// The address of the action's instance, relative to the module of `resource`.
    pub action: String,
}

impl FollowingAction {
    /// The value of `action` for an action's instance.
    pub fn name(action: &ActionInstance) -> String {
        format!("{}{}", action.action, action.key)
    }

    /// Whether both follow the same event of the same instance.
    pub fn has_trigger_of(&self, other: &FollowingAction) -> bool {
        self.resource == other.resource && self.call.event() == other.call.event()
    }
}

/// An action that has not been started, although its call may have been sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwedAction {
    pub following: FollowingAction,
    /// The ID of the run that has sent the call.
    pub run: String,
}
