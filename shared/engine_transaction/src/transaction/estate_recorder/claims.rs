//! Updates claims during an apply, so that each record shows its call in flight and then the
//! outcome.

use super::messages::not_begun;
use super::{EstateRecorder, Kind, Mark, Slot, lock};
use crate::estate::{Swapped, swap_instance};
use crate::recorder::{Call, CallRefused, NothingMore, RecordError, Recorder, Step};
use crate::transaction::{ClaimStatus, MemberProgress, Progress, TransactionError};
use engine_model::environment::identifiers::hexadecimal;
use engine_model::hashing::HashMap;
use engine_model::record_format::body::{
    Candidate, Claim, ClaimState, ClaimedAction, Doubt, InstanceBody, JournalOutcome, ObjectMarks,
    PathBody, ProvisionersStanding, RecordKind, decode, encode,
};
use engine_model::state::InstanceState;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};
use values::address::ResourceInstance;

/// One lock for each instance, because a record can describe only one call in flight.
#[derive(Default)]
pub(super) struct InstanceLocks {
    locks: Mutex<HashMap<ResourceInstance, Arc<AsyncMutex<()>>>>,
    in_flight: Mutex<HashMap<ResourceInstance, OwnedMutexGuard<()>>>,
}

impl InstanceLocks {
    async fn take(&self, address: &ResourceInstance) -> OwnedMutexGuard<()> {
        let mutex = lock(&self.locks).entry(address.clone()).or_default().clone();
        mutex.lock_owned().await
    }

    /// Keeps the instance's lock until its call ends.
    pub(super) fn keep(&self, address: &ResourceInstance, guard: OwnedMutexGuard<()>) {
        lock(&self.in_flight).insert(address.clone(), guard);
    }

    /// Takes over the lock of the call in flight, or acquires the lock if there is no such call.
    pub(super) async fn end_of_call(&self, address: &ResourceInstance) -> OwnedMutexGuard<()> {
        let kept = lock(&self.in_flight).remove(address);
        match kept {
            Some(guard) => guard,
            None => self.take(address).await,
        }
    }
}

impl EstateRecorder {
    fn is_ours(&self, claim: &Claim) -> bool {
        claim.transaction == self.plan
    }

    /// The claim of this transaction that a record carries.
    pub(super) fn own_claim(&self, slot: &Slot) -> Option<Claim> {
        let claim = slot.carried.as_ref()?.claim.clone()?;
        self.is_ours(&claim).then_some(claim)
    }

    /// Whether the record shows that its object's provisioners are running.
    pub(super) fn is_provisioning(&self, slot: &Slot) -> bool {
        let claim = self.own_claim(slot);
        claim.is_some_and(|claim| claim.provisioners == Some(ProvisionersStanding::Begun))
    }

    pub(super) async fn begin_call(
        &self,
        address: &ResourceInstance,
        call: &Call,
    ) -> Result<(), CallRefused> {
        self.lease.may_begin()?;
        let guard = self.locks.take(address).await;
        // The lease may have ended while waiting for the lock.
        self.lease.may_begin()?;
        let slot = self.slot(address);
        let now = self.estate.clock.seconds();
        let mut state = (*slot.state).clone();
        if let Some(key) = &call.put_aside
            && let Some(object) = state.current.take()
        {
            state.deposed.insert(key.clone(), object);
        }
        if let Some(object) = &mut state.current {
            object.hidden_paths.add(&call.hidden_paths);
            object.is_kept |= call.is_kept;
        }
        let mut unmarked = None;
        // An instance outside the write set has no claim, so its call is not recorded.
        if call.needs_announcement()
            && let Some(mut claim) = self.own_claim(&slot)
        {
            unmarked = Some(claim.clone());
            claim.attempt = self.attempt;
            claim.object = call.object.clone();
            claim.action = call.action;
            claim.state = ClaimState::Applying;
            claim.provider = call.provider.as_ref().map(ToString::to_string);
            claim.token = call.token.clone();
            claim.stored_details = call.details.to_stored();
            if call.action == ClaimedAction::Create {
                let paths: Result<_, _> =
                    call.hidden_paths.sensitive.iter().map(PathBody::from_path).collect();
                let sensitive_paths = paths.map_err(|reason| not_begun(address, &reason))?;
                claim.marks = ObjectMarks { sensitive_paths, is_kept: call.is_kept };
            }
            claim.provisioners = call.provisioners;
            claim.started = Some(now);
            claim.begun = true;
            if let Some(key) = &call.put_aside {
                claim.put_aside = Some(key.to_string());
            }
            self.write_begin(address, &slot, state, claim).await?;
        }
        if let Err(refusal) = self.owe_following(address, call).await {
            let state = (*slot.state).clone();
            // If this write fails, the next invocation looks for the effects of a call that was
            // never made.
            if let Some(claim) = unmarked
                && let Err(error) =
                    self.write_begin(address, &self.slot(address), state, claim).await
            {
                tracing::warn!(%error, "cannot take back the mark of a call");
            }
            return Err(refusal);
        }
        lock(&self.journal).begin(address, &call.object, call.action, now);
        self.locks.keep(address, guard);
        Ok(())
    }

