//! Splits an attribute into entries, such as single rules. An entry and the resource that manages
//! it get the same key, so that they can be matched. All values here are unmarked.

use super::attributes::{member, strings, text};
use super::aws;
use super::parts::{Child, Form, Manages, Part};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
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

/// One item in an attribute of a remote object that a separate resource can manage, such as a rule, an attachment or a policy.
pub(super) struct Entry {
    /// The key by which the entry is matched with the separate resource that manages it.
    pub(super) key: String,
    /// Identifies the object, the attribute and the entry's content, whatever the object's address is.
    pub(super) digest: String,
    /// The collection element that contains the entry. `None` if the entry is the whole attribute.
    pub(super) element: Option<Value>,
    /// The containing element, without its other entries.
    pub(super) shown: Option<Value>,
}

impl Part {
    /// The entries of this attribute in an object, except those that a service has filled in.
    pub(super) fn entries(&self, parent: &Value) -> Vec<Entry> {
        let Some(value) = parent.attribute(self.attribute) else { return Vec::new() };
        let id = member(parent, &["id"]).unwrap_or_default();
        let entry = |key: &str, content: &str, element: Option<&Value>, shown| Entry {
            key: self.key(key),
            digest: digest(&[&id, self.attribute, content]),
            element: element.cloned(),
            shown,
        };
        let elements = value.as_slice().unwrap_or_default().iter();
        match self.form {
            Form::Rules => {
                let sources = elements.flat_map(|rule| {
                    sources(rule, &id).into_iter().map(move |source| (rule, source))
                });
                let sources = sources.filter(|(rule, it)| !aws::is_controller_rule(rule, it));
                let entries = sources.map(|(rule, source)| {
                    let key = rule_key(rule, &source);
                    entry(&key, &key, Some(rule), Some(with_only(rule, &source, &id)))
                });
                entries.collect()
            }
            Form::Elements(names) => {
                let elements = elements.filter(|it| !aws::is_root_volume(parent, it));
                let entries = elements.filter_map(|element| {
                    let key = if names.is_empty() { text(element) } else { member(element, names) };
                    Some(entry(&key?, &content(element), Some(element), Some(element.clone())))
                });
                entries.collect()
            }
            _ if content(&value).is_empty() => Vec::new(),
            Form::Setting(is_default) if is_default(parent, &value) => Vec::new(),
            Form::Setting(_) => vec![entry("setting", &content(&value), None, None)],
            Form::Document => vec![entry(ALL, &content(&value), None, None)],
        }
    }

    /// The keys of the resources that could manage this entry. A record with any one of them accounts for the entry.
    pub(super) fn explaining_keys(&self, entry: &Entry) -> Vec<String> {
        vec![entry.key.clone(), self.key(ALL)]
    }

    /// The [explaining keys](Self::explaining_keys) of each entry that an object has gained.
    pub(super) fn keys_of_additions(&self, old: &Value, new: &Value) -> Vec<Vec<String>> {
        if !matches!(self.form, Form::Elements(_)) {
            return vec![vec![self.key(ALL)]];
        }
        let known: BTreeSet<_> = self.entries(old).into_iter().map(|entry| entry.digest).collect();
        let added = self.entries(new).into_iter().filter(|entry| !known.contains(&entry.digest));
        added.map(|entry| self.explaining_keys(&entry)).collect()
    }

    /// The keys of the entries that one separate resource, such as a security group rule, manages in the object `parent`.
    pub(super) fn keys_of(&self, child: &Child, record: &Value, parent: &str) -> Vec<String> {
        let has = |(name, value)| member(record, &[name]).as_deref() == Some(value);
        let keys = match child.manages {
            _ if !child.only_if.is_none_or(has) => Vec::new(),
            Manages::All => vec![ALL.to_owned()],
            Manages::Element(names) => member(record, names).into_iter().collect(),
            Manages::Rules => {
                sources(record, parent).iter().map(|source| rule_key(record, source)).collect()
            }
        };
        keys.iter().map(|key| self.key(key)).collect()
    }

    fn key(&self, key: &str) -> String {
        format!("{} {key}", self.attribute)
    }
}

fn sources(rule: &Value, group: &str) -> BTreeSet<String> {
    let named = SOURCES.iter().filter_map(|name| rule.attribute(name)).flat_map(|it| strings(&it));
    let is_self = rule.attribute("self").and_then(|it| it.as_bool()) == Some(true);
    named.map(|it| normal_source(&it)).chain(is_self.then(|| group.to_owned())).collect()
}

/// A group of another account may be written as `ACCOUNT/sg-ID`.
fn normal_source(source: &str) -> String {
    let group = source.split_once('/').map(|(_, it)| it).filter(|it| it.starts_with("sg-"));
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
    let port = |name| member(rule, &[name]).filter(|_| has_ports).unwrap_or_default();
    format!("{protocol} {} {} {source}", port("from_port"), port("to_port"))
}

