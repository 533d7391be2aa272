//! The instances of a plan's write set, with the action that each is claimed for.

use engine_model::plan::Plan;
use engine_model::record_format::body::{ClaimedAction, ClaimedObject};
use engine_model::saved_plan::SavedPlan;
use engine_model::state::Revision;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// One instance of a write set.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    /// The revision that the plan saw. Empty if there was no instance.
    pub revision: Revision,
    /// The object that is changed. If several are, the current one.
    pub object: ClaimedObject,
    /// The whole action, such as a replacement, and not one step of it.
    pub action: ClaimedAction,
    /// The target address, if this is the source of a move.
    pub moves_to: Option<ResourceInstance>,
    /// The resources that it depends on after the change, also through data sources.
    pub dependencies: Vec<String>,
}

impl Member {
    /// An entry of the write set for an instance whose current object is changed.
    pub fn new(revision: Revision, action: ClaimedAction) -> Member {
        Member {
            revision,
            object: ClaimedObject::Current,
            action,
            moves_to: None,
            dependencies: Vec::new(),
        }
    }
}

/// The instances in a plan's write set, each with its action.
pub fn members(plan: &SavedPlan) -> BTreeMap<ResourceInstance, Member> {
    let mut members: BTreeMap<ResourceInstance, Member> = plan
        .write_set
        .iter()
        .map(|(address, member)| {
            let action = if plan.plan.imports.contains_key(address) {
                ClaimedAction::Import
            } else {
                // Unless a planned change overrides this below, the instance is only the source or
                // target of a move.
                ClaimedAction::Move
            };
            (address.clone(), Member::new(member.revision.clone(), action))
        })
        .collect();
    for (now, origin) in plan.plan.moves.iter() {
        if let Some(member) = members.get_mut(origin) {
            member.moves_to = Some(now.clone());
        }
    }
    // Deposed objects come first, so that a change to the current object overrides them in the
    // claim.
    let (deposed, current): (Vec<_>, Vec<_>) =
        plan.plan.changes.resources.iter().partition(|change| change.deposed.is_some());
    let mut dependencies = Dependencies::from_plan(&plan.plan);
    for change in deposed.into_iter().chain(current) {
        let Some(member) = members.get_mut(&change.address) else { continue };
        let action = ClaimedAction::from(change.action);
        if action != ClaimedAction::Move {
            member.action = action;
            member.object = change.deposed.as_ref().into();
        }
        member.dependencies = dependencies.through_data(&change.dependencies);
    }
    members
}

/// Follows dependencies through data sources. Other plans cannot, because a data source is recorded
/// only at the commit.
struct Dependencies<'p> {
    of_data: BTreeMap<ConfigResource, &'p [ConfigResource]>,
    known: BTreeMap<&'p [ConfigResource], Vec<String>>,
}

impl<'p> Dependencies<'p> {
    fn from_plan(plan: &'p Plan) -> Dependencies<'p> {
        let read = plan
            .refreshed
            .iter()
            .filter_map(|(at, instance)| Some((at, &*instance.current.as_ref()?.dependencies)));
        let deferred =
            plan.changes.resources.iter().map(|change| (&change.address, &*change.dependencies));
        let data = read.chain(deferred).filter(|(at, _)| at.resource.mode == ResourceMode::Data);
        Dependencies {
            of_data: data.map(|(at, on)| (at.config(), on)).collect(),
            known: BTreeMap::new(),
        }
    }

    fn through_data(&mut self, direct: &'p [ConfigResource]) -> Vec<String> {
        let dependencies = self.known.entry(direct).or_insert_with(|| {
            let mut pending = Vec::from_iter(direct);
            let mut reached = BTreeSet::new();
            while let Some(on) = pending.pop() {
                if reached.insert(on) {
                    pending.extend(self.of_data.get(on).copied().unwrap_or_default());
                }
            }
            reached.retain(|on| on.resource.mode == ResourceMode::Managed);
            reached.extend(direct);
            reached.into_iter().map(ToString::to_string).collect()
        });
        dependencies.clone()
    }
}
