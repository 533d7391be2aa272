//! The `[[limits]]` tables.

use providers::limits::CallLimit;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::Deserializer;
use std::num::{NonZeroU32, NonZeroUsize};

pub(crate) fn call_limits<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<CallLimit>, D::Error> {
    let tables = Vec::<LimitTable>::deserialize(deserializer)?;
    Ok(tables.into_iter().map(|table| table.0).collect())
}

/// A table that has been checked.
#[derive(Deserialize)]
#[serde(try_from = "Written")]
struct LimitTable(CallLimit);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "LimitTable")]
pub(crate) struct Written {
    /// A provider's source, or only its type. Defaults to all providers.
    provider: Option<String>,
    /// Types of resources and data sources, in which `*` matches any text. Defaults to all types.
    types: Option<Vec<String>>,
    /// The most calls at once. It never raises
    /// [the concurrency](docs/reference/settings.md#concurrency).
    concurrency: Option<NonZeroUsize>,
    /// The most calls that start in a second.
    calls_per_second: Option<NonZeroU32>,
}

impl TryFrom<Written> for LimitTable {
    type Error = String;

    fn try_from(written: Written) -> Result<LimitTable, String> {
        let Written { provider, types, concurrency, calls_per_second } = written;
        if concurrency.is_none() && calls_per_second.is_none() {
            return Err("this limit has no value; set concurrency, calls_per_second or both".into());
        }
        if let Some(provider) = provider.as_ref().filter(|provider| !is_provider(provider)) {
            return Err(format!(
                "provider = {provider:?} is not a provider; write its type or its source, such as \"github\" or \"integrations/github\". A limit is shared by all configurations of a provider"
            ));
        }
        if types.as_ref().is_some_and(Vec::is_empty) {
            return Err("types is empty; list a pattern, or remove it to limit all types".into());
        }
        let types = types.unwrap_or_default();
        if let Some(pattern) = types.iter().find(|pattern| !is_word(&pattern.replace('*', "_"))) {
            return Err(format!(
                "{pattern:?} in types is not a pattern of resource types; write one such as \"aws_route53_*\", without a resource's name"
            ));
        }
        Ok(LimitTable(CallLimit { provider, types, concurrency, calls_per_second }))
    }
}

fn is_provider(text: &str) -> bool {
    match text.split('/').collect::<Vec<_>>()[..] {
        [ty] => is_word(ty),
        [namespace, ty] => is_word(namespace) && is_word(ty),
        [host, namespace, ty] => !host.is_empty() && is_word(namespace) && is_word(ty),
        _ => false,
    }
}

fn is_word(text: &str) -> bool {
    !text.is_empty()
        && text.chars().all(|character| character.is_alphanumeric() || "-_".contains(character))
}
