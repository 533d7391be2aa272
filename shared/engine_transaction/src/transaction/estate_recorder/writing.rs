//! Writes one instance's record, or saves the result elsewhere if that fails.

use super::messages::{
    conflict, recorded_in_part, taken_over_while_provisioning, unprotected, unwritable,
};
use super::{EstateRecorder, Kind, Mark, Slot};
use crate::estate::{EstateError, RecordFacts, Swapped, swap, swap_instance};
use crate::recorder::RecordError;
use bytes::Bytes;
use engine_model::environment::identifiers::{RunId, WriteId, hexadecimal};
use engine_model::object::kept::Guard;
use engine_model::record_format::body::fields::{LAST_REVISION, SAVED_FOR, SavedFor};
use engine_model::record_format::body::{
    Claim, ClaimState, ClaimedAction, DoubtDetails, FORMAT, InstanceBody, JournalOutcome,
    ObjectBody, RecordKind, UnknownFields, WrittenBy, decode, encode,
};
use engine_model::state::{InstanceState, Revision};
use records::{Key, StoreError, Version};
use std::sync::Arc;
use values::address::{ResourceInstance, ResourceMode};
use values::quote::shell_quoted;
use values::remedy::PLUMB;

impl EstateRecorder {
    pub(super) fn body(
        &self,
        key: &Key,
        address: &ResourceInstance,
        state: &InstanceState,
        slot: &Slot,
        kind: &Kind,
    ) -> Result<InstanceBody, EstateError> {
        let live = state.current.is_some() || !state.deposed.is_empty();
        let object = |object| ObjectBody::from_object(key, object);
        let deposed =
            state.deposed.iter().map(|(key, stored)| Ok((key.to_string(), object(stored)?)));
        let unchanged = !slot.revision.0.is_empty() && slot.state.same_objects(state);
        let revision = match kind {
            _ if !live => String::new(),
            // A record that is new (a data source's) has no revision to keep.
            Kind::Refresh if !slot.revision.0.is_empty() => slot.revision.0.to_string(),
            Kind::Result(_) if unchanged => slot.revision.0.to_string(),
            Kind::Result(mark) if keeps_object(slot, state, mark) => {
                slot.revision.updated(hexadecimal(&*self.estate.random))
            }
            Kind::Refresh | Kind::Result(_) | Kind::Moved(..) => hexadecimal(&*self.estate.random),
        };
        let carried = slot.carried.as_deref();
        let mut unknown =
            carried.map_or_else(UnknownFields::new, |carried| carried.unknown.clone());
        if live || !slot.revision.0.is_empty() {
            let last = (!live).then(|| slot.revision.0.to_string());
            LAST_REVISION.write(&mut unknown, last.as_ref());
        }
        let doubt = match kind {
            Kind::Result(Mark { doubt: Some((doubt, candidates)), .. }) => {
                DoubtDetails::new(doubt, candidates.clone()).write(&mut unknown);
                Some(doubt.clone())
            }
            _ => carried.and_then(|carried| carried.doubt.clone()),
        };
        Ok(InstanceBody {
            format: FORMAT,
            address: address.to_string(),
            kind: match (live, carried.map(|carried| carried.kind)) {
                (true, _) => RecordKind::Live,
                // There was no object before and there is none now, so the record stays empty (a
                // shell) and needs no tombstone.
                (false, None | Some(RecordKind::Shell)) => RecordKind::Shell,
                (false, Some(RecordKind::Live | RecordKind::Tombstone)) => RecordKind::Tombstone,
            },
            revision,
            write_id: WriteId::new(&*self.estate.random),
            written_at: self.estate.clock.seconds(),
            written_by: self.written_by.clone(),
            object: state.current.as_ref().map(object).transpose()?,
            deposed: deposed.collect::<Result<_, EstateError>>()?,
            moved_from: match kind {
                Kind::Moved(from, _) => Some(from.clone()),
                Kind::Result(_) | Kind::Refresh => {
                    carried.and_then(|carried| carried.moved_from.clone())
                }
            },
            claim: match kind {
                Kind::Refresh => carried.and_then(|carried| carried.claim.clone()),
                Kind::Result(mark) | Kind::Moved(_, mark) => mark.claim.clone(),
            },
            doubt,
            unknown,
        })
    }

