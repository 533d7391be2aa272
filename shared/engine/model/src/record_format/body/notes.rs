//! Facts that records keep for the transactions of other plans. Releases that do not know them preserve them as unknown fields.

use super::UnknownFields;
use crate::environment::identifiers::PlanId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::marker::PhantomData;
use values::{Path, PathStep, Value};

/// Of a claimed instance: what the claim's update will change.
pub const UPDATING: Note<Updating> = Note("updating", PhantomData);
/// Of an instance: the [aliases](crate::saved_plan::inputs::Assumptions::aliases) under which its object was created or imported.
pub const ALIASES: Note<Vec<String>> = Note("aliases", PhantomData);
/// Of an instance without an object: the revision at which its last object was deleted, forgotten or moved away.
pub const LAST_REVISION: Note<String> = Note("last_revision", PhantomData);
/// Of the estate: the definition of each root output.
pub const OUTPUT_DEFINITIONS: Note<BTreeMap<String, RecordedDefinition>> =
    Note("output_definitions", PhantomData);

/// One optional field of a record.
pub struct Note<T>(&'static str, PhantomData<T>);

impl<T: Serialize + DeserializeOwned> Note<T> {
    /// `None` if the field is absent or cannot be read.
    pub fn read(&self, fields: &UnknownFields) -> Option<T> {
        T::deserialize(fields.get(self.0)?).ok()
    }

    /// Sets the field, or removes it if there is no value.
    pub fn write(&self, fields: &mut UnknownFields, value: Option<&T>) {
        match value.and_then(|value| serde_json::to_value(value).ok()) {
            Some(json) => fields.insert(self.0.to_owned(), json),
            None => fields.remove(self.0),
        };
    }
}

/// The definition of a root output, from the last plan that changed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedDefinition {
    pub digest: String,
    /// That plan's transaction. It writes the output's value only when it ends.
    pub transaction: PlanId,
    /// The run that applied that plan and who started it, for messages.
    pub by: String,
}

/// The parts of an object that an update in place may change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Updating {
    /// The note describes only this transaction's claim.
    pub transaction: PlanId,
    /// Each is the name of an attribute, followed by a key if only that member of a map or an object changes.
    parts: Vec<Vec<String>>,
}

impl Updating {
    /// The parts that are different or unknown after an update.
    pub fn new(transaction: PlanId, before: &Value, after: &Value) -> Updating {
        let parts = changed_members(before, after).unwrap_or_default().into_iter();
        let parts = parts.flat_map(|name| {
            let both = before.attribute(&name).zip(after.attribute(&name));
            match both.and_then(|(before, after)| changed_members(&before, &after)) {
                Some(keys) => keys.into_iter().map(|key| vec![name.clone(), key]).collect(),
                None => vec![vec![name]],
            }
        });
        // The empty part is the whole object.
        let whole = changed_members(before, after).is_none().then(Vec::new);
        Updating { transaction, parts: parts.chain(whole).collect() }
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
    let [before, after] =
        [before, after].map(|value| value.as_map().filter(|_| value.marks().is_empty()));
    let (before, after) = (before?, after?);
    let added = after.keys().filter(|name| !before.contains_key(*name));
    let changed = before.keys().filter(|name| before.get(*name) != after.get(*name));
    Some(changed.chain(added).map(ToString::to_string).collect())
}
