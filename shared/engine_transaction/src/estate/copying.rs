//! Copies an estate to another store. Both ends are sealed during the copy, the target is verified
//! before it is unsealed, and an interrupted copy can be resumed.

use super::{Estate, EstateError, EstateHeader, Journals, Swapped, swap, swap_instance};
use crate::WRITES_AT_ONCE;
use bytes::Bytes;
use engine_model::environment::identifiers::PlanId;
use engine_model::record_format::body::Seal;
use futures::stream::{self, StreamExt, TryStreamExt};
use records::{Key, Record, StoreError, Version};
use std::collections::BTreeMap;
use values::remedy::PLUMB;

/// An estate cannot be copied.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// There is nothing to copy.
    #[error("estate {estate} does not exist in {place}; check the location to copy from")]
    NoSource { estate: String, place: String },
    /// The estate was already moved to a store other than the target.
    #[error("the records in {place} were already moved to a different store: {seal}")]
    MovedElsewhere {
        place: String,
        /// The marker on the source estate that names the store it was moved to.
        seal: Seal,
    },
    /// A transaction is under way.
    #[error(
        "plan {plan} is being applied to the estate in {place}, and the copy would miss its \
         results. Wait for it to finish; if it crashed, apply it again there or run `{PLUMB} \
         force-release {plan}`"
    )]
    UnderWay { plan: PlanId, place: String },
    /// The target is in use.
    #[error(
        "{place} already holds a different estate named {estate}; choose another name or location. \
         Nothing was changed there"
    )]
    Occupied { estate: String, place: String },
    /// The estate is unsealed in both stores, so neither is a copy that Plumbline made.
    #[error(
        "the same estate is active in both {source_place} and {place}. Either they are the same \
         store, or one was copied by another tool and changes made to only one would be lost. \
         Nothing was changed. Set the new store in plumb.toml and pass the old one with -from; if \
         there are two copies, remove the outdated one"
    )]
    BothOpen {
        /// The target.
        place: String,
        /// The source.
        source_place: String,
    },
    /// A copied record differs from the original.
    #[error(
        "the copy of {key} in {place} does not match the original: {problem}. The copy stays \
         sealed and the records in {source_place} are intact. Find out what else writes to \
         {place}, empty it, and run the same command again"
    )]
    Different {
        /// The record, at the target.
        key: Key,
        /// The target.
        place: String,
        /// The source.
        source_place: String,
        /// How it differs.
        problem: &'static str,
    },
    /// The copy is complete, and can no longer be abandoned.
    #[error(
        "the copy in {place} is complete and may have changed since, so it cannot be abandoned. To \
         move the records back, set {source_place} as the store in plumb.toml and copy them from \
         {place}"
    )]
    Finished {
        /// The target.
        place: String,
        /// The source.
        source_place: String,
    },
    /// A store failed.
    #[error(transparent)]
    Estate(#[from] EstateError),
}

impl From<StoreError> for CopyError {
    fn from(error: StoreError) -> CopyError {
        CopyError::Estate(error.into())
    }
}

/// The contents of the target of a copy.
enum Target {
    /// Nothing but what `init`, `plan` and `workspace new` write. The copy replaces this header,
    /// which need not be stored yet.
    Empty(Box<EstateHeader>),
    /// The estate that is being copied.
    Same(Box<EstateHeader>),
}

