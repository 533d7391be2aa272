//! The diffs of values that cannot be shown: sensitive and unknown ones.

use super::change::Change;
use super::paths::Paths;
use super::tree::{Diff, DiffKind};
use crate::json::Json;
use engine_model::plan::changes::Action;

/// The difference of a sensitive value, which keeps only its action. `None` if neither side is
/// sensitive.
pub(super) fn sensitive(change: &Change, inner: impl Fn(&Change) -> Diff) -> Option<Diff> {
    let (inner, action) = sensitive_inner(change, inner)?;
    let before = change.is_before_sensitive();
    let after = change.is_after_sensitive();
    let kind = DiffKind::Sensitive { inner: inner.action, before, after };
    Some(Diff::new(kind, action, change.replace.matches()))
}

/// The difference as if nothing were sensitive, and the resulting action. `None` if neither side is
/// sensitive.
pub(super) fn sensitive_inner(
    change: &Change,
    inner: impl Fn(&Change) -> Diff,
) -> Option<(Diff, Action)> {
    let before = change.is_before_sensitive();
    let after = change.is_after_sensitive();
    if !before && !after {
        return None;
    }
    let bare = Change {
        before_sensitive: Json::Bool(false),
        after_sensitive: Json::Bool(false),
        ..change.clone()
    };
    let inner = inner(&bare);
    let nothing = change.is_null() && !change.before_explicit && !change.after_explicit;
    let action = match inner.action {
        Action::NoOp if before != after && !nothing => Action::Update,
        action => action,
    };
    Some((inner, action))
}

/// The difference of a value that becomes unknown, with its old value. `children` marks the parts
/// of the old value to show as unknown instead of removed.
pub(super) fn unknown(
    change: &Change,
    children: Json,
    inner: impl Fn(&Change) -> Diff,
) -> Option<Diff> {
    if !change.is_unknown() {
        return None;
    }
    // The new value is null in the plan's JSON, but it will exist.
    let coming = Change { after_explicit: true, ..change.clone() };
    // Show "forces replacement" only once, after both values.
    let gone = Change { unknown: children, replace: Paths::none(), ..change.as_delete() };
    let before = (!change.before.is_null()).then(|| Box::new(inner(&gone)));
    let kind = DiffKind::Unknown { before };
    Some(Diff::new(kind, coming.action(), change.replace.matches()))
}
