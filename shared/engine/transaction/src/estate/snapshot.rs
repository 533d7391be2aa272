//! The snapshot: every body of an estate in one artifact, so that an unchanged estate is read in two requests.
//!
//! The snapshot is only a cache: a body is used only if the store lists its key with the same version. It is safe to
//! delete, and an unreadable one is ignored.

use super::{Estate, EstateReading};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use futures::stream::{StreamExt, TryStreamExt};
use records::{ArtifactStore, BulkRead, Key, PutMode, Record, StoreError, Version};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::io::{self, Read, Write};

const FORMAT: u32 = 1;
/// How many bodies are requested at once. A store also has its own limit.
const AT_ONCE: usize = 64;
/// The limit on a snapshot's unpacked size, so that a damaged one cannot exhaust memory.
const LARGEST: u64 = 4 * 1024 * 1024 * 1024;

/// All bodies of an estate in key order, and how many had to be read individually.
pub(super) struct Bodies {
    pub(super) records: Vec<(Key, Record)>,
    pub(super) fetched: usize,
}

#[derive(Serialize, Deserialize)]
struct Snapshot {
    format: u32,
    records: Vec<Kept>,
}

#[derive(Serialize, Deserialize)]
struct Kept {
    key: Key,
    version: Version,
    #[serde(with = "serde_bytes")]
    body: Vec<u8>,
}

impl Estate {
    /// Reads every record: in bulk if the store can, and otherwise through the snapshot, if there is an artifact store.
    pub(super) async fn bodies(&self) -> Result<Bodies, StoreError> {
        match (&self.artifacts, self.store.bulk_read()) {
            (Some(artifacts), BulkRead::OneByOne) => self.bodies_via_snapshot(&**artifacts).await,
            _ => {
                let records = self.store.get_all(&self.keys.records()).await?;
                Ok(Bodies { records, fetched: 0 })
            }
        }
    }

    async fn bodies_via_snapshot(
        &self,
        artifacts: &dyn ArtifactStore,
    ) -> Result<Bodies, StoreError> {
        let prefix = self.keys.records();
        let (listed, kept) = futures::join!(self.store.list(&prefix), self.kept(artifacts));
        let (listed, mut kept) = (listed?, kept);
        let mut records = Vec::with_capacity(listed.len());
        let mut missing = Vec::new();
        for entry in listed {
            match kept.remove(&entry.key) {
                Some(record) if record.version == entry.version => {
                    records.push((entry.key, record))
                }
                _ => missing.push(entry.key),
            }
        }
        let fetched = missing.len();
        let reads = missing.into_iter().map(|key| async move {
            let record = self.store.get(&key).await?;
            Ok::<_, StoreError>(record.map(|record| (key, record)))
        });
        let mut reads = futures::stream::iter(reads).buffer_unordered(AT_ONCE);
        while let Some(read) = reads.try_next().await? {
            // Skip records that were deleted since they were listed.
            records.extend(read);
        }
        if fetched > 0 {
            records.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
        }
        Ok(Bodies { records, fetched })
    }

    /// The records in the snapshot. Empty if it is missing or unreadable.
    async fn kept(&self, artifacts: &dyn ArtifactStore) -> HashMap<Key, Record> {
        let Ok(key) = self.keys.snapshot() else { return HashMap::new() };
        match artifacts.get(&key).await {
            Ok(Some(content)) => unpacked(&content).unwrap_or_else(|error| {
                tracing::warn!(%key, %error, "the snapshot cannot be read and is ignored");
                HashMap::new()
            }),
            Ok(None) => HashMap::new(),
            Err(error) => {
                tracing::warn!(%key, %error, "access to the snapshot was denied; records are read individually");
                HashMap::new()
            }
        }
    }

    /// Rewrites the snapshot if more than a tenth of the records are outdated in it: those that were fetched for `reading`,
    /// and the `written` ones since. Otherwise makes no request.
    pub(crate) async fn renew_snapshot(&self, reading: &EstateReading, written: usize) {
        let Some(artifacts) = &self.artifacts else { return };
        let known = reading.records.len() + reading.state.outputs.len() + reading.strays.len();
        let is_stale = (reading.fetched + written) * 10 > known;
        if !is_stale || self.store.bulk_read() == BulkRead::WithList {
            return;
        }
        let renewed = async {
            let bodies = self.bodies_via_snapshot(&**artifacts).await?;
            let key = self.keys.snapshot()?;
            // Packing fails only through a bug, and a cache is not worth failing the run for.
            let Ok(content) = packed(bodies.records) else { return Ok(()) };
            artifacts.put(&key, content.into(), PutMode::Overwrite).await
        };
        if let Err(error) = renewed.await {
            tracing::warn!(%error, "the snapshot could not be written; the next plan reads more records individually");
        }
    }
}

fn packed(records: Vec<(Key, Record)>) -> io::Result<Vec<u8>> {
    let records = records
        .into_iter()
        .map(|(key, record)| Kept { key, version: record.version, body: record.body.into() })
        .collect();
    let plain =
        rmp_serde::to_vec(&Snapshot { format: FORMAT, records }).map_err(io::Error::other)?;
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(&plain)?;
    packed.finish()
}

/// Damaged content fails gzip's checksum.
fn unpacked(content: &[u8]) -> io::Result<HashMap<Key, Record>> {
    let mut plain = Vec::new();
    GzDecoder::new(content).take(LARGEST).read_to_end(&mut plain)?;
    let snapshot: Snapshot = rmp_serde::from_slice(&plain).map_err(io::Error::other)?;
    if snapshot.format != FORMAT {
        return Err(io::Error::other(format!("its format is {}", snapshot.format)));
    }
    let records = snapshot.records.into_iter();
    Ok(records
        .map(|kept| (kept.key, Record { body: kept.body.into(), version: kept.version }))
        .collect())
}