impl Estate {
    /// Copies every record to `target` byte for byte, so that revisions are preserved. This estate
    /// is sealed first, and stays sealed. The target's header is written before all other records,
    /// sealed, and is unsealed once they have been read back and compared. Repeating the call
    /// resumes an interrupted copy. Returns the number of records without the header, or `None` if
    /// the copy was already complete.
    ///
    /// # Errors
    /// If either end is in use, or a store fails. The source's records never change, except for the
    /// seal.
    pub async fn copy_to(&self, target: &Estate) -> Result<Option<usize>, CopyError> {
        let source = self.sealed_for(target).await?;
        let Some(arriving) = self.target_of(target, &source).await? else {
            return Ok(None);
        };
        let mut bodies = self.records_to_copy().await?;
        let journals = self.take_journals(target, &mut bodies).await?;
        target.remove_other_plan_key(&arriving, bodies.get(&self.keys.plan_key()?)).await?;
        stream::iter(&bodies)
            .map(|(key, record)| self.copy_one(target, key, record))
            .buffer_unordered(WRITES_AT_ONCE)
            .try_collect::<()>()
            .await?;
        self.verify(target, &bodies).await?;
        for (key, body) in &journals {
            // If the journal exists, an earlier attempt wrote the same content.
            target.put_journal(&target.keys.relocate(&self.keys, key)?, body.clone()).await?;
        }
        for name in self.workspaces().await? {
            target.note_workspace(&name).await?;
        }
        target.set_seal(arriving, None).await?;
        target.write_snapshots(source.newest_history_entry()).await;
        Ok(Some(bodies.len() + journals.len()))
    }

    /// All records except the header, the snapshots, whose versions are those of one store, and the
    /// list of workspaces, which the target has already if they were copied before the default one.
    async fn records_to_copy(&self) -> Result<BTreeMap<Key, Record>, StoreError> {
        let header = self.keys.estate()?;
        let snapshots = self.keys.snapshot()?;
        let listed = self.keys.workspaces();
        let records = self.store.get_all(&self.keys.all()).await?.into_iter();
        Ok(records
            .filter(|(key, _)| *key != header && !key.as_str().starts_with(&listed))
            .filter(|(key, _)| !key.as_str().starts_with(snapshots.as_str()))
            .collect())
    }

    /// Removes the plan key that `init` has left in the target of a copy, unless it is the
    /// source's.
    async fn remove_other_plan_key(
        &self,
        sealed: &EstateHeader,
        source_record: Option<&Record>,
    ) -> Result<(), CopyError> {
        let key = self.keys.plan_key()?;
        let stored = self.store.get(&key).await?;
        let Some(other) =
            stored.filter(|record| source_record.is_none_or(|source| source.body != record.body))
        else {
            return Ok(());
        };
        self.require_header(sealed).await?;
        Ok(self.store.delete(&key, &other.version).await?)
    }

    /// Fails if the header has changed. Checked after reading a record, so that no record of a copy
    /// that another process has finished is deleted.
    async fn require_header(&self, sealed: &EstateHeader) -> Result<(), EstateError> {
        if self.read_header_of_sealed().await?.as_ref() != Some(sealed) {
            return Err(EstateError::Contended { key: self.keys.estate()?, attempts: 1 });
        }
        Ok(())
    }

    /// The journals that the source or the target keeps as artifacts. Any that are in `bodies` are
    /// removed from it.
    async fn take_journals(
        &self,
        target: &Estate,
        bodies: &mut BTreeMap<Key, Record>,
    ) -> Result<Vec<(Key, Bytes)>, StoreError> {
        let mut journals = self.artifact_journals().await?;
        if target.journals == Journals::Artifacts {
            let prefix = self.keys.journals();
            let (beside, records) = std::mem::take(bodies)
                .into_iter()
                .partition(|(key, _)| key.as_str().starts_with(&prefix));
            *bodies = records;
            let beside: BTreeMap<Key, Record> = beside;
            journals.extend(beside.into_iter().map(|(key, record)| (key, record.body)));
        }
        Ok(journals)
    }

