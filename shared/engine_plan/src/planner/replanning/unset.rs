//! Leaves values that the configuration does not set out of the comparison of a change.

use engine_evaluate::change_rules::{Untouched, changed_unset_paths};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::unset::Arguments;
use engine_model::value_paths::{changed_paths, restore_path};
use language::module::ResourceBlock;
use values::schema::Block;
use values::{Path, Value};

/// The `fresh` change with the `saved` one's values at the unset paths that both leave untouched.
/// The apply takes these values from the fresh read. Other changes still see the fresh values, so
/// they differ if they use one.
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
    let ty = &saved.address.resource.ty;
    if !matches!(saved.action, Action::Update | Action::NoOp) {
        let arguments = Arguments::from_config(ty, config);
        let before = restore_service_values(schema, &arguments, saved, &fresh.before);
        return ResourceInstanceChange { before, ..fresh };
    }
    let mut before = fresh.before.clone();
    let mut after = fresh.after.clone();
    for path in changed_unset_paths(ty, schema, config, &saved.before, &fresh.before) {
        let [in_saved, in_fresh] =
            [saved, &fresh].map(|change| Untouched::at(&path, &change.before, &change.after));
        let Some((in_saved, in_fresh)) = in_saved.zip(in_fresh) else { continue };
        // A provider may keep a value that exists, and plan a missing one as unknown.
        if in_saved != in_fresh && !is_left_to_service(schema, config, saved, &fresh, &path) {
            continue;
        }
        before = restore_path(&before, &saved.before, &path);
        if in_saved == Untouched::Kept || in_fresh == Untouched::Kept {
            after = restore_path(&after, &saved.after, &path);
        }
    }
    ResourceInstanceChange { before, after, ..fresh }
}

/// Whether the service may have made the change at a path between the reads of two plans.
fn is_left_to_service(
    schema: &Block,
    config: &Value,
    saved: &ResourceInstanceChange,
    fresh: &ResourceInstanceChange,
    path: &Path,
) -> bool {
    let ty = &saved.address.resource.ty;
    let old = saved.before.unmark_deep();
    let new = fresh.before.unmark_deep();
    Arguments::from_config(ty, config).may_be_changed_by_service(ty, schema, path, &old, &new)
}

/// The `fresh` object of a deletion, with the saved values at the paths that its service sets.
pub(super) fn with_saved_service_values(
    schema: &Block,
    block: Option<&ResourceBlock>,
    saved: &ResourceInstanceChange,
    fresh: &Value,
) -> Value {
    let body = block.map(|block| &*block.config);
    let arguments = Arguments::for_deleted(&saved.address.resource.ty, body, &saved.before);
    restore_service_values(schema, &arguments, saved, fresh)
}

fn restore_service_values(
    schema: &Block,
    arguments: &Arguments,
    saved: &ResourceInstanceChange,
    fresh: &Value,
) -> Value {
    let ty = &saved.address.resource.ty;
    let [old, new] = [&saved.before, fresh].map(Value::unmark_deep);
    let mut paths = changed_paths(None, &old, &new);
    paths.retain(|path| {
        !path.is_root() && arguments.may_be_changed_by_service(ty, schema, path, &old, &new)
    });
    paths.iter().fold(fresh.clone(), |value, path| restore_path(&value, &saved.before, path))
}
