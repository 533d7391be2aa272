//! Leaves values that the configuration does not set out of the comparison of a change.

use engine_evaluate::change_rules::{Untouched, changed_unset_paths, is_empty};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::service_values::{is_always_set_by_service, is_set_by_service};
use engine_model::value_paths::restore_path;
use language::module::ResourceBlock;
use values::schema::Block;
use values::{Path, Value};

/// The `fresh` change with the `saved` one's values at the unset paths that both leave untouched. The apply takes these
/// values from the fresh read. Other changes still see the fresh values, so they differ if they use one.
///
/// A replacement discards unset values, so only those that a service sets are left out.
pub(super) fn with_saved_unset_values(
    schema: &Block,
    config: &Value,
    saved: &ResourceInstanceChange,
    fresh: ResourceInstanceChange,
) -> ResourceInstanceChange {
    if fresh.action != saved.action {
        return fresh;
    }
    if !matches!(saved.action, Action::Update | Action::NoOp) {
        let ty = &saved.address.resource.ty;
        let is_unset = |name: &str| config.attribute(name).is_some_and(is_empty);
        let before = with_saved_attributes(saved, &fresh.before, |name| {
            is_set_by_service(ty, name) && is_unset(name)
        });
        return ResourceInstanceChange { before, ..fresh };
    }
    let (mut before, mut after) = (fresh.before.clone(), fresh.after.clone());
    for path in changed_unset_paths(schema, config, &saved.before, &fresh.before) {
        let [in_saved, in_fresh] =
            [saved, &fresh].map(|change| Untouched::at(&path, &change.before, &change.after));
        let Some(untouched) = in_saved.filter(|_| in_saved == in_fresh) else { continue };
        before = restore_path(&before, &saved.before, &path);
        if untouched == Untouched::Kept {
            after = restore_path(&after, &saved.after, &path);
        }
    }
    ResourceInstanceChange { before, after, ..fresh }
}

/// The `fresh` object of a deletion, with the saved values of the attributes that its service sets. A deletion evaluates no arguments, so an
/// attribute counts as set if the resource's `block` still exists and names it.
pub(super) fn with_saved_service_values(
    block: Option<&ResourceBlock>,
    saved: &ResourceInstanceChange,
    fresh: &Value,
) -> Value {
    let is_set = |name: &str| block.is_some_and(|block| block.config.attribute(name).is_some());
    let ty = &saved.address.resource.ty;
    with_saved_attributes(saved, fresh, |name| is_always_set_by_service(ty, name) && !is_set(name))
}

fn with_saved_attributes(
    saved: &ResourceInstanceChange,
    fresh: &Value,
    is_kept: impl Fn(&str) -> bool,
) -> Value {
    let names = saved.before.as_map().into_iter().flatten().map(|(name, _)| name);
    names.filter(|name| is_kept(name) && !fresh.is_null()).fold(fresh.clone(), |value, name| {
        restore_path(&value, &saved.before, &Path::attribute(name.clone()))
    })
}
