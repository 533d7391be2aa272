//! Decides which estates run on a stack's protected workers.

use engine_model::record_format::key::{EstateName, encode};
use project_settings::workspace::SEPARATOR;
use std::collections::BTreeMap;
use values::wildcard::matches;

/// Holds the stack's parameter `ProtectedEstates`. Only a stack with that option sets it.
pub const ESTATES_VARIABLE: &str = "PLUMB_PROTECTED_ESTATES";
/// Gives `report` the key that signs the plans of protected estates.
pub const PLAN_KEY_VARIABLE: &str = "PLUMB_PROTECTED_PLAN_KEY";
/// Gives `api` the roles of the protected workers, separated by commas.
pub const ROLES_VARIABLE: &str = "PLUMB_PROTECTED_ROLE_ARNS";

/// The replacements, in order, that encode an entry of the parameter like a key.
pub const ENTRY_ENCODING: [(&str, &str); 2] = [("_", "_5f"), ("%", "_")];

/// IAM patterns for all keys of one estate and its workspaces that a worker can use. Each entry
/// repeats them in a policy of limited size, so `r*` stands for both `records` and `runs`.
pub const KEYS_DENIED_TO_STANDARD: &[&str] = &[
    "r*/{estate}/*",
    "artifacts/{estate}/*",
    "*/{estate}..*/*",
    "runs/*/{estate}.json",
    "runs/*/{estate}..*.json",
];

/// The same keys in fewer patterns. These also match other records and provider packages, which
/// protected workers may use anyway. `?????` excludes `NAME..json`, a key of the estate `NAME.`.
pub const KEYS_OPEN_TO_PROTECTED: &[&str] = &["*/{estate}/*", "*/{estate}..*?????", DOCUMENT];
const DOCUMENT: &str = "*/{estate}.json";

/// IAM would not give an estate's keys to the workers that its name selects, and only to them.
#[derive(Debug, thiserror::Error)]
pub enum ProtectionError {
    #[error(
        "the estate {estate:?} is not protected, but the stack's parameter ProtectedEstates \
         matches its folder {folder:?}; nothing was changed. Add the estate to that parameter, or \
         replace the entry that matches the folder with names or a narrower pattern"
    )]
    Matched { estate: EstateName, folder: String },
    #[error(
        "the stack's parameter ProtectedEstates matches the estate {estate:?}, but not its folder \
         {folder:?}, so IAM would not protect it; nothing was changed. Add a pattern for the start \
         of that folder's name, with % in place of _"
    )]
    Missed { estate: EstateName, folder: String },
    #[error(
        "an earlier release stored a conflicting result as {key}, which this estate's workers \
         cannot read because the stack's parameter ProtectedEstates matches it; nothing was \
         changed. In a checkout with access to the bucket, run `plumb plan`, and then the \
         adopt or dismiss command that it shows"
    )]
    Stray { key: String },
}

/// The names and patterns of the protected estates. The default protects none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProtectedEstates {
    /// Encoded like keys, because IAM compares them with keys and must reach the same result.
    patterns: Vec<String>,
}

impl ProtectedEstates {
    /// Reads the stack's parameter. CloudFormation has checked its syntax.
    pub fn parse(parameter: &str) -> ProtectedEstates {
        let encoded = ENTRY_ENCODING
            .iter()
            .fold(parameter.to_owned(), |text, (from, to)| text.replace(from, to));
        ProtectedEstates::from_encoded(encoded.split(',').filter(|entry| !entry.is_empty()))
    }

    /// Reads the policy of a stack's bucket, which is all that the CLI can see of the stack.
    pub fn from_bucket_policy(policy: &serde_json::Value) -> ProtectedEstates {
        let own_statements = policy["Statement"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|statement| statement["Sid"] == "ProtectedEstatesOnly");
        let resources =
            own_statements.filter_map(|statement| statement["NotResource"].as_array()).flatten();
        let (before, after) = DOCUMENT.split_once("{estate}").unwrap_or_default();
        let entries = resources
            .filter_map(|resource| resource.as_str()?.split_once(before)?.1.strip_suffix(after));
        // The template fills the list up with names that no estate has.
        ProtectedEstates::from_encoded(entries.filter(|entry| !entry.starts_with('~')))
    }

    fn from_encoded<'a>(entries: impl Iterator<Item = &'a str>) -> ProtectedEstates {
        let patterns = entries.flat_map(|entry| [entry.to_owned(), format!("{entry}{SEPARATOR}*")]);
        ProtectedEstates { patterns: patterns.collect() }
    }

    /// Reads a function's environment variables.
    pub fn from_variables(variables: &BTreeMap<String, String>) -> ProtectedEstates {
        ProtectedEstates::parse(variables.get(ESTATES_VARIABLE).map_or("", String::as_str))
    }

    pub fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    /// Whether an estate is protected. The name may include a workspace.
    pub fn contains(&self, estate: &EstateName) -> bool {
        self.contains_folder(&encode(estate.as_str()))
    }

    /// Whether a segment of a key is the encoded name of a protected estate.
    pub fn contains_folder(&self, folder: &str) -> bool {
        self.patterns.iter().any(|pattern| matches(pattern, folder))
    }

    /// Checks that the entries say the same about an estate's name and about its folders, which
    /// are all that IAM sees. `records` is the name with the workspace.
    pub fn check(&self, estate: &EstateName, records: &EstateName) -> Result<(), ProtectionError> {
        let name: String = estate.as_str().bytes().map(escape).collect();
        let is_meant = self.patterns.iter().any(|pattern| matches(&escape_all(pattern), &name));
        let Some(other) =
            [estate, records].into_iter().find(|name| self.contains(name) != is_meant)
        else {
            return Ok(());
        };
        let estate = estate.clone();
        let folder = encode(other.as_str());
        Err(if is_meant {
            ProtectionError::Missed { estate, folder }
        } else {
            ProtectionError::Matched { estate, folder }
        })
    }

    /// Checks that standard workers can read a stray result, whose folder may be its address.
    pub fn check_stray(&self, key: &str) -> Result<(), ProtectionError> {
        let path = format!("/{key}");
        if self.patterns.iter().any(|pattern| matches(&format!("*/{pattern}/*"), &path)) {
            return Err(ProtectionError::Stray { key: key.to_owned() });
        }
        Ok(())
    }
}

fn escape(byte: u8) -> String {
    format!("_{byte:02x}")
}

/// Escapes the remaining characters of an encoded pattern, so that none matches half an escape.
fn escape_all(pattern: &str) -> String {
    let mut escaped = String::new();
    let mut bytes = pattern.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'*' => escaped.push('*'),
            b'_' => {
                escaped.push('_');
                escaped.extend(bytes.by_ref().take(2).map(char::from));
            }
            _ => escaped += &escape(byte),
        }
    }
    escaped
}
