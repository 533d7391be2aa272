//! Recognises the entries that AWS and its controllers put into an object.

use super::attributes::member;
use engine_model::provider_facts::ServiceDefault;
use values::Value;

/// Prefixes of the descriptions that Kubernetes gives to the rules for its load balancers.
const CONTROLLER_RULES: [&str; 2] = ["elbv2.k8s.aws/", "kubernetes.io/rule/"];

/// An instance lists its root volume in `ebs_block_device` once its last other volume is detached.
pub(super) fn is_root_volume(instance: &Value, device: &Value) -> bool {
    let id = |device: &Value| member(device, &["volume_id"]);
    let root = instance
        .attribute("root_block_device")
        .and_then(|devices| id(devices.as_slice()?.first()?));
    root.is_some() && root == id(device)
}

/// Whether Kubernetes created the rule. A rule that is open to all addresses is always reported,
/// whatever its description says.
pub(super) fn is_controller_rule(rule: &Value, source: &str) -> bool {
    let description = member(rule, &["description"]).unwrap_or_default();
    CONTROLLER_RULES.iter().any(|prefix| description.starts_with(prefix)) && !source.ends_with("/0")
}

pub(super) fn is_default(default: &ServiceDefault, parent: &Value, value: &Value) -> bool {
    match default {
        ServiceDefault::None => false,
        ServiceDefault::Only(text) => value.strings().iter().all(|string| string == text),
        ServiceDefault::OwnerGrant => is_owner_only(value),
        ServiceDefault::TopicPolicy => is_default_topic_policy(parent, value),
        ServiceDefault::KeyPolicy => is_default_key_policy(parent, value),
    }
}

fn is_owner_only(grants: &Value) -> bool {
    matches!(grants.as_slice(), Some([only]) if member(only, &["type"]).as_deref() == Some("CanonicalUser"))
}

fn is_default_topic_policy(topic: &Value, policy: &Value) -> bool {
    only_statement(policy).zip(account(topic)).is_some_and(|(statement, account)| {
        statement["Condition"] == serde_json::json!({"StringEquals": {"AWS:SourceOwner": account}})
    })
}

fn is_default_key_policy(key: &Value, policy: &Value) -> bool {
    only_statement(policy).zip(account(key)).is_some_and(|(statement, account)| {
        let principal = statement["Principal"]["AWS"].as_str().unwrap_or_default();
        principal == account || principal.ends_with(&format!(":iam::{account}:root"))
    })
}

fn only_statement(policy: &Value) -> Option<serde_json::Value> {
    let policy: serde_json::Value = serde_json::from_str(policy.as_str()?).ok()?;
    match policy["Statement"].as_array()?.as_slice() {
        [only] => Some(only.clone()),
        _ => None,
    }
}

fn account(object: &Value) -> Option<String> {
    member(object, &["arn"])?.split(':').nth(4).map(str::to_owned)
}
