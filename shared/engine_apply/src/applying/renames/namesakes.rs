//! Finds the creates that may overwrite an object which the same plan deletes.

use crate::applying::object_keys::{key_at, loose_key};
use engine_evaluate::evaluation::EvalContext;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, Namesakes, ResourceInstanceChange};
use engine_model::provider_facts::current_type;
use std::collections::BTreeMap;

/// The changes of one kind of object.
#[derive(Default)]
struct Changes<'a> {
    creates: Vec<&'a ResourceInstanceChange>,
    deletions: Vec<&'a ResourceInstanceChange>,
}

/// The attributes in which objects are compared.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Comparison {
    attributes: Vec<String>,
    is_partial: bool,
}

pub(crate) fn find_namesakes(context: &EvalContext, plan: &Plan) -> Vec<Namesakes> {
    let mut by_type = BTreeMap::<&str, Changes<'_>>::new();
    for change in plan.effective_changes().filter(|change| change.deposed.is_none()) {
        let changes = by_type.entry(current_type(&change.address.resource.ty)).or_default();
        if change.action.creates() {
            changes.creates.push(change);
        }
        if change.action == Action::Delete || change.action.is_replace() {
            changes.deletions.push(change);
        }
    }
    let with_deletions = by_type.values().filter(|changes| !changes.deletions.is_empty());
    with_deletions.flat_map(|changes| group(context, changes)).collect()
}

/// Groups the changes by their loose keys. A replacement that keeps its key is in no group.
fn group(context: &EvalContext, changes: &Changes<'_>) -> Vec<Namesakes> {
    let mut groups = BTreeMap::<Comparison, BTreeMap<String, Namesakes>>::new();
    for change in &changes.creates {
        let Some(key) = loose_key(context, change) else { continue };
        let attributes = Vec::from_iter(key.values.into_keys());
        let Some(digest) = key_at(&change.after, &attributes) else { continue };
        if key.is_partial || key_at(&change.before, &attributes).as_ref() != Some(&digest) {
            let comparison = Comparison { attributes, is_partial: key.is_partial };
            let group = groups.entry(comparison).or_default().entry(digest).or_default();
            group.created.push(change.address.clone());
        }
    }
    for (Comparison { attributes, is_partial }, by_digest) in &mut groups {
        for change in &changes.deletions {
            // A key that may well differ is no reason to undo `create_before_destroy`. The apply
            // compares it once it is known.
            if *is_partial && is_deleted_last(change) {
                continue;
            }
            if let Some(digest) = key_at(&change.before, attributes)
                && (*is_partial || key_at(&change.after, attributes).as_ref() != Some(&digest))
                && let Some(group) = by_digest.get_mut(&digest)
            {
                group.deleted.push(change.address.clone());
            }
        }
    }
    let groups = groups.into_values().flat_map(BTreeMap::into_values);
    groups.filter(|group| !group.deleted.is_empty()).collect()
}

/// Whether a change deletes an object under `create_before_destroy`, as for every deposed one.
pub(in crate::applying) fn is_deleted_last(change: &ResourceInstanceChange) -> bool {
    change.action == Action::CreateThenDelete
        || change.action == Action::Delete && change.create_before_destroy
}
