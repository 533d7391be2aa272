//! Tracks each instance's progress: the work that earlier invocations did, and the work that
//! remains.

use engine_model::hashing::HashMap;
use engine_model::object::{DeposedKey, StoredObject};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::record_format::body::{
    Claim, ClaimedAction, ClaimedObject, ProvisionersStanding,
};
use engine_transaction::recorder::Step;
use engine_transaction::transaction::{ClaimStatus, MemberProgress, Progress};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::OwnedMutexGuard;
use values::address::ResourceInstance;

/// One step of an instance's change. A replacement has two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part<'a> {
    /// Its current object is created, updated or read.
    Change,
    /// Its current object, or the deposed one with this key, is deleted.
    Destroy(Option<&'a DeposedKey>),
}

/// The progress of one step of a change (a create, update, read or delete), as earlier invocations
/// left it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum StepProgress {
    /// Not started. `again` is set in a resumed invocation, because the remote object may have
    /// changed since the plan was validated.
    ToDo { again: bool },
    /// Completed.
    Done,
    /// Failed, and not retried.
    Failed,
    /// A provider call was started, and its result is not recorded.
    InFlight(Box<Claim>),
    /// The object is recorded, but its call did not finish.
    Unfinished,
    /// The object exists, and its provisioners have not started.
    ToProvision,
    /// The object exists, and its provisioners may have run.
    Provisioning(Box<Claim>),
}

/// The remaining work on an instance.
#[derive(Default)]
struct Remaining {
    parts: usize,
    failed: bool,
    /// A call was started and got no response. The record holds its claim until the transaction
    /// ends, and has no room for another.
    in_flight: bool,
}

/// The progress of all instances in one apply.
pub(crate) struct Members {
    resumed: Option<Progress>,
    remaining: Mutex<HashMap<ResourceInstance, Remaining>>,
    /// A lock for each instance whose change has several steps. A record can show only one call in
    /// flight, so the steps run one at a time.
    locks: HashMap<ResourceInstance, Arc<tokio::sync::Mutex<()>>>,
    /// The failures of earlier invocations that this walk has reached.
    failed_earlier: Mutex<BTreeSet<ResourceInstance>>,
    /// The instances that this invocation found to be in doubt.
    doubts: Mutex<BTreeSet<ResourceInstance>>,
}

impl Members {
    /// `parts` yields an instance's address once for each step of its change, so twice for a
    /// replacement.
    pub(crate) fn new(
        resumed: Option<Progress>,
        parts: impl Iterator<Item = ResourceInstance>,
    ) -> Members {
        let mut remaining = HashMap::<ResourceInstance, Remaining>::default();
        for address in parts {
            remaining.entry(address).or_default().parts += 1;
        }
        let locks = remaining
            .iter()
            .filter(|(_, remaining)| remaining.parts > 1)
            .map(|(address, _)| (address.clone(), Arc::default()))
            .collect();
        Members {
            resumed,
            locks,
            remaining: Mutex::new(remaining),
            failed_earlier: Mutex::default(),
            doubts: Mutex::default(),
        }
    }

    /// The progress of earlier invocations. `None` in the first.
    pub(crate) fn resumed(&self) -> Option<&Progress> {
        self.resumed.as_ref()
    }

    /// Whether an earlier invocation has done anything to an instance.
    pub(crate) fn is_begun(&self, address: &ResourceInstance) -> bool {
        let member = self.resumed.as_ref().and_then(|progress| progress.members.get(address));
        member.is_some_and(MemberProgress::is_begun)
    }

    /// Waits until no other step of the instance's change is running.
    pub(crate) async fn lock(&self, address: &ResourceInstance) -> Option<OwnedMutexGuard<()>> {
        match self.locks.get(address) {
            Some(lock) => Some(lock.clone().lock_owned().await),
            None => None,
        }
    }

    fn remaining(&self) -> MutexGuard<'_, HashMap<ResourceInstance, Remaining>> {
        self.remaining.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes whether one step of an instance's change succeeded, and returns the progress to record
    /// with its result.
    pub(crate) fn step(&self, address: &ResourceInstance, ok: bool) -> Step {
        let mut remaining_by_address = self.remaining();
        let Some(remaining) = remaining_by_address.get_mut(address) else { return Step::Done };
        remaining.failed |= !ok;
        if remaining.failed {
            Step::Failed
        } else if remaining.parts <= 1 {
            Step::Done
        } else {
            Step::Between
        }
    }

    /// Notes that a call's result is unknown. No further call is started for the instance.
    pub(crate) fn leave_in_flight(&self, address: &ResourceInstance) {
        if let Some(remaining) = self.remaining().get_mut(address) {
            remaining.failed = true;
            remaining.in_flight = true;
        }
    }

    /// Whether this process left a call on the instance in flight.
    pub(crate) fn is_left_in_flight(&self, address: &ResourceInstance) -> bool {
        self.remaining().get(address).is_some_and(|remaining| remaining.in_flight)
    }

    /// The progress to record with a move or import, which comes before any other step of the
    /// instance's change.
    pub(crate) fn step_before_parts(&self, address: &ResourceInstance) -> Step {
        if self.remaining().contains_key(address) { Step::Between } else { Step::Done }
    }

    /// Notes that one step of an instance's change has ended, whatever its result.
    pub(crate) fn end_part(&self, address: &ResourceInstance) {
        if let Some(remaining) = self.remaining().get_mut(address) {
            remaining.parts = remaining.parts.saturating_sub(1);
        }
    }

