//! Makes a create wait for the deletion of any object that it may overwrite. In the other order,
//! the delete would remove the new object.

use super::joins::Joins;
use super::{Part, Work};
use crate::applying::object_keys::{key_at, loose_key};
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use language::module::Configuration;
use std::collections::BTreeMap;

/// The attributes in which objects are compared.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Comparison {
    attributes: Vec<String>,
    is_partial: bool,
}

/// The creates and deletions of objects with equal values.
#[derive(Default)]
struct Namesakes {
    creates: Vec<VertexId>,
    deletions: Vec<VertexId>,
}

/// Adds these waits, except those that would form a cycle, as `create_before_destroy` can.
pub(in crate::applying) fn delete_namesakes_first(
    configuration: &Configuration,
    plan: &Plan,
    graph: &mut Graph<Vertex>,
    parts: &[Part<'_>],
) {
    let mut by_type = BTreeMap::<&str, (Vec<&Part<'_>>, Vec<&Part<'_>>)>::new();
    for part in parts.iter().filter(|part| part.change.deposed.is_none()) {
        let (creates, deletions) = by_type.entry(&part.change.address.resource.ty).or_default();
        match part.work {
            Work::Change if part.change.action.creates() => creates.push(part),
            Work::DeleteFirst | Work::DeleteLast if part.change.action != Action::Forget => {
                deletions.push(part);
            }
            Work::Change | Work::DeleteFirst | Work::DeleteLast => {}
        }
    }
    let mut joins = Joins::new(graph);
    let mut waits = Vec::new();
    for (creates, deletions) in by_type.values().filter(|(_, deletions)| !deletions.is_empty()) {
        for Namesakes { creates, deletions } in find(configuration, plan, creates, deletions) {
            if let Some(deleted) = joins.after(deletions) {
                waits.extend(creates.into_iter().map(|create| (create, deleted)));
            }
        }
    }
    graph.connect_joins_where_acyclic(&waits, |vertex| matches!(vertex, Vertex::Join(_)));
}

/// Groups the creates and deletions of one type. A replacement that keeps its key is in no group.
fn find(
    configuration: &Configuration,
    plan: &Plan,
    creates: &[&Part<'_>],
    deletions: &[&Part<'_>],
) -> Vec<Namesakes> {
    let mut groups = BTreeMap::<Comparison, BTreeMap<String, Namesakes>>::new();
    for Part { id, change, .. } in creates {
        let Some(key) = loose_key(configuration, plan, change) else { continue };
        let attributes = Vec::from_iter(key.values.into_keys());
        let Some(digest) = key_at(&change.after, &attributes) else { continue };
        let keeps_key = key_at(&change.before, &attributes).as_ref() == Some(&digest);
        if key.is_partial || change.before.is_null() || !keeps_key {
            let comparison = Comparison { attributes, is_partial: key.is_partial };
            groups.entry(comparison).or_default().entry(digest).or_default().creates.push(*id);
        }
    }
    for (Comparison { attributes, is_partial }, by_digest) in &mut groups {
        for Part { id, work, change } in deletions {
            // A key that may well differ is no reason to undo `create_before_destroy`.
            if *is_partial && *work == Work::DeleteLast {
                continue;
            }
            let Some(digest) = key_at(&change.before, attributes) else { continue };
            let keeps_key = key_at(&change.after, attributes).as_ref() == Some(&digest);
            if (*is_partial || change.after.is_null() || !keeps_key)
                && let Some(group) = by_digest.get_mut(&digest)
            {
                group.deletions.push(*id);
            }
        }
    }
    groups.into_values().flat_map(BTreeMap::into_values).collect()
}
