//! Decides whether the records of an estate account for a change of an object.

use super::attributes::{member, strings};
use super::aws::PARTS;
use engine_model::state::State;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use values::Value;
use values::address::{ProviderConfigAddress, ResourceMode};

/// The attributes by which other resources refer to an object.
const IDENTIFIERS: [&str; 3] = ["id", "arn", "primary_network_interface_id"];

/// An outside change of an object, with the portions of it that no recorded resource accounts for yet. It may contain sensitive values.
#[derive(Clone, Serialize, Deserialize)]
pub struct Question {
    ty: String,
    identifiers: Vec<String>,
    /// For each unexplained part of the change, the keys that would explain it. A part is explained by a record that
    /// refers to the changed object and has one of the part's keys.
    open: Vec<Vec<String>>,
}

impl Question {
    pub(super) fn new(ty: &str, object: &Value, open: Vec<Vec<String>>) -> Question {
        Question { ty: ty.to_owned(), identifiers: identifiers(object), open }
    }

    /// Whether a part of the change is still unexplained.
    pub fn is_open(&self) -> bool {
        !self.open.is_empty()
    }

    /// The IDs and the ARN of the object.
    pub fn identifiers(&self) -> &[String] {
        &self.identifiers
    }

    /// The values in the change, some of which may identify the resource that made it.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.open.iter().flatten().filter_map(|key| key.rsplit(' ').next())
    }
}

pub(super) fn identifiers(object: &Value) -> Vec<String> {
    IDENTIFIERS.iter().filter_map(|name| member(object, &[name])).collect()
}

/// The changes of other objects that a set of records accounts for.
#[derive(Default)]
pub struct Explanations {
    /// The changed objects whose changes need an explanation, by type and ID.
    objects: HashSet<(String, String)>,
    /// The subset of `objects` that have a record.
    recorded: HashSet<(String, String)>,
    /// The identifiers of `objects`.
    wanted: HashSet<String>,
    /// For each identifier, the keys of the records that refer to it.
    keys: HashMap<String, HashSet<String>>,
}

impl Explanations {
    /// Starts with no records, and will collect those that can explain these changes. If none are given, it covers only the attributes
    /// that separate resources are known to fill.
    pub fn for_questions<'a>(questions: impl IntoIterator<Item = &'a Question>) -> Explanations {
        let mut explanations = Explanations::default();
        for Question { ty, identifiers, .. } in questions {
            explanations.objects.extend(identifiers.first().map(|id| (ty.clone(), id.clone())));
            explanations.wanted.extend(identifiers.iter().cloned());
        }
        explanations
    }

    /// Adds all managed objects of a state.
    pub fn add_state(&mut self, state: &State) {
        self.add_objects(state, &|_| true);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Adds the managed objects of the wanted provider configurations.
    pub(super) fn add_objects(
        &mut self,
        state: &State,
        is_wanted: &dyn Fn(&ProviderConfigAddress) -> bool,
    ) {
        for (address, instance) in &state.instances {
            let ty = &*address.resource.ty;
            let is_child = || PARTS.iter().flat_map(|it| it.children).any(|child| child.ty == ty);
            if address.resource.mode != ResourceMode::Managed
                || self.wanted.is_empty() && !is_child()
            {
                continue;
            }
            let objects = instance.current.iter().chain(instance.deposed.values());
            for object in objects.filter(|object| is_wanted(&object.provider)) {
                if let Ok(record) = values::json::decode(object.attributes.as_bytes()) {
                    self.add(ty, &record);
                }
            }
        }
    }

    /// Adds one managed object, whose value is unmarked.
    pub fn add(&mut self, ty: &str, record: &Value) {
        let object = (ty.to_owned(), identifiers(record).into_iter().next().unwrap_or_default());
        let is_in_question = self.objects.contains(&object);
        for part in PARTS {
            for child in part.children.iter().filter(|child| child.ty == ty) {
                for parent in record.attribute(child.parent).iter().flat_map(strings) {
                    let keys = part.keys_of(child, record, &parent);
                    self.keys.entry(parent).or_default().extend(keys);
                }
            }
        }
        // Any other record explains its own values in the objects that it refers to, such as a volume's ID in an instance.
        let values = if self.wanted.is_empty() { Default::default() } else { strings(record) };
        // An object does not explain its own change.
        let own = if is_in_question { identifiers(record) } else { Vec::new() };
        for other in values.iter().filter(|it| self.wanted.contains(*it) && !own.contains(it)) {
            let keys = values.iter().map(|value| value_key(value)).chain([type_key(ty)]);
            self.keys.entry(other.clone()).or_default().extend(keys);
        }
        if is_in_question {
            self.recorded.insert(object);
        }
    }

    /// Removes from `question` the portions of its change that these records, from another estate, account for.
    ///
    /// Names are unique only within an account. If the other estate has its own object of the same
    /// name, its records refer to that object and explain nothing here.
    pub fn answer_for_other_estate(&self, question: &mut Question) {
        let object = question.identifiers.first().map(|id| (question.ty.clone(), id.clone()));
        if object.is_none_or(|object| !self.recorded.contains(&object)) {
            self.answer(question);
        }
    }

    pub(super) fn answer(&self, question: &mut Question) {
        let Question { identifiers, open, .. } = question;
        open.retain(|keys| !self.has_any(identifiers, keys));
    }

    pub(super) fn has_any(&self, identifiers: &[String], keys: &[String]) -> bool {
        let mut known = identifiers.iter().filter_map(|it| self.keys.get(it));
        known.any(|known| keys.iter().any(|key| known.contains(key)))
    }
}

/// The key of a record that contains this string.
pub(super) fn value_key(value: &str) -> String {
    format!("= {value}")
}

/// The key of a record of this type.
pub(super) fn type_key(ty: &str) -> String {
    format!(": {ty}")
}
