//! Writes an estate's records again after its store's encryption has changed. An object in a bucket
//! needs its KMS key for as long as it exists, and most records never change.
//!
//! A rewrite keeps a record's body, but changes its version. A transaction would take that for
//! another's write to a record that it has claimed, so only records that were read while no
//! transaction was under way are rewritten.

use super::{Estate, EstateError, EstateHeader, ObjectWriter, StoredWrites, Swapped, swap};
use engine_model::record_format::body::fields::{DEFAULT_KEY, RECORDS_KEY, UNTAGGED_WRITES};
use engine_model::record_format::body::{Phase, TransactionBody, decode};
use futures::future::try_join_all;
use records::{Encryption, Key, Record};
use std::collections::BTreeSet;

/// How many records are rewritten between two reads of the header.
const BATCH_SIZE: usize = 64;

/// The result of [`Estate::rewrite_records`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rewritten {
    /// Every record has the store's present encryption.
    All,
    /// Another run is using the estate, so some records may be left.
    Interrupted,
}

impl Estate {
    /// The KMS key of the records, even if they are sealed.
    ///
    /// # Errors
    /// If the header cannot be read.
    pub async fn kms_key(&self) -> Result<Option<String>, EstateError> {
        let Some(writer) = &self.object_writer else { return Ok(None) };
        let Some(header) = self.read_header_of_sealed().await? else { return Ok(None) };
        match StoredWrites::from_fields(&header.unknown).key.id() {
            Some(key) => Ok(Some(key.to_owned())),
            None if header.encryptions().contains(&Encryption::BucketDefault) => {
                Ok(default_key(&**writer).await)
            }
            None => Ok(None),
        }
    }

    /// The encryptions that records are known to have had, other than the one that they would get
    /// now.
    ///
    /// # Errors
    /// If the store has to be read, and that fails.
    pub async fn former_encryptions(
        &self,
        header: &EstateHeader,
    ) -> Result<BTreeSet<Encryption>, EstateError> {
        let Some(writer) = &self.object_writer else { return Ok(BTreeSet::new()) };
        let mut encryptions = header.encryptions();
        let had_default = encryptions.contains(&Encryption::BucketDefault);
        encryptions.remove(&writer.encryption().await?.encryption);
        if had_default
            && let Some(former) = DEFAULT_KEY.read(&header.unknown).map(Encryption::Kms)
            && writer.default_encryption().await.is_some_and(|present| present != former)
        {
            encryptions.insert(former);
        }
        Ok(encryptions)
    }

    /// Whether some record may lack the present encryption. Unlike [`Estate::former_encryptions`],
    /// it also notices a bucket's first default key, which takes a request outside an apply.
    ///
    /// # Errors
    /// If the store has to be read, and that fails.
    pub async fn needs_rewrite(&self, header: &EstateHeader) -> Result<bool, EstateError> {
        let Some(writer) = &self.object_writer else { return Ok(false) };
        if !self.former_encryptions(header).await?.is_empty() {
            return Ok(true);
        }
        Ok(header.encryptions().contains(&Encryption::BucketDefault)
            && DEFAULT_KEY.read(&header.unknown).is_none()
            && default_key(&**writer).await.is_some())
    }

    /// Records in a header how this process writes objects.
    pub(super) async fn record_writes(&self, header: &mut EstateHeader) -> Result<(), EstateError> {
        let Some(writer) = &self.object_writer else { return Ok(()) };
        let chosen = writer.encryption().await?;
        let mut encryptions =
            if header.version.is_absent() { BTreeSet::new() } else { header.encryptions() };
        encryptions.insert(chosen.encryption);
        header.set_encryptions(&encryptions);
        let has_key = encryptions.iter().any(|encryption| matches!(encryption, Encryption::Kms(_)));
        RECORDS_KEY.write(&mut header.unknown, has_key.then_some(&chosen.key));
        if writer.has_omitted_tags() {
            UNTAGGED_WRITES.write(&mut header.unknown, Some(&true));
        }
        Ok(())
    }

    /// The bucket's default KMS key, if that is what a write gets now.
    pub(super) async fn default_key_in_use(&self) -> Result<Option<String>, EstateError> {
        let Some(writer) = &self.object_writer else { return Ok(None) };
        if writer.encryption().await?.encryption != Encryption::BucketDefault {
            return Ok(None);
        }
        Ok(default_key(&**writer).await)
    }

    /// Whether this process has written an object without the tag that lifecycle rules select.
    pub fn has_omitted_tags(&self) -> bool {
        self.object_writer.as_ref().is_some_and(|writer| writer.has_omitted_tags())
    }

    /// Gives every record the store's present encryption. The header lists the former ones until
    /// all are done.
    ///
    /// # Errors
    /// If the store fails, or the estate is sealed.
    pub async fn rewrite_records(&self) -> Result<Rewritten, EstateError> {
        let Some(writer) = &self.object_writer else { return Ok(Rewritten::All) };
        let Some(mut header) = self.read_header().await? else { return Ok(Rewritten::All) };
        if !header.under_way.is_empty() {
            return Ok(Rewritten::Interrupted);
        }
        let header_key = self.keys.estate()?;
        let snapshots = self.keys.snapshot()?;
        let mut keys = Vec::new();
        for entry in self.store.list(&self.keys.all()).await? {
            if entry.key != header_key && !entry.key.as_str().starts_with(snapshots.as_str()) {
                keys.push(entry.key);
            }
        }

        for batch in keys.chunks(BATCH_SIZE) {
            let records = self.get_each(batch.to_vec()).await?;
            let is_unchanged = self.read_header().await?.as_ref() == Some(&header);
            if !is_unchanged || records.iter().any(|(key, record)| self.is_starting(key, record)) {
                return Ok(Rewritten::Interrupted);
            }
            try_join_all(records.iter().map(|(key, record)| writer.rewrite(key, record))).await?;
        }
        self.delete_snapshot().await?;
        self.write_snapshots(header.newest_history_entry()).await;

        header.set_encryptions(&[writer.encryption().await?.encryption].into());
        DEFAULT_KEY.write(&mut header.unknown, self.default_key_in_use().await?.as_ref());
        let body = self.encode_header(&mut header).await?;
        Ok(match swap(&*self.store, &header_key, body, &header.version).await? {
            Swapped::Written(_) => Rewritten::All,
            Swapped::Lost(_) => Rewritten::Interrupted,
        })
    }

    /// Whether this record is a transaction that has its lease, but is not in the header yet.
    fn is_starting(&self, key: &Key, record: &Record) -> bool {
        if !key.as_str().starts_with(&self.keys.transactions()) {
            return false;
        }
        decode::<TransactionBody>(key, &record.body).is_ok_and(|body| {
            matches!(body.phase, Phase::Claiming | Phase::Executing)
                && body.lease_until >= self.now()
        })
    }
}

async fn default_key(writer: &dyn ObjectWriter) -> Option<String> {
    match writer.default_encryption().await? {
        Encryption::Kms(key) => Some(key),
        Encryption::BucketDefault | Encryption::S3Managed => None,
    }
}