    /// Writes one record. After an error, the result may still have been saved in a separate record
    /// or in a file.
    pub(super) async fn put(
        &self,
        address: &ResourceInstance,
        state: &InstanceState,
        kind: Kind,
    ) -> Result<(), RecordError> {
        let slot = self.slot(address);
        let outcome = match &kind {
            Kind::Result(mark) | Kind::Moved(_, mark) => mark.outcome,
            Kind::Refresh => Some(JournalOutcome::Recorded),
        };
        let settle = || {
            if let Some(outcome) = outcome {
                self.settle(address, outcome);
            }
        };
        if slot.stray.is_none() && !changes_record(&slot, state, &kind) {
            settle();
            return Ok(());
        }
        let key = self.estate.keys.instance(address).map_err(|e| unwritable(address, &e.into()))?;
        let body = self
            .body(&key, address, state, &slot, &kind)
            .map_err(|error| unwritable(address, &error))?;
        // A refresh is not claimed, so it yields to any concurrent writer.
        let yields = matches!(kind, Kind::Refresh);
        let vacant = yields && self.is_vacant(address, &slot).await;
        let expected = match &state.version {
            Some(planned) if yields && !vacant && self.own_claim(&slot).is_none() => planned,
            _ => &slot.version,
        };
        let was_guarded = slot.state.current.as_ref().is_some_and(|old| old.prevent_destroy);
        // A new version would keep the other transaction from recording its result.
        if yields && state.version.is_some() && self.is_held_by_other(&slot).await {
            return yield_to_other(address, state, was_guarded);
        }
        if slot.stray.is_some() {
            if yields {
                return Ok(());
            }
            return self.put_stray(address, state, &slot, body, None).await;
        }
        let encoded = encode(&key, &body).map_err(|e| unwritable(address, &e.into()))?;
        let store = &*self.estate.store;
        let first = if yields {
            swap(store, &key, encoded.clone(), expected).await
        } else {
            swap_instance(store, &key, encoded.clone(), expected).await
        };
        let (written, partial) = match first {
            Err(error @ StoreError::TooLarge { .. }) if !yields => {
                let minimal =
                    encode(&key, &body.minimal()).map_err(|e| unwritable(address, &e.into()))?;
                (swap(store, &key, minimal, expected).await, Some(error))
            }
            written => (written, None),
        };
        match written {
            Ok(Swapped::Written(version)) => {
                self.wrote(address, version, body, state.clone());
                settle();
                partial.map_or(Ok(()), |error| Err(recorded_in_part(address, &error)))
            }
            Ok(Swapped::Lost(stored)) if yields => {
                let now = stored.and_then(|record| decode::<InstanceBody>(&key, &record.body).ok());
                let is_guarded =
                    now.and_then(|body| body.object).is_some_and(|now| now.prevent_destroy);
                yield_to_other(address, state, was_guarded || is_guarded)
            }
            // The object is recorded as tainted, and the run that took over has continued from
            // that.
            Ok(Swapped::Lost(_)) if self.is_provisioning(&slot) => {
                self.settle(address, JournalOutcome::Unrecorded);
                Err(taken_over_while_provisioning(address))
            }
            Ok(Swapped::Lost(stored)) => {
                let by = stored.and_then(|record| decode::<InstanceBody>(&key, &record.body).ok());
                self.put_stray(address, state, &slot, body, by.map(|body| body.written_by)).await
            }
            Err(error) => {
                self.settle(address, JournalOutcome::Unrecorded);
                // The next plan reads the object again.
                if yields {
                    let cause = error.into();
                    return Err(unwritable(address, &cause).note_outage(&cause));
                }
                let mut body = body;
                let saved_for = SavedFor { key: key.to_string(), version: expected.clone() };
                SAVED_FOR.write(&mut body.unknown, Some(&saved_for));
                let content = encode(&key, &body).unwrap_or(encoded);
                Err(self.spilled(address, &key, &content, error, Trace::Claim))
            }
        }
    }

