//! Objects of resource instances: their stored and their decoded form.

pub mod concealment;
pub mod kept;
pub mod terraform_data;
pub mod undeclared;

use concealment::HiddenPaths;
use providers::TypedSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;
use terraform_data::outputs_to_hide;
use values::address::{ConfigResource, ProviderConfigAddress};
use values::schema::Block;
use values::{Marks, Value};

/// One remote object of a resource instance: stored form, before its provider's schema is known.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredObject {
    /// The provider configuration that manages it.
    pub provider: ProviderConfigAddress,
    /// Version of the schema that `attributes` follows.
    pub schema_version: u64,
    /// The attributes as JSON, in the form of that schema.
    pub attributes: Arc<str>,
    /// Paths that are hidden because of the values they came from, and not because of the schema.
    pub hidden_paths: HiddenPaths,
    /// The remote object's identity, if the provider returns one.
    pub identity: Option<StoredIdentity>,
    /// The provider's private data.
    pub private: Arc<[u8]>,
    /// Resources that its configuration referred to when it was last written.
    pub dependencies: Arc<[ConfigResource]>,
    /// Whether its replacement is created first.
    pub create_before_destroy: bool,
    /// Whether `prevent_destroy` was set when it was last written.
    pub prevent_destroy: bool,
    /// Whether it is [forgotten instead of deleted](kept). Change it with
    /// [`StoredObject::set_kept`].
    pub is_kept: bool,
    /// Whether it is ready, tainted or incomplete.
    pub status: ObjectStatus,
}

impl StoredObject {
    /// Marks a value of this object with only its recorded and its schema's sensitive paths. A
    /// refreshed value may have parts that the record lacks but lists as sensitive, because an
    /// update was about to add them.
    pub fn marked(&self, value: &Value, schema: &Block) -> Value {
        let value = value.unmark_deep();
        let by_schema = schema.sensitive_paths(&value);
        let value = self.hidden_paths.mark(&value);
        value.mark_paths(by_schema.iter().map(|path| (path, Marks::SENSITIVE)))
    }

    /// Builds the object from its decoded attributes, with the recorded marks and those of the
    /// schema.
    pub fn decoded(&self, value: &Value, schema: &Block) -> Object {
        Object {
            value: self.marked(value, schema),
            identity: self.identity.clone(),
            private: self.private.clone(),
            dependencies: self.dependencies.clone(),
            create_before_destroy: self.create_before_destroy,
            prevent_destroy: self.prevent_destroy,
            status: self.status,
        }
    }
}

/// Identity of a remote object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StoredIdentity {
    /// Version of the identity schema.
    pub schema_version: u64,
    /// The identity as JSON.
    pub attributes: Arc<str>,
}

impl StoredIdentity {
    /// The stored form of an identity that a provider returned. `None` if it is null or not wholly
    /// known.
    pub fn from_response(schema: &TypedSchema, answered: Option<&Value>) -> Option<StoredIdentity> {
        let schema = schema.identity()?;
        let value = answered.filter(|value| !value.is_null() && value.is_wholly_known())?;
        let attributes = values::json::to_json(value, &schema.ty).ok()?.into();
        Some(StoredIdentity { schema_version: schema.version, attributes })
    }

    /// The identity as a value for the provider. `None` unless it has the current schema version.
    pub fn value(&self, schema: &TypedSchema) -> Option<Value> {
        let schema = schema.identity().filter(|schema| schema.version == self.schema_version)?;
        values::json::from_json(self.attributes.as_bytes(), &schema.ty).ok()
    }
}

/// An object decoded with its provider's current schema.
#[derive(Clone, Debug, PartialEq)]
pub struct Object {
    /// The value, with marks.
    pub value: Value,
    /// The remote object's identity, if the provider returns one.
    pub identity: Option<StoredIdentity>,
    /// The provider's private data.
    pub private: Arc<[u8]>,
    /// Resources that its configuration referred to.
    pub dependencies: Arc<[ConfigResource]>,
    /// Whether its replacement is created first.
    pub create_before_destroy: bool,
    /// Whether `prevent_destroy` was set when it was last written.
    pub prevent_destroy: bool,
    /// Whether it is ready, tainted or incomplete.
    pub status: ObjectStatus,
}

impl Object {
    /// A ready object with this value and no metadata.
    pub fn from_value(value: Value) -> Object {
        Object {
            value,
            identity: None,
            private: Arc::default(),
            dependencies: Arc::default(),
            create_before_destroy: false,
            prevent_destroy: false,
            status: ObjectStatus::Ready,
        }
    }

    /// Its identity as a value for the provider.
    pub fn identity_value(&self, schema: &TypedSchema) -> Option<Value> {
        self.identity.as_ref()?.value(schema)
    }
}

/// A resource's value as it may be shown to users: concealed parts are sensitive. `terraform_data`
/// copies `input` to `output` without its marks, as in Terraform, so `output` is marked here if
/// `input` is sensitive, also in `store`. For display only: never evaluate with the result.
pub fn mark_for_display(ty: &str, value: &Value) -> Value {
    let value = concealment::as_sensitive(value);
    let mut outputs = outputs_to_hide(ty, &value);
    outputs.retain(|path| path.get(&value).is_some_and(|held| held.is_known() && !held.is_null()));
    value.mark_paths(outputs.iter().map(|path| (path, Marks::SENSITIVE)))
}

/// Like `mark_for_display`, for both sides of a change. If either `input` is sensitive, the old
/// `output` is hidden. A path that is concealed on one side is hidden on both, so that the mark
/// never shows as a change.
pub fn mark_change_for_display(ty: &str, before: &Value, after: &Value) -> (Value, Value) {
    let (before, after) = hide_concealed(before, after);
    let mut outputs = [outputs_to_hide(ty, &before), outputs_to_hide(ty, &after)].concat();
    outputs.retain(|path| path.get(&before).is_some_and(|held| !held.is_null()));
    let marks = || outputs.iter().map(|path| (path, Marks::SENSITIVE));
    (before.mark_paths(marks()), mark_for_display(ty, &after.mark_paths(marks())))
}

/// Marks the paths that are concealed on either side as sensitive on both.
fn hide_concealed(before: &Value, after: &Value) -> (Value, Value) {
    use concealment::{as_sensitive, mark_like};
    (
        mark_like(&as_sensitive(before), after, Marks::SENSITIVE),
        mark_like(&as_sensitive(after), before, Marks::SENSITIVE),
    )
}

/// Whether an object is usable as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ObjectStatus {
    /// As its provider reported it.
    #[default]
    Ready,
    /// Its creation failed partway, or the user tainted it. It will be replaced.
    Tainted,
    /// Only identity and private data could be kept.
    Incomplete,
}

/// The key of an object that was replaced but not yet deleted: eight hexadecimal digits.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct DeposedKey(Arc<str>);

impl DeposedKey {
    /// A new key from four random bytes.
    pub fn new(random: [u8; 4]) -> DeposedKey {
        DeposedKey(format!("{:08x}", u32::from_be_bytes(random)).into())
    }
    /// A key read from a record.
    pub fn from_stored(text: &str) -> DeposedKey {
        DeposedKey(text.into())
    }
    /// Its digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for DeposedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
impl fmt::Debug for DeposedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
