//! Compares the reads of an object, to decide whether an apply records the last one.

use engine_model::provider_facts::parts;
use engine_model::saved_plan::configurable_attributes;
use engine_model::unset::{Arguments, Setting};
use engine_model::value_paths::changed_paths;
use values::schema::Block;
use values::{Path, Value};

/// An unmarked object as it is recorded, and as it was read before and after the apply's calls.
pub(super) struct Reads<'a> {
    pub(super) recorded: &'a Value,
    pub(super) before: &'a Value,
    pub(super) after: &'a Value,
}

impl Reads<'_> {
    /// Whether somebody else has changed an argument.
    pub(super) fn show_outside_change(
        &self,
        ty: &str,
        schema: &Block,
        arguments: &Arguments,
    ) -> bool {
        for path in changed_arguments(schema, self.recorded, self.before) {
            if !matches!(arguments.at(ty, &path.0), Setting::ByService | Setting::Ignored) {
                return true;
            }
        }
        // The apply's calls may have changed any other argument.
        changed_arguments(schema, self.before, self.after).iter().any(|path| {
            arguments.at(ty, &path.0) == Setting::Configured && !is_filled_by_children(ty, path)
        })
    }
}

fn changed_arguments(schema: &Block, old: &Value, new: &Value) -> Vec<Path> {
    let old_arguments = configurable_attributes(schema, old);
    let new_arguments = configurable_attributes(schema, new);
    let mut paths = changed_paths(None, old, new);
    paths.retain(|path| path.get(&old_arguments) != path.get(&new_arguments));
    paths
}

/// Whether separate resources are known to fill the attribute, even if its parent sets it too.
fn is_filled_by_children(ty: &str, path: &Path) -> bool {
    parts(ty)
        .iter()
        .filter(|part| part.parents.iter().any(|parent| parent == ty))
        .any(|part| path.starts_with(&Path::attribute(part.attribute.as_str())))
}
