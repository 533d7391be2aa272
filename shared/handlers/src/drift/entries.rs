//! Splits an attribute into entries, such as single rules. An entry and the resource that manages
//! it get the same key, so that they can be matched. All values here are unmarked.

use super::attributes::{member, text};
use super::aws;
use engine_model::provider_facts::{Child, Form, Manages, Part};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use values::{Kind, PathStep, Value};

/// The key of a resource that manages all entries of an attribute.
const ALL: &str = "*";
/// The attributes that name the sources of a rule, in a security group and in its rule resources.
const SOURCES: [&str; 9] = [
    "cidr_blocks",
    "ipv6_cidr_blocks",
    "prefix_list_ids",
    "security_groups",
    "source_security_group_id",
    "cidr_ipv4",
    "cidr_ipv6",
    "prefix_list_id",
    "referenced_security_group_id",
];

/// One item in an attribute of a remote object that a separate resource can manage, such as a rule,
/// an attachment or a policy.
pub(super) struct Entry {
    /// The key by which the entry is matched with the separate resource that manages it.
    pub(super) key: String,
    /// Identifies the object, the attribute and the entry's content, whatever the object's address
    /// is.
    pub(super) digest: String,
    /// The collection element that contains the entry. `None` if the entry is the whole attribute.
    pub(super) element: Option<Value>,
    /// The containing element, without its other entries.
    pub(super) shown: Option<Value>,
}

/// The entries of a [`Part`], and their keys.
pub(super) trait Entries {
    /// The entries of this attribute in an object, except those that a service has filled in.
    fn entries(&self, parent: &Value) -> Vec<Entry>;

    /// The keys of the resources that could manage this entry. A record with any one of them
    /// accounts for the entry.
    fn explaining_keys(&self, entry: &Entry) -> Vec<String>;

    /// The [explaining keys](Self::explaining_keys) of each entry that an object has gained.
    fn keys_of_additions(&self, old: &Value, new: &Value) -> Vec<Vec<String>>;

    /// The keys of the entries that one separate resource, such as a security group rule, manages
    /// in the object `parent`.
    fn keys_of(&self, child: &Child, record: &Value, parent: &str) -> Vec<String>;
}

impl Entries for Part {
    fn entries(&self, parent: &Value) -> Vec<Entry> {
        let Some(value) = parent.attribute(&self.attribute) else { return Vec::new() };
        let id = member(parent, &["id"]).unwrap_or_default();
        let entry = |key: &str, content: &str, element: Option<&Value>, shown| Entry {
            key: key_in(self, key),
            digest: digest(&[&id, &self.attribute, content]),
            element: element.cloned(),
            shown,
        };
        let elements = value.as_slice().unwrap_or_default().iter();
        match &self.form {
            _ if self
                .filled_by_service_if
                .as_ref()
                .is_some_and(|condition| has_values(parent, condition)) =>
            {
                Vec::new()
            }
            Form::Rules => {
                let entries = elements
                    .flat_map(|rule| {
                        sources(rule, &id).into_iter().map(move |source| (rule, source))
                    })
                    .filter(|(rule, source)| !aws::is_controller_rule(rule, source))
                    .map(|(rule, source)| {
                        let key = rule_key(rule, &source);
                        entry(&key, &key, Some(rule), Some(with_only(rule, &source, &id)))
                    });
                entries.collect()
            }
            Form::Elements(names) => {
                let elements = elements.filter(|element| !aws::is_root_volume(parent, element));
                elements
                    .filter_map(|element| {
                        let key = if names.is_empty() {
                            text(element)
                        } else {
                            text(&first_set(element, names)?)
                        };
                        Some(entry(&key?, &content(element), Some(element), Some(element.clone())))
                    })
                    .collect()
            }
            _ if content(&value).is_empty() => Vec::new(),
            Form::Setting(default) if aws::is_default(default, parent, &value) => Vec::new(),
            Form::Setting(_) => vec![entry("setting", &content(&value), None, None)],
            Form::Document => vec![entry(ALL, &content(&value), None, None)],
        }
    }

    fn explaining_keys(&self, entry: &Entry) -> Vec<String> {
        vec![entry.key.clone(), key_in(self, ALL)]
    }

    fn keys_of_additions(&self, old: &Value, new: &Value) -> Vec<Vec<String>> {
        if !matches!(self.form, Form::Elements(_)) {
            return vec![vec![key_in(self, ALL)]];
        }
        let old_digests: BTreeSet<_> =
            self.entries(old).into_iter().map(|entry| entry.digest).collect();
        self.entries(new)
            .into_iter()
            .filter(|entry| !old_digests.contains(&entry.digest))
            .map(|entry| self.explaining_keys(&entry))
            .collect()
    }

    fn keys_of(&self, child: &Child, record: &Value, parent: &str) -> Vec<String> {
        let keys = match &child.manages {
            _ if !has_values(record, &child.only_if) => Vec::new(),
            Manages::All => vec![ALL.to_owned()],
            Manages::Element(names) => {
                let Some(attribute) = first_set(record, names) else { return Vec::new() };
                let elements = attribute.as_slice().unwrap_or(std::slice::from_ref(&attribute));
                elements.iter().filter_map(text).collect()
            }
            Manages::Rules => {
                sources(record, parent).iter().map(|source| rule_key(record, source)).collect()
            }
        };
        keys.iter().map(|key| key_in(self, key)).collect()
    }
}

