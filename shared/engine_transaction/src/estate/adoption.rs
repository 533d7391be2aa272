//! Adopts or dismisses creates in doubt and stray results (results stored separately after a write
//! conflict), at a user's request. Each decision is journaled before it takes effect. Records are
//! written by compare-and-swap, as in a transaction with an empty read set.

use super::{Estate, EstateError, SavedResult, Swapped, swap_instance};
use crate::estate::history::Checkpoint;
use engine_model::doubts;
use engine_model::durations::has_remote_effects;
use engine_model::environment::clock::moment;
use engine_model::environment::identifiers::{PlanId, Principal, RunId, WriteId, hexadecimal};
use engine_model::object::StoredObject;
use engine_model::record_format::body::upgrade;
use engine_model::record_format::body::{
    ClaimState, Decided, DecisionBody, DoubtDetails, FORMAT, InstanceBody, ObjectBody, Phase,
    RecordKind, TransactionBody, UnknownFields, WrittenBy, decode, encode,
};
use engine_model::state::recorded_objects::{ObjectId, RecordedObjects};
use engine_model::transaction_config::TransactionConfig;
use records::{Key, StoreError, Version};
use values::address::{ResourceInstance, ResourceMode};
use values::remedy::{PLUMB, Remedy};

/// An adoption or dismissal failed.
#[derive(Debug, thiserror::Error)]
pub enum AdoptionError {
    /// The instance has neither a result from a write conflict nor a create in doubt.
    #[error(
        "there is nothing to resolve for {address}: it has no conflicting result and no create in \
         doubt. To manage an existing object, use an import block"
    )]
    NothingOpen { address: Box<ResourceInstance> },
    /// Several runs have stored a result for the instance after a write conflict.
    #[error(
        "{address} has conflicting results from several runs: {runs}. Choose one with -run=RUN"
    )]
    SeveralStrays { address: Box<ResourceInstance>, runs: String },
    /// The named run has stored no conflicting result for the instance.
    #[error("{address} has no stored result from run {run}")]
    NoSuchStray { address: Box<ResourceInstance>, run: RunId },
    /// A create is in doubt, and the ID of its object is unknown.
    #[error(
        "a create of {address} is in doubt, and no ID was given. `{PLUMB} plan` shows any objects \
         that were found. To fix this: {}",
        doubts::remedy(.address, &[])
    )]
    IdentityNeeded { address: Box<ResourceInstance> },
    /// The instance already has a current object.
    #[error(
        "{address} already has a recorded object, which would become unmanaged if you adopted \
         another. If the object in doubt does not exist or is the recorded one, run `{dismiss}`. \
         If the recorded object is gone, run `{PLUMB} refresh` first",
        dismiss = Remedy::Dismiss(.address)
    )]
    Occupied { address: Box<ResourceInstance> },
    /// The object to adopt is already recorded as a deposed object of the instance.
    #[error(
        "that is the old object that {address} was replacing, and the next apply would delete it. \
         If no new object exists, run `{dismiss}` to make the old one current again",
        dismiss = Remedy::Dismiss(.address)
    )]
    Deposed { address: Box<ResourceInstance> },
    /// Another instance records the object to adopt.
    #[error(
        "{holder} already records that object, and deleting either instance would delete it for \
         both. Nothing was changed. Adopt the object that belongs to {address}, or run `{dismiss}` \
         if there is none. If two objects do share this ID, dismiss and then use `{PLUMB} import`",
        dismiss = Remedy::Dismiss(.address)
    )]
    RecordedElsewhere { address: Box<ResourceInstance>, holder: Box<ResourceInstance> },
    /// A transaction has claimed the instance.
    #[error(
        "run {run} by {principal} has claimed {address} and is {phase}. Nothing was changed. Wait \
         for it to finish; if it crashed, apply its plan again or run `{PLUMB} force-release \
         {plan}`"
    )]
    Claimed {
        address: Box<ResourceInstance>,
        run: RunId,
        /// Who started the run that holds the claim.
        principal: Principal,
        /// The plan that it applies.
        plan: PlanId,
        /// The transaction's phase.
        phase: Phase,
    },
    /// The create in doubt may still complete.
    #[error(
        "the in-doubt create of {address} may still complete until {}, which would leave an \
         untracked object. Nothing was dismissed. Check for the object after that time and, if it \
         does not exist, run `{dismiss}` again",
        moment(*until),
        dismiss = Remedy::Dismiss(.address)
    )]
    TooEarly {
        address: Box<ResourceInstance>,
        /// The earliest time to dismiss it, in seconds since the epoch.
        until: i64,
    },
    /// The file is not a result for this instance.
    #[error("{file} is not a saved result for {address}: {problem}")]
    OtherFile { address: Box<ResourceInstance>, file: String, problem: String },
    /// The estate cannot be read or written.
    #[error(transparent)]
    Estate(#[from] EstateError),
}

