//! Compares a key that was unknown in the plan with the objects that other runs have recorded.

use super::ApplyWalk;
use super::object_keys::key_of;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::saved_plan::inputs::{ObjectKeys, key_digest};
use engine_model::state::State;
use engine_transaction::recorder::RecordError;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;
use values::Value;
use values::address::ResourceMode;

/// Objects whose keys can be compared.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    ty: Arc<str>,
    provider: String,
    attributes: Vec<String>,
}

#[derive(Default)]
pub(super) struct LateKeys {
    /// The records are read once, because a read for each create would be quadratic.
    records: OnceCell<Arc<State>>,
    keys: Mutex<BTreeMap<Group, ObjectKeys>>,
}

/// Fails if a create with these final values would give an object a second record.
pub(super) async fn check(
    walk: &ApplyWalk,
    change: &ResourceInstanceChange,
    object: &Value,
) -> Result<(), RecordError> {
    let [planned, key] =
        [&change.after, object].map(|object| key_of(&walk.context, change, object));
    let Some(key) = key.filter(|key| Some(key) != planned.as_ref()) else { return Ok(()) };
    let address = &change.address;
    let late = &walk.late_keys;
    let read = || async { walk.recorder.records_now().await.map(|now| now.state) };
    let now = late.records.get_or_try_init(read).await.map_err(|error| RecordError {
        summary: format!("The create of {address} was not started"),
        ..error
    })?;
    let group = Group {
        ty: address.resource.ty.clone(),
        provider: change.provider.to_string(),
        attributes: key.keys().cloned().collect(),
    };
    let mut keys = late.keys.lock().unwrap_or_else(PoisonError::into_inner);
    let taken = keys.entry(group).or_insert_with_key(|group| recorded_by_others(walk, now, group));
    let digest = key_digest(key.iter().map(|(at, value)| (at.as_str(), value)));
    let Some(holder) = taken.instances.get(&digest) else { return Ok(()) };
    Err(RecordError::new(
        "Another run has recorded this object",
        format!(
            "{holder} was recorded after this plan was made, and has the key that {address} turns \
             out to have. Deleting either instance would delete the object for both, so the create \
             was not started. Plan again with the newest configuration."
        ),
    ))
}

/// The keys that other runs have recorded since the plan was made.
fn recorded_by_others(walk: &ApplyWalk, now: &State, group: &Group) -> ObjectKeys {
    let provider = group.provider.clone();
    let attributes = group.attributes.clone();
    let mut keys = ObjectKeys { provider, attributes, instances: BTreeMap::new() };
    let others = now.instances.iter().filter(|(address, instance)| {
        (address.resource.mode, &address.resource.ty) == (ResourceMode::Managed, &group.ty)
            && !walk.records.is_touched(address)
            && !walk.plan.moves.contains_key(*address)
            && !walk.plan.imports.contains_key(*address)
            && walk
                .plan
                .previous
                .instances
                .get(*address)
                .is_none_or(|previous| previous.revision != instance.revision)
    });
    for (address, _) in others {
        let [then, now] = [&*walk.plan.previous, now]
            .map(|state| keys.digest(state.instances.get(address)?.current.as_ref()?));
        if now != then {
            keys.instances.extend(now.map(|digest| (digest, address.to_string())));
        }
    }
    keys
}