/// The rule with only one of its sources. The provider merges rules that differ only in their
/// source.
fn with_only(rule: &Value, source: &str, group: &str) -> Value {
    rule.map_children(&mut |step, value| {
        let is_source = |it: &Value| it.as_str().is_some_and(|it| normal_source(it) == source);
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
    with_elements(collection, elements.filter(|it| keep(it)).cloned().collect())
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
            let members = members.iter().map(|(name, value)| (name, content(value)));
            let members = members.filter(|(_, content)| !content.is_empty());
            members.map(|(name, content)| format!("{}:{name}={content}", name.len())).collect()
        }
        (_, Some(elements)) => elements.iter().map(content).filter(|it| !it.is_empty()).collect(),
        _ if value.as_bool() == Some(false) => return String::new(),
        _ => return text(value).map(|text| format!("{}:{text}", text.len())).unwrap_or_default(),
    };
    match parts.is_empty() {
        true => String::new(),
        false => format!("[{}]", Vec::from_iter(parts).join(",")),
    }
}

pub(super) fn digest(parts: &[&str]) -> String {
    hex::encode(&Sha256::digest(parts.join("\0"))[..8])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drift::explanations::{Explanations, identifiers};
    use serde_json::json;

    fn value(json: &serde_json::Value) -> Value {
        values::json::decode(json.to_string().as_bytes()).unwrap()
    }

    fn unexplained(
        ty: &str,
        parent: serde_json::Value,
        children: &[(&str, serde_json::Value)],
    ) -> Vec<String> {
        let (parent, mut known) = (value(&parent), Explanations::default());
        children.iter().for_each(|(ty, record)| known.add(ty, &value(record)));
        let of_part = |part: &Part| {
            let mut entries = part.entries(&parent);
            entries.retain(|it| !known.has_any(&identifiers(&parent), &part.explaining_keys(it)));
            entries
        };
        aws::parts_of(ty).flat_map(of_part).map(|entry| entry.key).collect()
    }

    #[test]
    fn a_rule_explains_only_its_own_group_direction_ports_and_source() {
        let https = json!({"protocol": "tcp", "from_port": 443, "to_port": 443, "self": true,
            "cidr_blocks": ["10.0.0.0/8", "0.0.0.0/0"], "security_groups": ["111122223333/sg-2"]});
        let all =
            json!({"protocol": "-1", "from_port": 0, "to_port": 0, "cidr_blocks": ["0.0.0.0/0"]});
        let controller = |cidr| {
            json!({"protocol": "udp", "from_port": 53, "to_port": 53, "cidr_blocks": [cidr],
            "description": "elbv2.k8s.aws/targetGroupBinding=shared"})
        };
        let group = json!({"id": "sg-1", "ingress": [https, all, controller("10.0.0.0/8"), controller("0.0.0.0/0")], "egress": [all]});
        let new = |group, source: &str, value| {
            let rule = json!({"security_group_id": group, "ip_protocol": "6", "from_port": 443, "to_port": 443, source: value});
            ("aws_vpc_security_group_ingress_rule", rule)
        };
        let egress = json!({"security_group_id": "sg-1", "type": "egress", "protocol": "all", "from_port": 0,
            "to_port": 65535, "cidr_blocks": ["0.0.0.0/0"]});
        let rules = [
            new("sg-1", "cidr_ipv4", "10.0.0.0/8"),
            new("sg-1", "referenced_security_group_id", "sg-1"),
            new("sg-1", "referenced_security_group_id", "sg-2"),
            new("sg-3", "cidr_ipv4", "0.0.0.0/0"),
            ("aws_security_group_rule", egress),
        ];
        let expected = [
            "ingress tcp 443 443 0.0.0.0/0",
            "ingress -1   0.0.0.0/0",
            "ingress udp 53 53 0.0.0.0/0",
        ];
        assert_eq!(unexplained("aws_security_group", group, &rules), expected);
    }

    #[test]
    fn an_attachment_explains_one_policy_of_one_role() {
        let role = json!({"id": "app", "managed_policy_arns": ["read", "list", "admin"],
            "inline_policy": [{"name": "logs", "policy": "{}"}, {"name": "extra", "policy": "{}"}]});
        let children = [
            ("aws_iam_role_policy_attachment", json!({"role": "app", "policy_arn": "read"})),
            ("aws_iam_role_policy_attachment", json!({"role": "other", "policy_arn": "admin"})),
            ("aws_iam_policy_attachment", json!({"roles": ["other", "app"], "policy_arn": "list"})),
            ("aws_iam_role_policy", json!({"role": "app", "name": "logs"})),
        ];
        let expected = ["managed_policy_arns admin", "inline_policy extra"];
        assert_eq!(unexplained("aws_iam_role", role, &children), expected);
    }

    #[test]
    fn the_defaults_of_a_service_are_no_entries() {
        let key = |principal: &str| {
            let policy = json!({"Statement": [{"Principal": {"AWS": principal}}]}).to_string();
            json!({"id": "k", "arn": "arn:aws:kms:eu-west-1:111122223333:key/k", "policy": policy})
        };
        assert!(unexplained("aws_kms_key", key("arn:aws:iam::111122223333:root"), &[]).is_empty());
        assert_eq!(unexplained("aws_kms_key", key("*"), &[]), ["policy setting"]);
        let bucket = json!({"id": "b", "policy": "", "request_payer": "BucketOwner",
            "versioning": [{"enabled": false}], "grant": [{"type": "CanonicalUser"}, {"type": "Group"}]});
        assert_eq!(unexplained("aws_s3_bucket", bucket, &[]), ["grant setting"]);
    }
}
