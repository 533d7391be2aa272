//! How the changes of a saved plan differ from the same changes planned again.

use engine_model::plan::changes::Action;
use engine_model::saved_plan::{CanonicalChange, CanonicalChanges, ChangeKey};
use engine_model::value_paths::changed_paths;
use std::collections::{BTreeMap, BTreeSet};
use values::{Path, PathStep};

/// The changes that are not the same.
pub(super) type ChangeDifferences = BTreeMap<ChangeKey, ChangeDifference>;

/// How one change differs.
#[derive(Clone, Debug)]
pub(super) enum ChangeDifference {
    /// The saved plan has the change, but planning again did not produce it.
    Missing(Option<Action>),
    /// Planning again produced the change, but the saved plan does not have it.
    Additional(Option<Action>),
    /// Both plans have the change, with differences.
    Altered {
        /// The saved and the new action, if they differ.
        action: Option<(Action, Action)>,
        /// Paths in the object before the change.
        before: Vec<Path>,
        /// Paths in the planned values, the most informative first, and then the names of recorded
        /// inputs.
        after: Vec<Path>,
    },
}

pub(super) fn compare(saved: &CanonicalChanges, now: &CanonicalChanges) -> ChangeDifferences {
    let altered = saved.iter().filter_map(|(key, saved)| {
        let difference = match now.get(key) {
            Some(now) => altered(saved, now)?,
            None => ChangeDifference::Missing(saved.action),
        };
        Some((key.clone(), difference))
    });
    let additional = now
        .iter()
        .filter(|(key, _)| !saved.contains_key(key))
        .map(|(key, now)| (key.clone(), ChangeDifference::Additional(now.action)));
    altered.chain(additional).collect()
}

fn altered(saved: &CanonicalChange, now: &CanonicalChange) -> Option<ChangeDifference> {
    let action = saved.action.zip(now.action).filter(|(saved, now)| saved != now);
    let before = changed_paths(None, &saved.before, &now.before);
    let mut after = changed_paths(None, &saved.after, &now.after);
    // List unknown values last. They are the provider's reaction to another difference, which is
    // more informative.
    after.sort_by_key(|path| {
        [saved, now]
            .iter()
            .any(|change| path.get(&change.after).is_some_and(|value| !value.is_known()))
    });
    let names: BTreeSet<_> = saved.inputs.keys().chain(now.inputs.keys()).collect();
    let inputs = names.into_iter().filter(|name| saved.inputs.get(*name) != now.inputs.get(*name));
    after.extend(inputs.map(|name| Path(vec![PathStep::Attribute(name.as_str().into())])));
    let is_same = action.is_none()
        && before.is_empty()
        && after.is_empty()
        && saved.header.unmark_deep() == now.header.unmark_deep();
    (!is_same).then_some(ChangeDifference::Altered { action, before, after })
}

/// Whether one path is a prefix of the other.
pub(super) fn overlap(a: &Path, b: &Path) -> bool {
    a.starts_with(b) || b.starts_with(a)
}

impl ChangeDifference {
    /// The paths that differ in the object before the change.
    pub(super) fn before(&self) -> &[Path] {
        match self {
            ChangeDifference::Altered { before, .. } => before,
            _ => &[],
        }
    }

    /// The planned values that differ.
    pub(super) fn after(&self) -> &[Path] {
        match self {
            ChangeDifference::Altered { after, .. } => after,
            _ => &[],
        }
    }

    /// A clause for a verdict. It names no values. `failed`: planning again ended with errors.
    pub(super) fn describe(&self, key: &ChangeKey, failed: bool) -> String {
        match self {
            ChangeDifference::Missing(_) if failed => format!("{key} cannot be planned again"),
            ChangeDifference::Missing(action) => {
                format!("a new plan would not {} {key}", verb(*action))
            }
            ChangeDifference::Additional(action) => {
                format!("a new plan would also {} {key}", verb(*action))
            }
            ChangeDifference::Altered { action: Some((saved, now)), .. } => {
                let saved = verb(Some(*saved));
                let now = verb(Some(*now));
                format!("a new plan would {now} {key}, which this plan would {saved}")
            }
            ChangeDifference::Altered { before, after, .. } => {
                match (before.first(), after.first()) {
                    (_, Some(path)) => {
                        format!("a new plan would have a different value for {key}{path}")
                    }
                    (Some(_), None) => {
                        format!("the change to {key} was planned from the old value")
                    }
                    (None, None) => {
                        format!(
                            "a new plan would import a different object as {key}, or replace it \
                             for a different reason"
                        )
                    }
                }
            }
        }
    }
}

fn verb(action: Option<Action>) -> &'static str {
    match action {
        None => "invoke",
        Some(Action::NoOp) => "keep",
        Some(Action::Create) => "create",
        Some(Action::Read) => "read",
        Some(Action::Update) => "update",
        Some(Action::DeleteThenCreate | Action::CreateThenDelete) => "replace",
        Some(Action::Delete) => "destroy",
        Some(Action::Forget) => "forget",
    }
}
