//! The facts about a change by which other plans recognise a conflict at another address.

use crate::address_prefix::AddressPrefix;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// It is written with the claim, so that other plans see it before the change is made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Footprint {
    /// The digest of the object's type, destination and key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The instances whose IDs are in the object's arguments, other than its dependencies.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub uses: BTreeSet<AddressPrefix>,
    /// The former names of the blocks around a new instance, from `moved` blocks.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub renamed_from: BTreeSet<AddressPrefix>,
    /// The block or module instance whose removal or rename takes the object from this address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vacates: Option<AddressPrefix>,
}
