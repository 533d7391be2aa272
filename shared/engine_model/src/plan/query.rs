//! The results of queries: remote objects, whether or not they are recorded.

use std::sync::Arc;
use values::Value;
use values::address::ResourceInstance;

/// The options of a query.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueryOptions {
    /// Whether to generate configuration for the objects found.
    pub generate: bool,
}

/// The request of one instance of a `list` block.
#[derive(Clone, Debug)]
pub struct ListRequested<'a> {
    pub address: &'a ResourceInstance,
    /// Its configuration, with sensitive marks.
    pub config: &'a Value,
}

/// The results of one instance of a `list` block.
#[derive(Clone, Debug)]
pub struct Listing {
    pub address: ResourceInstance,
    /// The version of the identity schema.
    pub identity_version: u64,
    /// The objects, in the order in which the provider returned them.
    pub results: Vec<ListResult>,
}

/// An object that was found.
#[derive(Clone, Debug)]
pub struct ListResult {
    /// The provider's name for it.
    pub display_name: Arc<str>,
    /// Its resource identity.
    pub identity: Value,
    /// The object with sensitive marks, if it was requested and the provider returned it.
    pub object: Option<Value>,
    /// Configuration that imports it, if that was requested and could be generated.
    pub generated: Option<GeneratedImport>,
}

/// Generated configuration that imports an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GeneratedImport {
    /// A `resource` block, without a newline at its end.
    pub resource: String,
    /// An `import` block for it, without a newline at its end.
    pub import: String,
}
