//! The stored definition of a root output.

use crate::address_prefix::AddressPrefix;
use crate::environment::identifiers::PlanId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The definition of a root output, from the last plan that changed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedDefinition {
    pub digest: String,
    /// The digest that includes the arguments of data sources. `None` if the output uses none, or
    /// the definition was recorded without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_data: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uses: Option<OutputUses>,
    /// That plan's transaction. It writes the output's value only when it ends.
    pub transaction: PlanId,
    /// The run that applied that plan and who started it, for messages.
    pub by: String,
}

/// The existing objects that an output used when a new definition last changed its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputUses {
    /// The estate's serial at that time. Plans with a higher one have seen the definition.
    pub serial: u64,
    pub instances: BTreeSet<AddressPrefix>,
}
