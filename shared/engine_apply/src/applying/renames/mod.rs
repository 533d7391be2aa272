//! Reports the objects that a plan deletes under one address and creates under another. The plan is
//! refused if a `moved` block would certainly keep the object, or if its delete cannot go first.

mod namesakes;

pub(crate) use namesakes::find_namesakes;
pub(super) use namesakes::is_deleted_last;

use super::graph::placeholder_key;
use super::object_keys::{
    Certainty, Key, issues_secret, key_at, key_with_certainty, nameless_key, scoped_name,
};
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::object::StoredObject;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::provider_facts::ProviderFacts;
use engine_model::saved_plan::inputs::ObjectKeys;
use language::diagnostics::Diagnostic;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{ProviderConfigAddress, ResourceInstance, ResourceMode};
use values::remedy::PLUMB;

pub(super) const SUMMARY: &str = "An object is deleted and created under another address";

/// How many pairs of addresses a warning lists. An error lists all, so that one edit ends it.
const MAX_LISTED: usize = 20;

/// The address of a recorded object, and that of a create with the same key.
type Pair<'a> = (&'a ResourceInstance, &'a ResourceInstance);

/// The creates of one type and provider, by the attributes of their keys and the keys' digests. A
/// key leaves out the attributes that only its create will compute.
type Creates<'a> = BTreeMap<Vec<String>, BTreeMap<String, (&'a ResourceInstanceChange, Certainty)>>;

/// `graph` is a rehearsal of the plan's apply.
pub(super) fn check(context: &EvalContext, plan: &Plan, graph: &Graph<Vertex>) -> Vec<Diagnostic> {
    let mut creates = creates_by_key(plan, |change| whole_key(context, change));
    let mut refused_moves = Vec::new();
    let mut refused_shifts = Vec::new();
    let mut moves = Vec::new();
    let mut shifts = Vec::new();
    let mut deleted_last = Vec::new();
    for from in plan.effective_changes().filter(|change| change.deposed.is_none()) {
        let Some((to, certainty)) = take_successor(&mut creates, from) else {
            if is_deleted_last(from) {
                deleted_last.push(from);
            }
            continue;
        };
        let can_move = from.action == Action::Delete && has_no_record(plan, to);
        let list = if !to.action.creates() {
            // An import keeps its object, so no order of calls helps.
            let is_same = certainty == Certainty::Certain || has_same_id(from, to);
            if !(is_same && can_move) {
                continue;
            }
            &mut refused_moves
        } else {
            match (is_deleted_first(graph, from, to), certainty) {
                (true, Certainty::Certain) if can_move => &mut refused_moves,
                (true, Certainty::Likely) if has_other_blocks(context, from, to) => continue,
                (true, _) if can_move => &mut moves,
                (true, _) => &mut shifts,
                (false, Certainty::Likely) if is_rotation(plan, to) => continue,
                (false, _) if can_move => &mut refused_moves,
                (false, _) => &mut refused_shifts,
            }
        };
        list.push((&from.address, &to.address));
    }
    refused_shifts.extend(overwritten_by_name(context, plan, graph, &deleted_last));

    let mut diagnostics = Vec::new();
    if !refused_moves.is_empty() {
        diagnostics.push(refuse_moves(&refused_moves));
    }
    if !refused_shifts.is_empty() {
        diagnostics.push(Diagnostic::error(
            SUMMARY,
            format!(
                "The new object has the same name or key as the deleted one, and \
                 `create_before_destroy` keeps the delete from going first. The create would fail, \
                 or overwrite the object that the delete then removes:{}\n\nTo keep the objects, \
                 leave each at its address, or give them new addresses with `moved` blocks, as when \
                 a `count` becomes a `for_each`. To replace them, or if a changed argument forces \
                 that, remove them and add them again in two applies.",
                listed(&refused_shifts, usize::MAX, shift)
            ),
        ));
    }
    if !moves.is_empty() {
        let blocks = listed(&moves, MAX_LISTED, moved_block);
        diagnostics
            .push(warning(&format!("If it was only renamed, add to the root module:{blocks}")));
    }
    if !shifts.is_empty() {
        let advice = "To keep the objects, leave each at its address, or give them new addresses \
                      with `moved` blocks, as when a `count` becomes a `for_each`:";
        diagnostics.push(warning(&format!("{advice}{}", listed(&shifts, MAX_LISTED, shift))));
    }
    diagnostics
}

