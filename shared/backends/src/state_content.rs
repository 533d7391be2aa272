//! Reads the version and the content of a Terraform state file, without decoding its objects.

use engine_model::state_file;
use engine_model::stored_json::StoredJson;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The fields that identify a version of a state.
#[derive(Deserialize)]
pub(crate) struct StateVersion {
    #[serde(default)]
    pub(crate) serial: u64,
    pub(crate) lineage: String,
}

#[derive(Deserialize)]
#[serde(bound = "V: Deserialize<'de>")]
struct Content<V = StoredJson> {
    #[serde(default)]
    serial: u64,
    #[serde(default)]
    outputs: BTreeMap<String, V>,
    #[serde(default)]
    resources: Vec<Resource<V>>,
}

#[derive(Deserialize)]
#[serde(bound = "V: Deserialize<'de>")]
struct Resource<V> {
    module: Option<String>,
    mode: String,
    #[serde(rename = "type")]
    ty: String,
    name: String,
    #[serde(default)]
    instances: Vec<V>,
}

impl Content {
    /// One line for each managed object and output, in an order and form that do not depend on the
    /// program that wrote the file.
    fn lines(&self) -> Vec<String> {
        let objects = self.resources.iter().filter(|resource| resource.mode == "managed").flat_map(
            |resource| {
                resource.instances.iter().map(move |StoredJson(object)| {
                    let fields =
                        ["index_key", "deposed", "status", "attributes"].map(|f| &object[f]);
                    json!([resource.module, resource.ty, resource.name, fields])
                })
            },
        );
        let outputs = self.outputs.iter().map(|(name, output)| json!([name, output.0["value"]]));
        let line = |mut entry: Json| {
            entry.sort_all_objects();
            entry.to_string()
        };
        let mut lines: Vec<String> = objects.chain(outputs).map(line).collect();
        lines.sort_unstable();
        lines
    }
}

/// Reads some fields of a state file, in any encoding that a migration accepts.
pub fn parse<T: DeserializeOwned>(file: &[u8]) -> Option<T> {
    serde_json::from_str(&language::encoding::decode(file).ok()?).ok()
}

pub(crate) fn lines(file: &[u8]) -> Option<Vec<String>> {
    parse::<Content>(file).map(|content| content.lines())
}

/// Whether the file is a state with a managed object or an output, however deeply nested.
pub(crate) fn has_content(file: &[u8]) -> bool {
    parse::<Content<IgnoredAny>>(file).is_some_and(|content| {
        !content.outputs.is_empty()
            || content
                .resources
                .iter()
                .any(|resource| resource.mode == "managed" && !resource.instances.is_empty())
    })
}

/// Whether the file is known to have no managed object and no output. It may have a pointer.
pub fn is_empty(file: &[u8]) -> bool {
    // An encrypted state looks empty, unless it is parsed in full.
    file.is_empty() || !has_content(file) && state_file::read(file).is_ok()
}

/// The next version of a state, with nothing in it.
pub(crate) fn emptied(file: &[u8]) -> String {
    let (serial, lineage) = parse(file)
        .map(|version: StateVersion| (version.serial, version.lineage))
        .unwrap_or_default();
    let state = json!({
        "version": 4,
        "terraform_version": "1.0.0",
        "serial": serial.saturating_add(1),
        "lineage": lineage,
        "outputs": {},
        "resources": [],
    });
    state.to_string()
}

/// The serial and a digest of the content. Estates store it, so its form must not change.
pub fn fingerprint(file: &[u8]) -> Option<String> {
    let content: Content = parse(file)?;
    let digest = Sha256::digest(content.lines().join("\n"));
    Some(format!("{}:{}", content.serial, hex::encode(&digest[..16])))
}