fn key_in(part: &Part, key: &str) -> String {
    format!("{} {key}", part.attribute)
}

fn has_values(object: &Value, values: &BTreeMap<String, String>) -> bool {
    values.iter().all(|(name, value)| member(object, &[name.as_str()]).as_ref() == Some(value))
}

/// The value of the first of these attributes that is set.
fn first_set(object: &Value, names: &[String]) -> Option<Value> {
    names.iter().filter_map(|name| object.attribute(name)).find(|value| text(value).is_some())
}

fn sources(rule: &Value, group: &str) -> BTreeSet<String> {
    let listed_sources = SOURCES
        .iter()
        .filter_map(|name| rule.attribute(name))
        .flat_map(|sources| sources.strings());
    let is_self = rule.attribute("self").and_then(|flag| flag.as_bool()) == Some(true);
    listed_sources
        .map(|source| normal_source(&source))
        .chain(is_self.then(|| group.to_owned()))
        .collect()
}

/// A group of another account may be written as `ACCOUNT/sg-ID`.
fn normal_source(source: &str) -> String {
    let group =
        source.split_once('/').map(|(_, group)| group).filter(|group| group.starts_with("sg-"));
    group.unwrap_or(source).to_ascii_lowercase()
}

fn rule_key(rule: &Value, source: &str) -> String {
    let protocol = member(rule, &["protocol", "ip_protocol"]).unwrap_or_default().to_lowercase();
    let protocol = match protocol.as_str() {
        "all" => "-1",
        "1" => "icmp",
        "6" => "tcp",
        "17" => "udp",
        "58" => "icmpv6",
        other => other,
    };
    // EC2 ignores the ports of other protocols, and the resource types fill them in differently.
    let has_ports = matches!(protocol, "tcp" | "udp" | "icmp");
    let port =
        |name| if has_ports { member(rule, &[name]).unwrap_or_default() } else { String::new() };
    format!("{protocol} {} {} {source}", port("from_port"), port("to_port"))
}

/// The rule with only one of its sources. The provider merges rules that differ only in their
/// source.
fn with_only(rule: &Value, source: &str, group: &str) -> Value {
    rule.map_children(&mut |step, value| {
        let is_source =
            |element: &Value| element.as_str().is_some_and(|text| normal_source(text) == source);
        let value = match step {
            PathStep::Attribute(name) if SOURCES.contains(&&*name) => retained(value, is_source),
            PathStep::Attribute(name) if &*name == "self" && source != group => {
                Value::null(value.ty())
            }
            _ => value.clone(),
        };
        if content(&value).is_empty() { Value::null(value.ty()) } else { value }
    })
}

/// A list or set with only some of its elements.
pub(super) fn retained(collection: &Value, keep: impl Fn(&Value) -> bool) -> Value {
    let elements = collection.as_slice().unwrap_or_default().iter();
    with_elements(collection, elements.filter(|element| keep(element)).cloned().collect())
}

/// A list or set with other elements. Any other value is returned as it is.
pub(super) fn with_elements(collection: &Value, elements: Vec<Value>) -> Value {
    match collection.kind() {
        Kind::List(ty, _) => Value::list(ty.clone(), elements),
        Kind::Set(ty, _) => Value::set(ty.clone(), elements),
        _ => collection.clone(),
    }
}

/// Replaces one attribute of an object. The new value gets every mark found anywhere in the old
/// one.
pub(super) fn with_attribute(object: &Value, attribute: &str, value: &Value) -> Value {
    object.map_children(&mut |step, old| match step {
        PathStep::Attribute(name) if &*name == attribute => {
            value.clone().with_marks(old.deep_marks())
        }
        _ => old.clone(),
    })
}

/// A canonical text that is the same for a record's JSON and for the typed value. It omits null,
/// false and empty values, which providers do not distinguish, and is empty if nothing else is
/// left.
pub(super) fn content(value: &Value) -> String {
    let parts: BTreeSet<String> = match (value.as_map(), value.as_slice()) {
        (Some(members), _) => {
            let members = members
                .iter()
                .map(|(name, value)| (name, content(value)))
                .filter(|(_, content)| !content.is_empty());
            members.map(|(name, content)| format!("{}:{name}={content}", name.len())).collect()
        }
        (_, Some(elements)) => {
            elements.iter().map(content).filter(|text| !text.is_empty()).collect()
        }
        _ if value.as_bool() == Some(false) => return String::new(),
        _ => return text(value).map(|text| format!("{}:{text}", text.len())).unwrap_or_default(),
    };
    if parts.is_empty() { String::new() } else { format!("[{}]", Vec::from_iter(parts).join(",")) }
}

pub(super) fn digest(parts: &[&str]) -> String {
    hex::encode(&Sha256::digest(parts.join("\0"))[..8])
}
