//! Decides whether the records of an estate account for a change of an object.

use super::attributes::member;
use super::entries::Entries;
use super::parts::{is_child, managed_parts_of};
use engine_model::provider_facts::parts;
use engine_model::state::State;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use values::Value;
use values::address::ResourceMode;

/// The attributes by which other resources refer to an object.
const IDENTIFIERS: [&str; 4] = ["id", "arn", "primary_network_interface_id", "domain_name"];

/// An outside change of an object, with the portions of it that no recorded resource accounts for
/// yet. It may contain sensitive values.
#[derive(Clone, Serialize, Deserialize)]
pub struct Question {
    ty: String,
    identifiers: Vec<String>,
    /// For each unexplained part of the change, the keys that would explain it. A part is explained
    /// by a record that refers to the changed object and has one of the part's keys.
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
        for part in parts(ty) {
            for child in part.children.iter().filter(|child| child.ty == ty) {
                for parent in record.attribute(&child.parent).iter().flat_map(Value::strings) {
                    let keys = part.keys_of(child, record, &parent);
                    self.keys.entry(parent).or_default().extend(keys);
                }
            }
        }
        let object = identifiers(record).into_iter().next().map(|id| (ty.to_owned(), id));
        self.recorded.extend(object.filter(|object| self.objects.contains(object)));
    }

    /// Removes from `question` the portions of its change that these records, from another estate,
    /// account for.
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
        let mut key_sets = identifiers.iter().filter_map(|identifier| self.keys.get(identifier));
        key_sets.any(|key_set| keys.iter().any(|key| key_set.contains(key)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drift::parts::{Part, parts_of};
    use serde_json::json;

    fn value(json: &serde_json::Value) -> Value {
        values::json::decode(json.to_string().as_bytes()).unwrap()
    }

    fn unexplained(
        ty: &str,
        parent: serde_json::Value,
        children: &[(&str, serde_json::Value)],
    ) -> Vec<String> {
        let parent = value(&parent);
        let mut explanations = Explanations::default();
        for (ty, record) in children {
            explanations.add(ty, &value(record));
        }
        let unexplained_in = |part: &Part| {
            let mut entries = part.entries(&parent);
            entries.retain(|entry| {
                !explanations.has_any(&identifiers(&parent), &part.explaining_keys(entry))
            });
            entries
        };
        parts_of(ty).flat_map(unexplained_in).map(|entry| entry.key).collect()
    }

    #[test]
    fn a_rule_explains_only_its_own_group_direction_ports_and_source() {
        let https = json!({"protocol": "tcp", "from_port": 443, "to_port": 443, "self": true,
            "cidr_blocks": ["10.0.0.0/8", "0.0.0.0/0"], "security_groups": ["111122223333/sg-2"]});
        let all_traffic =
            json!({"protocol": "-1", "from_port": 0, "to_port": 0, "cidr_blocks": ["0.0.0.0/0"]});
        let controller = |cidr| {
            json!({"protocol": "udp", "from_port": 53, "to_port": 53, "cidr_blocks": [cidr],
            "description": "elbv2.k8s.aws/targetGroupBinding=shared"})
        };
        let group = json!({
            "id": "sg-1",
            "ingress": [https, all_traffic, controller("10.0.0.0/8"), controller("0.0.0.0/0")],
            "egress": [all_traffic],
        });
        let new = |group, source: &str, value| {
            let rule = json!({
                "security_group_id": group,
                "ip_protocol": "6",
                "from_port": 443,
                "to_port": 443,
                source: value,
            });
            ("aws_vpc_security_group_ingress_rule", rule)
        };
        let egress = json!({
            "security_group_id": "sg-1",
            "type": "egress",
            "protocol": "all",
            "from_port": 0,
            "to_port": 65535,
            "cidr_blocks": ["0.0.0.0/0"],
        });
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

    #[test]
    fn a_list_of_members_explains_each_of_them_and_logins_fill_an_external_group() {
        let group = |ty| json!({"id": "g", "type": ty, "member_entity_ids": ["a", "b", "c"]});
        let members = json!({"group_id": "g", "member_entity_ids": ["a", "b"]});
        let children = [("vault_identity_group_member_entity_ids", members)];
        let internal = unexplained("vault_identity_group", group("internal"), &children);
        assert_eq!(internal, ["member_entity_ids c"]);
        assert!(unexplained("vault_identity_group", group("external"), &[]).is_empty());
    }
}
