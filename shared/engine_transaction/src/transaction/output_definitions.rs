//! Decides which plan's definition of each root output holds.
//!
//! Outputs are not claimed, because several transactions may change resources behind one. Only a
//! change of an output's definition excludes others. The estate's record has the definitions, and a
//! transaction replaces them by compare-and-swap before it decides.

use super::rivals::earlier_empty_plans;
use super::uses::deleted_by_prefix;
use crate::estate::{EstateHeader, EstateReading};
use engine_model::address_prefix::AddressPrefix;
use engine_model::environment::identifiers::PlanId;
use engine_model::plan::changes::Action;
use engine_model::record_format::body::fields::{OutputUses, RecordedDefinition};
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::{Assumptions, OutputDefinition, Reliance};
use engine_model::saved_plan::upgrade;
use engine_model::state::State;
use engine_model::verdict::{PLAN_AGAIN, RejectCode, Stage, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// The most prefixes that the estate's record lists for one output.
const MAX_USES: usize = 32;

/// A plan's output definitions, with the outputs as they are recorded now.
pub(super) struct Redefinitions<'a> {
    plan: &'a SavedPlan,
    planned: BTreeMap<String, OutputDefinition>,
    uses: BTreeMap<String, BTreeMap<AddressPrefix, Reliance>>,
    now: &'a State,
    /// The plans of earlier commits that changed no value. Their definitions give way.
    outranked: BTreeSet<PlanId>,
}

enum Decision {
    /// The estate's definition stays, because it is the plan's own or a newer one that the plan
    /// does not contest.
    Keep,
    Replace,
    /// Another run has changed the definition too.
    Conflict,
}

impl<'a> Redefinitions<'a> {
    pub(super) fn new(
        plan: &'a SavedPlan,
        assumptions: Option<&Assumptions>,
        reading: &'a EstateReading,
    ) -> Redefinitions<'a> {
        let planned = match assumptions {
            Some(assumptions) => assumptions.outputs.clone(),
            None => upgrade::output_definitions(&plan.plan),
        };
        let uses =
            assumptions.map(|assumptions| assumptions.output_uses.clone()).unwrap_or_default();
        let outranked = earlier_empty_plans(plan, reading.header.as_ref());
        Redefinitions { plan, planned, uses, now: &reading.state, outranked }
    }

    fn decide(
        &self,
        name: &str,
        definition: &OutputDefinition,
        now: Option<&RecordedDefinition>,
    ) -> Decision {
        let plan = &self.plan.plan;
        let [shown, current] = [&*plan.previous, self.now]
            .map(|state| state.outputs.get(name).map(|output| output.value.unmark_deep()));
        let changes =
            plan.changes.outputs.get(name).is_some_and(|change| change.action != Action::NoOp);
        // An output without any definition may have been written by anything.
        let is_unexplained = now.is_none() && definition.recorded.is_none() && current.is_some();
        if definition.is_planned(now) && !is_unexplained {
            let adds_data = definition.planned_with_data.is_some()
                && now.is_some_and(|now| now.with_data.is_none());
            return if adds_data { Decision::Replace } else { Decision::Keep };
        }
        if shown == current && now.is_some_and(|now| self.outranked.contains(&now.transaction)) {
            return Decision::Replace;
        }
        // A definition without data sources is still comparable with one that differs elsewhere.
        let is_incomparable = definition.is_incomparable()
            && (definition.recorded.is_none()
                || now.is_some_and(|now| definition.is_recorded(now)));
        let is_as_planned = if is_incomparable {
            // The first apply after a migration or an upgrade adds the definitions, and need not
            // have changed any.
            shown == current && (now.is_none() || changes && current.is_some())
        } else {
            now.is_some_and(|now| definition.is_recorded(now))
                && (!definition.is_pending || changes && shown == current)
        };
        let may_redefine = is_incomparable || definition.is_changed();
        if is_as_planned {
            Decision::Replace
        } else if changes && may_redefine {
            Decision::Conflict
        } else {
            Decision::Keep
        }
    }

    /// Rejects the outputs that both this plan and another run have redefined.
    pub(super) fn conflicts(&self, header: Option<&EstateHeader>) -> Vec<Verdict> {
        let recorded = header.map(EstateHeader::output_definitions).unwrap_or_default();
        self.planned
            .iter()
            .filter_map(|(name, definition)| {
                let now = recorded.get(name);
                matches!(self.decide(name, definition, now), Decision::Conflict)
                    .then_some((name, now))
            })
            .map(|(name, now)| {
                let message = match now {
                    Some(now) => {
                        format!("{} has changed the output since the plan was made", now.by)
                    }
                    None => "another run has removed or changed the output since the plan was made"
                        .into(),
                };
                let verdict = Verdict::reject(Stage::Records, RejectCode::Stale, message);
                verdict.on(format_args!("output.{name}")).remedy(PLAN_AGAIN)
            })
            .chain(self.new_users(&recorded))
            .collect()
    }

    /// Rejects the outputs that use an object that the plan deletes, by a definition that it lacks.
    fn new_users(&self, recorded: &BTreeMap<String, RecordedDefinition>) -> Vec<Verdict> {
        let deleted = std::cell::LazyCell::new(|| deleted_by_prefix(&self.plan.plan));
        recorded
            .iter()
            .filter_map(|(name, now)| {
                let uses = now.uses.as_ref().filter(|uses| uses.serial >= self.plan.serial)?;
                let used = uses.instances.iter().find_map(|prefix| deleted.get(prefix))?;
                let stays_foreign = self.planned.get(name).is_none_or(|definition| {
                    !definition.is_planned(Some(now))
                        && matches!(self.decide(name, definition, Some(now)), Decision::Keep)
                });
                let change = format!("{} has changed the output since the plan was made", now.by);
                let message = format!("{change}, and it depends on {used}, which the plan deletes");
                let verdict = Verdict::reject(Stage::Records, RejectCode::Stale, message);
                stays_foreign.then(|| verdict.on(format_args!("output.{name}")).remedy(PLAN_AGAIN))
            })
            .collect()
    }

    pub(super) fn replace_in(&self, header: &mut EstateHeader, by: &str) {
        let mut recorded = header.output_definitions();
        for (name, definition) in &self.planned {
            if let Decision::Replace = self.decide(name, definition, recorded.get(name)) {
                match definition.planned.clone() {
                    Some(digest) => {
                        let transaction = self.plan.id.clone();
                        let by = by.to_owned();
                        let uses = match self.uses.get(name) {
                            Some(uses) => (!uses.is_empty()).then(|| OutputUses {
                                serial: header.serial,
                                instances: shortened(uses.keys().cloned().collect()),
                            }),
                            // The value stays, and so do the objects that it uses.
                            None => recorded.get(name).and_then(|earlier| earlier.uses.clone()),
                        };
                        let with_data = definition.planned_with_data.clone();
                        recorded.insert(
                            name.clone(),
                            RecordedDefinition { digest, with_data, uses, transaction, by },
                        )
                    }
                    None => recorded.remove(name),
                };
            }
        }
        header.set_output_definitions(&recorded);
    }
}

/// Widens a long list of instances to their blocks, or else to everything.
fn shortened(instances: BTreeSet<AddressPrefix>) -> BTreeSet<AddressPrefix> {
    let blocks: BTreeSet<_> = instances.iter().map(AddressPrefix::widened).collect();
    let short = [instances, blocks].into_iter().find(|prefixes| prefixes.len() <= MAX_USES);
    short.unwrap_or_else(|| [AddressPrefix::default()].into())
}
