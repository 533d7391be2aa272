//! Replaces the records with the content of a state file. The estate is sealed during the writes,
//! and verified before it is unsealed. Records that already match are not rewritten.

use super::foreign::{file_fields, set_file_fields};
use super::reading::OnDamage;
use super::{
    Estate, EstateError, EstateHeader, EstateReading, Swapped, TakeOverError, swap, swap_instance,
};
use crate::WRITES_AT_ONCE;
use crate::estate::history::{Checkpoint, Losses};
use bytes::Bytes;
use engine_model::environment::identifiers::{PlanId, Principal, RunId, WriteId};
use engine_model::foreign_fields::{ForeignFields, InstanceFields};
use engine_model::object::StoredObject;
use engine_model::record_format::body::fields::INSTANCE_FIELDS;
use engine_model::record_format::body::{
    BodyError, Decided, DecisionBody, FORMAT, InstanceBody, Seal, UnknownFields, WrittenBy, decode,
    encode,
};
use engine_model::state::{InstanceState, State};
use futures::stream::{self, StreamExt, TryStreamExt};
use records::{Key, Record, StoreError, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::ResourceInstance;
use values::remedy::PLUMB;

/// A state cannot be pushed.
#[derive(Debug, thiserror::Error)]
pub enum PushError {
    /// The file and the estate have different lineages.
    #[error(
        "cannot import state with lineage {given:?} over unrelated state with lineage {recorded:?}"
    )]
    OtherLineage {
        /// The file's lineage.
        given: String,
        /// The estate's lineage.
        recorded: String,
    },
    /// The file is older.
    #[error("cannot import state with serial {given} over newer state with serial {recorded}")]
    Older {
        /// The file's serial.
        given: u64,
        /// The estate's serial.
        recorded: u64,
    },
    /// The file differs from the records but has the same serial.
    #[error(
        "cannot overwrite existing state with serial {serial} with a different state that has the same serial"
    )]
    SameSerial {
        /// The serial that the file and the estate share.
        serial: u64,
    },
    /// A transaction is under way.
    #[error(
        "plan {plan} is being applied to this estate, and its results would be lost. Nothing was \
         changed. Wait for it to finish; if it crashed, apply it again or run `{PLUMB} \
         force-release {plan}`"
    )]
    UnderWay { plan: PlanId },
    /// The records cannot be read, written or verified.
    #[error(transparent)]
    TakeOver(#[from] TakeOverError),
}

impl From<EstateError> for PushError {
    fn from(error: EstateError) -> PushError {
        TakeOverError::from(error).into()
    }
}
impl From<StoreError> for PushError {
    fn from(error: StoreError) -> PushError {
        TakeOverError::from(error).into()
    }
}
impl From<BodyError> for PushError {
    fn from(error: BodyError) -> PushError {
        TakeOverError::from(error).into()
    }
}

/// Whether a push checks the lineage and serial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushRules {
    /// The lineage and the serial are checked.
    Checked,
    /// The user has turned the checks off.
    Forced,
}

/// One conditional write. Without a body, it deletes the record.
struct Write {
    key: Key,
    expected: Version,
    body: Option<Bytes>,
}

