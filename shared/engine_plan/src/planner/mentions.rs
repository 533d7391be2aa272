//! Finds the recorded objects whose IDs occur in a value.
//!
//! Dependencies miss an ID that comes through another resource's attribute, from a lookup by name,
//! or from a literal.

use engine_model::hashing::HashMap;
use engine_model::plan::Plan;
use language::module::Configuration;
use std::cell::OnceCell;
use std::collections::BTreeSet;
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// A shorter ID, such as a small number, would occur in unrelated values.
const MIN_ID_LENGTH: usize = 8;

pub(super) struct Mentions<'a> {
    configuration: &'a Configuration,
    plan: &'a Plan,
    /// The instance that has each ID or ARN. `None` if several have it.
    holders: OnceCell<HashMap<String, Option<&'a ResourceInstance>>>,
}

impl<'a> Mentions<'a> {
    pub(super) fn new(configuration: &'a Configuration, plan: &'a Plan) -> Mentions<'a> {
        Mentions { configuration, plan, holders: OnceCell::new() }
    }

    /// The attributes of an object that its block sets.
    pub(super) fn arguments(&self, address: &ResourceInstance, object: &Value) -> Vec<Value> {
        let Some(block) = self.configuration.resource(&address.config()) else { return Vec::new() };
        let nested = block.config.blocks.iter().map(|nested| match nested.labels.first() {
            Some(label) if &*nested.type_name == "dynamic" => &label.text,
            _ => &nested.type_name,
        });
        let names = BTreeSet::from_iter(
            block.config.attributes.iter().map(|attribute| &attribute.name).chain(nested),
        );
        names.into_iter().filter_map(|name| object.attribute(name)).collect()
    }

    /// An ID that repeats an argument is left out. It is a name that anything may share, or the
    /// ID of a parent.
    fn index(&self) -> HashMap<String, Option<&'a ResourceInstance>> {
        let mut holders = HashMap::<String, Option<&ResourceInstance>>::default();
        for (address, read) in &self.plan.refreshed {
            if address.resource.mode != ResourceMode::Managed {
                continue;
            }
            let Some(object) = &read.current else { continue };
            let arguments = self.arguments(address, &object.value);
            for id in ["id", "arn"].into_iter().filter_map(|name| object.value.attribute(name)) {
                if let Some(id) = id.as_str().filter(|id| id.len() >= MIN_ID_LENGTH)
                    && arguments.iter().all(|argument| argument.as_str() != Some(id))
                {
                    let holder = holders.entry(id.into()).or_insert(Some(address));
                    if *holder != Some(address) {
                        *holder = None;
                    }
                }
            }
        }
        holders
    }

    pub(super) fn in_values(&self, mut pending: Vec<Value>) -> BTreeSet<&'a ResourceInstance> {
        let holders = self.holders.get_or_init(|| self.index());
        let mut found = BTreeSet::new();
        if holders.is_empty() {
            return found;
        }
        while let Some(value) = pending.pop() {
            let text = value.as_str().unwrap_or_default();
            // An ARN may be followed by a path, and an ID may be a part of one.
            let words = text
                .split(|c: char| !c.is_alphanumeric() && !"-_:/.@+".contains(c))
                .flat_map(|word| word.split('/').chain([word]))
                .chain([text]);
            found.extend(words.filter_map(|word| *holders.get(word)?));
            value.for_each_child(|_, child| pending.push(child.clone()));
        }
        found
    }
}