    /// Lists the actions after a call that is marked, and checks that it may still be sent.
    async fn owe_following(
        &self,
        address: &ResourceInstance,
        call: &Call,
    ) -> Result<(), CallRefused> {
        let listed = self.owed.replace(&call.following).await;
        listed.map_err(|error| not_begun(address, &error).note_outage(&error))?;
        // The lease may have ended during the writes, or while this process was suspended.
        if let Err(nothing_more) = self.lease.may_begin() {
            self.strike_actions(&call.following).await;
            return Err(nothing_more.into());
        }
        Ok(())
    }

    async fn write_begin(
        &self,
        address: &ResourceInstance,
        slot: &Slot,
        state: InstanceState,
        claim: Claim,
    ) -> Result<(), CallRefused> {
        let refused = |reason: &dyn std::fmt::Display| not_begun(address, reason);
        let key = self.estate.keys.instance(address).map_err(|e| refused(&e))?;
        let kind = Kind::Result(Mark { claim: Some(claim), doubt: None, outcome: None });
        let mut body = self.body(&key, address, &state, slot, &kind).map_err(|e| refused(&e))?;
        let mut encoded = encode(&key, &body).map_err(|e| refused(&e))?;
        if self.estate.store.check_claim_size(&key, &encoded).is_err()
            && body.claim.as_mut().is_some_and(Claim::drop_intended_values)
        {
            encoded = encode(&key, &body).map_err(|e| refused(&e))?;
        }
        match swap_instance(&*self.estate.store, &key, encoded, &slot.version).await {
            Ok(Swapped::Written(version)) => {
                self.wrote(address, version, body, state);
                Ok(())
            }
            Ok(Swapped::Lost(stored)) => {
                if !self.lease.is_still_ours().await {
                    return Err(NothingMore::TakenOver.into());
                }
                let by = stored.and_then(|record| decode::<InstanceBody>(&key, &record.body).ok());
                let by = match by.map(|body| body.written_by) {
                    Some(writer) => {
                        format!("run {} by {} wrote its record", writer.run, writer.principal)
                    }
                    None => "its record was removed".to_owned(),
                };
                Err(refused(&by).into())
            }
            Err(error) => Err(refused(&error).note_outage(&error.into()).into()),
        }
    }

    /// The claim and journal outcome to record for an instance after a step.
    pub(super) fn mark(&self, address: &ResourceInstance, step: Step) -> Mark {
        let slot = self.slot(address);
        let Some(mut claim) = self.own_claim(&slot) else {
            return Mark { outcome: Some(JournalOutcome::Recorded), ..Mark::default() };
        };
        let member = self.members.get(address);
        let action = claim.action;
        claim.attempt = self.attempt;
        claim.begun = true;
        match step {
            Step::Provisioning => claim.state = ClaimState::Applying,
            Step::Between | Step::BeforeProvisioners => {
                claim.state = ClaimState::Claimed;
                if let Some(member) = member {
                    claim.object = member.object.clone();
                    claim.action = member.action;
                }
            }
            Step::Done | Step::Failed => claim.state = ClaimState::Done,
        }
        claim.provisioners = match step {
            Step::BeforeProvisioners => Some(ProvisionersStanding::Pending),
            Step::Provisioning => Some(ProvisionersStanding::Begun),
            Step::Between | Step::Done | Step::Failed => None,
        };
        claim.failed |= step == Step::Failed;
        claim.token = None;
        claim.stored_details = None;
        claim.started = None;
        claim.marks = ObjectMarks::default();
        claim.provider = None;
        let outcome = match step {
            Step::Provisioning => None,
            Step::Between | Step::Done | Step::BeforeProvisioners => Some(JournalOutcome::Recorded),
            Step::Failed => Some(JournalOutcome::Failed),
        };
        // A change without a provider call has no journal entry yet.
        let mut journal = lock(&self.journal);
        if !journal.is_begun(address) && step != Step::Between {
            journal.begin(address, &claim.object, action, self.estate.clock.seconds());
        }
        Mark { claim: Some(claim), doubt: None, outcome }
    }

    pub(super) async fn put_doubt(
        &self,
        address: &ResourceInstance,
        claim: &Claim,
        candidates: Vec<Candidate>,
    ) -> Result<(), RecordError> {
        let mut mark = self.mark(address, Step::Failed);
        mark.outcome = Some(JournalOutcome::InDoubt);
        mark.doubt = Some((Doubt::about(claim, self.estate.clock.seconds()), candidates));
        let mut state = (*self.slot(address).state).clone();
        if claim.found_object(state.current.as_ref()).is_some() {
            state.current = None;
        }
        self.put(address, &state, Kind::Result(mark)).await
    }

