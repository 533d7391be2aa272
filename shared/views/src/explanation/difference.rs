//! Finds the parts of an object that a change modifies.

use super::one_line::{is_sensitive_at, one_line};
use crate::json::{Json, with_stack};
use crate::plan_view::PlanView;
use engine_model::plan::changes::ResourceInstanceChange;
use std::collections::BTreeSet;
use values::{Kind, Path, PathStep, Value};

/// One part that differs.
#[derive(Clone, Debug)]
pub(super) struct AttributeDifference {
    pub(super) path: Path,
    pub(super) before: String,
    pub(super) after: String,
    /// Whether the provider cannot change it in place.
    pub(super) forces_replacement: bool,
    pub(super) is_unknown: bool,
    /// Whether the change removes it.
    pub(super) is_removed: bool,
}

/// The parts that differ, each at the deepest path that can be shown.
pub(super) fn differences(
    view: &PlanView<'_>,
    change: &ResourceInstanceChange,
) -> Vec<AttributeDifference> {
    let (before, after) = view.masks(change);
    let mut search = Search { change, before, after, found: Vec::new() };
    let before = Some(&change.before);
    let after = Some(&change.after);
    // A created or deleted object has no parts to compare.
    if !change.before.is_null() && !change.after.is_null() {
        search.compare(&Path::root(), before, after);
    }
    search.found
}

/// The old and new value at a path, or `None` if they are equal.
pub(super) fn difference_at(
    view: &PlanView<'_>,
    change: &ResourceInstanceChange,
    path: &Path,
) -> Option<(String, String)> {
    let before = path.get(&change.before);
    let after = path.get(&change.after);
    // Everything inside an unknown value is unknown.
    let hidden = after.is_none() && leads_into_unknown(&change.after, path);
    if !hidden && !differ(before.as_ref(), after.as_ref()) {
        return None;
    }
    let sensitive = is_hidden(view, change, path);
    let after =
        if hidden { "(known after apply)".to_owned() } else { one_line(after.as_ref(), sensitive) };
    Some((one_line(before.as_ref(), sensitive), after))
}

/// Whether a part of an object is or holds a secret, before or after a change.
pub(super) fn is_hidden(view: &PlanView<'_>, change: &ResourceInstanceChange, path: &Path) -> bool {
    let (before, after) = view.masks(change);
    is_sensitive_at(&before, path) || is_sensitive_at(&after, path)
}

fn leads_into_unknown(value: &Value, path: &Path) -> bool {
    (0..path.0.len())
        .filter_map(|end| Path(path.0[..end].to_vec()).get(value))
        .any(|part| !part.is_known())
}

/// An absent value equals null. An unknown value always counts as different.
fn differ(before: Option<&Value>, after: Option<&Value>) -> bool {
    let nothing = |value: Option<&Value>| value.is_none_or(Value::is_null);
    match (before, after) {
        (before, after) if nothing(before) && nothing(after) => false,
        (Some(before), Some(after)) => {
            !after.is_wholly_known()
                || before.unmark_deep() != after.unmark_deep()
                || before.deep_marks().is_sensitive() != after.deep_marks().is_sensitive()
        }
        _ => true,
    }
}

struct Search<'a> {
    change: &'a ResourceInstanceChange,
    before: Json,
    after: Json,
    found: Vec<AttributeDifference>,
}

impl Search<'_> {
    fn compare(&mut self, path: &Path, before: Option<&Value>, after: Option<&Value>) {
        if !differ(before, after) {
            return;
        }
        let parts = match (before, after) {
            (Some(b), Some(a)) => self.parts(path, b, a),
            _ => None,
        };
        let Some(parts) = parts else { return self.record_difference(path, before, after) };
        let count = self.found.len();
        for (step, before, after) in parts {
            let path = path.child(step);
            with_stack(|| self.compare(&path, before.as_ref(), after.as_ref()));
        }
        // No part differs, so the difference is in the marks or type of the whole.
        if self.found.len() == count && !path.is_root() {
            self.record_difference(path, before, after);
        }
    }

    /// The parts of two values, paired for comparison. `None` if they are compared as a whole.
    #[expect(clippy::type_complexity, reason = "only taken apart by `compare`")]
    fn parts(
        &self,
        path: &Path,
        before: &Value,
        after: &Value,
    ) -> Option<Vec<(PathStep, Option<Value>, Option<Value>)>> {
        let marked = before.marks().is_secret() || after.marks().is_secret();
        if marked || self.is_wholly_sensitive(path) {
            return None;
        }
        match (before.kind(), after.kind()) {
            (Kind::Object(b), Kind::Object(a)) | (Kind::Map(_, b), Kind::Map(_, a)) => {
                let keys: BTreeSet<_> = b.keys().chain(a.keys()).collect();
                let step = match before.kind() {
                    Kind::Object(_) => PathStep::Attribute,
                    _ => PathStep::Key,
                };
                let mut parts = Vec::new();
                for key in keys {
                    parts.push((step(key.clone()), b.get(key).cloned(), a.get(key).cloned()));
                }
                Some(parts)
            }
            (Kind::List(_, b) | Kind::Tuple(b), Kind::List(_, a) | Kind::Tuple(a))
                if a.len() == b.len() =>
            {
                let mut parts = Vec::new();
                for (at, (b, a)) in b.iter().zip(a.iter()).enumerate() {
                    parts.push((PathStep::Index(at), Some(b.clone()), Some(a.clone())));
                }
                Some(parts)
            }
            _ => None,
        }
    }

    fn is_wholly_sensitive(&self, path: &Path) -> bool {
        let whole = |mask: &Json| {
            let mut mask = mask;
            for step in &path.0 {
                let next = match step {
                    PathStep::Attribute(key) | PathStep::Key(key) => {
                        mask.as_object().and_then(|object| object.get(key))
                    }
                    PathStep::Index(at) => mask.as_array().and_then(|items| items.get(*at)),
                    PathStep::Element(_) => None,
                };
                let Some(next) = next else { return mask.is_true() };
                mask = next;
            }
            mask.is_true()
        };
        whole(&self.before) || whole(&self.after)
    }

    fn record_difference(&mut self, path: &Path, before: Option<&Value>, after: Option<&Value>) {
        let sensitive = is_sensitive_at(&self.before, path) || is_sensitive_at(&self.after, path);
        let forces =
            |forcing_path: &Path| path.starts_with(forcing_path) || forcing_path.starts_with(path);
        self.found.push(AttributeDifference {
            path: path.clone(),
            before: one_line(before, sensitive),
            after: one_line(after, sensitive),
            forces_replacement: self.change.replaces()
                && self.change.requires_replace.iter().any(forces),
            is_unknown: after.is_some_and(|value| !value.is_wholly_known()),
            is_removed: after.is_none_or(Value::is_null),
        });
    }
}
