//! The `[drift]` table: rules that mute findings.

use engine_model::record_format::key::EstateName;
use schemars::JsonSchema;
use serde::Deserialize;
use values::wildcard::matches;
use views::findings::Finding;

/// Settings for the drift checks of all estates.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DriftTable {
    /// Findings that match one of these rules never need attention.
    pub mute: Vec<MuteRule>,
}

/// Patterns for the findings to mute. `*` stands for any text.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MuteRule {
    /// Patterns of estates. Defaults to all.
    pub estates: Option<Vec<String>>,
    /// A pattern of addresses. It also matches everything inside: a resource's instances, or a
    /// module's resources.
    pub address: String,
    /// A pattern of attributes, which also matches their keys. Without it, every finding of the
    /// instance is muted, including its deletion.
    pub attribute: Option<String>,
}

impl DriftTable {
    /// Whether a rule matches a finding of an estate.
    pub fn mutes(&self, estate: &EstateName, finding: &Finding) -> bool {
        self.mute.iter().any(|rule| {
            let names_attribute = |pattern: &String| {
                finding.attribute.as_deref().is_some_and(|attribute| contains(pattern, attribute))
            };
            rule.matches_estate(estate.as_str())
                && rule.matches_address(&finding.address)
                && rule.attribute.as_ref().is_none_or(names_attribute)
        })
    }
}

impl MuteRule {
    pub fn matches_estate(&self, estate: &str) -> bool {
        self.estates
            .as_ref()
            .is_none_or(|patterns| patterns.iter().any(|pattern| matches(pattern, estate)))
    }

    pub fn matches_address(&self, instance: &str) -> bool {
        contains(&self.address, instance)
    }

    /// Whether the rule can match an instance of a resource block, whose keys are not known.
    pub fn may_match_block(&self, block: &str) -> bool {
        let mut parts = self.address.split('[');
        let first = parts.next().unwrap_or_default();
        let after_keys = parts.filter_map(|part| Some(part.rsplit_once(']')?.1));
        contains(&std::iter::once(first).chain(after_keys).collect::<String>(), block)
    }

    /// Whether the rule can match a finding about this top-level attribute, whose keys are not
    /// known.
    pub fn may_match_attribute(&self, name: &str) -> bool {
        let Some(pattern) = &self.attribute else { return true };
        let top_level = pattern.split(['.', '[']).next().unwrap_or_default();
        match top_level.split_once('*') {
            // The `*` may also match the attribute's keys.
            Some((start, _)) => name.starts_with(start),
            None => name == top_level,
        }
    }
}

/// Whether the pattern matches a name, or the part of it before a `.` or `[`.
fn contains(pattern: &str, name: &str) -> bool {
    ["", ".*", "[*"].iter().any(|rest| matches(&format!("{pattern}{rest}"), name))
}
