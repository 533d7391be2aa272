//! The JSON structure of a Terraform state file.

use crate::checks::CheckForm;
use crate::foreign_fields::Fields;
use crate::stored_json::StoredJson;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Serialize, Deserialize)]
pub(super) struct StateForm {
    pub(super) version: u64,
    #[serde(default)]
    pub(super) terraform_version: String,
    #[serde(default)]
    pub(super) serial: u64,
    #[serde(default)]
    pub(super) lineage: String,
    #[serde(default)]
    pub(super) outputs: BTreeMap<String, OutputForm>,
    #[serde(default)]
    pub(super) resources: Vec<ResourceForm>,
    /// The check results of the last apply.
    #[serde(default)]
    pub(super) check_results: Option<Vec<CheckEntry>>,
    #[serde(flatten)]
    pub(super) foreign: Fields,
}

/// The check results of one block.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum CheckEntry {
    /// Written with its keys in Terraform's order.
    #[serde(skip_deserializing)]
    Known(CheckForm),
    Raw(Value),
}

#[derive(Serialize, Deserialize)]
pub(super) struct OutputForm {
    pub(super) value: StoredJson,
    #[serde(rename = "type")]
    pub(super) ty: StoredJson,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) sensitive: bool,
    #[serde(flatten)]
    pub(super) foreign: Fields,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ResourceForm {
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) module: String,
    pub(super) mode: String,
    #[serde(rename = "type")]
    pub(super) ty: String,
    pub(super) name: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) provider: String,
    #[serde(default)]
    pub(super) instances: Vec<InstanceForm>,
    #[serde(flatten)]
    pub(super) foreign: Fields,
}

#[derive(Serialize, Deserialize)]
pub(super) struct InstanceForm {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) index_key: Option<Value>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) status: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) deposed: String,
    /// The instance's own provider, which OpenTofu writes if the provider has `for_each`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) provider: Option<String>,
    #[serde(default)]
    pub(super) schema_version: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) attributes: Option<StoredJson>,
    /// The attributes as Terraform wrote them before 0.12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) attributes_flat: Option<BTreeMap<String, String>>,
    #[serde(default)]
    pub(super) sensitive_attributes: Vec<Vec<StepForm>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) identity_schema_version: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) identity: Option<StoredJson>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) private: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) dependencies: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) create_before_destroy: bool,
    /// OpenTofu's record of `destroy = false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) skip_destroy: bool,
    /// Stands for `"store": null` among the attributes of a `terraform_data`, which Terraform 1.15
    /// and OpenTofu could not show. They and Terraform 1.16 ignore this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) plumbline_null_store: bool,
    #[serde(flatten)]
    pub(super) foreign: Fields,
}

/// One step of a path.
#[derive(Serialize, Deserialize)]
pub(super) struct StepForm {
    #[serde(rename = "type")]
    pub(super) kind: StepKind,
    /// The name of an attribute, or an index with its type.
    pub(super) value: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum StepKind {
    GetAttr,
    Index,
}
