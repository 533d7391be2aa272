//! Finds the actions that an interrupted apply has left, and that this plan must invoke.

use super::invocation::Call;
use crate::planner::PlanWalk;
use engine_evaluate::evaluation::declared_action::{Caller, DeclaredAction, Errors};
use engine_evaluate::evaluation::{RepetitionData, evaluating};
use engine_model::plan::PlanMode;
use engine_model::plan::actions::{
    Cause, FollowedCall, FollowingAction, OwedAction, TriggerEvent, Triggered,
};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::{ActionInstance, ConfigResource, ResourceInstance};

/// The actions that are owed for the create or an update of an object, and are not planned yet.
pub(super) struct OwedToObject(Vec<OwedAction>);

impl OwedToObject {
    /// Empty unless the plan keeps the object. A new object gets the actions of its own create.
    pub(super) fn for_change(walk: &PlanWalk, change: &ResourceInstanceChange) -> OwedToObject {
        let is_kept = matches!(change.action, Action::NoOp | Action::Update);
        if !is_kept || walk.options.mode != PlanMode::Normal {
            return OwedToObject(Vec::new());
        }
        let owed = &walk.options.owed.0;
        let before_move = change.previous_address.as_ref().and_then(|address| owed.get(address));
        let entries = before_move.or(owed.get(&change.address)).into_iter().flatten();
        OwedToObject(
            entries.filter(|entry| !entry.following.call.event().is_destroy()).cloned().collect(),
        )
    }

    pub(super) fn has(&self, event: TriggerEvent) -> bool {
        self.0.iter().any(|entry| entry.following.call.event() == event)
    }

    pub(super) fn take(
        &mut self,
        event: TriggerEvent,
        action: &ActionInstance,
    ) -> Option<Box<OwedAction>> {
        let name = FollowingAction::name(action);
        let position = self.0.iter().position(|OwedAction { following, .. }| {
            following.call.event() == event && following.action == name
        })?;
        Some(Box::new(self.0.remove(position)))
    }
}

/// Plans the actions that are owed for the deleted objects of a resource, with the arguments that
/// the plan of the deletion had.
pub(super) async fn after_deletions(
    walk: &Arc<PlanWalk>,
    resource: &ConfigResource,
) -> Result<(), Errors> {
    let owed = &walk.options.owed.0;
    if owed.is_empty() {
        return Ok(());
    }
    // The object may still exist, at the address that it moves to.
    let targets: BTreeMap<&ResourceInstance, &ResourceInstance> =
        walk.moves.instances.iter().map(|(target, source)| (source, target)).collect();
    for (listed, entries) in owed {
        let address = targets.get(listed).copied().unwrap_or(listed);
        if address.config() != *resource || !walk.plan_graph.targeting.includes(address) {
            continue;
        }
        for entry in entries {
            after_deletion(walk, address, entry).await?;
        }
    }
    Ok(())
}

async fn after_deletion(
    walk: &Arc<PlanWalk>,
    address: &ResourceInstance,
    entry: &OwedAction,
) -> Result<(), Errors> {
    let FollowedCall::Delete { arguments, is_deposed } = &entry.following.call else {
        return Ok(());
    };
    let is_due = match walk.outcome.planned(address) {
        // That deletion has its own actions. Those of a deposed object wait for the next plan.
        Some(change) if change.action == Action::Delete || change.action.is_replace() => false,
        Some(change) => *is_deposed || change.before.is_null(),
        None => *is_deposed || !walk.outcome.has_object(address),
    };
    if !is_due {
        return Ok(());
    }
    let Ok(action) = entry.following.action.parse::<ActionInstance>() else { return Ok(()) };
    let action = ActionInstance { module: address.module.clone(), ..action };
    let Some(triggered) = trigger_after_deletion(walk, address, &action, entry) else {
        return Ok(());
    };
    let Some(_permit) = walk.context.permit().await else { return Err(Errors::new()) };
    let declared = DeclaredAction::look_up(&walk.context, &action.config());
    let declared = Arc::new(declared.ok_or_else(Errors::new)?);
    let Some(config) = restore_arguments(walk, &declared, &action, arguments).await else {
        return Ok(());
    };
    let call = Call { declared, address: action, data: RepetitionData::default(), caller: None };
    call.plan_with(walk, Cause::Change(triggered), config).await
}

/// The stored arguments, completed from the configuration. `None` if one is in neither, such as a
/// secret of the deleted object.
async fn restore_arguments(
    walk: &PlanWalk,
    declared: &Arc<DeclaredAction>,
    action: &ActionInstance,
    stored: &BTreeMap<String, String>,
) -> Option<Value> {
    let mut arguments = BTreeMap::new();
    let mut missing = Vec::new();
    for (name, ty) in declared.schema.ty().attributes()? {
        match stored.get(&**name).map(|json| values::json::from_json(json.as_bytes(), ty)) {
            Some(Ok(value)) => {
                arguments.insert(name.clone(), value);
            }
            Some(Err(_)) | None => missing.push(name),
        }
    }
    if !missing.is_empty() {
        let configured = configured_without_caller(walk, declared, action).await?;
        for name in missing {
            arguments
                .insert(name.clone(), configured.attribute(name).filter(Value::is_wholly_known)?);
        }
    }
    Some(declared.schema.block.mark_sensitive(&Value::object(arguments)))
}

/// The action's arguments in the current configuration, with an unknown `caller`.
async fn configured_without_caller(
    walk: &PlanWalk,
    declared: &Arc<DeclaredAction>,
    action: &ActionInstance,
) -> Option<Value> {
    let expansion = walk.context.working.action_expansion(&action.containing());
    let data = expansion.filter(|expansion| expansion.contains(&action.key))?.data(&action.key);
    let context = walk.context.clone();
    let declared = declared.clone();
    let action = action.clone();
    let caller = Some(Caller::new(Value::dynamic()));
    evaluating(move || declared.configuration(&context, &action, &data, caller).ok()).await
}

/// `None` if no `after_destroy` trigger of the resource names the action any more.
fn trigger_after_deletion(
    walk: &PlanWalk,
    address: &ResourceInstance,
    action: &ActionInstance,
    entry: &OwedAction,
) -> Option<Triggered> {
    let event = TriggerEvent::AfterDestroy;
    let resource = walk.context.configuration.resource(&address.config())?;
    for (block, trigger) in resource.lifecycle.action_triggers.iter().enumerate() {
        let position = trigger.actions.iter().position(|named| named.action == action.action);
        if trigger.events.contains(&event)
            && let Some(position) = position
        {
            return Some(Triggered {
                resource: address.clone(),
                event,
                block,
                position,
                on_failure: trigger.on_failure,
                is_conditional: false,
                owed: Some(Box::new(entry.clone())),
            });
        }
    }
    None
}
