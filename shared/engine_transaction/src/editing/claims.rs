//! The write set of an edit, and the plan that represents it in a transaction.

use super::{Edit, Edits};
use crate::estate::{Estate, EstateReading};
use crate::transaction::Member;
use engine_model::environment::identifiers::PlanId;
use engine_model::plan::reads::LookedAt;
use engine_model::plan::{Plan, PlanMode};
use engine_model::record_format::body::ClaimedAction;
use engine_model::record_format::body::fields::Footprint;
use engine_model::saved_plan::inputs::{Assumptions, PlanInputs};
use engine_model::saved_plan::{Bundle, ENGINE_VERSION, RecordedOptions, SavedPlan, SetMember};
use std::collections::{BTreeMap, BTreeSet};
use values::address::ResourceInstance;

impl Edits {
    /// The write set: every record that these edits write, at the revision that `reading` has.
    pub fn members(&self, reading: &EstateReading) -> BTreeMap<ResourceInstance, Member> {
        let revision = |address: &ResourceInstance| reading.version_and_revision(address).1;
        let mut members = self.restoration.members(reading);
        for (address, edit) in &self.by_instance {
            let mut member = Member::new(revision(address), action(edit));
            match edit {
                Edit::Move(to) => {
                    let mut target = Member::new(revision(to), ClaimedAction::Move);
                    let moved = reading.state.instances.get(address);
                    let objects = moved.iter().flat_map(|instance| instance.current.iter());
                    target.dependencies = objects
                        .flat_map(|object| object.dependencies.iter())
                        .map(ToString::to_string)
                        .collect();
                    members.insert(to.clone(), target);
                    member.moves_to = Some(to.clone());
                }
                Edit::Import(object) => {
                    member.dependencies =
                        object.dependencies.iter().map(ToString::to_string).collect();
                }
                Edit::Forget | Edit::Taint | Edit::Untaint | Edit::ReplaceProvider { .. } => {}
            }
            members.insert(address.clone(), member);
        }
        members
    }

    /// A bundle that has only the footprints of a move.
    fn bundle(&self, reading: &EstateReading) -> Bundle {
        let mut footprints = BTreeMap::<String, Footprint>::new();
        for (source, edit) in &self.by_instance {
            let (Edit::Move(target), Some(facts)) = (edit, reading.records.get(source)) else {
                continue;
            };
            footprints.entry(source.to_string()).or_default().vacates.clone_from(&self.vacated);
            footprints.entry(target.to_string()).or_default().uses =
                facts.footprint().recorded_uses(&facts.revision.0);
        }
        footprints.retain(|_, footprint| *footprint != Footprint::default());
        let mut bundle = Bundle::default();
        if !footprints.is_empty() {
            let assumptions = Some(Assumptions { footprints, ..Assumptions::default() });
            PlanInputs { assumptions, ..PlanInputs::default() }.store(&mut bundle);
        }
        bundle
    }

    /// The edits as a plan with their write set and no changes, so that a transaction can verify
    /// them like any plan.
    pub fn as_plan(&self, id: PlanId, estate: &Estate, reading: &EstateReading) -> SavedPlan {
        let now = estate.clock.seconds();
        let member = |address: ResourceInstance| {
            let (version, revision) = reading.version_and_revision(&address);
            let looked_at = LookedAt::Paths(Vec::new());
            (address, SetMember { version, revision, looked_at })
        };
        SavedPlan {
            checked_out: None,
            id,
            created: now,
            expires: now,
            engine: ENGINE_VERSION.into(),
            estate: estate.name.clone(),
            lineage: reading.header.as_ref().map(|header| header.lineage.clone()),
            serial: reading.state.serial,
            bundle: self.bundle(reading),
            providers: BTreeMap::new(),
            write_set: self.members(reading).into_keys().map(member).collect(),
            read_set: BTreeMap::new(),
            key_sets: self.whole.clone(),
            self_referring_modules: Default::default(),
            ignored: BTreeMap::new(),
            ephemeral_variables: BTreeSet::new(),
            options: RecordedOptions::default(),
            snapshot: Vec::new(),
            plan: Plan::empty(PlanMode::Normal, now, reading.state.clone()),
        }
    }
}

fn action(edit: &Edit) -> ClaimedAction {
    match edit {
        Edit::Move(_) => ClaimedAction::Move,
        Edit::Forget => ClaimedAction::Forget,
        Edit::Taint => ClaimedAction::Taint,
        Edit::Untaint => ClaimedAction::Untaint,
        Edit::ReplaceProvider { .. } => ClaimedAction::ReplaceProvider,
        Edit::Import(_) => ClaimedAction::Import,
    }
}
