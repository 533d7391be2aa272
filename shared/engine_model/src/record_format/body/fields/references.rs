//! The instances that an object refers to.

use crate::address_prefix::AddressPrefix;
use crate::environment::identifiers::PlanId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Narrows a claim's dependencies, which name whole blocks, to the instances that its change uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct References {
    /// The field describes only this transaction's claim.
    pub transaction: PlanId,
    /// Every instance that the object may refer to is under one of these.
    pub prefixes: BTreeSet<AddressPrefix>,
}
