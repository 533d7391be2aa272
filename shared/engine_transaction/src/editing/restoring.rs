//! Puts records back as they were in an earlier state.

use super::{Edits, identifier};
use crate::WRITES_AT_ONCE;
use crate::estate::EstateReading;
use crate::estate::history::{ChangeKind, RecordChange, Selection, Subject, instance_differences};
use crate::recorder::{OutputsWritten, RecordError, Recorder, Step};
use crate::transaction::Member;
use engine_model::checks::CheckResults;
use engine_model::object::StoredObject;
use engine_model::record_format::body::ClaimedAction;
use engine_model::state::{InstanceState, State};
use futures::stream::{self, StreamExt};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// IDs that providers give to every object of a type. For example, each `random_password` has the
/// ID `none`.
const PLACEHOLDER_IDS: [&str; 5] = ["", "-", "none", "static", "id-attribute-not-set"];

type Addresses = BTreeSet<ResourceInstance>;
/// Maps an address of the earlier state to the address that has its object now.
type Moves = BTreeMap<ResourceInstance, ResourceInstance>;

/// The writes of a restore.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Restoration {
    /// An instance without objects is removed.
    instances: BTreeMap<ResourceInstance, InstanceState>,
    moves: Moves,
    /// The root outputs to restore, all of them. `None` if none changes.
    outputs: Option<BTreeMap<Arc<str>, Value>>,
    checks: Option<CheckResults>,
}

/// The edits that make the selected records equal to those of `past`, with their description.
///
/// If an object has moved since, both of its addresses are restored, even if only one is selected.
/// Otherwise the object would have two records, or none. `vanished` has the last known content of
/// records that are gone; those that `past` lacks are recorded as removed.
pub fn restore(
    reading: &EstateReading,
    past: &State,
    selection: &Selection,
    vanished: &BTreeMap<ResourceInstance, Arc<InstanceState>>,
) -> (Vec<RecordChange>, Edits) {
    let now = &*reading.state;

    let differing: Addresses = now
        .instances
        .keys()
        .chain(past.instances.keys())
        .chain(vanished.keys())
        .filter(|address| differs(now, past, address))
        .cloned()
        .collect();
    let mut last_known = State { instances: vanished.clone(), ..State::default() };
    last_known.instances.extend(now.instances.clone());
    let mut moves = moves(reading, &last_known, past, &differing);
    let selected = with_move_partners(&differing, selection, &moves);
    moves.retain(|to, from| selected.contains(to) && now.instances.contains_key(from));
    let sources: BTreeSet<&ResourceInstance> = moves.values().collect();
    let mut restoration = Restoration::default();
    let mut changes = Vec::new();
    let mut describe = |subject, kind, attributes| {
        changes.push(RecordChange { subject, kind, attributes, by: None });
    };
    for address in selected {
        let subject = Subject::Instance(address.clone());
        let past_instance = past.instances.get(&address);
        let from = moves.get(&address);
        let present = now.instances.get(from.unwrap_or(&address));
        let names = present.zip(past_instance).map(|(now, past)| instance_differences(now, past));
        match (from, past_instance, names) {
            (Some(from), _, names) => {
                if now.instances.contains_key(&address) && !sources.contains(&address) {
                    describe(subject.clone(), ChangeKind::Removed, Vec::new());
                }
                let kind = ChangeKind::MovedFrom(Box::new(Subject::Instance(from.clone())));
                describe(subject, kind, names.unwrap_or_default());
            }
            (None, None, _) if sources.contains(&address) => {}
            (None, None, _) => describe(subject, ChangeKind::Removed, Vec::new()),
            (None, Some(_), None) => describe(subject, ChangeKind::Added, Vec::new()),
            (None, Some(_), Some(names)) => describe(subject, ChangeKind::Changed, names),
        }
        restoration.instances.insert(
            address,
            past_instance.map(|instance| (**instance).clone()).unwrap_or_default(),
        );
    }
    let names: BTreeSet<&Arc<str>> = now.outputs.keys().chain(past.outputs.keys()).collect();
    for name in names {
        let subject = Subject::Output(name.clone());
        let [present, past_value] =
            [now, past].map(|state| state.outputs.get(name).map(|output| &output.value));
        let kind = match (present, past_value) {
            _ if !selection.includes(&subject) => continue,
            (Some(present), Some(past_value)) if same_output(present, past_value) => continue,
            (Some(_), Some(_)) => ChangeKind::Changed,
            (None, _) => ChangeKind::Added,
            (_, None) => ChangeKind::Removed,
        };
        describe(subject, kind, Vec::new());
        let outputs = restoration.outputs.get_or_insert_with(|| {
            now.outputs.iter().map(|(name, output)| (name.clone(), output.value.clone())).collect()
        });
        match past_value {
            Some(value) => outputs.insert(name.clone(), value.clone()),
            None => outputs.remove(name),
        };
    }
    if selection.includes(&Subject::Checks) && now.checks.results != past.checks.results {
        describe(Subject::Checks, ChangeKind::Changed, Vec::new());
        restoration.checks = Some(past.checks.results.clone());
    }
    restoration.moves = moves;
    (changes, Edits { restoration, ..Edits::default() })
}

fn same_output(a: &Value, b: &Value) -> bool {
    a.deep_marks().is_sensitive() == b.deep_marks().is_sensitive()
        && a.unmark_deep() == b.unmark_deep()
}

