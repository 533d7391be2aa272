//! Leaves values that the configuration does not set out of the comparison of an update.

use engine_evaluate::change_rules::{Untouched, changed_unset_paths};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::value_paths::restore_path;
use values::Value;
use values::schema::Block;

/// The `fresh` change with the `saved` one's values at the unset paths that both leave untouched. The apply takes these
/// values from the fresh read. Other changes still see the fresh values, so they differ if they use one.
pub(super) fn with_saved_unset_values(
    schema: &Block,
    config: &Value,
    saved: &ResourceInstanceChange,
    fresh: ResourceInstanceChange,
) -> ResourceInstanceChange {
    let is_in_place = matches!(saved.action, Action::Update | Action::NoOp);
    if !is_in_place || fresh.action != saved.action {
        return fresh;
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
