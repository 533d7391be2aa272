//! The values of a new object of hashicorp/aws in attributes that its plan leaves unknown.

use crate::applying::blank::is_blank;
use crate::applying::settling::Settling;
use values::Value;

/// Attributes that other resources fill. A create leaves them empty, unless they are configured.
const EMPTY_AT_FIRST: [(&str, &[&str]); 6] = [
    ("aws_iam_instance_profile", &["role"]),
    ("aws_iam_role", &["inline_policy", "managed_policy_arns"]),
    ("aws_s3_bucket", &["cors_rule", "lifecycle_rule", "logging", "policy", "website"]),
    ("aws_secretsmanager_secret", &["policy"]),
    ("aws_security_group", &["egress", "ingress"]),
    ("aws_sqs_queue", &["policy", "redrive_allow_policy", "redrive_policy"]),
];

/// Whether a security group rule is the one that AWS adds to allow all outbound traffic.
fn is_default_rule(rule: &Value) -> bool {
    let is_only = |blocks: &Value, anywhere: &str| {
        blocks.as_slice().unwrap_or_default().iter().all(|block| block.as_str() == Some(anywhere))
    };
    rule.as_map().into_iter().flatten().all(|(name, value)| match &**name {
        "protocol" => value.as_str() == Some("-1"),
        "cidr_blocks" => is_only(value, "0.0.0.0/0"),
        "ipv6_cidr_blocks" => is_only(value, "::/0"),
        _ => is_blank(value),
    })
}

impl Settling<'_> {
    pub(crate) fn starts_empty(&self, name: &str) -> bool {
        let own = EMPTY_AT_FIRST.iter().find(|(ty, _)| **ty == *self.address.resource.ty);
        own.is_some_and(|(_, names)| names.contains(&name))
    }

    /// An attribute without the element that the remote system adds and the create then removes.
    pub(crate) fn without_initial(&self, name: &str, value: &Value) -> Value {
        let is_cleared = self.rule().is_some_and(|rule| rule.cleared == Some(name));
        match value.kind() {
            values::Kind::Set(element, rules) if is_cleared => {
                let own = rules.iter().filter(|rule| !is_default_rule(rule));
                Value::set(element.clone(), own.cloned().collect())
            }
            _ => value.clone(),
        }
    }

    /// The attribute that still has an element which the remote system adds and the create then removes. It is returned
    /// only if the configuration does not set it, so that no plan would show it.
    pub(crate) fn leftover(&self, config: &Value, found: &Value) -> Option<&'static str> {
        let name = self.rule()?.cleared?;
        let value = found.attribute(name)?;
        (config.attribute(name)?.is_null() && self.without_initial(name, &value) != value)
            .then_some(name)
    }
}
