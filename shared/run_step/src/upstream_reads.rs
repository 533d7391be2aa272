//! The upstream outputs that a plan has read. Review once compares those of a pull request's plan
//! with those of the plan after the merge.

use engine_model::saved_plan::{Bundle, SavedPlan};
use run_model::reference::EstateReference;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// They are a file of the plan's bundle, so the plan's signature covers them.
const BUNDLED_PATH: &str = ".terraform/plumbline-upstream.json";

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UpstreamReads {
    /// The serial of each estate's records, just after its outputs were read.
    pub serials: BTreeMap<EstateReference, u64>,
    /// The planned outputs that a preview uses and does not know in full, by the address of the
    /// data source that has returned them.
    pub unknown_outputs: BTreeMap<String, UnknownOutputs>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct UnknownOutputs {
    pub estate: EstateReference,
    pub names: BTreeSet<String>,
}

impl UpstreamReads {
    /// Empty if the plan has read no estate, or has not recorded its reads.
    pub fn from_plan(plan: &SavedPlan) -> UpstreamReads {
        let file = plan.bundle.files.get(BUNDLED_PATH);
        file.and_then(|json| serde_json::from_slice(json).ok()).unwrap_or_default()
    }

    pub fn store(&self, bundle: &mut Bundle) {
        if *self != UpstreamReads::default() {
            // Maps with string keys always have a JSON form.
            let json = serde_json::to_vec(self).unwrap_or_default();
            bundle.files.insert(BUNDLED_PATH.into(), json.into());
        }
    }

    /// The estates that have yet to produce the unknown outputs.
    pub fn awaited(&self) -> BTreeSet<EstateReference> {
        self.unknown_outputs.values().map(|outputs| outputs.estate.clone()).collect()
    }
}