impl From<StoreError> for AdoptionError {
    fn from(error: StoreError) -> AdoptionError {
        AdoptionError::Estate(error.into())
    }
}
impl From<engine_model::record_format::body::BodyError> for AdoptionError {
    fn from(error: engine_model::record_format::body::BodyError) -> AdoptionError {
        AdoptionError::Estate(error.into())
    }
}

/// The result of an adoption.
#[derive(Clone, Debug, PartialEq)]
pub struct Adopted {
    /// The run id under which the decision is journaled.
    pub run: RunId,
    /// The writer of the replaced record, if that had a current object.
    pub replaced: Option<WrittenBy>,
}

/// An instance's record as it was read. `body` is `None` if there is no record.
struct InstanceRecord {
    key: Key,
    body: Option<InstanceBody>,
    version: Version,
}

/// A result that is stored next to its instance's record.
struct Stray {
    key: Key,
    body: InstanceBody,
    version: Version,
}

fn several<'s>(
    address: &ResourceInstance,
    strays: impl Iterator<Item = &'s Stray>,
) -> AdoptionError {
    let runs: Vec<&str> = strays.map(|stray| stray.body.written_by.run.as_str()).collect();
    AdoptionError::SeveralStrays { address: Box::new(address.clone()), runs: runs.join(", ") }
}

impl Estate {
    /// Replaces the instance's record with a stray result: one that a run stored separately after a
    /// write conflict.
    ///
    /// # Errors
    /// If there is no stray result, there are several and `run` is `None`, or a transaction has
    /// claimed the instance.
    pub async fn adopt_stray(
        &self,
        address: &ResourceInstance,
        run: Option<&RunId>,
        by: &Principal,
    ) -> Result<Adopted, AdoptionError> {
        let existing = self.instance_record(address).await?;
        let mut strays = self.strays_of(address, run).await?;
        let boxed = || Box::new(address.clone());
        let stray = match (strays.pop(), strays.is_empty()) {
            (Some(stray), true) => stray,
            (Some(last), false) => return Err(several(address, strays.iter().chain([&last]))),
            (None, _) if existing.body.as_ref().is_some_and(|body| body.doubt.is_some()) => {
                return Err(AdoptionError::IdentityNeeded { address: boxed() });
            }
            (None, _) => return Err(AdoptionError::NothingOpen { address: boxed() }),
        };
        let of = stray.body.written_by.run.clone();
        let adopted = self.take(address, existing, stray.body, Decided::AdoptStray(of), by).await?;
        self.store.delete(&stray.key, &stray.version).await?;
        Ok(adopted)
    }

    /// Records a result that was saved to a file because the store could not be written.
    ///
    /// # Errors
    /// If the file is not a result for this instance, or a transaction has claimed the instance.
    pub async fn adopt_file(
        &self,
        address: &ResourceInstance,
        file: &str,
        content: &[u8],
        by: &Principal,
    ) -> Result<Adopted, AdoptionError> {
        let other = |problem: String| AdoptionError::OtherFile {
            address: Box::new(address.clone()),
            file: file.to_owned(),
            problem,
        };
        let saved = SavedResult::parse(content)
            .ok_or_else(|| other("it is not a result file written by a run".into()))?;
        let kept = &saved.body;
        if kept.format != FORMAT {
            return Err(other(format!(
                "it has format {}, but this version supports {FORMAT}",
                kept.format
            )));
        }
        if kept.address != address.to_string() {
            return Err(other(format!("it belongs to {}", kept.address)));
        }
        let decision = Decided::AdoptFile(file.to_owned());
        // Fails if the estate is sealed.
        self.read_header().await?;
        let key = self.keys.instance(address)?;
        if let Some(record) = saved.open_record(self, &key).await? {
            let run = self.record_decision(address, decision, by).await?;
            saved.replace(self, &key, &record).await?;
            return Ok(Adopted { run, replaced: None });
        }
        let existing = self.instance_record(address).await?;
        self.take(address, existing, saved.body, decision, by).await
    }

