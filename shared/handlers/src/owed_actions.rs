//! Finds the owed actions that a plan does not invoke, and that no later plan needs.

use engine_model::plan::actions::{ActionInvocation, OwedAction};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::{Plan, PlanMode};
use engine_model::record_format::body::{ClaimState, TransactionBody};
use engine_model::saved_plan::{PlannedCommands, SavedPlan};
use engine_transaction::estate::{EstateHeader, EstateReading};
use language::diagnostics::{Diagnostic, Diagnostics};
use std::collections::BTreeMap;
use values::address::ResourceInstance;

/// Stores them in a plan of the whole estate, whose apply removes them from the estate's list.
/// Returns a warning for each that the plan's own changes do not make unnecessary.
pub(crate) fn drop_obsolete(
    saved: &mut SavedPlan,
    reading: &EstateReading,
    running: &[TransactionBody],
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
        if is_missed(&entry.owed, changes.get(&address).copied(), plan.mode) {
            warnings.push(dropped_warning(&entry.owed));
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

/// Whether the action's call has taken effect, and the plan does not undo or repeat it.
fn is_missed(entry: &OwedAction, change: Option<&ResourceInstanceChange>, mode: PlanMode) -> bool {
    match change {
        _ if entry.following.call.event().is_destroy() => {
            change.is_none_or(|change| change.before.is_null())
        }
        Some(change) => matches!(change.action, Action::NoOp | Action::Update),
        None => mode == PlanMode::Normal,
    }
}

fn dropped_warning(entry: &OwedAction) -> Diagnostic {
    let OwedAction { following, run } = entry;
    let event = following.call.event();
    let reason = if event.is_destroy() {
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
