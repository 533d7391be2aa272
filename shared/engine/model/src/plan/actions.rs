//! The action invocations of a plan. An action is a provider operation that changes no resource.

pub use language::module::ActionEvent;

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use values::Value;
use values::address::{ActionInstance, ProviderAddress, ProviderConfigAddress, ResourceInstance};
use values::schema::Schema;

/// An action that is invoked while a plan is applied.
#[derive(Clone, Debug, PartialEq)]
pub struct ActionInvocation {
    pub address: ActionInstance,
    /// The provider configuration that carries it out.
    pub provider: ProviderConfigAddress,
    /// The cause of the invocation.
    pub trigger: InvocationTrigger,
    /// Its configuration as far as it is known, with marks. Write-only attributes are null.
    pub config: Value,
}

/// The cause of an action's invocation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InvocationTrigger {
    /// The `-invoke` option.
    Command,
    /// A change of a resource instance.
    Lifecycle(LifecycleTrigger),
}

/// The lifecycle event of a resource instance that invokes an action.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LifecycleTrigger {
    pub resource: ResourceInstance,
    pub event: ActionEvent,
    /// The index of the `action_trigger` block in the resource.
    pub block: usize,
    /// The index of the action in its `action_trigger` block.
    pub position: usize,
}

impl ActionInvocation {
    /// Its unique id within a transaction.
    pub fn id(&self) -> String {
        match &self.trigger {
            InvocationTrigger::Command => self.address.to_string(),
            InvocationTrigger::Lifecycle(LifecycleTrigger { resource, event, block, position }) => {
                format!("{} {} {resource} {block}.{position}", self.address, event.as_str())
            }
        }
    }

    /// The lifecycle event that invokes it, if any.
    pub fn lifecycle(&self) -> Option<&LifecycleTrigger> {
        match &self.trigger {
            InvocationTrigger::Lifecycle(trigger) => Some(trigger),
            InvocationTrigger::Command => None,
        }
    }

    /// The sort key: by triggering instance, then in the order of execution.
    pub fn order(&self) -> impl Ord + use<> {
        let at = self.lifecycle().map(|trigger| {
            let LifecycleTrigger { resource, event, block, position } = trigger;
            (resource.clone(), !event.is_before(), *block, *position)
        });
        (at, self.address.clone())
    }
}

impl fmt::Display for ActionInvocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.trigger {
            InvocationTrigger::Command => write!(f, "{}", self.address),
            InvocationTrigger::Lifecycle(LifecycleTrigger { resource, event, .. }) => {
                write!(f, "{} ({} of {resource})", self.address, event.as_str())
            }
        }
    }
}

/// All invocations of a plan.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActionInvocations {
    /// Sorted by triggering instance, then in the order of execution.
    pub all: Vec<ActionInvocation>,
    /// The schemas of the invoked action types.
    pub schemas: BTreeMap<(ProviderAddress, Arc<str>), Arc<Schema>>,
}

impl ActionInvocations {
    /// The invocations before, or after, the change of an instance.
    pub fn at<'i>(
        &'i self,
        resource: &'i ResourceInstance,
        before: bool,
    ) -> impl Iterator<Item = &'i ActionInvocation> {
        let position = move |invocation: &ActionInvocation| {
            let trigger = invocation.lifecycle()?;
            Some(trigger.resource.cmp(resource).then(before.cmp(&trigger.event.is_before())))
        };
        // Invocations from `-invoke` sort first.
        let first = self.all.partition_point(|i| position(i).is_none_or(Ordering::is_lt));
        self.all
            .get(first..)
            .unwrap_or_default()
            .iter()
            .take_while(move |i| position(i).is_some_and(Ordering::is_eq))
    }

    /// The schema of an invocation's action.
    pub fn schema(&self, invocation: &ActionInvocation) -> Option<&Arc<Schema>> {
        let ty = invocation.address.action.ty.clone();
        self.schemas.get(&(invocation.provider.provider.clone(), ty))
    }
}
