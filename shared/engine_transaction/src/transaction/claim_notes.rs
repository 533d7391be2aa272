//! The notes that a plan's claims carry for other transactions, besides the action.

use super::members::Member;
use super::references::finished_references;
use engine_model::address_prefix::AddressPrefix;
use engine_model::environment::identifiers::PlanId;
use engine_model::hashing::HashMap;
use engine_model::plan::changes::Action;
use engine_model::record_format::body::fields::{
    ALIASES, EarlierUses, FOOTPRINT, Footprint, REFERENCES, References, UPDATING, Updating,
};
use engine_model::record_format::body::{ClaimedAction, InstanceBody, RecordKind};
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::Assumptions;
use std::collections::{BTreeMap, BTreeSet};
use values::address::ResourceInstance;

#[derive(Default)]
pub(super) struct ClaimNotes {
    updates: HashMap<ResourceInstance, Updating>,
    aliases: BTreeMap<String, Vec<String>>,
    footprints: BTreeMap<String, Footprint>,
    references: BTreeMap<String, BTreeSet<AddressPrefix>>,
}

impl ClaimNotes {
    pub(super) fn from_plan(saved: &SavedPlan) -> ClaimNotes {
        let plan = &saved.plan;
        let updates = plan
            .changes
            .resources
            .iter()
            .filter(|change| {
                change.action == Action::Update
                    && change.previous_address.is_none()
                    && !plan.imports.contains_key(&change.address)
            })
            .map(|change| {
                (
                    change.address.clone(),
                    Updating::new(saved.id.clone(), &change.before, &change.after),
                )
            });
        let Assumptions { aliases, footprints, references, .. } =
            saved.assumptions().unwrap_or_default();
        ClaimNotes { updates: updates.collect(), aliases, footprints, references }
    }

    /// Adds the notes to a record that `transaction` is about to claim. The aliases of an existing
    /// object stay.
    pub(super) fn write(
        &self,
        transaction: &PlanId,
        address: &ResourceInstance,
        member: &Member,
        body: &mut InstanceBody,
    ) {
        UPDATING.write(&mut body.unknown, self.updates.get(address));
        let aliases = self.aliases.get(&body.address);
        if aliases.is_some() || body.kind == RecordKind::Shell {
            ALIASES.write(&mut body.unknown, aliases);
        }
        let footprint = self.footprint(member, body);
        let is_empty = footprint == Footprint::default();
        FOOTPRINT.write(&mut body.unknown, (!is_empty).then_some(&footprint));
        let references = self
            .references(member, body)
            .map(|prefixes| References { transaction: transaction.clone(), prefixes });
        REFERENCES.write(&mut body.unknown, references.as_ref());
    }

    /// An object that is deleted has the references of its last change.
    fn references(&self, member: &Member, body: &InstanceBody) -> Option<BTreeSet<AddressPrefix>> {
        if member.action != ClaimedAction::Delete {
            return self.references.get(&body.address).cloned();
        }
        let last = body.claim.as_ref()?;
        let has_gained = member.dependencies.iter().any(|on| !last.dependencies.contains(on));
        if has_gained || !body.deposed.is_empty() {
            return None;
        }
        Some(finished_references(last, &body.unknown)?.prefixes)
    }

    /// The plan may yet be refused, so its claim keeps the facts of the change that led to the
    /// record's present state.
    fn footprint(&self, member: &Member, body: &InstanceBody) -> Footprint {
        let new = self.footprints.get(&body.address).cloned().unwrap_or_default();
        let old = FOOTPRINT.read(&body.unknown).unwrap_or_default();
        if member.revision.0.is_empty() {
            return Footprint { vacates: new.vacates.or(old.vacates), ..new };
        }
        let sets_arguments = matches!(
            member.action,
            ClaimedAction::Create
                | ClaimedAction::Update
                | ClaimedAction::CreateThenDelete
                | ClaimedAction::DeleteThenCreate
        );
        let recorded = old.recorded_uses(&body.revision);
        let uses = if sets_arguments { new.uses } else { recorded.clone() };
        let earlier = (uses != recorded)
            .then(|| EarlierUses { revision: body.revision.clone(), uses: recorded });
        Footprint {
            key: new.key.or(old.key),
            uses,
            earlier,
            renamed_from: old.renamed_from,
            vacates: new.vacates,
        }
    }
}
