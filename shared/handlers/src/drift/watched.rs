//! Decides at which paths of an object an outside change needs attention.

use super::snapshot::{Addition, Snapshot};
use engine_model::object::StoredObject;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::provider_facts::lists_service_values;
use engine_model::unset::{Arguments, Setting};
use std::collections::BTreeSet;
use std::sync::Arc;
use values::{Path, PathStep, Value};
use views::findings::{changed_paths, overlaps};

/// The configuration, the planned change and the record of one object.
pub(super) struct Watched<'a> {
    ty: &'a str,
    arguments: Arc<Arguments>,
    /// The paths that the plan changes.
    planned: BTreeSet<Path>,
    /// The record as it is stored, before a newer provider has upgraded it.
    stored: Option<Value>,
}

impl<'a> Watched<'a> {
    pub(super) fn new(
        ty: &'a str,
        arguments: Arc<Arguments>,
        change: Option<&ResourceInstanceChange>,
        record: Option<&StoredObject>,
    ) -> Watched<'a> {
        let change = change.filter(|change| change.action != Action::NoOp).into_iter();
        let planned = change.flat_map(|change| {
            changed_paths(&change.before.unmark_deep(), &change.after.unmark_deep())
        });
        let stored =
            record.and_then(|record| values::json::decode(record.attributes.as_bytes()).ok());
        Watched { ty, arguments, planned: planned.collect(), stored }
    }

    /// `None` if nothing is watched, because the values that the service sets are unknown.
    fn setting(&self, path: &Path) -> Option<Setting> {
        lists_service_values(self.ty).then(|| self.arguments.at(self.ty, &path.0))
    }

    fn is_planned(&self, path: &Path) -> bool {
        overlaps(&self.planned, path)
    }

    /// Whether neither the configuration nor a service decides the value.
    pub(super) fn is_unset(&self, path: &Path) -> bool {
        self.setting(path) == Some(Setting::Unset)
    }

    /// Whether a change needs attention although the plan would leave it.
    pub(super) fn is_reported(&self, path: &Path) -> bool {
        self.is_unset(path) && !self.is_planned(path)
    }

    /// Whether an apply must list a change as unaccepted. That includes one that the plan reverts,
    /// because it remains if the call fails.
    pub(super) fn is_listed(&self, path: &Path) -> bool {
        match self.setting(path) {
            Some(Setting::Unset) => true,
            Some(Setting::ByService) | None => false,
            Some(Setting::Configured | Setting::Partial | Setting::Ignored) => {
                self.is_planned(path)
            }
        }
    }

    /// The additions to an attribute, except those by a service or by a newer provider.
    pub(super) fn additions(
        &self,
        old: &Snapshot<'_>,
        new: &Snapshot<'_>,
        attribute: &Arc<str>,
    ) -> Vec<Addition> {
        let mut additions = new.additions(old, attribute);
        additions.retain(|Addition { path, .. }| {
            let holder = new.holder(path);
            !self.arguments.is_changed_by_service(self.ty, &holder, &old.value, &new.value)
                && !self.is_new_in_schema(path)
        });
        additions
    }

    /// Whether a recorded nested block lacks this member. An upgrade gives it an empty value.
    fn is_new_in_schema(&self, path: &Path) -> bool {
        let [.., PathStep::Index(_), PathStep::Attribute(name)] = path.0.as_slice() else {
            return false;
        };
        let block = Path(path.0[..path.0.len() - 1].to_vec());
        let block = self.stored.as_ref().and_then(|record| block.get(record));
        block.as_ref().and_then(Value::as_map).is_some_and(|members| !members.contains_key(name))
    }
}