impl Estate {
    /// Makes the records equal to `state`, keeping doubts and the results that were stored
    /// separately after write conflicts. `from` is the file's name. If the push is interrupted, the
    /// estate stays sealed and repeating the call resumes it. Returns the number of records
    /// written.
    ///
    /// # Errors
    /// If the lineage or serial forbids the push, a transaction is under way, a record would be too
    /// large for the store, or the store fails.
    pub async fn push(
        &self,
        state: &State,
        foreign: &ForeignFields,
        from: &str,
        by: &Principal,
        rules: PushRules,
    ) -> Result<usize, PushError> {
        let seal = Seal::Pushing(from.to_owned());
        let (header, is_resumed) = match self.read_header_of_sealed().await? {
            None => (self.fresh_header(), false),
            Some(header) if header.sealed.as_ref() == Some(&seal) => (header, true),
            Some(header) => match (&header.sealed, rules) {
                (Some(Seal::Pushing(_)), PushRules::Forced) => (header, true),
                _ => (self.unsealed(header)?, false),
            },
        };
        if let Some(plan) = header.under_way.first() {
            return Err(PushError::UnderWay { plan: plan.clone() });
        }
        let on_damage = match rules {
            PushRules::Forced => OnDamage::Skip,
            PushRules::Checked => OnDamage::Fail,
        };
        let recorded = self.recorded(&header, on_damage).await?;
        let vanished = self.vanished(&recorded.reading).await?;
        if !is_resumed && rules == PushRules::Checked {
            header.refuse_unfinished_edit()?;
            check_rules(state, &header, &recorded.reading.state)?;
            let lost = vanished.iter().filter(|address| !state.instances.contains_key(*address));
            let addresses = Vec::from_iter(lost.cloned());
            if !addresses.is_empty() {
                return Err(EstateError::Vanished { addresses }.into());
            }
        }
        let run = RunId::new(&*self.random);
        let written_by = WrittenBy { transaction: None, run: run.clone(), principal: by.clone() };
        // Build all bodies first, so that a state that cannot be recorded changes nothing.
        let writes = self.writes(state, foreign, &recorded, &written_by)?;
        let lineage = state.lineage.clone().unwrap_or_else(|| header.lineage.clone());
        let raised = header.version.is_absent() || header.serial < state.serial;
        let serial = if raised { state.serial } else { header.serial + 1 };
        if !is_resumed
            && writes.is_empty()
            && lineage == header.lineage
            && header.serial == state.serial
            && vanished.is_empty()
            && file_fields(&header) == foreign.file
        {
            return Ok(0);
        }
        let history = self.record_start(Some(&recorded.reading), &written_by).await?;
        self.record_push(&run, from, by).await?;
        let header = if header.sealed.as_ref() == Some(&seal) {
            header
        } else {
            self.set_seal(header, Some(seal)).await?
        };
        stream::iter(&writes)
            .map(|write| self.carry_out(write))
            .buffer_unordered(WRITES_AT_ONCE)
            .try_collect::<()>()
            .await?;
        let now = self.recorded(&header, OnDamage::Fail).await?;
        if let Some(unwritten) = self.writes(state, foreign, &now, &written_by)?.into_iter().next()
        {
            let location = self.location();
            return Err(TakeOverError::Different { key: unwritten.key, place: location }.into());
        }
        let mut header = EstateHeader { lineage, serial, ..header };
        set_file_fields(&mut header, &foreign.file);
        // A state file does not say how its outputs were computed.
        header.set_output_definitions(&BTreeMap::new());
        header.end_edits(|_| true);
        let end = Checkpoint {
            header: Some(&header),
            accepted: Losses::All,
            ..Checkpoint::for_writer(&written_by)
        };
        let history = self.record_end(Some(history), &end).await?;
        history.record_in(&mut header);
        self.set_seal(header, None).await?;
        self.write_snapshots(history.number()).await;
        Ok(writes.len())
    }

    async fn recorded(
        &self,
        header: &EstateHeader,
        on_damage: OnDamage,
    ) -> Result<Recorded, PushError> {
        let records: Vec<(Key, Record)> = self.store.get_all(&self.keys.records()).await?;
        let (reading, damaged) = self.assemble(Some(header.clone()), records.clone(), on_damage)?;
        let damaged = damaged.into_iter().map(|record| record.key).collect();
        Ok(Recorded { records: records.into_iter().collect(), reading, damaged })
    }