    /// Records an object that a provider has found, for a create that is in doubt. It is never
    /// tainted, even if its provisioners did not run.
    ///
    /// # Errors
    /// If no create is in doubt, the instance already has an object, or a transaction has claimed
    /// it.
    pub async fn adopt_object(
        &self,
        address: &ResourceInstance,
        id: &str,
        object: &StoredObject,
        by: &Principal,
    ) -> Result<Adopted, AdoptionError> {
        let existing = self.doubtful(address).await?;
        let mut object = ObjectBody::from_object(&existing.key, object)?;
        let shell = || self.shell(address, self.by(RunId::new(&*self.random), by));
        let before = existing.body.clone().unwrap_or_else(shell);
        if before.deposed.values().any(|deposed| deposed.has_id_of(&object)) {
            return Err(AdoptionError::Deposed { address: Box::new(address.clone()) });
        }
        if let Some(doubt) = &before.doubt {
            doubt.complete(&mut object);
        }
        let body = InstanceBody { object: Some(object), ..before };
        self.take(address, existing, body, Decided::AdoptObject(id.to_owned()), by).await
    }

    /// Checks that an object may be adopted: a create of the instance is in doubt, and it has no
    /// current object.
    ///
    /// # Errors
    /// If that is not the case, or a transaction has claimed the instance.
    pub async fn check_doubtful(&self, address: &ResourceInstance) -> Result<(), AdoptionError> {
        self.doubtful(address).await.map(|_| ())
    }

    /// Discards the instance's doubt and all results that were stored separately after write
    /// conflicts, or only the result of `run`. Returns how many were discarded.
    ///
    /// # Errors
    /// If there is nothing to discard, the create in doubt may still complete within the margins of
    /// `config`, or a transaction has claimed the instance.
    pub async fn dismiss(
        &self,
        address: &ResourceInstance,
        run: Option<&RunId>,
        by: &Principal,
        config: &TransactionConfig,
    ) -> Result<usize, AdoptionError> {
        let existing = self.instance_record(address).await?;
        let strays = self.strays_of(address, run).await?;
        let doubted = existing.body.filter(|body| body.doubt.is_some() && run.is_none());
        if doubted.is_none() && strays.is_empty() {
            return Err(AdoptionError::NothingOpen { address: Box::new(address.clone()) });
        }
        if let Some(doubt) = doubted.as_ref().and_then(|body| body.doubt.as_ref()) {
            // Allow for clock skew in the process that recorded the doubt, and round up to a whole
            // second.
            let wait = config.margin.saturating_add(config.skew);
            let until = doubt.since.saturating_add(wait).saturating_add(i64::from(wait > 0));
            if self.clock.seconds() < until {
                return Err(AdoptionError::TooEarly { address: Box::new(address.clone()), until });
            }
        }
        let mut dismissed = 0;
        if let Some(mut body) = doubted {
            let run = self.record_decision(address, Decided::DismissDoubt, by).await?;
            let author = self.by(run, by);
            if body.object.is_none() {
                self.strike_actions_after_create(self.read_header().await?.as_ref(), address)
                    .await?;
            }
            // Nothing was created, so the object that was deposed for the replacement becomes
            // current again.
            let put_aside = body.doubt.take().and_then(|doubt| doubt.put_aside);
            DoubtDetails::remove(&mut body.unknown);
            if body.object.is_none()
                && let Some(object) = put_aside.and_then(|key| body.deposed.remove(&key))
            {
                body.object = Some(object);
                body.revision = hexadecimal(&*self.random);
                body.written_by = author.clone();
                body.written_at = self.clock.seconds();
            }
            body.write_id = WriteId::new(&*self.random);
            let bytes = encode(&existing.key, &body)?;
            self.write_decided(&existing.key, bytes, &existing.version, &author).await?;
            dismissed += 1;
        }
        for stray in strays {
            self.record_decision(address, Decided::DismissStray(stray.body.written_by.run), by)
                .await?;
            self.store.delete(&stray.key, &stray.version).await?;
            dismissed += 1;
        }
        Ok(dismissed)
    }

