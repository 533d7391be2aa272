//! The change counts of a plan. [`ChangeCounts`] is a released type and cannot gain fields, so newer counts are in
//! [`RecordChanges`].

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How many objects a plan changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeCounts {
    /// Objects to create, including replacements.
    pub add: u64,
    /// Objects to update in place.
    pub change: u64,
    /// Objects to destroy, including replacements.
    pub destroy: u64,
    /// Objects to import.
    pub import: u64,
}

/// The changes of a plan that leave real infrastructure as it is, other than imports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RecordChanges {
    /// Objects to remove from the records without destroying them.
    pub forget: u64,
    /// Objects that only move to another address.
    #[serde(rename = "move")]
    pub moved: u64,
}

impl RecordChanges {
    pub fn is_empty(&self) -> bool {
        *self == RecordChanges::default()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlanCounts {
    pub objects: ChangeCounts,
    pub records: RecordChanges,
}

impl PlanCounts {
    pub fn total(&self) -> u64 {
        let ChangeCounts { add, change, destroy, import } = self.objects;
        [add, change, destroy, import, self.records.forget, self.records.moved]
            .into_iter()
            .fold(0, u64::saturating_add)
    }

    /// The counts that are not zero: `1 to add, 2 to move`. Empty if all are.
    pub fn line(&self) -> String {
        let ChangeCounts { add, change, destroy, import } = self.objects;
        let counts = [
            (import, "import"),
            (add, "add"),
            (change, "change"),
            (destroy, "destroy"),
            (self.records.forget, "forget"),
            (self.records.moved, "move"),
        ];
        let parts = counts.iter().filter(|(count, _)| *count > 0);
        parts.map(|(count, verb)| format!("{count} to {verb}")).collect::<Vec<_>>().join(", ")
    }
}
