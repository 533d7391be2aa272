//! The notes that a plan's claims carry for other transactions, besides the action.

use engine_model::hashing::HashMap;
use engine_model::plan::changes::Action;
use engine_model::record_format::body::fields::{ALIASES, UPDATING, Updating};
use engine_model::record_format::body::{InstanceBody, RecordKind};
use engine_model::saved_plan::SavedPlan;
use std::collections::BTreeMap;
use values::address::ResourceInstance;

#[derive(Default)]
pub(super) struct ClaimNotes {
    updates: HashMap<ResourceInstance, Updating>,
    aliases: BTreeMap<String, Vec<String>>,
}

impl ClaimNotes {
    pub(super) fn of(saved: &SavedPlan) -> ClaimNotes {
        let plan = &saved.plan;
        let in_place = plan.changes.resources.iter().filter(|change| {
            change.action == Action::Update
                && change.previous_address.is_none()
                && !plan.imports.contains_key(&change.address)
        });
        let updates = in_place.map(|change| {
            (change.address.clone(), Updating::new(saved.id.clone(), &change.before, &change.after))
        });
        let aliases = saved.assumptions().unwrap_or_default().aliases;
        ClaimNotes { updates: updates.collect(), aliases }
    }

    /// Adds the notes to a record that is being claimed. The aliases of an existing object stay.
    pub(super) fn write(&self, address: &ResourceInstance, body: &mut InstanceBody) {
        UPDATING.write(&mut body.unknown, self.updates.get(address));
        let aliases = self.aliases.get(&body.address);
        if aliases.is_some() || body.kind == RecordKind::Shell {
            ALIASES.write(&mut body.unknown, aliases);
        }
    }
}
