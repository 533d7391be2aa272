//! The end of an apply: writes the refreshed values of unchanged instances, the side effects on
//! parents, the first reads of new objects, and the outputs.

use super::instance_records::copy_kept_marks;
use super::parents::new_objects;
use super::{ApplyWalk, outputs};
use crate::applying::resource::schema;
use engine_evaluate::destroy_rules::is_protected_after_apply;
use engine_evaluate::objects::codec::paths_beyond_schema;
use engine_model::applied::Ending;
use engine_model::hiding;
use engine_model::object::concealment::mark_like;
use engine_model::plan::PlanMode;
use engine_model::plan::changes::Action;
use engine_model::plan::dependents::recorded_behind;
use engine_model::state::InstanceState;
use engine_model::state::inherited_dependencies::{Records, heirs};
use futures::{StreamExt, stream};
use language::diagnostics::Diagnostic;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// Writes refreshed values and outputs. Returns the outputs if they could be evaluated.
pub(crate) async fn commit(
    walk: &Arc<ApplyWalk>,
    ending: Ending,
) -> Option<BTreeMap<Arc<str>, Value>> {
    let mut records = refreshed_records(walk);
    records.extend(records_after_moves(walk));
    add_heirs(walk, &mut records);
    write_all(walk, records).await;
    let mut new_values = Vec::new();
    if let Some(parents) = &walk.parents {
        new_values = Box::pin(parents.commit(walk)).await;
        new_values.extend(Box::pin(new_objects::commit(parents, walk)).await);
    }
    outputs::write(walk, ending, &new_values).await
}

/// A provider upgrade can change every record, so the writes do not wait for each other.
async fn write_all(walk: &ApplyWalk, records: Records<'_>) {
    let writes: Vec<_> = records.into_iter().map(|(at, state)| refresh(walk, at, state)).collect();
    let parallelism = walk.context.environment.parallelism.max(1);
    stream::iter(writes).buffer_unordered(parallelism).collect::<()>().await;
}

/// The instances that a partial plan left out, with updated dependencies. Otherwise they
/// would name a moved resource by its old address, and would not keep it from being deleted.
fn records_after_moves(walk: &ApplyWalk) -> Records<'_> {
    let plan = &walk.plan;
    let mut records = Records::new();
    if !plan.is_partial()
        || plan.moves.is_empty()
        || plan.moves.keys().any(|now| walk.is_unmoved(now))
    {
        return records;
    }
    for (address, renamed) in &plan.prior.instances {
        let left_out = !plan.refreshed.contains_key(address) && !walk.records.is_touched(address);
        let differs = |recorded: &Arc<InstanceState>| {
            recorded.current != renamed.current || recorded.deposed != renamed.deposed
        };
        if left_out && plan.recorded(address).is_some_and(differs) {
            records.insert(address, (**renamed).clone());
        }
    }
    records
}

