//! Why an action is invoked.
//!
//! [`Cause`] is the working type. A plan is released down to [`InvocationTrigger`], so neither can
//! gain a field, and a plan holds each cause in that form. The facts that the released form lacks
//! are flags in the highest bits of [`LifecycleTrigger::position`]. Only this file knows that, and
//! plan files have ordinary fields for them.

use language::module::{ActionEvent, ActionOnFailure, TriggerEvent};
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

/// The cause of an action's invocation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InvocationTrigger {
    /// The `-invoke` option.
    Command,
    /// A resource instance.
    Lifecycle(LifecycleTrigger),
}

/// The lifecycle event of a resource instance that invokes an action.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LifecycleTrigger {
    pub resource: ResourceInstance,
    pub event: ActionEvent,
    /// The index of the `action_trigger` block in the resource.
    pub block: usize,
    /// The index of the action in its `action_trigger` block. Its five highest bits are reserved.
    pub position: usize,
}

/// The event is that of a deletion. The released event says only whether it comes before.
const DESTROY: usize = 1 << (usize::BITS - 1);
const TAINT: usize = DESTROY >> 1;
const CONTINUE: usize = DESTROY >> 2;
const CONDITIONAL: usize = DESTROY >> 3;
/// The instance is only the caller of an action that `-invoke` names.
const COMMAND: usize = DESTROY >> 4;

impl From<Cause> for InvocationTrigger {
    fn from(cause: Cause) -> InvocationTrigger {
        InvocationTrigger::Lifecycle(match cause {
            Cause::Command { caller: None } => return InvocationTrigger::Command,
            Cause::Command { caller: Some(resource) } => {
                let event = ActionEvent::AfterUpdate;
                LifecycleTrigger { resource, event, block: 0, position: COMMAND }
            }
            Cause::Change(triggered) => released(triggered),
        })
    }
}

fn released(triggered: Triggered) -> LifecycleTrigger {
    let Triggered { resource, event, block, mut position, on_failure, is_conditional } = triggered;
    position |= match on_failure {
        ActionOnFailure::Halt => 0,
        ActionOnFailure::Taint => TAINT,
        ActionOnFailure::Continue => CONTINUE,
    };
    if is_conditional {
        position |= CONDITIONAL;
    }
    if event.is_destroy() {
        position |= DESTROY;
    }
    let side = if event.is_before() { ActionEvent::BeforeUpdate } else { ActionEvent::AfterUpdate };
    LifecycleTrigger { resource, event: event.released().unwrap_or(side), block, position }
}

impl From<&InvocationTrigger> for Cause {
    fn from(trigger: &InvocationTrigger) -> Cause {
        let InvocationTrigger::Lifecycle(trigger) = trigger else {
            return Cause::Command { caller: None };
        };
        let resource = trigger.resource.clone();
        let has = |flag: usize| trigger.position & flag != 0;
        if has(COMMAND) {
            return Cause::Command { caller: Some(resource) };
        }
        let event = if !has(DESTROY) {
            TriggerEvent::from(trigger.event)
        } else if trigger.event.is_before() {
            TriggerEvent::BeforeDestroy
        } else {
            TriggerEvent::AfterDestroy
        };
        let on_failure = if has(TAINT) {
            ActionOnFailure::Taint
        } else if has(CONTINUE) {
            ActionOnFailure::Continue
        } else {
            ActionOnFailure::Halt
        };
        Cause::Change(Triggered {
            resource,
            event,
            block: trigger.block,
            position: trigger.position & (COMMAND - 1),
            on_failure,
            is_conditional: has(CONDITIONAL),
        })
    }
}
