//! Decides by instance whether an object refers to something that a plan deletes. Its recorded
//! dependencies name whole blocks.

use super::uses::deleted_by_prefix;
use crate::estate::RecordFacts;
use engine_model::address_prefix::AddressPrefix;
use engine_model::hashing::HashMap;
use engine_model::plan::Plan;
use engine_model::record_format::body::fields::{REFERENCES, References};
use engine_model::record_format::body::{Claim, ClaimState, UnknownFields};
use engine_model::state::InstanceState;
use values::address::{ConfigResource, ResourceInstance};

/// The references of the object that a finished claim has left. After a failure, the object may
/// still have earlier ones.
pub(super) fn finished_references(claim: &Claim, fields: &UnknownFields) -> Option<References> {
    let has_succeeded = claim.state == ClaimState::Done && !claim.failed;
    if has_succeeded { claimed_references(claim, fields) } else { None }
}

fn claimed_references(claim: &Claim, fields: &UnknownFields) -> Option<References> {
    REFERENCES.read(fields).filter(|references| references.transaction == claim.transaction)
}

/// The instances that a plan deletes or replaces.
pub(super) struct DeletedInstances<'a>(HashMap<AddressPrefix, &'a ResourceInstance>);

impl<'a> DeletedInstances<'a> {
    pub(super) fn from_plan(plan: &'a Plan) -> DeletedInstances<'a> {
        DeletedInstances(deleted_by_prefix(plan))
    }

    /// Whether a claimed change is known to use none of them.
    pub(super) fn are_unused_by_claim(&self, facts: &RecordFacts, claim: &Claim) -> bool {
        self.are_outside(claimed_references(claim, &facts.unknown))
    }

    /// Whether a recorded instance is known to use none of them through this dependency.
    pub(super) fn are_unused_by_record(
        &self,
        facts: &RecordFacts,
        instance: &InstanceState,
        dependency: &ConfigResource,
    ) -> bool {
        let Some(claim) = &facts.claim else { return false };
        // An apply without a change to the instance can add a dependency, and leaves the claim.
        instance.deposed.is_empty()
            && claim.dependencies.contains(&dependency.to_string())
            && self.are_outside(finished_references(claim, &facts.unknown))
    }

    fn are_outside(&self, references: Option<References>) -> bool {
        references.is_some_and(|references| {
            references.prefixes.iter().all(|prefix| !self.0.contains_key(prefix))
        })
    }
}
