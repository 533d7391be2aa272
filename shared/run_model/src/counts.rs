//! The change counts of a plan. Code works with [`PlanCounts`]. Stored records and API responses
//! have them in two fields, `changes` ([`ChangeCounts`]) and `record_changes` ([`RecordChanges`]).

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How many objects a plan changes in each way. A replacement counts in both `add` and `destroy`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlanCounts {
    pub import: u64,
    pub add: u64,
    pub change: u64,
    pub destroy: u64,
    pub forget: u64,
    pub moved: u64,
}

impl PlanCounts {
    /// The counts in the two JSON fields. `None` if there is no plan.
    pub fn join(objects: Option<ChangeCounts>, records: RecordChanges) -> Option<PlanCounts> {
        let ChangeCounts { add, change, destroy, import } = objects?;
        let RecordChanges { forget, moved } = records;
        Some(PlanCounts { import, add, change, destroy, forget, moved })
    }

    /// The inverse of [`PlanCounts::join`].
    pub fn split(counts: Option<PlanCounts>) -> (Option<ChangeCounts>, RecordChanges) {
        let PlanCounts { import, add, change, destroy, forget, moved } = counts.unwrap_or_default();
        let objects = counts.map(|_| ChangeCounts { add, change, destroy, import });
        (objects, RecordChanges { forget, moved })
    }

    pub fn total(&self) -> u64 {
        self.by_verb().into_iter().map(|(count, _)| count).fold(0, u64::saturating_add)
    }

    /// The counts that are not zero: `1 to add, 2 to move`. Empty if all are.
    pub fn line(&self) -> String {
        self.by_verb()
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, verb)| format!("{count} to {verb}"))
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn by_verb(&self) -> [(u64, &'static str); 6] {
        [
            (self.import, "import"),
            (self.add, "add"),
            (self.change, "change"),
            (self.destroy, "destroy"),
            (self.forget, "forget"),
            (self.moved, "move"),
        ]
    }
}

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