/// Identifies an object across addresses: its `id`, or all its attributes if the `id` is missing or
/// a placeholder.
fn identity(object: &StoredObject) -> String {
    let id = identifier(object).filter(|id| !PLACEHOLDER_IDS.contains(&id.as_str()));
    id.unwrap_or_else(|| object.attributes.to_string())
}

/// Whether either state lacks the instance, or its objects differ.
fn differs(now: &State, past: &State, address: &ResourceInstance) -> bool {
    match (now.instances.get(address), past.instances.get(address)) {
        (Some(now), Some(past)) => !now.same_objects(past),
        _ => true,
    }
}

fn is_only_in(state: &State, other: &State, address: &ResourceInstance) -> bool {
    state.instances.contains_key(address) && !other.instances.contains_key(address)
}

/// Finds the objects that have changed their address: by their identity, or else by the move that
/// their record names.
fn moves(reading: &EstateReading, now: &State, past: &State, differing: &Addresses) -> Moves {
    let id = |state: &State, address: &ResourceInstance| {
        let id = identity(state.instances.get(address)?.current.as_ref()?);
        (address.resource.mode == ResourceMode::Managed).then(|| (address.resource.ty.clone(), id))
    };
    let mut earlier = BTreeMap::<_, Vec<&ResourceInstance>>::new();
    let mut present = Vec::new();
    for address in differing {
        let then = id(past, address);
        let now = id(now, address);
        if then != now {
            if let Some(id) = then {
                earlier.entry(id).or_default().push(address);
            }
            present.extend(now.map(|id| (id, address)));
        }
    }
    let mut moves = Moves::new();
    for (id, from) in present.into_iter().rev() {
        if let Some(to) = earlier.get_mut(&id).and_then(Vec::pop) {
            moves.insert(to.clone(), from.clone());
        }
    }
    let move_targets: Addresses = moves.values().cloned().collect();

    for from in differing.difference(&move_targets).filter(|from| is_only_in(now, past, from)) {
        let origin = reading.records.get(from).and_then(|facts| facts.moved_from.as_ref());
        let origin = origin.and_then(|origin| origin.address.parse::<ResourceInstance>().ok());
        if let Some(to) = origin.filter(|to| is_only_in(past, now, to)) {
            moves.entry(to).or_insert_with(|| from.clone());
        }
    }
    moves
}

fn with_move_partners(differing: &Addresses, selection: &Selection, moves: &Moves) -> Addresses {
    let targets: BTreeMap<_, _> = moves.iter().map(|(to, from)| (from, to)).collect();
    let is_selected = |address: &&ResourceInstance| {
        selection.includes(&Subject::Instance(ResourceInstance::clone(address)))
    };
    let mut pending: Vec<&ResourceInstance> = differing.iter().filter(is_selected).collect();
    let mut selected = Addresses::new();
    while let Some(address) = pending.pop() {
        if selected.insert(address.clone()) {
            pending.extend(moves.get(address));
            pending.extend(targets.get(address).copied());
        }
    }
    selected
}

impl Restoration {
    pub(super) fn has_outputs(&self) -> bool {
        self.outputs.is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.instances.is_empty() && self.outputs.is_none() && self.checks.is_none()
    }

    pub(super) fn members(&self, reading: &EstateReading) -> BTreeMap<ResourceInstance, Member> {
        let mut members = BTreeMap::new();
        for (address, instance) in &self.instances {
            let action = if instance.same_objects(&InstanceState::default()) {
                ClaimedAction::Forget
            } else {
                ClaimedAction::Import
            };
            let mut member = Member::new(reading.version_and_revision(address).1, action);
            let dependencies =
                instance.current.iter().flat_map(|object| object.dependencies.iter());
            member.dependencies = dependencies.map(ToString::to_string).collect();
            members.insert(address.clone(), member);
        }
        for (to, from) in &self.moves {
            if let Some(member) = members.get_mut(from) {
                member.moves_to = Some(to.clone());
            }
        }
        members
    }

    /// Writes the records. Moves come first and use the protocol of a move, so that an interruption
    /// leaves each object in one record.
    pub(super) async fn carry_out(&self, recorder: &dyn Recorder, now: &State) -> Vec<RecordError> {
        let sources: BTreeSet<&ResourceInstance> = self.moves.values().collect();
        let mut written = BTreeSet::new();
        // A chain of moves starts at an address whose present object is not moved elsewhere. A
        // cycle has no such address, and its records are simply overwritten.
        for mut to in self.moves.keys().filter(|to| !sources.contains(to)) {
            while let Some((from, instance)) = self.moves.get(to).zip(self.instances.get(to)) {
                if let Err(error) = recorder.write_moved(from, to, instance, Step::Done).await {
                    return vec![error];
                }
                written.insert(to);
                to = from;
            }
        }
        let writes: Vec<_> = self
            .instances
            .iter()
            .filter(|(address, _)| !written.contains(address))
            .map(|(a, state)| recorder.write(a, state, Step::Done))
            .collect();
        let mut results: Vec<_> =
            stream::iter(writes).buffer_unordered(WRITES_AT_ONCE).collect().await;
        if let Some(outputs) = &self.outputs {
            results.push(match recorder.write_outputs(&now.outputs, outputs).await {
                Ok(OutputsWritten::OthersWereFirst) => Err(RecordError::new(
                    "The outputs were not restored",
                    "Another run changed them. Run the same command again.".into(),
                )),
                result => result.map(|_| ()),
            });
        }
        if let Some(checks) = &self.checks {
            results.push(recorder.write_checks(checks).await);
        }
        results.into_iter().filter_map(Result::err).collect()
    }
}
