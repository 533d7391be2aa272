//! The facts about a change by which other plans recognise a conflict at another address.

use crate::address_prefix::AddressPrefix;
use crate::state::Revision;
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
    /// The uses of the object that was claimed, if they differ. The change may be refused or fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier: Option<EarlierUses>,
    /// The former names of the blocks around a new instance, from `moved` blocks.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub renamed_from: BTreeSet<AddressPrefix>,
    /// The block or module instance whose removal or rename takes the object from this address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vacates: Option<AddressPrefix>,
}

/// The uses that the object had at this revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierUses {
    pub revision: String,
    pub uses: BTreeSet<AddressPrefix>,
}

impl Footprint {
    /// The uses of the recorded object, given the record's current revision. Only a successful
    /// update is known to have ended the earlier ones.
    pub fn recorded_uses(&self, revision: &str) -> BTreeSet<AddressPrefix> {
        let Some(earlier) = &self.earlier else { return self.uses.clone() };
        let [then, now] = [earlier.revision.as_str(), revision].map(|text| Revision(text.into()));
        if then == now {
            earlier.uses.clone()
        } else if then.is_of_same_object(&now) {
            self.uses.clone()
        } else {
            &earlier.uses | &self.uses
        }
    }
}