    /// Unlocks the instances with unanswered calls, so that further calls can be made.
    pub(crate) fn abandon_calls(&self) {
        lock(&self.locks.in_flight).clear();
    }

    /// Instances with a create of this transaction that is in doubt, or was never answered.
    pub(crate) fn in_doubt(&self) -> Vec<ResourceInstance> {
        let slots = lock(&self.slots);
        let mut addresses: Vec<_> = slots
            .iter()
            .filter(|(_, slot)| self.is_in_doubt(slot))
            .map(|(address, _)| address.clone())
            .collect();
        addresses.sort();
        addresses
    }

    fn is_in_doubt(&self, slot: &Slot) -> bool {
        let doubt = slot.carried.as_ref().and_then(|facts| facts.doubt.as_ref());
        if doubt.is_some_and(|doubt| doubt.transaction == self.plan) {
            return true;
        }
        !self.is_provisioning(slot)
            && self.own_claim(slot).is_some_and(|claim| {
                claim.state == ClaimState::Applying && claim.action == ClaimedAction::Create
            })
    }

    /// Calls that were begun and never answered.
    fn unanswered(&self) -> BTreeMap<ResourceInstance, Claim> {
        let slots = lock(&self.slots);
        let unanswered = |(address, slot): (&ResourceInstance, &Arc<Slot>)| {
            let claim = self.own_claim(slot)?;
            let is_open = claim.state == ClaimState::Applying
                || claim.found_object(slot.state.current.as_ref()).is_some();
            let lost = is_open && slot.stray.is_none();
            lost.then(|| (address.clone(), claim))
        };
        slots.iter().filter_map(unanswered).collect()
    }

    pub(crate) fn creates_to_look_up(&self) -> Vec<ResourceInstance> {
        self.unanswered()
            .into_iter()
            .filter(|(_, claim)| claim.can_be_looked_up())
            .map(|(address, _)| address)
            .collect()
    }

    /// Instances with an unanswered update or delete. It may still take effect, and must then make
    /// stale any plan that read the object earlier. Creates are left out, because a late one is
    /// found when its doubt is resolved.
    pub(crate) fn unanswered_changes(&self) -> Vec<ResourceInstance> {
        let changes = self
            .unanswered()
            .into_iter()
            .filter(|(_, claim)| claim.action != ClaimedAction::Create);
        changes.map(|(address, _)| address).collect()
    }

    /// Ends the claims of unanswered calls. A create becomes a doubt. Any other object gets a new
    /// revision, which makes dependent plans stale. Call this before the commit, once
    /// [`EstateRecorder::unanswered_changes`] can no longer take effect.
    pub(crate) async fn end_unanswered_claims(&self) -> Result<(), TransactionError> {
        let plan = &self.plan;
        for (address, claim) in self.unanswered() {
            let now = self.estate.clock.seconds();
            let changed = self.estate.amend(&address, |body| {
                let ours = body.claim.as_ref().is_some_and(|stored_claim| {
                    stored_claim.transaction == *plan && stored_claim.state == claim.state
                });
                if !ours {
                    return false;
                }
                if let Some(claim) = &mut body.claim {
                    claim.state = ClaimState::Done;
                    claim.failed = true;
                }
                if body.doubt_found_object(&claim, now) {
                    return true;
                }
                match (claim.provisioners, claim.action) {
                    // The object is already recorded, as tainted.
                    (Some(ProvisionersStanding::Begun), _) => {}
                    (_, ClaimedAction::Create) => body.set_doubt(&claim, now, Vec::new()),
                    _ if body.kind == RecordKind::Live => {
                        body.revision = hexadecimal(&*self.estate.random);
                        body.depend_as_claimed(&claim);
                    }
                    _ => {}
                }
                true
            });
            changed.await?;
            self.settle(
                &address,
                match claim.provisioners {
                    Some(ProvisionersStanding::Begun) => JournalOutcome::Failed,
                    _ => JournalOutcome::InDoubt,
                },
            );
        }
        Ok(())
    }

    /// The progress of each instance that this transaction has claimed.
    pub(crate) fn progress(&self) -> Progress {
        let slots = lock(&self.slots);
        let member = |(address, slot): (&ResourceInstance, &Arc<Slot>)| {
            let standing = ClaimStatus::from_claim(self.own_claim(slot)?);
            let state = slot.state.clone();
            Some((address.clone(), MemberProgress { standing, state }))
        };
        Progress { members: slots.iter().filter_map(member).collect() }
    }
}
