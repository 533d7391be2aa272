mod form;

use super::{BodyError, PathBody};
use crate::hashing::HashMap;
use crate::object::{ObjectStatus, StoredIdentity, StoredObject, kept};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use form::ObjectForm;
use records::Key;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::sync::Arc;
use values::address::{ConfigResource, ProviderConfigAddress, ResourceInstance};

/// One object of a resource instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "ObjectForm", into = "ObjectForm")]
pub struct ObjectBody {
    /// The provider configuration that manages it.
    pub provider: String,
    /// Version of the schema that the values follow.
    pub schema_version: u64,
    /// Identity of the remote object.
    pub identity: Option<IdentityBody>,
    /// The attributes, as the provider's schema has them.
    pub values: Box<RawValue>,
    /// As [`StoredObject::sensitive_paths`].
    pub sensitive_paths: Vec<PathBody>,
    /// The provider's private data, in base64.
    pub private: String,
    /// Resources that its configuration referred to.
    pub dependencies: Vec<String>,
    /// Whether its replacement is created first.
    pub create_before_destroy: bool,
    /// Whether deleting it was forbidden.
    pub prevent_destroy: bool,
    /// Whether it is ready, tainted or incomplete.
    pub status: ObjectStatusBody,
}

/// Identity of a remote object.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IdentityBody {
    /// Version of the identity's schema.
    pub schema_version: u64,
    pub values: Box<RawValue>,
}

/// The status of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ObjectStatusBody {
    /// Usable, as its provider reported it.
    Ready,
    /// To be replaced.
    Tainted,
    /// Too large for the store, so its attributes were dropped.
    Incomplete,
}

/// Addresses that occur in many bodies, parsed once and shared.
#[derive(Debug, Default)]
pub struct SharedAddresses {
    providers: HashMap<String, ProviderConfigAddress>,
    resources: HashMap<String, ConfigResource>,
    dependencies: HashMap<Vec<String>, Arc<[ConfigResource]>>,
}

impl SharedAddresses {
    pub(crate) fn provider(&mut self, text: &str) -> Option<ProviderConfigAddress> {
        if let Some(cached) = self.providers.get(text) {
            return Some(cached.clone());
        }
        let parsed: ProviderConfigAddress = text.parse().ok()?;
        self.providers.insert(text.to_owned(), parsed.clone());
        Some(parsed)
    }
    pub fn resource(&mut self, text: &str) -> Option<ConfigResource> {
        if let Some(cached) = self.resources.get(text) {
            return Some(cached.clone());
        }
        // A resource's address has the same text as an instance without a key.
        let parsed = text.parse::<ResourceInstance>().ok()?.config();
        if parsed.to_string() != text {
            return None;
        }
        self.resources.insert(text.to_owned(), parsed.clone());
        Some(parsed)
    }
    pub(crate) fn dependencies(&mut self, texts: Vec<String>) -> Option<Arc<[ConfigResource]>> {
        if let Some(cached) = self.dependencies.get(&texts) {
            return Some(cached.clone());
        }
        let parsed: Arc<[ConfigResource]> =
            texts.iter().map(|text| self.resource(text)).collect::<Option<Vec<_>>>()?.into();
        self.dependencies.insert(texts, parsed.clone());
        Some(parsed)
    }
}

impl ObjectBody {
    /// Whether both name one remote object: by their `id`, or else by their identity.
    pub fn has_id_of(&self, other: &ObjectBody) -> bool {
        self.provider == other.provider
            && self.id_or_identity().is_some_and(|id| Some(id) == other.id_or_identity())
    }

    fn id_or_identity(&self) -> Option<serde_json::Value> {
        let values = crate::stored_json::parse(self.values.get()).ok()?;
        match values.get("id") {
            Some(id) if !id.is_null() => Some(id.clone()),
            _ => crate::stored_json::parse(self.identity.as_ref()?.values.get()).ok(),
        }
    }

    /// Adds the resources to its dependencies.
    pub(crate) fn depend_on(&mut self, resources: &[String]) {
        let new: Vec<String> = resources
            .iter()
            .filter(|resource| !self.dependencies.contains(resource))
            .cloned()
            .collect();
        self.dependencies.extend(new);
    }

