//! The fields of a state file that Plumbline does not know. They are stored beside the records, and
//! written back for as long as the thing that they describe is unchanged.

use crate::object::terraform_data::SCHEMA;
use crate::stack::deep;
use language::diagnostics::Diagnostic;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use values::Type;
use values::address::ResourceInstance;
use values::remedy::PLUMB;

/// Members of a JSON object.
pub(crate) type Fields = serde_json::Map<String, Json>;

/// The most fields that a warning lists.
const MAX_LISTED: usize = 20;

/// All unknown fields of a state file.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ForeignFields {
    pub file: FileFields,
    pub instances: BTreeMap<ResourceInstance, InstanceFields>,
}

/// The unknown fields outside resources.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct FileFields {
    #[serde(skip_serializing_if = "Fields::is_empty")]
    pub(crate) state: Fields,
    /// By the output's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) outputs: BTreeMap<String, Described>,
    /// By the address of the checked block.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) checked_blocks: BTreeMap<String, Described>,
    /// By the address of the checked instance.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) checked_objects: BTreeMap<String, Described>,
    /// The check results that have an unknown kind or status.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) other_checks: Vec<Json>,
}

/// Unknown fields, with the digest of the thing that they describe.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Described {
    digest: String,
    fields: Fields,
}

/// The unknown fields of an instance's objects, by the digest of their attributes. They follow an
/// object that is deposed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct InstanceFields(pub(crate) BTreeMap<String, ObjectFields>);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ObjectFields {
    #[serde(skip_serializing_if = "Fields::is_empty")]
    pub(crate) resource: Fields,
    #[serde(skip_serializing_if = "Fields::is_empty")]
    pub(crate) instance: Fields,
    /// Only of a `terraform_data`. Other providers answer for their own attributes.
    #[serde(skip_serializing_if = "Fields::is_empty")]
    pub(crate) attributes: Fields,
}

impl InstanceFields {
    /// Adds the objects that only `other` has.
    #[must_use]
    pub fn merged(self, mut other: InstanceFields) -> InstanceFields {
        other.0.extend(self.0);
        other
    }
}

impl Described {
    pub(crate) fn new(subject: &Json, fields: Fields) -> Option<Described> {
        (!fields.is_empty()).then(|| Described { digest: digest(subject), fields })
    }

    /// The fields, or none if `subject` has changed.
    pub(crate) fn fields_for(&self, subject: &Json) -> Fields {
        if self.digest == digest(subject) { self.fields.clone() } else { Fields::new() }
    }
}

impl ForeignFields {
    /// A warning that names the fields of the state in `place`, without their values.
    pub fn warning(&self, place: &str) -> Option<Diagnostic> {
        let mut owners = BTreeMap::<String, Vec<String>>::new();
        let mut add = |noun: &str, fields: &Fields, owner: &dyn std::fmt::Display| {
            for name in fields.keys() {
                owners.entry(format!("{name:?} {noun}")).or_default().push(owner.to_string());
            }
        };
        let file = &self.file;
        add("at", &file.state, &"the top level");
        for (name, output) in &file.outputs {
            add("of the output", &output.fields, name);
        }
        for (address, check) in file.checked_blocks.iter().chain(&file.checked_objects) {
            add("of the check result of", &check.fields, address);
        }
        for (address, instance) in &self.instances {
            for object in instance.0.values() {
                add("of the resource", &object.resource, &address.containing());
                add("of the instance", &object.instance, address);
                add("among the attributes of", &object.attributes, address);
            }
        }
        for check in &file.other_checks {
            let field = format!(
                "the kind {} or the status {} of the check result of",
                check["object_kind"], check["status"]
            );
            owners.entry(field).or_default().push(check["config_addr"].to_string());
        }
        if owners.is_empty() {
            return None;
        }
        let unlisted = owners.len().saturating_sub(MAX_LISTED);
        let mut list = String::new();
        for (field, mut owners) in owners.into_iter().take(MAX_LISTED) {
            owners.dedup();
            let first = owners.first().map_or("", String::as_str);
            list.push_str(&match owners.len() {
                0 | 1 => format!("  - {field} {first}\n"),
                count => format!("  - {field} {first} and {} more\n", count - 1),
            });
        }
        if unlisted > 0 {
            list.push_str(&format!("  - and {unlisted} more fields\n"));
        }
        let detail = format!(
            "{place} has fields that this release of Plumbline does not know:\n{list}\nPlans do \
             not act on them, except that an instance's \"depends_on\" orders deletions by resource. \
             Before you apply, check in the release notes of Terraform or OpenTofu that none of \
             them protects an object. The records keep each field, and `{PLUMB} migrate -back` \
             returns it unless its object has changed."
        );
        Some(Diagnostic::warning("The state has unknown fields", detail))
    }
}

/// Identifies a JSON value. Null members do not count, because providers add them to unchanged
/// objects.
pub(crate) fn digest(json: &Json) -> String {
    fn prune(json: &mut Json) {
        deep(|| match json {
            Json::Array(items) => items.iter_mut().for_each(prune),
            Json::Object(members) => {
                members.retain(|_, member| !member.is_null());
                members.values_mut().for_each(prune);
            }
            _ => {}
        });
    }
    let mut json = json.clone();
    prune(&mut json);
    json.sort_all_objects();
    hex::encode(&Sha256::digest(json.to_string())[..16])
}

/// Removes the attributes of a `terraform_data` that the builtin provider lacks, and returns them.
pub(crate) fn take_newer_attributes(attributes: &mut Json) -> Fields {
    take_undeclared(attributes, SCHEMA.ty())
}

fn take_undeclared(json: &mut Json, ty: &Type) -> Fields {
    let mut taken = Fields::new();
    let Some((members, declared)) = json.as_object_mut().zip(ty.attributes()) else { return taken };
    members.retain(|name, member| {
        let Some(ty) = declared.get(name.as_str()) else {
            taken.insert(name.clone(), member.take());
            return false;
        };
        let inner = take_undeclared(member, ty);
        if !inner.is_empty() {
            taken.insert(name.clone(), inner.into());
        }
        true
    });
    taken
}

/// Adds the fields that a JSON object lacks, also to the objects in it.
pub(crate) fn restore(json: &mut Json, fields: Fields) {
    let Some(members) = json.as_object_mut() else { return };
    for (name, field) in fields {
        match (members.get_mut(&name), field) {
            (None, field) => {
                members.insert(name, field);
            }
            (Some(member), Json::Object(inner)) => restore(member, inner),
            (Some(_), _) => {}
        }
    }
}
