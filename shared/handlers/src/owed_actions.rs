//! Decides which owed actions a plan may invoke, and what becomes of the others.

use engine_model::plan::actions::{ActionInvocation, FollowedCall, FollowingAction, OwedAction};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::{Plan, PlanMode};
use engine_model::record_format::body::transaction::InvocationStanding;
use engine_model::record_format::body::{ClaimState, TransactionBody};
use engine_model::saved_plan::{PlannedCommands, SavedPlan};
use engine_transaction::estate::{Estate, EstateError, EstateHeader, EstateReading};
use language::diagnostics::{Diagnostic, Diagnostics};
use std::collections::BTreeMap;
use values::address::ResourceInstance;

/// The estate's owed actions, as a plan treats them.
#[derive(Default)]
pub(crate) struct OwedActions {
    pub(crate) to_plan: Vec<OwedAction>,
    /// Those that come after an action without a known outcome. They may depend on its work, so
    /// they are not invoked, as after an action that has failed.
    halted: Vec<OwedAction>,
}

impl OwedActions {
    /// Costs one request for each run that holds any.
    pub(crate) async fn read(
        estate: &Estate,
        reading: &EstateReading,
    ) -> Result<OwedActions, EstateError> {
        let mut holders = BTreeMap::new();
        let mut actions = OwedActions::default();
        for entry in reading.header.as_ref().map(EstateHeader::owed_actions).unwrap_or_default() {
            if !holders.contains_key(&entry.holder) {
                holders.insert(entry.holder.clone(), estate.transaction(&entry.holder).await?);
            }
            let holder = holders.get(&entry.holder).and_then(Option::as_ref);
            if holder.is_some_and(|holder| has_doubt_at(holder, &entry.owed.following)) {
                actions.halted.push(entry.owed);
            } else {
                actions.to_plan.push(entry.owed);
            }
        }
        Ok(actions)
    }
}

/// Whether an action for the same event of the same instance has no known outcome.
fn has_doubt_at(holder: &TransactionBody, following: &FollowingAction) -> bool {
    // The part of `ActionInvocation::id` between the action and its position.
    let trigger = format!(" {} {} ", following.call.event().as_str(), following.resource);
    holder.invocations.iter().any(|(id, invocation)| {
        matches!(invocation.standing, InvocationStanding::Begun | InvocationStanding::InDoubt)
            && id.contains(&trigger)
    })
}

/// Stores the actions that no later plan needs in a plan of the whole estate, whose apply removes
/// them from the estate's list. Returns a warning for each that the plan's own changes do not make
/// unnecessary.
pub(crate) fn drop_obsolete(
    saved: &mut SavedPlan,
    reading: &EstateReading,
    running: &[TransactionBody],
    owed: &OwedActions,
) -> Diagnostics {
    let plan = &saved.plan;
    let listed = reading.header.as_ref().map(EstateHeader::owed_actions).unwrap_or_default();
    let is_whole = plan.complete && !plan.is_partial() && plan.mode != PlanMode::RefreshOnly;
    if listed.is_empty() || !is_whole {
        return Diagnostics::new();
    }
    let invoked: Vec<&OwedAction> =
        plan.changes.actions.all.iter().filter_map(ActionInvocation::owed).collect();
    let changes = changes_by_recorded_address(plan);
    let mut obsolete_actions = Vec::new();
    let mut warnings = Diagnostics::new();
    for entry in listed {
        let Ok(address) = entry.owed.following.resource.parse() else { continue };
        let is_held = running.iter().any(|apply| apply.plan == entry.holder);
        if invoked.contains(&&entry.owed) || is_held || is_unsettled(reading, &address) {
            continue;
        }
        let change = changes.get(&address).copied();
        let is_halted = owed.halted.contains(&entry.owed);
        if !is_halted && is_postponed(&entry.owed, change) {
            warnings.push(postponed_warning(&entry.owed));
            continue;
        }
        if is_missed(&entry.owed, change, plan.mode) {
            warnings.push(dropped_warning(&entry.owed, is_halted));
        }
        obsolete_actions.push(entry);
    }
    PlannedCommands { obsolete_actions, ..PlannedCommands::default() }.store(&mut saved.bundle);
    warnings
}

fn changes_by_recorded_address(
    plan: &Plan,
) -> BTreeMap<&ResourceInstance, &ResourceInstanceChange> {
    let current = plan.changes.resources.iter().filter(|change| change.deposed.is_none());
    current
        .map(|change| (change.previous_address.as_ref().unwrap_or(&change.address), change))
        .collect()
}

/// Whether the outcome of a call on the instance is still unknown.
fn is_unsettled(reading: &EstateReading, address: &ResourceInstance) -> bool {
    reading.records.get(address).is_some_and(|facts| {
        let claim = facts.claim.as_ref();
        facts.doubt.is_some() || claim.is_some_and(|claim| claim.state == ClaimState::Applying)
    })
}

/// Whether the action is for a deposed object, and the plan invokes it for the current one.
fn is_postponed(entry: &OwedAction, change: Option<&ResourceInstanceChange>) -> bool {
    matches!(entry.following.call, FollowedCall::Delete { is_deposed: true, .. })
        && change
            .is_some_and(|change| change.action == Action::Delete || change.action.is_replace())
}

fn postponed_warning(entry: &OwedAction) -> Diagnostic {
    let OwedAction { following, run } = entry;
    let detail = format!(
        "Run {run} was interrupted before it invoked {} (after_destroy of {}). This plan deletes another object of that instance, so the action stays owed. Plan and apply again to invoke it.",
        following.action, following.resource
    );
    Diagnostic::warning("An owed action is left to the next plan", detail)
}

/// Whether the action's call has taken effect, and the plan does not undo or repeat it.
fn is_missed(entry: &OwedAction, change: Option<&ResourceInstanceChange>, mode: PlanMode) -> bool {
    match change {
        _ if matches!(entry.following.call, FollowedCall::Delete { is_deposed: true, .. }) => true,
        _ if entry.following.call.event().is_destroy() => {
            change.is_none_or(|change| change.before.is_null())
        }
        Some(change) => matches!(change.action, Action::NoOp | Action::Update),
        None => mode == PlanMode::Normal,
    }
}

fn dropped_warning(entry: &OwedAction, is_halted: bool) -> Diagnostic {
    let OwedAction { following, run } = entry;
    let event = following.call.event();
    let reason = if is_halted {
        "An action for that event is in doubt, and this one may depend on it"
    } else if event.is_destroy() {
        "Its trigger is gone, or it needs a secret that is no longer available"
    } else {
        "The configuration no longer triggers it for that instance"
    };
    let detail = format!(
        "Run {run} was interrupted before it invoked {} ({} of {}). {reason}, so this plan does not invoke it. If its work is still needed, do that yourself.",
        following.action,
        event.as_str(),
        following.resource
    );
    Diagnostic::warning("An owed action is dropped", detail)
}