/// The objects that are deleted only after the create of another with their name. An optional
/// argument may differ, such as a file's permissions.
fn overwritten_by_name<'a>(
    context: &EvalContext,
    plan: &'a Plan,
    graph: &Graph<Vertex>,
    deleted_last: &[&'a ResourceInstanceChange],
) -> Vec<Pair<'a>> {
    let mut pairs = Vec::new();
    if deleted_last.is_empty() {
        return pairs;
    }
    let mut creates = creates_by_key(plan, |change| name_key(context, change));
    for &from in deleted_last {
        if let Some((to, _)) = take_successor(&mut creates, from)
            && to.action.creates()
            && !is_deleted_first(graph, from, to)
            && !is_rotation(plan, to)
        {
            pairs.push((&from.address, &to.address));
        }
    }
    pairs
}

/// Refuses a targeted plan that creates the object of an instance which it leaves out, and which is
/// no longer declared. Both would have the object, and the next whole plan would delete it.
pub(super) fn check_untargeted(context: &EvalContext, plan: &Plan) -> Option<Diagnostic> {
    if !plan.targeted {
        return None;
    }
    let creates = creates_by_key(plan, |change| whole_key(context, change));
    let planned = BTreeSet::from_iter(plan.changes.resources.iter().map(|change| &change.address));
    let mut pairs = Vec::new();
    for (address, instance) in &plan.prior.instances {
        if address.resource.mode != ResourceMode::Managed || planned.contains(address) {
            continue;
        }
        let Some(object) = &instance.current else { continue };
        for (to, certainty) in with_key_of(&creates, address, object) {
            // No block gives two of its instances the same certain key.
            let block = address.config();
            let is_undeclared = context.configuration.resource(&block).is_none()
                || certainty == Certainty::Certain && block == to.address.config();
            if is_undeclared && to.action.creates() && has_no_record(plan, to) {
                pairs.push((address, &to.address));
            }
        }
    }
    (!pairs.is_empty()).then(|| refuse_moves(&pairs))
}

/// Refuses a plan that creates or imports an object which is still deposed. This apply or a later
/// one would delete it.
pub(super) fn check_deposed(context: &EvalContext, plan: &Plan) -> Option<Diagnostic> {
    let deposed = remaining_deposed(plan);
    if deposed.is_empty() {
        return None;
    }
    let mut pairs = BTreeSet::new();
    for key_of in [whole_key, name_key] {
        let creates = creates_by_key(plan, |change| key_of(context, change));
        for (address, object) in &deposed {
            for (to, certainty) in with_key_of(&creates, address, object) {
                let may_be_other = certainty == Certainty::Likely && to.action.creates();
                // An interrupted replacement that keeps its name goes on as it was planned.
                let goes_on = to.address == **address && !has_current(plan, address);
                if !(may_be_other && (is_rotation(plan, to) || goes_on)) {
                    pairs.insert((*address, &to.address));
                }
            }
        }
    }
    let pairs = Vec::from_iter(pairs);
    (!pairs.is_empty()).then(|| refuse_deposed(&pairs))
}

/// The deposed objects that have not vanished, and that the plan does not forget.
fn remaining_deposed(plan: &Plan) -> Vec<(&ResourceInstance, &StoredObject)> {
    let forgotten = plan.effective_changes().filter(|change| change.action == Action::Forget);
    let forgotten = BTreeSet::from_iter(forgotten.map(|change| (&change.address, &change.deposed)));
    let mut remaining = Vec::new();
    for (address, instance) in &plan.prior.instances {
        for (key, object) in &instance.deposed {
            if plan.refreshed.get(address).is_none_or(|now| now.deposed.contains_key(key))
                && !forgotten.contains(&(address, &Some(key.clone())))
            {
                remaining.push((address, object));
            }
        }
    }
    remaining
}