    /// Refreshed values yield to a record that has changed since the plan, but a protection must
    /// not. Returns that record with the protection of `planned`, if it has none.
    pub(super) fn with_new_guard(
        &self,
        address: &ResourceInstance,
        planned: &InstanceState,
    ) -> Option<InstanceState> {
        let wanted = planned.current.as_ref()?;
        Guard::from_object(wanted)?;
        let slot = self.slot(address);
        if *planned.version.as_ref()? == slot.version || self.own_claim(&slot).is_some() {
            return None;
        }
        let mut object = slot.state.current.clone()?;
        if Guard::from_object(&object).is_some() {
            return None;
        }
        object.prevent_destroy = wanted.prevent_destroy;
        object.set_kept(wanted.is_kept);
        let version = Some(slot.version.clone());
        Some(InstanceState { current: Some(object), version, ..(*slot.state).clone() })
    }

    /// Whether another transaction has yet to write the record.
    async fn is_held_by_other(&self, slot: &Slot) -> bool {
        let claim = slot.carried.as_ref().and_then(|facts| facts.claim.as_ref());
        let open =
            claim.filter(|claim| claim.transaction != self.plan && claim.state != ClaimState::Done);
        let Some(claim) = open else { return false };
        !self.has_ended(claim).await
    }

    /// Whether a data source's record is missing, or holds neither an object nor a live claim.
    /// Plans treat it as absent, whatever its version.
    async fn is_vacant(&self, address: &ResourceInstance, slot: &Slot) -> bool {
        if address.resource.mode != ResourceMode::Data || !slot.revision.0.is_empty() {
            return false;
        }
        let Some(claim) = slot.carried.as_ref().and_then(|facts| facts.claim.as_ref()) else {
            return true;
        };
        self.has_ended(claim).await
    }

    /// Reads the header again, because the claim's transaction may have begun while the records
    /// were being read.
    async fn has_ended(&self, claim: &Claim) -> bool {
        let Ok(Some(header)) = self.estate.read_header().await else { return false };
        !header.under_way.contains(&claim.transaction)
    }

    /// Updates the cached content and version of a record after a successful write.
    pub(super) fn wrote(
        &self,
        address: &ResourceInstance,
        version: Version,
        body: InstanceBody,
        state: InstanceState,
    ) {
        let revision = Revision(body.revision.as_str().into());
        let carried = Some(Arc::new(RecordFacts {
            version: version.clone(),
            kind: body.kind,
            revision: revision.clone(),
            written_by: body.written_by,
            written_at: body.written_at,
            claim: body.claim,
            doubt: body.doubt,
            moved_from: body.moved_from,
            unknown: body.unknown,
        }));
        let state = Arc::new(state);
        self.set_slot(address, Slot { version, revision, state, carried, stray: None });
    }

    /// Stores a result in a separate record (a stray), because another writer has changed the
    /// instance's own record.
    async fn put_stray(
        &self,
        address: &ResourceInstance,
        state: &InstanceState,
        slot: &Slot,
        mut body: InstanceBody,
        by: Option<WrittenBy>,
    ) -> Result<(), RecordError> {
        body.claim = None;
        let run: &RunId = &self.written_by.run;
        let key =
            self.estate.keys.stray(address, run).map_err(|e| unwritable(address, &e.into()))?;
        let encoded = encode(&key, &body).map_err(|e| unwritable(address, &e.into()))?;
        let expected = slot.stray.clone().unwrap_or_default();
        match swap_instance(&*self.estate.store, &key, encoded.clone(), &expected).await {
            Ok(Swapped::Written(version)) => {
                let mut slot = slot.clone();
                slot.state = Arc::new(state.clone());
                slot.stray = Some(version);
                self.set_slot(address, slot);
                self.settle(address, JournalOutcome::Stray);
                Err(conflict(address, &key, by))
            }
            Ok(Swapped::Lost(_)) => {
                self.settle(address, JournalOutcome::Unrecorded);
                let error =
                    StoreError::Conflict { key: key.clone(), expected, actual: Version::absent() };
                Err(self.spilled(address, &key, &encoded, error, Trace::None))
            }
            Err(error) => {
                self.settle(address, JournalOutcome::Unrecorded);
                Err(self.spilled(address, &key, &encoded, error, Trace::None))
            }
        }
    }

