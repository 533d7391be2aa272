//! Decides whether the records of an estate account for a change of an object.

use super::attributes::{member, strings};
use super::aws::{is_child, managed_parts, managed_parts_of};
use engine_model::state::State;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use values::Value;
use values::address::ResourceMode;

/// The attributes by which other resources refer to an object.
const IDENTIFIERS: [&str; 4] = ["id", "arn", "primary_network_interface_id", "domain_name"];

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

    /// Whether the change is unexplained, and a resource of another estate could explain it.
    pub fn concerns_other_estates(&self) -> bool {
        self.open.iter().any(|keys| !keys.is_empty())
    }

    /// The object's type and ID.
    fn object(&self) -> Option<(String, String)> {
        Some((self.ty.clone(), self.identifiers.first()?.clone()))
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
    /// For each identifier, the keys of the records that refer to it.
    keys: HashMap<String, HashSet<String>>,
}

impl Explanations {
    /// Starts with no records, for [answering](Self::answer_for_other_estate) these questions.
    pub fn for_questions<'a>(questions: impl IntoIterator<Item = &'a Question>) -> Explanations {
        let objects = questions.into_iter().filter_map(Question::object).collect();
        Explanations { objects, ..Explanations::default() }
    }

    /// Adds all managed objects of a state.
    pub fn add_state(&mut self, state: &State) {
        for (address, instance) in &state.instances {
            let ty = &*address.resource.ty;
            let is_relevant = is_child(ty) || managed_parts_of(ty).next().is_some();
            if address.resource.mode != ResourceMode::Managed || !is_relevant {
                continue;
            }
            for object in instance.current.iter().chain(instance.deposed.values()) {
                if let Ok(record) = values::json::decode(object.attributes.as_bytes()) {
                    self.add(ty, &record);
                }
            }
        }
    }

    /// Adds one managed object, whose value is unmarked.
    pub fn add(&mut self, ty: &str, record: &Value) {
        for part in managed_parts() {
            for child in part.children.iter().filter(|child| child.ty == ty) {
                for parent in record.attribute(child.parent).iter().flat_map(strings) {
                    let keys = part.keys_of(child, record, &parent);
                    self.keys.entry(parent).or_default().extend(keys);
                }
            }
        }
        let object = identifiers(record).into_iter().next().map(|id| (ty.to_owned(), id));
        self.recorded.extend(object.filter(|object| self.objects.contains(object)));
    }

    /// Removes from `question` the portions of its change that these records, from another estate, account for.
    ///
    /// Names are unique only within an account. If the other estate has its own object of the same
    /// name, its records refer to that object and explain nothing here.
    pub fn answer_for_other_estate(&self, question: &mut Question) {
        if question.object().is_none_or(|object| !self.recorded.contains(&object)) {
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
