//! Objects of resource instances: their stored and their decoded form.

pub mod concealment;
pub mod kept;
pub mod terraform_data;
pub mod undeclared;

use crate::stored_json;
use concealment::HiddenPaths;
use providers::TypedSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ProviderConfigAddress};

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
    /// Takes the text of the attributes and of the identity from `other`, if it is the same JSON. A
    /// state file orders keys differently, which must not make two objects differ.
    pub fn format_like(&mut self, other: &StoredObject) {
        if stored_json::is_same(&self.attributes, &other.attributes) {
            self.attributes = other.attributes.clone();
        }
        if let (Some(own), Some(others)) = (&mut self.identity, &other.identity)
            && stored_json::is_same(&own.attributes, &others.attributes)
        {
            own.attributes = others.attributes.clone();
        }
    }

    /// The object with this value. [`hiding::decoded`](crate::hiding::decoded) also marks it.
    pub(crate) fn with_value(&self, value: Value) -> Object {
        Object {
            value,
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
