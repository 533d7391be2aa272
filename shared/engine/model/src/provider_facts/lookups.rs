//! The entries of a data file that say how to find the object of an unanswered create.

use serde::Deserialize;

/// How to find an object of a type whose identity is missing, or chosen by the remote system.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LookupRule {
    pub types: Vec<String>,
    #[serde(rename = "by")]
    pub method: LookupMethod,
    /// Arguments that put the object where the method cannot find it.
    #[serde(default)]
    pub unless: Vec<String>,
    /// Whether the create is idempotent, so that it can simply be sent again.
    #[serde(default, rename = "repeatable")]
    pub is_repeatable: bool,
    /// A set that the remote system fills on creation and the provider then empties.
    pub cleared: Option<String>,
    /// Whether the object is read by its id without an import, because the import refuses ids of
    /// custom endpoints.
    #[serde(default)]
    pub skips_import: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum LookupMethod {
    /// Import with the first of these templates whose `{placeholders}` all have values.
    ImportId(Vec<String>),
    /// Read the data source of the same type with these attributes, and import by its attribute
    /// `id`. A data source can report absence only by an error, which contains one of `not_found`.
    DataSource { arguments: Vec<String>, id: String, not_found: Vec<String> },
}

impl LookupMethod {
    /// The names that each alternative needs values for.
    pub fn alternatives(&self) -> Vec<Vec<&str>> {
        match self {
            LookupMethod::ImportId(ids) => {
                ids.iter().map(|id| id.split(['{', '}']).skip(1).step_by(2).collect()).collect()
            }
            LookupMethod::DataSource { arguments, .. } => {
                vec![arguments.iter().map(String::as_str).collect()]
            }
        }
    }
}

/// A value that a data source reports about a provider configuration, such as its account.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Placeholder {
    pub data_source: String,
    pub attribute: String,
    /// An argument to set to `true`.
    pub flag: Option<String>,
}
