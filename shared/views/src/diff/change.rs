//! A change of a value: before, after, and what is unknown, sensitive or the cause of a
//! replacement.

use super::paths::Paths;
use crate::json::Json;
use engine_model::plan::changes::Action;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The change of one value. Its masks and paths are relative to that value.
///
/// The `explicit` flags distinguish a null that is present from an absent value.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) before: Json,
    pub(crate) after: Json,
    pub(crate) before_explicit: bool,
    pub(crate) after_explicit: bool,
    pub(crate) unknown: Json,
    pub(crate) before_sensitive: Json,
    pub(crate) after_sensitive: Json,
    pub(crate) replace: Paths,
    pub(crate) relevant: Paths,
    /// Whether the provider may not distinguish an empty string from null.
    pub(crate) legacy: bool,
}

impl Change {
    /// A value that is only shown: before and after are the same.
    pub(crate) fn shown(value: Json, sensitive: Json) -> Change {
        Change {
            before: value.clone(),
            after: value,
            before_explicit: false,
            after_explicit: false,
            unknown: Json::Bool(false),
            before_sensitive: sensitive.clone(),
            after_sensitive: sensitive,
            replace: Paths::none(),
            relevant: Paths::All,
            legacy: false,
        }
    }
    /// Marks the values as coming from a provider, which may not distinguish an empty string from
    /// null.
    pub(crate) fn with_legacy_nulls(self) -> Change {
        Change { legacy: true, ..self }
    }
    /// Replaces empty strings with null, if the provider may treat them alike.
    pub(crate) fn without_empty_strings(&self) -> Change {
        let mut change = self.clone();
        for side in [&mut change.before, &mut change.after] {
            if self.legacy && side.as_str() == Some("") {
                *side = Json::Null;
            }
        }
        change
    }

    pub(crate) fn is_unknown(&self) -> bool {
        self.unknown.is_true()
    }
    pub(crate) fn is_before_sensitive(&self) -> bool {
        self.before_sensitive.is_true()
    }
    pub(crate) fn is_after_sensitive(&self) -> bool {
        self.after_sensitive.is_true()
    }
    /// Whether it is null before and after.
    pub(crate) fn is_null(&self) -> bool {
        self.before.is_null() && self.after.is_null()
    }
    fn exists_before(&self) -> bool {
        !self.before.is_null() || self.before_explicit
    }
    fn exists_after(&self) -> bool {
        !self.after.is_null() || self.after_explicit
    }

    /// The action on the value as a whole.
    pub(crate) fn action(&self) -> Action {
        match (self.exists_before(), self.exists_after()) {
            (false, true) => Action::Create,
            (true, false) => Action::Delete,
            _ if self.before == self.after
                && self.before_explicit == self.after_explicit
                && self.is_before_sensitive() == self.is_after_sensitive() =>
            {
                Action::NoOp
            }
            _ => Action::Update,
        }
    }
    /// The action to start from when combining the actions of the value's parts.
    pub(crate) fn initial_action(&self) -> Action {
        match (self.before.is_null(), self.after.is_null()) {
            (true, false) => Action::Create,
            (false, true) => Action::Delete,
            _ => Action::NoOp,
        }
    }

    /// The same value with no change.
    pub(crate) fn as_no_op(&self) -> Change {
        Change {
            after: self.before.clone(),
            after_explicit: self.before_explicit,
            unknown: Json::Bool(false),
            after_sensitive: self.before_sensitive.clone(),
            ..self.clone()
        }
    }
    /// As if the value were deleted.
    pub(crate) fn as_delete(&self) -> Change {
        Change {
            after: Json::Null,
            after_explicit: false,
            unknown: Json::Null,
            after_sensitive: Json::Null,
            ..self.clone()
        }
    }
    /// As if the value were created.
    pub(crate) fn as_create(&self) -> Change {
        Change {
            before: Json::Null,
            before_explicit: false,
            before_sensitive: Json::Null,
            ..self.clone()
        }
    }
    /// Turns the change into a no-op unless one of the paths in `relevant` ends at or inside this
    /// value.
    pub(crate) fn unless_irrelevant(self) -> Change {
        if self.relevant.leads_here() { self } else { self.as_no_op() }
    }
    /// Treats an explicit null like an absent value.
    pub(crate) fn implicit(self) -> Change {
        Change { before_explicit: false, after_explicit: false, ..self }
    }

    /// The change of an attribute or map element.
    pub(crate) fn key(&self, key: &str) -> Change {
        let child = |json: &Json| json.as_object().and_then(|object| object.get(key)).cloned();
        let before = child(&self.before);
        let after = child(&self.after);
        Change {
            before_explicit: before.is_some(),
            after_explicit: after.is_some(),
            before: before.unwrap_or(Json::Null),
            after: after.unwrap_or(Json::Null),
            unknown: child(&self.unknown).unwrap_or(Json::Null),
            before_sensitive: child(&self.before_sensitive).unwrap_or(Json::Null),
            after_sensitive: child(&self.after_sensitive).unwrap_or(Json::Null),
            replace: self.replace.key(key),
            relevant: self.relevant.key(key),
            legacy: self.legacy,
        }
    }
    /// The change from one element of a sequence to another. An index is `None` if that side has no
    /// element.
    pub(crate) fn elements(&self, before: Option<usize>, after: Option<usize>) -> Change {
        let child = |json: &Json, at: Option<usize>| json.as_array()?.get(at?).cloned();
        let old = child(&self.before, before);
        let new = child(&self.after, after);
        let side = if old.is_some() { before } else { after };
        let position = side.unwrap_or_default();
        Change {
            before_explicit: old.is_some(),
            after_explicit: new.is_some(),
            before: old.unwrap_or(Json::Null),
            after: new.unwrap_or(Json::Null),
            unknown: child(&self.unknown, after).unwrap_or(Json::Null),
            before_sensitive: child(&self.before_sensitive, before).unwrap_or(Json::Null),
            after_sensitive: child(&self.after_sensitive, after).unwrap_or(Json::Null),
            replace: self.replace.index(position),
            relevant: self.relevant.index(position),
            legacy: self.legacy,
        }
    }
    /// The keys of the old and new values.
    pub(crate) fn explicit_keys(&self) -> BTreeSet<Arc<str>> {
        keys([&self.before, &self.after])
    }
    /// The keys of the values and of their masks.
    pub(crate) fn all_keys(&self) -> BTreeSet<Arc<str>> {
        keys([
            &self.before,
            &self.after,
            &self.unknown,
            &self.before_sensitive,
            &self.after_sensitive,
        ])
    }
    /// `Create` or `Delete` if the collection itself is created or deleted, otherwise `NoOp`.
    pub(crate) fn container_action(&self) -> Action {
        let is_container = |json: &Json| matches!(json, Json::Array(_) | Json::Object(_));
        match (is_container(&self.before), is_container(&self.after)) {
            (true, false) => Action::Delete,
            (false, true) => Action::Create,
            _ => Action::NoOp,
        }
    }
}

fn keys<const N: usize>(trees: [&Json; N]) -> BTreeSet<Arc<str>> {
    trees
        .into_iter()
        .filter_map(Json::as_object)
        .flat_map(|object| object.keys().cloned())
        .collect()
}