    /// Saves a result to a file as a last resort, and returns the error to report.
    fn spilled(
        &self,
        address: &ResourceInstance,
        key: &Key,
        body: &Bytes,
        error: StoreError,
        trace: Trace,
    ) -> RecordError {
        let summary = format!("The result for {address} could not be recorded");
        let quoted = shell_quoted(&address);
        let unsaved = match self.spill.as_ref().map(|spill| spill.keep(key, body)) {
            Some(Ok(location)) => {
                let detail = format!(
                    "{error}. The result was saved to {location}. Once the store is writable, `{PLUMB} apply` in \
                     this directory records it. Elsewhere, first run `{PLUMB} adopt {quoted} -from={}`.",
                    shell_quoted(&location),
                );
                return RecordError::new(summary, detail).note_outage(&error.into());
            }
            Some(Err(io)) => format!("{error}. It could not be saved to a file either ({io})."),
            None => format!("{error}."),
        };
        match trace {
            Trace::Claim => {
                let detail = format!(
                    "{unsaved} Once the store is writable, the next apply finds out what the call did, or asks you."
                );
                RecordError::new(summary, detail).note_outage(&error.into())
            }
            Trace::None => {
                let detail = format!(
                    "{unsaved} The object exists but is not recorded: note its ID, and run `{PLUMB} import \
                     {quoted} ID` once the store is writable."
                );
                RecordError::new(summary, detail)
            }
        }
    }
}

/// What the records show of a call whose result cannot be written.
#[derive(Clone, Copy)]
enum Trace {
    /// Its claim is open, so the next apply settles it as after a crash.
    Claim,
    /// Another run has replaced the claim.
    None,
}

/// Leaves a record to another run. That is an error if the object may then lack a new protection.
fn yield_to_other(
    address: &ResourceInstance,
    wanted: &InstanceState,
    is_guarded: bool,
) -> Result<(), RecordError> {
    let wants_guard = wanted.current.as_ref().and_then(Guard::from_object).is_some();
    if wants_guard && !is_guarded { Err(unprotected(address)) } else { Ok(()) }
}

/// Whether a result describes the current object that the record had before: it is untouched, or
/// updated without a failure.
fn keeps_object(slot: &Slot, state: &InstanceState, mark: &Mark) -> bool {
    let is_update = |claim: &Claim| {
        claim.action == ClaimedAction::Update
            && claim.state != ClaimState::Unfinished
            && !claim.failed
    };
    slot.state.current.as_ref().zip(state.current.as_ref()).is_some_and(|(before, after)| {
        before == after || mark.claim.as_ref().is_some_and(is_update)
    })
}

/// Whether the write would change the record.
fn changes_record(slot: &Slot, state: &InstanceState, kind: &Kind) -> bool {
    let carried = slot.carried.as_deref();
    let mark = match kind {
        Kind::Moved(..) => return true,
        Kind::Refresh => None,
        Kind::Result(mark) => Some(mark),
    };
    let claim = carried.and_then(|carried| carried.claim.as_ref());
    carried.is_some_and(RecordFacts::is_void)
        || !slot.state.same_objects(state)
        || mark.is_some_and(|mark| mark.doubt.is_some())
        || mark.and_then(|mark| mark.claim.as_ref()).is_some_and(|ours| Some(ours) != claim)
}