    /// Whether all steps of an instance's change have ended, and none has failed.
    pub(crate) fn has_succeeded(&self, address: &ResourceInstance) -> bool {
        self.remaining()
            .get(address)
            .is_some_and(|remaining| remaining.parts == 0 && !remaining.failed)
    }

    /// Notes that an instance failed in an earlier invocation.
    pub(crate) fn mark_failed_earlier(&self, address: &ResourceInstance) {
        let mut failed = self.failed_earlier.lock().unwrap_or_else(PoisonError::into_inner);
        failed.insert(address.clone());
    }

    pub(crate) fn earlier_failures(&self) -> BTreeSet<ResourceInstance> {
        self.failed_earlier.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Notes that an object may exist that no record describes.
    pub(crate) fn mark_in_doubt(&self, address: &ResourceInstance) {
        self.doubts.lock().unwrap_or_else(PoisonError::into_inner).insert(address.clone());
    }

    pub(crate) fn is_in_doubt(&self, address: &ResourceInstance) -> bool {
        self.doubts.lock().unwrap_or_else(PoisonError::into_inner).contains(address)
    }

    pub(crate) fn doubts(&self) -> BTreeSet<ResourceInstance> {
        self.doubts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The progress of one step of a change. `at_first` returns the current object as it was before
    /// any step ran.
    pub(crate) fn progress(
        &self,
        change: &ResourceInstanceChange,
        part: Part<'_>,
        at_first: impl FnOnce() -> Option<StoredObject>,
    ) -> StepProgress {
        let Some(progress) = &self.resumed else { return StepProgress::ToDo { again: false } };
        let to_do = StepProgress::ToDo { again: true };
        let Some(member) = progress.members.get(&change.address) else { return to_do };
        match &member.standing {
            ClaimStatus::Done { failed: true } => StepProgress::Failed,
            ClaimStatus::Done { failed: false } => StepProgress::Done,
            ClaimStatus::ToDo(claim) if !claim.begun => to_do,
            ClaimStatus::ToDo(claim) if part == Part::Change && is_to_provision(claim) => {
                StepProgress::ToProvision
            }
            ClaimStatus::InFlight(claim) if part == Part::Change && is_provisioning(claim) => {
                StepProgress::Provisioning(Box::new(claim.clone()))
            }
            ClaimStatus::InFlight(claim) if concerns(claim, part) => {
                StepProgress::InFlight(Box::new(claim.clone()))
            }
            ClaimStatus::Unfinished(claim) if concerns(claim, part) => StepProgress::Unfinished,
            ClaimStatus::ToDo(_) | ClaimStatus::InFlight(_) | ClaimStatus::Unfinished(_) => {
                if self.is_done(change, part, member, at_first().as_ref()) {
                    StepProgress::Done
                } else {
                    // This apply has already changed the record, so it cannot be compared with the
                    // plan.
                    StepProgress::ToDo { again: false }
                }
            }
        }
    }

    /// Whether the record of a started instance shows that this step of its change is done.
    fn is_done(
        &self,
        change: &ResourceInstanceChange,
        part: Part<'_>,
        member: &MemberProgress,
        at_first: Option<&StoredObject>,
    ) -> bool {
        let current = member.state.current.as_ref();
        let replaced = current != at_first;
        match (part, change.action) {
            // Until the replacement has started, the old object is still current and not yet
            // deposed.
            (Part::Destroy(Some(_)), Action::CreateThenDelete)
                if put_aside(&member.standing).is_none() =>
            {
                false
            }
            (Part::Destroy(Some(key)), _) => !member.state.deposed.contains_key(key),
            (Part::Destroy(None), _) => current.is_none() || replaced,
            (Part::Change, Action::CreateThenDelete) => {
                put_aside(&member.standing).is_some() && current.is_some()
            }
            (Part::Change, Action::DeleteThenCreate) => current.is_some() && replaced,
            // Work on the instance has begun, but that may have been another step of its change, or
            // only a move or import.
            (Part::Change, _) => {
                self.locks.contains_key(&change.address) && current.is_some() && replaced
            }
        }
    }
}

/// The key under which a create-first replacement has deposed the old object.
pub(crate) fn put_aside(standing: &ClaimStatus) -> Option<DeposedKey> {
    match standing {
        ClaimStatus::ToDo(claim)
        | ClaimStatus::InFlight(claim)
        | ClaimStatus::Unfinished(claim) => claim.put_aside.as_deref().map(DeposedKey::from_stored),
        ClaimStatus::Done { .. } => None,
    }
}

fn is_to_provision(claim: &Claim) -> bool {
    claim.provisioners == Some(ProvisionersStanding::Pending)
}

fn is_provisioning(claim: &Claim) -> bool {
    claim.provisioners == Some(ProvisionersStanding::Begun)
}

/// Whether the call that a claim describes belongs to this step of the change.
fn concerns(claim: &Claim, part: Part<'_>) -> bool {
    match (&claim.object, part) {
        (ClaimedObject::Current, Part::Change) => claim.action != ClaimedAction::Delete,
        (ClaimedObject::Current, Part::Destroy(None)) => claim.action == ClaimedAction::Delete,
        (ClaimedObject::Deposed(key), Part::Destroy(Some(own_key))) => key == own_key.as_str(),
        _ => false,
    }
}