    /// Abandons an unfinished copy: removes it and unseals this estate.
    ///
    /// # Errors
    /// If the copy is complete, or a store fails.
    pub async fn abandon_copy_to(&self, target: &Estate) -> Result<(), CopyError> {
        let Some(source) = self.read_header_of_sealed().await? else {
            return Err(self.no_source());
        };
        if let Some(seal) = source.sealed.clone().filter(|seal| *seal != moved_to(target)) {
            return Err(CopyError::MovedElsewhere { place: self.place(), seal });
        }
        let copy = target.read_header_of_sealed().await?;
        let ours = copy.filter(|copy| copy.lineage == source.lineage);
        if let Some(copy) = ours {
            match &copy.sealed {
                Some(Seal::ArrivingFrom(_)) => target.remove_copy(copy).await?,
                // The estate came from the target, and copying it back had not begun.
                Some(Seal::MovedTo(location)) if *location == self.place() => {}
                _ => {
                    let location = target.place();
                    let source_place = self.place();
                    return Err(CopyError::Finished { place: location, source_place });
                }
            }
        }
        if source.sealed.is_some() {
            self.set_seal(source, None).await?;
        }
        Ok(())
    }

    /// Removes all records of a sealed estate, its header last.
    async fn remove_copy(&self, header: EstateHeader) -> Result<(), CopyError> {
        self.remove_records(&self.keys.all()).await?;
        Ok(self.store.delete(&self.keys.estate()?, &header.version).await?)
    }

    /// Removes the records of a sealed estate under a prefix, except for its header.
    pub(super) async fn remove_records(&self, prefix: &str) -> Result<(), StoreError> {
        let estate_key = self.keys.estate()?;
        let entries = self.store.list(prefix).await?;
        stream::iter(entries.into_iter().filter(|entry| entry.key != estate_key))
            .map(|entry| async move { self.store.delete(&entry.key, &entry.version).await })
            .buffer_unordered(WRITES_AT_ONCE)
            .try_collect::<()>()
            .await
    }

    pub(super) fn place(&self) -> String {
        format!("{} (estate {})", self.location(), self.name)
    }

    fn no_source(&self) -> CopyError {
        CopyError::NoSource { estate: self.name.to_string(), place: self.location() }
    }

    /// Seals this estate as moved to `target`, unless it already is.
    async fn sealed_for(&self, target: &Estate) -> Result<EstateHeader, CopyError> {
        let Some(header) = self.read_header_of_sealed().await? else {
            return Err(self.no_source());
        };
        match &header.sealed {
            Some(seal) if *seal == moved_to(target) => return Ok(header),
            Some(seal) => {
                return Err(CopyError::MovedElsewhere { place: self.place(), seal: seal.clone() });
            }
            None => {}
        }
        if let Some(plan) = header.under_way.first() {
            return Err(CopyError::UnderWay { plan: plan.clone(), place: self.place() });
        }
        // Check the target first, so that an impossible copy does not seal this estate.
        let target_kind = self.check_target(target, &header).await?;
        if matches!(target_kind, Target::Same(target_header) if target_header.sealed.is_none()) {
            let location = target.place();
            let source_place = self.place();
            return Err(CopyError::BothOpen { place: location, source_place });
        }
        Ok(self.set_seal(header, Some(moved_to(target))).await?)
    }

    async fn check_target(
        &self,
        target: &Estate,
        source: &EstateHeader,
    ) -> Result<Target, CopyError> {
        let occupied =
            || CopyError::Occupied { estate: target.name.to_string(), place: target.location() };
        match target.read_header_of_sealed().await? {
            Some(header) if header.lineage == source.lineage => match &header.sealed {
                Some(Seal::ArrivingFrom(_)) => Ok(Target::Same(header.into())),
                // The estate came from the target, and is moving back.
                Some(Seal::MovedTo(location)) if *location == self.place() => {
                    Ok(Target::Same(header.into()))
                }
                // Fails if the target has any other seal. If its records moved elsewhere, this copy
                // would duplicate the estate.
                _ => Ok(Target::Same(target.unsealed(header)?.into())),
            },
            Some(header) if header.has_history() || header.sealed.is_some() => Err(occupied()),
            header => {
                let entries = target.store.list(&target.keys.all()).await?;
                let init_keys =
                    [target.keys.estate()?, target.keys.plan_key()?, target.keys.snapshot()?];
                let listed = target.keys.workspaces();
                let is_of_init =
                    |key: &Key| init_keys.contains(key) || key.as_str().starts_with(&listed);
                if entries.iter().all(|entry| is_of_init(&entry.key)) {
                    Ok(Target::Empty(header.unwrap_or_else(|| target.fresh_header()).into()))
                } else {
                    Err(occupied())
                }
            }
        }
    }