fn refreshed_records(walk: &ApplyWalk) -> Records<'_> {
    let plan = &walk.plan;
    let mut records = Records::new();
    let needed = (plan.mode == PlanMode::Destroy).then(|| dependencies_of_survivors(walk));
    let is_dropped = |address: &ResourceInstance| {
        address.resource.mode == ResourceMode::Data
            && !plan.is_partial()
            && match &needed {
                Some(needed) => !needed.contains(&address.config()),
                None => !plan.refreshed.contains_key(address),
            }
    };
    // Drop the records of data sources that are no longer read. They have no remote object.
    for address in walk.plan.prior.instances.keys().filter(|address| is_dropped(address)) {
        if !walk.records.is_touched(address) {
            records.insert(address, InstanceState::default());
        }
    }
    for (address, refreshed) in &walk.plan.refreshed {
        let change = walk.change(address);
        let is_touched = walk.records.is_touched(address);
        // A move, an import or the deletion of a deposed object writes the record without its
        // configured settings, so those are still written here.
        let stays = change.is_some_and(|change| change.action == Action::NoOp);
        if (is_touched && !stays) || walk.is_unmoved(address) || is_dropped(address) {
            continue;
        }
        let written = is_touched.then(|| Arc::new(walk.records.get(address)));
        let recorded = written.as_ref().or_else(|| walk.plan.recorded(address));
        let Some(schema) = schema(walk, address, &refreshed.provider.provider) else { continue };
        let mut state = InstanceState::default();
        let mut encoded = true;
        if let Some(object) = &refreshed.current {
            let mut object = object.clone();
            if let Some(change) = change.filter(|change| !change.after.is_null()) {
                // If the change was not made, the object keeps its old dependencies.
                if change.action == Action::NoOp {
                    object.dependencies = change.dependencies.clone();
                    // The display-only mark causes no update, so new marks are recorded here.
                    object.value =
                        mark_like(&object.value, &change.after, values::Marks::CONCEALED);
                }
                object.create_before_destroy = change.create_before_destroy;
            }
            let configuration = &walk.context.configuration;
            object.prevent_destroy = is_protected_after_apply(configuration, address, &object);
            match walk.records.encode(&refreshed.provider, &schema, &object) {
                Ok(mut stored) => {
                    let old = recorded.and_then(|record| record.current.as_ref());
                    if let Some(old) = old {
                        stored.format_like(old);
                    }
                    // Do not write a record only to add the marks that every reader adds.
                    if let Some(old) = old
                        && old.attributes == stored.attributes
                        && old.hidden_paths != stored.hidden_paths
                    {
                        let ty = &address.resource.ty;
                        let read =
                            hiding::marked_as_recorded(ty, &schema.block, old, &object.value);
                        if paths_beyond_schema(&schema, &read) == stored.hidden_paths {
                            stored.hidden_paths = old.hidden_paths.clone();
                        }
                    }
                    state.current = Some(stored);
                }
                Err(_) => encoded = false,
            }
        }
        for (key, object) in &refreshed.deposed {
            match walk.records.encode(&refreshed.provider, &schema, object) {
                Ok(object) => {
                    state.deposed.insert(key.clone(), object);
                }
                Err(_) => encoded = false,
            }
        }
        let is_protected = state.current.as_ref().is_some_and(|object| object.prevent_destroy);
        copy_kept_marks(plan, address, &mut state);
        if let Some(object) = &mut state.current {
            // Only an instance that the configuration still has can lose the mark.
            let is_configured = change.is_some_and(|change| !change.after.is_null());
            let is_kept = walk.is_marked_after_apply(address) || object.is_kept && !is_configured;
            object.prevent_destroy = is_protected;
            object.set_kept(is_kept);
        }
        if let Some(written) = &written {
            state.deposed.clone_from(&written.deposed);
        }
        let is_same = recorded.is_some_and(|record| {
            record.current == state.current && record.deposed == state.deposed
        });
        if encoded && !is_same {
            records.insert(address, state);
        }
    }
    records
}

/// Gives the objects that stay out of date the indirect dependencies that this apply drops.
fn add_heirs<'a>(walk: &'a ApplyWalk, records: &mut Records<'a>) {
    let prior = &walk.plan.prior;
    // The dependencies in `prior` have the addresses after all moves.
    if walk.plan.moves.keys().any(|now| walk.is_unmoved(now)) {
        return;
    }
    let mut changed: Records<'a> = prior
        .instances
        .keys()
        .filter(|address| walk.records.is_touched(address))
        .map(|at| (at, walk.records.get(at)))
        .collect();
    changed.extend(records.clone());
    let mut inheriting = heirs(prior, &changed, |address| is_up_to_date(walk, address));
    // Only the recorder knows the content of a record whose call is unsettled.
    let doubts = walk.members.doubts();
    inheriting.retain(|at, _| !walk.members.is_left_in_flight(at) && !doubts.contains(*at));
    records.extend(inheriting);
}

/// Whether the instance's current object matches its configuration, or was changed to do so.
fn is_up_to_date(walk: &ApplyWalk, address: &ResourceInstance) -> bool {
    let Some(change) = walk.change(address).filter(|change| !change.after.is_null()) else {
        return false;
    };
    let is_new = || walk.records.get(address).current != walk.records.at_first(address);
    change.action == Action::NoOp
        || (walk.records.is_touched(address) && (walk.members.has_succeeded(address) || is_new()))
}

/// The transitive dependencies of the objects that survived a destroy. Their records are kept,
/// because they order the next destroy.
fn dependencies_of_survivors(walk: &ApplyWalk) -> BTreeSet<&ConfigResource> {
    recorded_behind(&walk.plan.prior, |address, _| {
        let final_state = walk.records.get(address);
        final_state.current.is_some() || !final_state.deposed.is_empty()
    })
}

async fn refresh(walk: &ApplyWalk, address: &ResourceInstance, mut state: InstanceState) {
    // A record that moved here has a version that the plan could not know.
    if !walk.plan.moves.contains_key(address) {
        let recorded = walk.plan.previous.instances.get(address);
        let version = recorded.and_then(|recorded| recorded.version.clone());
        state.version = Some(version.unwrap_or_default());
    }
    if let Err(e) = walk.recorder.refresh(address, &state).await {
        walk.context.report([Diagnostic::from(e)]);
    }
}