    /// The writes that make the records equal to `state`.
    fn writes(
        &self,
        state: &State,
        foreign: &ForeignFields,
        recorded: &Recorded,
        by: &WrittenBy,
    ) -> Result<Vec<Write>, PushError> {
        let mut writes = Vec::new();
        let gone = InstanceState::default();
        let dropped = recorded
            .reading
            .records
            .keys()
            .filter(|address| !state.instances.contains_key(*address));
        // This also clears records that still hold an object that was moved away.
        let dropped = dropped.map(|address| (address, &gone));
        let instances = state.instances.iter().map(|(address, instance)| (address, &**instance));
        for (address, pushed) in instances.chain(dropped) {
            let fields = foreign.instances.get(address);
            writes.extend(self.instance_write(address, pushed, fields, recorded, by)?);
        }
        for (name, output) in &state.outputs {
            let before = recorded.reading.state.outputs.get(name);
            let is_same = before.is_some_and(|before| {
                before.value.unmark_deep() == output.value.unmark_deep()
                    && before.value.deep_marks().is_sensitive()
                        == output.value.deep_marks().is_sensitive()
            });
            if is_same {
                continue;
            }
            let (key, body) = self.output_body(name, &output.value, by)?;
            writes.push(Write { expected: recorded.version(&key), key, body: Some(body) });
        }
        let outputs = recorded.reading.state.outputs.keys();
        for name in outputs.filter(|name| !state.outputs.contains_key(*name)) {
            let key = self.keys.output(name)?;
            writes.push(Write { expected: recorded.version(&key), key, body: None });
        }
        if state.checks.results != recorded.reading.state.checks.results {
            let (key, body) = self.checks_body(&state.checks.results, by)?;
            writes.push(Write { expected: recorded.version(&key), key, body });
        }
        let replaced: BTreeSet<Key> = writes.iter().map(|write| write.key.clone()).collect();
        for key in recorded.damaged.difference(&replaced) {
            writes.push(Write { expected: recorded.version(key), key: key.clone(), body: None });
        }
        Ok(writes)
    }

    fn instance_write(
        &self,
        address: &ResourceInstance,
        pushed: &InstanceState,
        foreign: Option<&InstanceFields>,
        recorded: &Recorded,
        by: &WrittenBy,
    ) -> Result<Option<Write>, PushError> {
        let key = self.keys.instance(address)?;
        let before = recorded.reading.state.instances.get(address);
        let pushed = protected(pushed, before);
        let facts = recorded.reading.records.get(address);
        let is_void = facts.is_some_and(|facts| facts.is_void());
        let absent = Arc::new(InstanceState::default());
        let kept = facts.and_then(|facts| INSTANCE_FIELDS.read(&facts.unknown));
        if !is_void && kept.as_ref() == foreign && same_objects(before.unwrap_or(&absent), &pushed)
        {
            return Ok(None);
        }
        let mut body = self.shell(address, by.clone());
        if facts.is_some()
            && let Some(record) = recorded.records.get(&key)
        {
            let InstanceBody { kind, moved_from, doubt, unknown, .. } = decode(&key, &record.body)?;
            body = InstanceBody { kind, moved_from, doubt, unknown, ..body };
        }
        self.put_objects(&key, &mut body, &pushed)?;
        INSTANCE_FIELDS.write(&mut body.unknown, foreign);
        let bytes = encode(&key, &body)?;
        self.store.check_claim_size(&key, &bytes)?;
        Ok(Some(Write { expected: recorded.version(&key), key, body: Some(bytes) }))
    }

    async fn carry_out(&self, write: &Write) -> Result<(), PushError> {
        let Write { key, expected, body } = write;
        let Some(body) = body else {
            self.store.delete(key, expected).await?;
            return Ok(());
        };
        let written = match self.keys.kind(key) {
            Some(engine_model::record_format::key::KeyKind::Output) => {
                swap(&*self.store, key, body.clone(), expected).await?
            }
            _ => swap_instance(&*self.store, key, body.clone(), expected).await?,
        };
        match written {
            Swapped::Written(_) => Ok(()),
            Swapped::Lost(_) => {
                Err(TakeOverError::Different { key: key.clone(), place: self.location() }.into())
            }
        }
    }

    async fn record_push(&self, run: &RunId, from: &str, by: &Principal) -> Result<(), PushError> {
        let key = self.keys.journal(run, 1)?;
        let body = DecisionBody {
            format: FORMAT,
            write_id: WriteId::new(&*self.random),
            run: run.clone(),
            principal: by.clone(),
            decided: self.clock.seconds(),
            address: String::new(),
            decision: Decided::PushState(from.to_owned()),
            unknown: UnknownFields::new(),
        };
        self.put_journal(&key, encode(&key, &body)?).await?;
        Ok(())
    }
}

