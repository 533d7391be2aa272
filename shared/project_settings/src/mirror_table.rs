//! The `mirror` setting of an estate.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::borrow::Cow;
use std::fmt;
use std::path::PathBuf;

const FORMS: &str =
    r#""backend", "off", or a table with exactly one of path = FILE and s3 = { bucket, key }"#;

/// The location of an estate's state mirror.
#[derive(Clone, Debug, PartialEq)]
pub enum MirrorTable {
    /// The state in the estate's own backend.
    Backend,
    /// No mirror, not even the one that a migration would choose.
    Off,
    /// A file, relative to the estate's directory.
    File(PathBuf),
    /// An S3 object, laid out as in Terraform's `s3` backend.
    Object(MirrorObjectTable),
}

/// The location of a state mirror in S3.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MirrorObjectTable {
    /// The bucket's name.
    pub bucket: String,
    /// The object's key. Other workspaces than the default one use `env:/WORKSPACE/KEY`.
    pub key: String,
    /// The bucket's region. Defaults to that of the AWS configuration.
    pub region: Option<String>,
    /// The profile of the AWS configuration to use.
    pub profile: Option<String>,
    /// The AWS account that must own the bucket.
    pub bucket_owner: Option<String>,
    /// The URL of an S3-compatible server to use instead of AWS.
    pub endpoint: Option<String>,
    /// Whether requests name the bucket in the path instead of the host name.
    #[serde(default)]
    pub path_style: bool,
}

impl<'de> Deserialize<'de> for MirrorTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<MirrorTable, D::Error> {
        deserializer.deserialize_any(MirrorVisitor)
    }
}

impl JsonSchema for MirrorTable {
    fn schema_name() -> Cow<'static, str> {
        "MirrorTable".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "title": "Mirror",
            "description": "The location of a state mirror.",
            "anyOf": [
                {"const": "backend", "description": "The state in the estate's own backend."},
                {"const": "off", "description": "No mirror, not even after a migration."},
                Fields::json_schema(generator),
            ],
        })
    }
}

/// Exactly one of `path` and `s3`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("minProperties" = 1, "maxProperties" = 1))]
struct Fields {
    /// A file, relative to the estate's directory. A new one gets mode 0600.
    path: Option<PathBuf>,
    /// An object in S3.
    s3: Option<MirrorObjectTable>,
}

struct MirrorVisitor;

impl<'de> Visitor<'de> for MirrorVisitor {
    type Value = MirrorTable;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(FORMS)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<MirrorTable, E> {
        match text {
            "backend" => Ok(MirrorTable::Backend),
            "off" => Ok(MirrorTable::Off),
            _ => Err(E::custom(format!("mirror must be {FORMS}"))),
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<MirrorTable, A::Error> {
        match Fields::deserialize(MapAccessDeserializer::new(map))? {
            Fields { path: Some(path), s3: None } => Ok(MirrorTable::File(path)),
            Fields { path: None, s3: Some(object) } => Ok(MirrorTable::Object(object)),
            _ => Err(Error::custom(format!("mirror must be {FORMS}"))),
        }
    }
}
