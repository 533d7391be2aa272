//! The values of a new object of hashicorp/aws in attributes that its plan leaves unknown.

use crate::applying::settling::Settling;
use crate::applying::zero_values::is_zero_value;
use engine_model::provider_facts::ProviderFacts;
use values::Value;

/// Whether a security group rule is the one that AWS adds to allow all outbound traffic.
fn is_default_rule(rule: &Value) -> bool {
    let is_only = |blocks: &Value, anywhere: &str| {
        blocks.as_slice().unwrap_or_default().iter().all(|block| block.as_str() == Some(anywhere))
    };
    rule.as_map().into_iter().flatten().all(|(name, value)| match &**name {
        "protocol" => value.as_str() == Some("-1"),
        "cidr_blocks" => is_only(value, "0.0.0.0/0"),
        "ipv6_cidr_blocks" => is_only(value, "::/0"),
        _ => is_zero_value(value),
    })
}

impl Settling<'_> {
    pub(crate) fn starts_empty(&self, name: &str) -> bool {
        let ty = &*self.address.resource.ty;
        let listed = ProviderFacts::for_type(ty).empty_at_first.get(ty);
        listed.is_some_and(|names| names.iter().any(|listed| listed == name))
    }

    /// An attribute without the element that the remote system adds and the create then removes.
    pub(crate) fn without_initial(&self, name: &str, value: &Value) -> Value {
        let is_cleared = self.rule().is_some_and(|rule| rule.cleared.as_deref() == Some(name));
        match value.kind() {
            values::Kind::Set(element, rules) if is_cleared => {
                let added_rules = rules.iter().filter(|rule| !is_default_rule(rule));
                Value::set(element.clone(), added_rules.cloned().collect())
            }
            _ => value.clone(),
        }
    }

    /// The attribute that still has an element which the remote system adds and the create then
    /// removes. It is returned only if the configuration does not set it, so that no plan would
    /// show it.
    pub(crate) fn leftover(&self, config: &Value, actual: &Value) -> Option<&'static str> {
        let name = self.rule()?.cleared.as_deref()?;
        let value = actual.attribute(name)?;
        (config.attribute(name)?.is_null() && self.without_initial(name, &value) != value)
            .then_some(name)
    }
}
