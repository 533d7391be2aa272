//! Describes the actions after a provider call for the estate's list of owed actions.

use crate::applying::ApplyWalk;
use engine_model::plan::actions::{ActionInvocation, FollowedCall, FollowingAction, TriggerEvent};
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::record_format::body::ClaimState;
use providers::TypedSchema;
use std::collections::BTreeMap;
use values::Value;
use values::address::ResourceInstance;

impl ApplyWalk {
    /// The actions that a call of a change makes owed. An object that an earlier apply left
    /// deposed has none.
    pub(in crate::applying) fn actions_following(
        &self,
        change: &ResourceInstanceChange,
        event: TriggerEvent,
    ) -> Vec<FollowingAction> {
        self.invocations_at(change, event)
            .filter_map(|invocation| self.following(invocation))
            .collect()
    }

    /// As in Terraform, no later apply invokes the actions after a change that has failed. They
    /// stay owed if the call was interrupted or its result is not recorded.
    pub(in crate::applying) async fn strike_actions_after_failure(
        &self,
        change: &ResourceInstanceChange,
        event: TriggerEvent,
    ) {
        if self.has_ended_by_itself(&change.address) {
            self.strike_actions_after(change, event).await;
        }
    }

    /// Records that a call has not made its actions owed. Those of an earlier apply stay.
    pub(in crate::applying) async fn strike_actions_after(
        &self,
        change: &ResourceInstanceChange,
        event: TriggerEvent,
    ) {
        let mut invocations: Vec<&ActionInvocation> = self.invocations_at(change, event).collect();
        invocations.retain(|invocation| invocation.belongs_to_change());
        self.strike_actions(&invocations).await;
    }

    pub(super) async fn strike_actions(&self, invocations: &[&ActionInvocation]) {
        let actions: Vec<FollowingAction> =
            invocations.iter().filter_map(|invocation| self.following(invocation)).collect();
        self.recorder.strike_actions(&actions).await;
    }

    /// An invocation as the list has it. `None` if it does not follow a call.
    pub(super) fn following(&self, invocation: &ActionInvocation) -> Option<FollowingAction> {
        let triggered = invocation.triggered()?;
        let call = match triggered.event {
            _ if triggered.owed.is_some() => return Some(triggered.owed_after_moves()?.following),
            TriggerEvent::AfterCreate => FollowedCall::Create,
            TriggerEvent::AfterUpdate => FollowedCall::Update,
            TriggerEvent::AfterDestroy => FollowedCall::Delete {
                arguments: self.arguments_to_store(invocation),
                is_deposed: self.deposed_key(&triggered.resource).is_some(),
            },
            TriggerEvent::BeforeCreate
            | TriggerEvent::BeforeUpdate
            | TriggerEvent::BeforeDestroy => return None,
        };
        let resource = triggered.resource.to_string();
        Some(FollowingAction { resource, call, action: FollowingAction::name(&invocation.address) })
    }

    /// Leaves out secrets, because readers of the estate's outputs can read the list.
    fn arguments_to_store(&self, invocation: &ActionInvocation) -> BTreeMap<String, String> {
        let mut arguments = BTreeMap::new();
        let Some(schema) = self.plan.changes.actions.schema(invocation) else { return arguments };
        let schema = TypedSchema::from((**schema).clone());
        for (name, ty) in schema.ty().attributes().into_iter().flatten() {
            if let Some(value) = invocation.config.attribute(name)
                && !has_secret(&value)
                && let Ok(json) = values::json::to_json(&value.unmark_deep(), ty)
            {
                arguments.insert(name.to_string(), json);
            }
        }
        arguments
    }

    fn invocations_at<'w>(
        &'w self,
        change: &'w ResourceInstanceChange,
        event: TriggerEvent,
    ) -> impl Iterator<Item = &'w ActionInvocation> {
        self.plan.changes.actions.at(&change.address, false).filter(move |invocation| {
            change.deposed.is_none()
                && invocation.triggered().is_some_and(|triggered| triggered.event == event)
        })
    }

    /// Whether the last call on an instance was not cancelled, and its result is recorded.
    fn has_ended_by_itself(&self, address: &ResourceInstance) -> bool {
        let is_open = self.recorder.claim(address).is_some_and(|claim| {
            claim.state == ClaimState::Applying || claim.provisioners.is_some()
        });
        !is_open && !self.has_cancelled() && !self.members.is_in_doubt(address)
    }
}

/// A schema also marks the sensitive arguments that are not set.
fn has_secret(value: &Value) -> bool {
    let unmarked = value.unmark_deep();
    value
        .marked_paths()
        .iter()
        .any(|(path, _)| path.get(&unmarked).is_none_or(|part| !part.is_null()))
}
