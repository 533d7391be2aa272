//! Compares a key that was unknown in the plan with the objects that other runs have recorded,
//! and with those that this plan deletes after its creates.

use super::ApplyWalk;
use super::object_keys::{key_at, key_of};
use super::renames::{SUMMARY, is_deleted_last, is_rotation};
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::saved_plan::inputs::{ObjectKeys, key_digest};
use engine_model::state::State;
use engine_transaction::recorder::RecordError;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// Objects whose keys can be compared.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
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
    /// The instances whose objects are deleted under `create_before_destroy`, by their keys.
    deleted_last: Mutex<BTreeMap<Group, BTreeMap<String, ResourceInstance>>>,
}

/// Fails if a create with these final values would give an object a second record, or overwrite one
/// that is about to be deleted.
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
    let group = Group {
        ty: address.resource.ty.clone(),
        provider: change.provider.to_string(),
        attributes: key.keys().cloned().collect(),
    };
    let digest = key_digest(key.iter().map(|(at, value)| (at.as_str(), value)));
    if planned.is_none() && key_at(&change.before, &group.attributes).as_ref() != Some(&digest) {
        check_deletions(walk, change, &group, &digest)?;
    }
    let read = || async { walk.recorder.records_now().await.map(|now| now.state) };
    let now = late.records.get_or_try_init(read).await.map_err(|error| RecordError {
        summary: format!("The create of {address} was not started"),
        ..error
    })?;
    let mut keys = late.keys.lock().unwrap_or_else(PoisonError::into_inner);
    let taken = keys.entry(group).or_insert_with_key(|group| recorded_by_others(walk, now, group));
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

fn check_deletions(
    walk: &ApplyWalk,
    change: &ResourceInstanceChange,
    group: &Group,
    digest: &str,
) -> Result<(), RecordError> {
    let mut deleted = walk.late_keys.deleted_last.lock().unwrap_or_else(PoisonError::into_inner);
    let deleted = deleted.entry(group.clone()).or_insert_with(|| {
        let mut by_key = BTreeMap::new();
        for other in walk.plan.effective_changes().filter(|other| is_deleted_last(other)) {
            if other.address.resource.ty == group.ty
                && other.provider == change.provider
                && let Some(key) = key_at(&other.before, &group.attributes)
            {
                by_key.insert(key, other.address.clone());
            }
        }
        by_key
    });
    let Some(old) = deleted.get(digest) else { return Ok(()) };
    if is_rotation(&walk.plan, change) {
        return Ok(());
    }
    Err(RecordError::new(
        SUMMARY,
        format!(
            "{} turns out to have the name or key of {old}, which this plan deletes. The create \
             could overwrite that object just before its delete, so it was not started. Plan again.",
            change.address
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