    async fn doubtful(&self, address: &ResourceInstance) -> Result<InstanceRecord, AdoptionError> {
        let existing = self.instance_record(address).await?;
        match &existing.body {
            Some(body) if body.doubt.is_some() => match body.object {
                None => Ok(existing),
                Some(_) => Err(AdoptionError::Occupied { address: Box::new(address.clone()) }),
            },
            _ => Err(AdoptionError::NothingOpen { address: Box::new(address.clone()) }),
        }
    }

    /// Reads the instance's record. Fails if a transaction has claimed it.
    async fn instance_record(
        &self,
        address: &ResourceInstance,
    ) -> Result<InstanceRecord, AdoptionError> {
        // Fails if the estate is sealed.
        self.read_header().await?;
        let key = self.keys.instance(address)?;
        let Some(record) = self.store.get(&key).await? else {
            return Ok(InstanceRecord { key, body: None, version: Version::absent() });
        };
        let body = decode::<InstanceBody>(&key, &record.body)?;
        if let Some(claim) = &body.claim {
            let transaction = self.keys.transaction(&claim.transaction)?;
            if let Some(record) = self.store.get(&transaction).await? {
                let holder = decode::<TransactionBody>(&transaction, &record.body)?;
                let ended = match holder.phase {
                    Phase::Done | Phase::Rejected | Phase::Waiting => true,
                    Phase::Fenced => claim.state == ClaimState::Done,
                    Phase::Claiming | Phase::Executing => false,
                };
                if !ended {
                    return Err(AdoptionError::Claimed {
                        address: Box::new(address.clone()),
                        run: holder.run,
                        principal: holder.principal,
                        plan: holder.plan,
                        phase: holder.phase,
                    });
                }
            }
        }
        Ok(InstanceRecord { key, body: Some(body), version: record.version })
    }

    /// All stray results of an instance, or the one whose run has the ID or unique prefix `run`.
    async fn strays_of(
        &self,
        address: &ResourceInstance,
        run: Option<&RunId>,
    ) -> Result<Vec<Stray>, AdoptionError> {
        let mut strays = Vec::new();
        let folders = [self.keys.strays(address), upgrade::stray_folder(&self.keys, address)];
        for (key, record) in self.store.get_all(&self.keys.all_strays()).await? {
            if !folders.iter().any(|folder| key.as_str().starts_with(folder)) {
                continue;
            }
            let body = decode::<InstanceBody>(&key, &record.body)?;
            strays.push(Stray { key, body, version: record.version });
        }
        let Some(run) = run else { return Ok(strays) };
        let is_whole =
            run.as_str().is_empty() || strays.iter().any(|stray| stray.body.written_by.run == *run);
        strays.retain(|stray| {
            if is_whole {
                stray.body.written_by.run == *run
            } else {
                stray.body.written_by.run.as_str().starts_with(run.as_str())
            }
        });
        match strays.len() {
            0 => Err(AdoptionError::NoSuchStray {
                address: Box::new(address.clone()),
                run: run.clone(),
            }),
            1 => Ok(strays),
            _ => Err(several(address, strays.iter())),
        }
    }

