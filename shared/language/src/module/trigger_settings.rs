//! When an `action_trigger` block invokes its actions, and what happens if one fails.

/// A point in a resource instance's lifecycle that can invoke actions. A replacement that deletes
/// first passes them in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum TriggerEvent {
    /// An object is about to be deleted.
    BeforeDestroy,
    /// An object has been deleted.
    AfterDestroy,
    /// An object is about to be created.
    BeforeCreate,
    /// An object has been created.
    AfterCreate,
    /// An object is about to be updated in place.
    BeforeUpdate,
    /// An object has been updated in place.
    AfterUpdate,
}

impl TriggerEvent {
    const ALL: [TriggerEvent; 6] = [
        TriggerEvent::BeforeDestroy,
        TriggerEvent::AfterDestroy,
        TriggerEvent::BeforeCreate,
        TriggerEvent::AfterCreate,
        TriggerEvent::BeforeUpdate,
        TriggerEvent::AfterUpdate,
    ];

    /// The name in configuration, such as `before_create`.
    pub fn as_str(self) -> &'static str {
        match self {
            TriggerEvent::BeforeDestroy => "before_destroy",
            TriggerEvent::AfterDestroy => "after_destroy",
            TriggerEvent::BeforeCreate => "before_create",
            TriggerEvent::AfterCreate => "after_create",
            TriggerEvent::BeforeUpdate => "before_update",
            TriggerEvent::AfterUpdate => "after_update",
        }
    }

    /// The name in Terraform's JSON output, such as `BeforeCreate`.
    pub fn as_json(self) -> &'static str {
        match self {
            TriggerEvent::BeforeDestroy => "BeforeDestroy",
            TriggerEvent::AfterDestroy => "AfterDestroy",
            TriggerEvent::BeforeCreate => "BeforeCreate",
            TriggerEvent::AfterCreate => "AfterCreate",
            TriggerEvent::BeforeUpdate => "BeforeUpdate",
            TriggerEvent::AfterUpdate => "AfterUpdate",
        }
    }

    /// Parses a name such as `before_create`.
    pub fn from_name(name: &str) -> Option<TriggerEvent> {
        TriggerEvent::ALL.into_iter().find(|event| event.as_str() == name)
    }

    /// Whether the event comes before the provider's call.
    pub fn is_before(self) -> bool {
        matches!(
            self,
            TriggerEvent::BeforeDestroy | TriggerEvent::BeforeCreate | TriggerEvent::BeforeUpdate
        )
    }

    /// Whether the event belongs to a deletion.
    pub fn is_destroy(self) -> bool {
        matches!(self, TriggerEvent::BeforeDestroy | TriggerEvent::AfterDestroy)
    }
}

/// The `on_failure` argument of an `action_trigger` block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ActionOnFailure {
    /// The apply fails, and skips the instance's other actions and its dependents.
    #[default]
    Halt,
    /// Like `Halt`, and an object that was just created is tainted.
    Taint,
    /// The failure is a warning.
    Continue,
}

impl ActionOnFailure {
    /// The keyword in configuration, such as `halt`.
    pub fn as_str(self) -> &'static str {
        match self {
            ActionOnFailure::Halt => "halt",
            ActionOnFailure::Taint => "taint",
            ActionOnFailure::Continue => "continue",
        }
    }

    /// The name in Terraform's JSON output.
    pub fn as_json(self) -> &'static str {
        match self {
            ActionOnFailure::Halt => "ActionOnFailureHalt",
            ActionOnFailure::Taint => "ActionOnFailureTaint",
            ActionOnFailure::Continue => "ActionOnFailureContinue",
        }
    }

    /// Parses a keyword such as `halt`.
    pub fn from_name(name: &str) -> Option<ActionOnFailure> {
        let all = [ActionOnFailure::Halt, ActionOnFailure::Taint, ActionOnFailure::Continue];
        all.into_iter().find(|mode| mode.as_str() == name)
    }
}