    /// Seals the target for the copy and returns its header, or `None` if the copy is already
    /// complete.
    async fn target_of(
        &self,
        target: &Estate,
        source: &EstateHeader,
    ) -> Result<Option<EstateHeader>, CopyError> {
        let seal = Some(Seal::ArrivingFrom(self.place()));
        match self.check_target(target, source).await? {
            Target::Same(header) if header.sealed.is_none() => Ok(None),
            Target::Same(header) if header.sealed == seal => Ok(Some(*header)),
            Target::Same(header) => {
                self.remove_outdated(target, &header).await?;
                Ok(Some(target.set_seal(source.replacing(&header), seal).await?))
            }
            Target::Empty(header) => {
                Ok(Some(target.set_seal(source.replacing(&header), seal).await?))
            }
        }
    }

    /// When an estate moves back, removes the old records at `target` that differ from those here.
    async fn remove_outdated(
        &self,
        target: &Estate,
        sealed: &EstateHeader,
    ) -> Result<(), CopyError> {
        let key = target.keys.estate()?;
        let listed = target.keys.workspaces();
        let source_records: BTreeMap<Key, Record> =
            self.store.get_all(&self.keys.all()).await?.into_iter().collect();
        let target_records = target.store.get_all(&target.keys.all()).await?;
        target.require_header(sealed).await?;
        for (old, record) in target_records {
            let now = source_records.get(&self.keys.relocate(&target.keys, &old)?);
            if old != key
                && !old.as_str().starts_with(&listed)
                && now.is_none_or(|now| now.body != record.body)
            {
                target.store.delete(&old, &record.version).await?;
            }
        }
        Ok(())
    }

    /// Writes the header with a new seal. Fails if the record has changed since it was read.
    pub(super) async fn set_seal(
        &self,
        header: EstateHeader,
        seal: Option<Seal>,
    ) -> Result<EstateHeader, EstateError> {
        let key = self.keys.estate()?;
        let mut header = EstateHeader { sealed: seal, ..header };
        let body = self.encode_header(&mut header).await?;
        match swap(&*self.store, &key, body, &header.version).await? {
            Swapped::Written(version) => {
                header.version = version;
                Ok(header)
            }
            Swapped::Lost(_) => Err(EstateError::Contended { key, attempts: 1 }),
        }
    }

    async fn copy_one(&self, target: &Estate, key: &Key, record: &Record) -> Result<(), CopyError> {
        let key = target.keys.relocate(&self.keys, key)?;
        // A record from an earlier attempt has the same bytes, and so counts as written.
        match swap_instance(&*target.store, &key, record.body.clone(), &Version::absent()).await? {
            Swapped::Written(_) => Ok(()),
            Swapped::Lost(_) => {
                Err(self.different(target, key, "a different record has the same key"))
            }
        }
    }

    fn different(&self, target: &Estate, key: Key, problem: &'static str) -> CopyError {
        CopyError::Different { key, place: target.place(), source_place: self.place(), problem }
    }

    async fn verify(
        &self,
        target: &Estate,
        bodies: &BTreeMap<Key, Record>,
    ) -> Result<(), CopyError> {
        let mut copied = target.records_to_copy().await?;
        for (key, record) in bodies {
            let key = target.keys.relocate(&self.keys, key)?;
            match copied.remove(&key) {
                Some(stored) if stored.body == record.body => {}
                Some(_) => return Err(self.different(target, key, "its content differs")),
                None => return Err(self.different(target, key, "it is missing")),
            }
        }
        match copied.into_keys().next() {
            None => Ok(()),
            Some(key) => Err(self.different(target, key, "it does not exist in the source")),
        }
    }
}

fn moved_to(target: &Estate) -> Seal {
    Seal::MovedTo(target.place())
}
