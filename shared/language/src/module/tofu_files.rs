//! Finds `.tofu` files in the modules of a configuration that is Terraform's without a setting.

use super::directory::file_names;
use super::{ModuleNode, ModuleSource};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::dialect::{HOW_TO_SELECT_OPENTOFU, MODULE_FILES};
use crate::files::FileSystem;
use std::collections::HashSet;

/// Reports `.tofu` files that have no `.tf` counterpart, because skipping them would plan the
/// destruction of what they declare. In a downloaded module, which may be written for both
/// programs, it is only a warning.
pub(super) fn unread(files: &dyn FileSystem, root: &ModuleNode) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    let mut seen = HashSet::new();
    let mut pending = vec![(root, true)];
    while let Some((node, is_local)) = pending.pop() {
        pending.extend(node.children.values().map(|child| {
            (&**child, is_local && matches!(child.source, Some(ModuleSource::Local(_))))
        }));
        let directory = &node.module.directory;
        if !seen.insert(directory) {
            continue;
        }
        let names = file_names(files, directory).unwrap_or_default();
        let replaces_nothing = |name: &&String| {
            MODULE_FILES.iter().any(|(terraform, opentofu)| {
                let base = name.strip_suffix(opentofu);
                base.is_some_and(|base| !names.contains(&format!("{base}{terraform}")))
            })
        };
        let Some(name) = names.iter().filter(|name| !name.starts_with('.')).find(replaces_nothing)
        else {
            continue;
        };
        let summary = "Module has files that only OpenTofu reads";
        let detail = format!(
            "{} is not read, because this configuration is in Terraform's dialect. {HOW_TO_SELECT_OPENTOFU} To skip such files as Terraform does, set dialect = \"terraform\".",
            directory.join(name).display()
        );
        let mut diagnostic = Diagnostic::error(summary, detail);
        diagnostic.subject = node.call_span;
        diagnostics.push(if is_local { diagnostic } else { diagnostic.as_warning() });
    }
    diagnostics
}