/// The stored records, raw and decoded.
struct Recorded {
    records: BTreeMap<Key, Record>,
    reading: EstateReading,
    /// The records that `reading` leaves out.
    damaged: BTreeSet<Key>,
}

impl Recorded {
    fn version(&self, key: &Key) -> Version {
        self.records.get(key).map_or_else(Version::absent, |record| record.version.clone())
    }
}

/// The same objects with the recorded facts that a state file cannot hold: `prevent_destroy` and
/// concealed paths.
fn protected(pushed: &InstanceState, before: Option<&Arc<InstanceState>>) -> InstanceState {
    let mut pushed = pushed.clone();
    let Some(before) = before else { return pushed };
    let current = pushed.current.as_mut().zip(before.current.as_ref());
    let deposed = pushed
        .deposed
        .iter_mut()
        .filter_map(|(key, object)| Some((object, before.deposed.get(key)?)));
    for (object, before) in current.into_iter().chain(deposed) {
        object.prevent_destroy |= before.is_protected() || object.is_kept;
        object.hidden_paths.concealed.clone_from(&before.hidden_paths.concealed);
    }
    pushed
}

/// Whether both have the same objects, ignoring the formatting of their JSON.
fn same_objects(a: &InstanceState, b: &InstanceState) -> bool {
    let same_deposed = a.deposed.len() == b.deposed.len()
        && a.deposed.iter().zip(&b.deposed).all(|(a, b)| a.0 == b.0 && same_object(a.1, b.1));
    same_deposed
        && match (&a.current, &b.current) {
            (None, None) => true,
            (Some(a), Some(b)) => same_object(a, b),
            _ => false,
        }
}

fn same_object(a: &StoredObject, b: &StoredObject) -> bool {
    let mut b = b.clone();
    b.format_like(a);
    *a == b
}

/// Applies Terraform's rules: the lineage must match, and the serial must be higher unless the
/// content is the same.
fn check_rules(state: &State, header: &EstateHeader, recorded: &State) -> Result<(), PushError> {
    if recorded.is_empty() {
        return Ok(());
    }
    if let Some(pushed_lineage) =
        state.lineage.as_ref().filter(|lineage| **lineage != header.lineage)
    {
        let given = pushed_lineage.0.to_string();
        let recorded = header.lineage.0.to_string();
        return Err(PushError::OtherLineage { given, recorded });
    }
    if state.serial < header.serial {
        return Err(PushError::Older { given: state.serial, recorded: header.serial });
    }
    if state.serial == header.serial && !same(state, recorded) {
        return Err(PushError::SameSerial { serial: state.serial });
    }
    Ok(())
}

/// A pulled state also lists the attributes that a schema makes sensitive, which records omit.
/// Removes those, so that they do not count as a difference.
fn without_added_marks(pushed: &InstanceState, recorded: &Arc<InstanceState>) -> InstanceState {
    let mut pushed = protected(pushed, Some(recorded));
    let objects = pushed.current.iter_mut().chain(pushed.deposed.values_mut());
    for (object, before) in objects.zip(recorded.current.iter().chain(recorded.deposed.values())) {
        let hidden = &mut object.hidden_paths;
        hidden.sensitive.retain(|path| before.hidden_paths.sensitive.contains(path));
        hidden.concealed.retain(|path| before.hidden_paths.concealed.contains(path));
    }
    pushed
}

fn same(state: &State, recorded: &State) -> bool {
    let objects = state.instances.len() == recorded.instances.len()
        && state.instances.iter().all(|(address, instance)| {
            let before = recorded.instances.get(address);
            before.is_some_and(|b| same_objects(b, &without_added_marks(instance, b)))
        });
    objects
        && state.checks.results == recorded.checks.results
        && state.outputs.len() == recorded.outputs.len()
        && state.outputs.iter().all(|(name, output)| {
            let before = recorded.outputs.get(name);
            before.is_some_and(|b| b.value.unmark_deep() == output.value.unmark_deep())
        })
}
