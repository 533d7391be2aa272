//! The progress of a transaction, as its records show it.

use engine_model::record_format::body::{Claim, ClaimState};
use engine_model::state::InstanceState;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::ResourceInstance;

/// The progress of each claimed instance of a write set.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Progress {
    /// The progress of each instance, by address.
    pub members: BTreeMap<ResourceInstance, MemberProgress>,
}

/// The progress of one instance of a write set.
#[derive(Clone, Debug, PartialEq)]
pub struct MemberProgress {
    /// The status of the instance's claim.
    pub standing: ClaimStatus,
    /// The instance's recorded objects.
    pub state: Arc<InstanceState>,
}

/// The status of a claim.
#[derive(Clone, Debug, PartialEq)]
pub enum ClaimStatus {
    /// Not begun, or between two calls. [`MemberProgress::state`] has the result of any earlier
    /// call. In a create-before-destroy replacement, [`Claim::put_aside`] names the old object.
    ToDo(Claim),
    /// A provider was called, and its response is not recorded.
    InFlight(Claim),
    /// Plumbline stopped the provider during the call.
    Unfinished(Claim),
    /// Nothing more is to be done.
    Done {
        /// Whether something failed, so that dependents are skipped.
        failed: bool,
    },
}

impl ClaimStatus {
    pub(super) fn from_claim(claim: Claim) -> ClaimStatus {
        match claim.state {
            ClaimState::Claimed => ClaimStatus::ToDo(claim),
            ClaimState::Applying => ClaimStatus::InFlight(claim),
            ClaimState::Unfinished => ClaimStatus::Unfinished(claim),
            ClaimState::Done => ClaimStatus::Done { failed: claim.failed },
        }
    }
}

impl MemberProgress {
    /// Whether work on the instance has begun, so that its record may differ from what the plan
    /// saw.
    pub fn is_begun(&self) -> bool {
        match &self.standing {
            ClaimStatus::ToDo(claim) => claim.begun,
            ClaimStatus::InFlight(_) | ClaimStatus::Unfinished(_) | ClaimStatus::Done { .. } => {
                true
            }
        }
    }
}

impl Progress {
    /// Whether work has begun on no instance, so that there is no earlier work to examine before
    /// applying.
    pub fn is_fresh(&self) -> bool {
        !self.members.values().any(MemberProgress::is_begun)
    }
}
