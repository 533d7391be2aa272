//! Separates the changes that a run has made from those that its refresh has only found.
//!
//! The history of the records does not tell them apart. The run's plan does, so the catalog keeps
//! the result for later runs.

use super::history::{RecordEvent, RecordEventKind};
use engine_model::environment::identifiers::RunId;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use std::collections::{BTreeMap, BTreeSet};
use values::Value;

/// An outside change that a refresh has found in one object.
#[derive(Clone)]
enum OutsideChange {
    Deleted,
    /// The attributes that differ from the record, and that the run leaves as they are.
    Changed(BTreeSet<String>),
}

/// The findings of one run's refresh, by address.
pub(super) struct OutsideChanges<'a> {
    run: &'a RunId,
    found: BTreeMap<String, OutsideChange>,
}

impl<'a> OutsideChanges<'a> {
    pub(super) fn from_plan(run: &'a RunId, plan: &Plan) -> OutsideChanges<'a> {
        let planned: BTreeMap<_, _> = plan
            .changes
            .resources
            .iter()
            .filter(|change| change.deposed.is_none())
            .map(|change| (&change.address, change))
            .collect();
        let outside_changes = plan.drift.iter().filter_map(|drift| {
            let planned_change =
                planned.get(&drift.address).filter(|change| change.action != Action::NoOp);
            let outside_change = match (drift.action, planned_change) {
                (Action::Delete, _) => OutsideChange::Deleted,
                (Action::Update, None) => OutsideChange::Changed(differences(drift)),
                (Action::Update, Some(planned_change))
                    if planned_change.action == Action::Update =>
                {
                    OutsideChange::Changed(&differences(drift) - &differences(planned_change))
                }
                _ => return None,
            };
            Some((drift.address.to_string(), outside_change))
        });
        OutsideChanges { run, found: outside_changes.collect() }
    }

    /// Splits one address's `events` (oldest first) into changes that a run made and changes that
    /// it only found. `published` has the address's events from the stored catalog.
    pub(super) fn separate(
        &self,
        address: &str,
        events: &mut Vec<RecordEvent>,
        published: &[RecordEvent],
    ) {
        for mut event in std::mem::take(events) {
            let outside_change = if event.run.as_deref() == Some(self.run.as_str()) {
                self.found.get(address).cloned()
            } else {
                earlier_outside_change(&event, published)
            };
            match (event.kind, outside_change) {
                (RecordEventKind::Removed, Some(OutsideChange::Deleted)) => {
                    event.kind = RecordEventKind::FoundDeleted;
                }
                (RecordEventKind::Changed, Some(OutsideChange::Changed(names))) => {
                    let (attributes, own_attributes): (Vec<_>, Vec<_>) =
                        event.attributes.drain(..).partition(|name| names.contains(name));
                    if !attributes.is_empty() {
                        let kind = RecordEventKind::FoundChanged;
                        events.push(RecordEvent { kind, attributes, ..event.clone() });
                    }
                    if own_attributes.is_empty() {
                        continue;
                    }
                    event.attributes = own_attributes;
                }
                _ => {}
            }
            events.push(event);
        }
    }
}

fn earlier_outside_change(event: &RecordEvent, published: &[RecordEvent]) -> Option<OutsideChange> {
    let is_same = |earlier: &&RecordEvent| (&earlier.run, earlier.time) == (&event.run, event.time);
    let earlier_event = published.iter().filter(is_same).find(|earlier| earlier.kind.is_found())?;
    Some(match earlier_event.kind {
        RecordEventKind::FoundDeleted => OutsideChange::Deleted,
        _ => OutsideChange::Changed(earlier_event.attributes.iter().cloned().collect()),
    })
}

/// The names of the attributes that a change alters.
fn differences(change: &ResourceInstanceChange) -> BTreeSet<String> {
    let [before, after] = [&change.before, &change.after].map(Value::unmark_deep);
    let (Some(before), Some(after)) = (before.as_map(), after.as_map()) else {
        return BTreeSet::new();
    };
    after
        .iter()
        .filter(|(name, value)| before.get(*name) != Some(*value))
        .map(|(name, _)| name.to_string())
        .collect()
}