/// The creates and imports that have the key of a recorded object.
fn with_key_of<'a>(
    creates: &BTreeMap<(&str, &ProviderConfigAddress), Creates<'a>>,
    address: &ResourceInstance,
    object: &StoredObject,
) -> Vec<(&'a ResourceInstanceChange, Certainty)> {
    let mut found = Vec::new();
    let of_type = creates.get(&(&*address.resource.ty, &object.provider));
    for (attributes, by_key) in of_type.into_iter().flatten() {
        let keys = ObjectKeys {
            provider: object.provider.to_string(),
            attributes: attributes.clone(),
            instances: BTreeMap::new(),
        };
        found.extend(keys.digest(object).and_then(|key| by_key.get(&key)).copied());
    }
    found
}

fn whole_key(context: &EvalContext, change: &ResourceInstanceChange) -> Option<(Key, Certainty)> {
    key_with_certainty(context, change, &change.after)
        .or_else(|| Some((nameless_key(context, change)?, Certainty::Likely)))
}

/// A key that leaves out optional arguments, such as a file's permissions.
fn name_key(context: &EvalContext, change: &ResourceInstanceChange) -> Option<(Key, Certainty)> {
    Some((scoped_name(context, change)?, Certainty::Likely))
}

/// Whether a new object without a name has a string in its nested blocks that the old one lacks, as
/// two rules of one listener do. A key cannot hold blocks, because the provider fills in parts.
fn has_other_blocks(
    context: &EvalContext,
    from: &ResourceInstanceChange,
    to: &ResourceInstanceChange,
) -> bool {
    if key_with_certainty(context, to, &to.after).is_some() {
        return false;
    }
    let Some(schemas) = context.pool.schema(&to.provider.provider) else { return false };
    let Some(schema) = schemas.resources.get(&to.address.resource.ty) else { return false };
    let old_strings = from.before.strings();
    // Timeouts do not describe the object.
    let names = schema.block.blocks.keys().filter(|name| &***name != "timeouts");
    let mut blocks = names.filter_map(|name| to.after.attribute(name));
    blocks.any(|block| !block.strings().is_subset(&old_strings))
}

/// The imports, and the creates that give an instance another key, by type and provider.
fn creates_by_key(
    plan: &Plan,
    key_of: impl Fn(&ResourceInstanceChange) -> Option<(Key, Certainty)>,
) -> BTreeMap<(&str, &ProviderConfigAddress), Creates<'_>> {
    let mut creates = BTreeMap::<_, Creates<'_>>::new();
    for change in plan.effective_changes() {
        let is_import = plan.imports.contains_key(&change.address);
        if !is_import && !change.action.creates() {
            continue;
        }
        let Some((key, certainty)) = key_of(change) else { continue };
        let attributes = Vec::from_iter(key.into_keys());
        if let Some(digest) = key_at(&change.after, &attributes)
            && (is_import || key_at(&change.before, &attributes).as_ref() != Some(&digest))
        {
            let of_type = creates.entry((&*change.address.resource.ty, &change.provider));
            of_type.or_default().entry(attributes).or_default().insert(digest, (change, certainty));
        }
    }
    creates
}

/// Removes and returns the create that has the key which a change gives up by a deletion.
fn take_successor<'a>(
    creates: &mut BTreeMap<(&'a str, &'a ProviderConfigAddress), Creates<'a>>,
    from: &'a ResourceInstanceChange,
) -> Option<(&'a ResourceInstanceChange, Certainty)> {
    if from.action != Action::Delete && !from.action.is_replace() {
        return None;
    }
    let of_type = creates.get_mut(&(&*from.address.resource.ty, &from.provider))?;
    for (attributes, by_key) in of_type {
        if let Some(digest) = key_at(&from.before, attributes)
            && key_at(&from.after, attributes).as_ref() != Some(&digest)
            && let Some(successor) = by_key.remove(&digest)
        {
            return Some(successor);
        }
    }
    None
}

/// A `moved` block needs a target without a record, even one whose object has vanished.
fn has_no_record(plan: &Plan, to: &ResourceInstanceChange) -> bool {
    !plan.prior.instances.contains_key(&to.address)
}

