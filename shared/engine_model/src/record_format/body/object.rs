use super::{BodyError, ObjectMarks, PathBody};
use crate::hashing::HashMap;
use crate::object::concealment::HiddenPaths;
use crate::object::{ObjectStatus, StoredIdentity, StoredObject};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use records::Key;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use std::sync::Arc;
use values::Path;
use values::address::{ConfigResource, ProviderConfigAddress, ResourceInstance};

/// One object of a resource instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct ObjectBody {
    /// The provider configuration that manages it.
    pub provider: String,
    /// Version of the schema that the values follow.
    pub schema_version: u64,
    /// Identity of the remote object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<IdentityBody>,
    /// The attributes, as the provider's schema has them.
    pub values: Box<RawValue>,
    /// As [`HiddenPaths::sensitive`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sensitive_paths: Vec<PathBody>,
    /// As [`HiddenPaths::concealed`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub concealed_paths: Vec<PathBody>,
    /// The provider's private data, in base64.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub private: String,
    /// Resources that its configuration referred to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<String>,
    /// Whether its replacement is created first.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub create_before_destroy: bool,
    /// Whether deleting it was forbidden. Always set together with `skip_destroy`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub prevent_destroy: bool,
    /// Whether it is [kept](crate::object::kept).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    skip_destroy: bool,
    /// Whether it is ready, tainted or incomplete.
    pub status: ObjectStatusBody,
}

// `remote = "Self"` derives both functions as inherent ones, so that reading can add a step.
impl Serialize for ObjectBody {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        ObjectBody::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for ObjectBody {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ObjectBody, D::Error> {
        let mut body = ObjectBody::deserialize(deserializer)?;
        // A program that does not know the mark copies it from a claim with the sensitive paths.
        let marks = ObjectMarks::from(std::mem::take(&mut body.sensitive_paths));
        body.sensitive_paths = marks.sensitive_paths;
        if marks.is_kept || body.skip_destroy {
            body.keep();
        }
        Ok(body)
    }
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

    /// Its `id`, unless the object has hidden values, which the `id` may contain.
    pub fn shown_id(&self) -> Option<String> {
        if !self.sensitive_paths.is_empty() || !self.concealed_paths.is_empty() {
            return None;
        }
        Some(self.id_or_identity()?.as_str()?.to_owned())
    }

    fn id_or_identity(&self) -> Option<serde_json::Value> {
        let values = crate::stored_json::parse(self.values.get()).ok()?;
        match values.get("id") {
            Some(id) if !id.is_null() => Some(id.clone()),
            _ => crate::stored_json::parse(self.identity.as_ref()?.values.get()).ok(),
        }
    }

    /// Marks the object as kept. `prevent_destroy` makes a program that does not know the mark
    /// refuse to delete it.
    pub(crate) fn keep(&mut self) {
        self.skip_destroy = true;
        self.prevent_destroy = true;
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
        Ok(ObjectBody {
            provider: object.provider.to_string(),
            schema_version: object.schema_version,
            identity,
            values: raw(&object.attributes, "attributes")?,
            sensitive_paths: encode_paths(key, &object.hidden_paths.sensitive)?,
            concealed_paths: encode_paths(key, &object.hidden_paths.concealed)?,
            private: STANDARD.encode(&object.private),
            dependencies: object.dependencies.iter().map(ToString::to_string).collect(),
            create_before_destroy: object.create_before_destroy,
            prevent_destroy: object.prevent_destroy || object.is_kept,
            skip_destroy: object.is_kept,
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
            hidden_paths: HiddenPaths {
                sensitive: decode_paths(key, &self.sensitive_paths)?,
                concealed: decode_paths(key, &self.concealed_paths)?,
            },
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
            is_kept: self.skip_destroy,
            status: self.status.into(),
        })
    }

    /// A copy without attributes, for an object that is too large for the store. It keeps enough to
    /// find and delete the object.
    #[must_use]
    pub fn minimal(&self) -> ObjectBody {
        ObjectBody {
            values: RawValue::NULL.to_owned(),
            sensitive_paths: Vec::new(),
            concealed_paths: Vec::new(),
            status: ObjectStatusBody::Incomplete,
            ..self.clone()
        }
    }
}

fn encode_paths(key: &Key, paths: &[Path]) -> Result<Vec<PathBody>, BodyError> {
    let encoded: Result<_, _> = paths.iter().map(PathBody::from_path).collect();
    encoded.map_err(|_| BodyError::unwritable(key, "a sensitive path contains an unknown value"))
}

fn decode_paths(key: &Key, paths: &[PathBody]) -> Result<Vec<Path>, BodyError> {
    let decoded: Result<_, _> = paths.iter().map(PathBody::to_path).collect();
    decoded.map_err(|_| BodyError::damaged(key, "a sensitive path cannot be read"))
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
