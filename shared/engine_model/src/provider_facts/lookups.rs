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
    #[serde(default)]
    repeatable: bool,
    /// An import that fails with one of these texts has found no object.
    #[serde(default)]
    pub not_found: Vec<String>,
    /// A start of the import ID that the create leaves out of the object's `id`.
    #[serde(default)]
    pub omitted_prefix: String,
    /// A set that the remote system fills on creation and the provider then empties.
    pub cleared: Option<String>,
    /// Whether the object is read by its id without an import, because the type has none, or it
    /// refuses ids of custom endpoints.
    #[serde(default)]
    pub skips_import: bool,
}

/// Limits the listing of a type to the objects of one parent.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListedBy {
    /// The resource's argument that names the parent.
    pub argument: String,
    /// The name of the `filter` block that takes it, if the listing lacks that argument.
    pub filter: Option<String>,
    /// The data source that takes it and returns `ids`, if the type has no listing.
    pub data_source: Option<String>,
}

impl LookupRule {
    /// Whether the create is idempotent, so that it can simply be sent again.
    pub fn is_repeatable(&self) -> bool {
        self.repeatable || matches!(self.method, LookupMethod::Repeating(_))
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum LookupMethod {
    /// Import with the first of these templates whose `{placeholders}` all have values.
    ImportId(Vec<String>),
    DataSource(DataSourceLookup),
    Parent(ParentLookup),
    /// List the type. A new object that agrees in these arguments is the create's.
    Listing(Vec<String>),
    /// The object cannot be found, but sending the create again with these arguments returns it.
    Repeating(Vec<String>),
}

/// Reads the data source of the same type, and imports by its attribute `id`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DataSourceLookup {
    /// The arguments that get the object's attribute of the same name.
    pub arguments: Vec<String>,
    pub id: String,
    /// A data source can report absence only by an error, which contains one of these.
    pub not_found: Vec<String>,
}

/// Finds an object in a list that the data source of its parent returns.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ParentLookup {
    pub data_source: String,
    /// The object's argument that holds the parent's `id`.
    pub argument: String,
    pub list: String,
    /// The attribute in which an element of the list must agree with the object.
    pub key: String,
    /// The element's attribute that holds the import ID.
    pub id: String,
    /// The texts of errors that mean that the parent is gone.
    pub not_found: Vec<String>,
}

impl LookupMethod {
    /// The names that each alternative needs values for.
    pub fn alternatives(&self) -> Vec<Vec<&str>> {
        match self {
            LookupMethod::ImportId(ids) => {
                ids.iter().map(|id| placeholders(id).collect()).collect()
            }
            LookupMethod::DataSource(lookup) => {
                vec![lookup.arguments.iter().map(String::as_str).collect()]
            }
            LookupMethod::Parent(lookup) => vec![vec![&lookup.argument, &lookup.key]],
            // Only the first argument is always set.
            LookupMethod::Listing(arguments) | LookupMethod::Repeating(arguments) => {
                let all = Vec::from_iter(arguments.iter().map(String::as_str));
                vec![all.iter().copied().take(1).collect(), all]
            }
        }
    }
}

/// The names in a template. `{name:SEPARATOR}` joins the elements of a list.
fn placeholders(template: &str) -> impl Iterator<Item = &str> {
    let inner = template.split(['{', '}']).skip(1).step_by(2);
    inner.map(|placeholder| placeholder.split_once(':').map_or(placeholder, |(name, _)| name))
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
