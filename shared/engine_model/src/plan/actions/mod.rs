//! The action invocations of a plan. An action is a provider operation that changes no resource.

mod cause;
mod owed;

pub use cause::{Cause, Triggered};
pub use language::module::{ActionOnFailure, TriggerEvent};
pub use owed::{FollowedCall, FollowingAction, OwedAction};

use super::deferral::{Deferred, DeferredChanges, reason_of};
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
    pub cause: Cause,
    /// Its configuration as far as it is known, with marks. Write-only attributes are null, except
    /// for an action around a deletion, which is invoked with this value.
    pub config: Value,
}

impl ActionInvocation {
    /// Its unique id within a transaction.
    pub fn id(&self) -> String {
        match &self.cause {
            Cause::Command { caller: None } => self.address.to_string(),
            Cause::Command { caller: Some(caller) } => format!("{} for {caller}", self.address),
            Cause::Change(Triggered { resource, event, block, position, .. }) => {
                format!("{} {} {resource} {block}.{position}", self.address, event.as_str())
            }
        }
    }

    /// The event of a create or an update that invokes it, if any.
    pub fn lifecycle(&self) -> Option<&Triggered> {
        self.triggered().filter(|triggered| !triggered.event.is_destroy())
    }

    /// The change that invokes it, unless `-invoke` does.
    pub fn triggered(&self) -> Option<&Triggered> {
        match &self.cause {
            Cause::Change(triggered) => Some(triggered),
            Cause::Command { .. } => None,
        }
    }

    /// Its entry in the estate's list, if an earlier apply has left it.
    pub fn owed(&self) -> Option<&OwedAction> {
        self.triggered()?.owed.as_deref()
    }

    /// Whether a change of its own plan is the reason for it. If not, it is shown by itself.
    pub fn belongs_to_change(&self) -> bool {
        self.triggered().is_some_and(|triggered| triggered.owed.is_none())
    }

    /// The instance that `caller` refers to.
    pub fn caller(&self) -> Option<&ResourceInstance> {
        match &self.cause {
            Cause::Change(triggered) => Some(&triggered.resource),
            Cause::Command { caller } => caller.as_ref(),
        }
    }

    /// Whether the change or the deletion that invokes it is deferred.
    pub fn is_deferred(&self, deferred: &DeferredChanges) -> bool {
        let Some(Triggered { resource, event, .. }) = self.triggered() else { return false };
        reason_of(deferred, resource).is_some()
            || event.is_destroy() && deferred.contains_key(&Deferred::Deposed(resource.clone()))
    }

    /// The sort key: by triggering instance, then those before its change, then in the order of
    /// execution.
    pub fn order(&self) -> impl Ord + use<> {
        let at = self.triggered().map(|Triggered { resource, event, block, position, .. }| {
            (resource.clone(), !event.is_before(), *event, *block, *position)
        });
        (at, self.address.clone(), self.caller().cloned())
    }
}

impl fmt::Display for ActionInvocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = &self.address;
        match &self.cause {
            Cause::Command { caller: None } => write!(f, "{address}"),
            Cause::Command { caller: Some(caller) } => {
                write!(f, "{address} (called from {caller})")
            }
            Cause::Change(Triggered { resource, event, .. }) => {
                write!(f, "{address} ({} of {resource})", event.as_str())
            }
        }
    }
}

/// All invocations of a plan.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActionInvocations {
    /// Sorted by [`ActionInvocation::order`].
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
            let trigger = invocation.triggered()?;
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

    /// The invocations before, or after, the create or update of an instance.
    pub fn at_change<'i>(
        &'i self,
        resource: &'i ResourceInstance,
        before: bool,
    ) -> impl Iterator<Item = &'i ActionInvocation> {
        self.at(resource, before).filter(|invocation| invocation.lifecycle().is_some())
    }

    /// The invocations before, or after, the deletion of the object that is current in the plan.
    pub fn at_deletion<'i>(
        &'i self,
        resource: &'i ResourceInstance,
        before: bool,
    ) -> impl Iterator<Item = &'i ActionInvocation> {
        self.at(resource, before).filter(|invocation| invocation.lifecycle().is_none())
    }

    /// The invocations that `-invoke` asks for, sorted by action and caller.
    pub fn requested(&self) -> &[ActionInvocation] {
        &self.all[..self.all.partition_point(|invocation| invocation.triggered().is_none())]
    }

    /// The invocations of one action instance that `-invoke` asks for: one for each caller.
    pub fn requested_of(&self, action: &ActionInstance) -> &[ActionInvocation] {
        let requested = self.requested();
        let first = requested.partition_point(|invocation| invocation.address < *action);
        let end = requested.partition_point(|invocation| invocation.address <= *action);
        requested.get(first..end).unwrap_or_default()
    }

    /// The schema of an invocation's action.
    pub fn schema(&self, invocation: &ActionInvocation) -> Option<&Arc<Schema>> {
        let ty = invocation.address.action.ty.clone();
        self.schemas.get(&(invocation.provider.provider.clone(), ty))
    }
}
