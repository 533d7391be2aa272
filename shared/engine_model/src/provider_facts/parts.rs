//! The entries of a data file that describe attributes which separate resources fill, such as the
//! rules of a security group.

use serde::Deserialize;
use std::collections::BTreeMap;

/// An attribute of a parent object, and the resource types that manage its entries.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    pub parents: Vec<String>,
    pub attribute: String,
    pub form: Form,
    /// Whether all types that fill the attribute are listed. An entry that no record describes was
    /// then made outside, even if it appears during an apply.
    #[serde(default)]
    pub complete: bool,
    /// In a parent that has these values, the service fills the attribute.
    pub filled_by_service_if: Option<BTreeMap<String, String>>,
    pub children: Vec<Child>,
}

/// How an attribute is split into entries.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Form {
    /// Security group rules: an entry for each protocol, port range and source.
    Rules,
    /// An entry for each element. Its key is the first of these attributes that is set, or the
    /// element itself if none are listed.
    Elements(Vec<String>),
    /// One entry, like a bucket's policy. Destroying the resource that manages it removes it.
    Document,
    /// One entry, which may remain after the resource that manages it is destroyed.
    Setting(ServiceDefault),
}

/// The value that a service gives to a setting.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceDefault {
    None,
    /// A value that contains no other string than this.
    Only(String),
    /// The grant of an S3 bucket to its owner.
    OwnerGrant,
    /// The policy that opens an SNS topic to its account.
    TopicPolicy,
    /// The policy that opens a KMS key to its account.
    KeyPolicy,
}

/// A resource type that manages entries in an attribute of another object.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Child {
    #[serde(rename = "type")]
    pub ty: String,
    /// The attribute that holds the ID or ARN of one or more parents.
    pub parent: String,
    pub manages: Manages,
    /// The values that a resource must have, if its type serves several attributes.
    #[serde(default)]
    pub only_if: BTreeMap<String, String>,
}

/// Which entries of its parent's attribute a resource manages.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Manages {
    /// The whole attribute. Any change to it then shows as drift of that resource itself.
    All,
    /// The security group rules that the resource describes.
    Rules,
    /// The element that the first set attribute of these identifies, or each one that it lists.
    Element(Vec<String>),
}
