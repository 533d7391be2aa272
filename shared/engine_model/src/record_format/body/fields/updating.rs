//! The parts of an object that a claimed update will change.

use crate::environment::identifiers::PlanId;
use serde::{Deserialize, Serialize};
use values::{Path, PathStep, Value};

/// The parts of an object that an update in place may change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Updating {
    /// The field describes only this transaction's claim.
    pub transaction: PlanId,
    /// Each is the name of an attribute, followed by a key if only that member of a map or an
    /// object changes.
    parts: Vec<Vec<String>>,
}

impl Updating {
    /// The parts that are different or unknown after an update.
    pub fn new(transaction: PlanId, before: &Value, after: &Value) -> Updating {
        let parts =
            changed_members(before, after).unwrap_or_default().into_iter().flat_map(|name| {
                let pair = before.attribute(&name).zip(after.attribute(&name));
                match pair.and_then(|(before, after)| changed_members(&before, &after)) {
                    Some(keys) => keys.into_iter().map(|key| vec![name.clone(), key]).collect(),
                    None => vec![vec![name]],
                }
            });
        // The empty part is the whole object.
        let root_path = changed_members(before, after).is_none().then(Vec::new);
        Updating { transaction, parts: parts.chain(root_path).collect() }
    }

    /// Whether the value at a path may change.
    pub fn may_change(&self, path: &Path) -> bool {
        self.parts.iter().any(|part| {
            part.iter().zip(&path.0).all(|(name, step)| match step {
                PathStep::Attribute(other) | PathStep::Key(other) => **name == **other,
                _ => true,
            })
        })
    }
}

/// `None` unless both values are maps or objects whose keys are no secret.
fn changed_members(before: &Value, after: &Value) -> Option<Vec<String>> {
    if !before.marks().is_empty() || !after.marks().is_empty() {
        return None;
    }
    let before = before.as_map()?;
    let after = after.as_map()?;
    let added = after.keys().filter(|name| !before.contains_key(*name));
    let changed = before.keys().filter(|name| before.get(*name) != after.get(*name));
    Some(changed.chain(added).map(ToString::to_string).collect())
}