    /// Fails if adopting `body` would give its object a second record.
    async fn check_unrecorded(
        &self,
        address: &ResourceInstance,
        key: &Key,
        body: &InstanceBody,
    ) -> Result<(), AdoptionError> {
        let Some(object) = body.object.clone() else { return Ok(()) };
        let object = object.into_object(key)?;
        if address.resource.mode != ResourceMode::Managed
            || !has_remote_effects(&object.provider.provider)
        {
            return Ok(());
        }
        let state = self.read().await?.state;
        let holders =
            RecordedObjects::like(address, &state).holders(&ObjectId::from_stored(&object));
        // The result of a move takes the place of its source.
        let is_source = |holder: &ResourceInstance| {
            body.moved_from.as_ref().is_some_and(|from| from.address == holder.to_string())
        };
        match holders.iter().find(|holder| !is_source(holder)) {
            Some(holder) if !holders.contains(&address) => Err(AdoptionError::RecordedElsewhere {
                address: Box::new(address.clone()),
                holder: Box::new((*holder).clone()),
            }),
            _ => Ok(()),
        }
    }

    /// Journals the decision and replaces `existing` with `body`.
    async fn take(
        &self,
        address: &ResourceInstance,
        existing: InstanceRecord,
        body: InstanceBody,
        decision: Decided,
        by: &Principal,
    ) -> Result<Adopted, AdoptionError> {
        Box::pin(self.check_unrecorded(address, &existing.key, &body)).await?;
        let settles = body.written_by.transaction.clone();
        let is_object = matches!(decision, Decided::AdoptObject(_));
        let run = self.record_decision(address, decision, by).await?;
        let live = body.object.is_some() || !body.deposed.is_empty();
        let before = existing.body;
        let replaced = before
            .as_ref()
            .filter(|previous| previous.object.is_some())
            .map(|previous| previous.written_by.clone());
        // A result resolves the doubt of its own transaction, but not that of another.
        let doubt = before
            .as_ref()
            .and_then(|previous| previous.doubt.clone())
            .filter(|doubt| !is_object && settles.as_ref() != Some(&doubt.transaction));
        let mut adopted = InstanceBody {
            kind: if live { RecordKind::Live } else { RecordKind::Tombstone },
            revision: if live { hexadecimal(&*self.random) } else { String::new() },
            write_id: WriteId::new(&*self.random),
            written_at: self.clock.seconds(),
            written_by: self.by(run.clone(), by),
            claim: None,
            doubt,
            moved_from: body.moved_from.clone().or(before.and_then(|previous| previous.moved_from)),
            ..body
        };
        if adopted.doubt.is_none() {
            DoubtDetails::remove(&mut adopted.unknown);
        }
        let bytes = encode(&existing.key, &adopted)?;
        self.write_decided(&existing.key, bytes, &existing.version, &adopted.written_by).await?;
        Ok(Adopted { run, replaced })
    }

    /// Writes a record, and keeps the states before and after in the history.
    async fn write_decided(
        &self,
        key: &Key,
        body: bytes::Bytes,
        expected: &Version,
        by: &WrittenBy,
    ) -> Result<(), EstateError> {
        let history = self.record_start(None, by).await?;
        if let Swapped::Lost(_) = swap_instance(&*self.store, key, body, expected).await? {
            return Err(EstateError::Contended { key: key.clone(), attempts: 1 });
        }
        let history = self.record_end(Some(history), &Checkpoint::for_writer(by)).await?;
        self.change_header(self.read_header().await?, |header| history.record_in(header)).await?;
        Ok(())
    }

    fn by(&self, run: RunId, principal: &Principal) -> WrittenBy {
        WrittenBy { transaction: None, run, principal: principal.clone() }
    }

    async fn record_decision(
        &self,
        address: &ResourceInstance,
        decision: Decided,
        by: &Principal,
    ) -> Result<RunId, AdoptionError> {
        let run = RunId::new(&*self.random);
        let key = self.keys.journal(&run, 1)?;
        let body = DecisionBody {
            format: FORMAT,
            write_id: WriteId::new(&*self.random),
            run: run.clone(),
            principal: by.clone(),
            decided: self.clock.seconds(),
            address: address.to_string(),
            decision,
            unknown: UnknownFields::new(),
        };
        if !self.put_journal(&key, encode(&key, &body)?).await? {
            // Unexpected, since the key contains a new run id.
            return Err(EstateError::Contended { key, attempts: 1 }.into());
        }
        Ok(run)
    }
}