fn has_current(plan: &Plan, address: &ResourceInstance) -> bool {
    plan.prior.instances.get(address).is_some_and(|instance| instance.current.is_some())
}

fn has_same_id(from: &ResourceInstanceChange, import: &ResourceInstanceChange) -> bool {
    let id = ["/id".to_owned()];
    key_at(&from.before, &id) == key_at(&import.before, &id)
}

/// Whether a create makes another object even with the same arguments: a secret, or a revision.
pub(super) fn is_rotation(plan: &Plan, to: &ResourceInstanceChange) -> bool {
    let resource = &to.address.resource;
    let revisions = &ProviderFacts::for_provider(&to.provider.provider).revisions;
    let schema = plan.schemas.get(&to.provider.provider, resource.mode, &resource.ty);
    schema.is_some_and(|schema| issues_secret(&schema.block))
        || revisions.iter().any(|ty| *ty == *resource.ty)
}

fn is_deleted_first(
    graph: &Graph<Vertex>,
    from: &ResourceInstanceChange,
    to: &ResourceInstanceChange,
) -> bool {
    // An apply with targets may skip the create.
    let Some(create) = graph.id(&Vertex::Change(to.address.clone())) else { return true };
    let object = (from.action == Action::CreateThenDelete).then(placeholder_key);
    let Some(deletion) = graph.id(&Vertex::Destroy(from.address.clone(), object)) else {
        return false;
    };
    graph.dependencies(create).any(|on| {
        on == deletion
            || matches!(graph.vertex(on), Vertex::Join(_)) && graph.is_connected(on, deletion)
    })
}

fn refuse_moves(pairs: &[Pair<'_>]) -> Diagnostic {
    let mut detail = format!(
        "The new object has the same name or key as a recorded one that is no longer declared. To \
         keep the object, add to the root module:{}\n\n",
        listed(pairs, usize::MAX, moved_block)
    );
    let mut modules = pairs.iter().map(|(from, to)| (&from.module, &to.module));
    if let Some((from, to)) =
        modules.find(|(from, to)| from != to && !from.is_root() && !to.is_root())
    {
        detail += &format!(
            "If the whole module has a new address, write one block from {from} to {to} instead, \
             which also keeps its other objects. "
        );
    }
    detail += &format!(
        "If you cannot edit this commit, as in a rollback, run \"{PLUMB} state mv FROM TO\". To \
         replace the object on purpose, move it, and plan with -replace=TO."
    );
    Diagnostic::error(SUMMARY, detail)
}

fn refuse_deposed(pairs: &[Pair<'_>]) -> Diagnostic {
    let describe = |(from, to): &Pair<'_>| {
        format!("\n  - {to} would have the name or key of the deposed object of {from}")
    };
    Diagnostic::error(
        "A new object is the same as a deposed one",
        format!(
            "An unfinished replacement has left an object that is still to be deleted, and that \
             delete would remove the new one:{}\n\nUse two applies: first finish the replacement, \
             with another name for the new object, and then apply this. To keep the deposed object \
             instead, run \"{PLUMB} state rm ADDRESS\", which forgets its successor too, and then \
             import it.",
            listed(pairs, usize::MAX, describe)
        ),
    )
}

fn warning(advice: &str) -> Diagnostic {
    Diagnostic::warning(
        SUMMARY,
        format!(
            "The new object has the same name or key as the deleted one, so the delete goes first. \
             {advice}"
        ),
    )
}

fn moved_block((from, to): &Pair<'_>) -> String {
    format!("\n\n  moved {{\n    from = {from}\n    to   = {to}\n  }}")
}

fn shift((from, to): &Pair<'_>) -> String {
    format!("\n  - {from} becomes {to}")
}

fn listed(pairs: &[Pair<'_>], limit: usize, describe: fn(&Pair<'_>) -> String) -> String {
    let mut text: String = pairs.iter().take(limit).map(describe).collect();
    if pairs.len() > limit {
        text += &format!("\n\nThere are {} more.", pairs.len() - limit);
    }
    text
}
