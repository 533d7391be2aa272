//! One resource in a catalog.

use super::attributes::Attributes;
use super::history::RecordEvent;
use super::identity::ObjectIdentity;
use crate::inventory::ResourceStatus;
use serde::{Deserialize, Serialize};

/// The names that a resource is found by. A sensitive one is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Names {
    pub address: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arn: Option<String>,
    /// The remote object that the estate records, if that can be identified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectIdentity>,
    /// Whether only the history still has the resource.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub removed: bool,
    /// Whether a secret hides the ID, the ARN or a part of the address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub masked: bool,
}

impl Names {
    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        [&self.address].into_iter().chain(&self.id).chain(&self.arn).map(String::as_str)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Resource {
    pub names: Names,
    pub ty: String,
    pub provider: Option<String>,
    pub status: ResourceStatus,
    /// The revision of the record that the attributes are from.
    pub(super) revision: Option<String>,
    /// `None` if there is no current object, or no run had the schema that tells which of its
    /// attributes are sensitive.
    pub attributes: Option<Attributes>,
    /// The latest changes of its record, newest first.
    pub history: Vec<RecordEvent>,
    /// How many earlier changes `history` leaves out.
    pub earlier_events: usize,
}