    /// The stored form of an object.
    ///
    /// # Errors
    /// If its attributes, identity or paths cannot be encoded as JSON. The error names `key`.
    pub fn from_object(key: &Key, object: &StoredObject) -> Result<ObjectBody, BodyError> {
        let raw = |text: &Arc<str>, noun: &str| {
            RawValue::from_string(text.to_string())
                .map_err(|_| BodyError::unwritable(key, format!("its {noun} are not valid JSON")))
        };
        let identity = match &object.identity {
            None => None,
            Some(identity) => Some(IdentityBody {
                schema_version: identity.schema_version,
                values: raw(&identity.attributes, "identity values")?,
            }),
        };
        let sensitive_paths = object.sensitive_paths.iter().map(PathBody::from_path);
        Ok(ObjectBody {
            provider: object.provider.to_string(),
            schema_version: object.schema_version,
            identity,
            values: raw(&object.attributes, "attributes")?,
            sensitive_paths: sensitive_paths.collect::<Result<_, _>>().map_err(|_| {
                BodyError::unwritable(key, "a sensitive path contains an unknown value")
            })?,
            private: STANDARD.encode(&object.private),
            dependencies: object.dependencies.iter().map(ToString::to_string).collect(),
            create_before_destroy: object.create_before_destroy,
            prevent_destroy: object.prevent_destroy,
            status: object.status.into(),
        })
    }

    /// Decodes the object.
    ///
    /// # Errors
    /// If an address, a path or the private data cannot be read. The error names `key`.
    pub fn into_object(self, key: &Key) -> Result<StoredObject, BodyError> {
        self.into_object_sharing(key, &mut SharedAddresses::default())
    }

    pub fn into_object_sharing(
        self,
        key: &Key,
        shared: &mut SharedAddresses,
    ) -> Result<StoredObject, BodyError> {
        let damaged = |problem: &str| BodyError::damaged(key, problem);
        Ok(StoredObject {
            provider: shared
                .provider(&self.provider)
                .ok_or_else(|| damaged("its provider address is invalid"))?,
            schema_version: self.schema_version,
            attributes: Box::<str>::from(self.values).into(),
            sensitive_paths: self
                .sensitive_paths
                .iter()
                .map(PathBody::to_path)
                .collect::<Result<_, _>>()
                .map_err(|_| damaged("a sensitive path cannot be read"))?,
            identity: self.identity.map(|identity| StoredIdentity {
                schema_version: identity.schema_version,
                attributes: Box::<str>::from(identity.values).into(),
            }),
            private: STANDARD
                .decode(&self.private)
                .map_err(|_| damaged("its private data is not valid base64"))?
                .into(),
            dependencies: shared
                .dependencies(self.dependencies)
                .ok_or_else(|| damaged("a dependency is not a valid resource address"))?,
            create_before_destroy: self.create_before_destroy,
            prevent_destroy: self.prevent_destroy,
            status: self.status.into(),
        })
    }

    /// A copy without attributes, for an object that is too large for the store. It keeps enough to
    /// find and delete the object.
    #[must_use]
    pub fn minimal(&self) -> ObjectBody {
        let mut sensitive_paths = self.sensitive_paths.clone();
        sensitive_paths.retain(|path| path.to_path().is_ok_and(|path| kept::is_mark(&path)));
        ObjectBody {
            values: RawValue::NULL.to_owned(),
            sensitive_paths,
            status: ObjectStatusBody::Incomplete,
            ..self.clone()
        }
    }
}

impl From<ObjectStatus> for ObjectStatusBody {
    fn from(status: ObjectStatus) -> ObjectStatusBody {
        match status {
            ObjectStatus::Ready => ObjectStatusBody::Ready,
            ObjectStatus::Tainted => ObjectStatusBody::Tainted,
            ObjectStatus::Incomplete => ObjectStatusBody::Incomplete,
        }
    }
}
impl From<ObjectStatusBody> for ObjectStatus {
    fn from(status: ObjectStatusBody) -> ObjectStatus {
        match status {
            ObjectStatusBody::Ready => ObjectStatus::Ready,
            ObjectStatusBody::Tainted => ObjectStatus::Tainted,
            ObjectStatusBody::Incomplete => ObjectStatus::Incomplete,
        }
    }
}
