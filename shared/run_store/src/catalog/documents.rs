//! The documents of a catalog: a manifest, the names of all resources, and the shards that hold the
//! rest.

use super::resource::{Names, Resource};
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use records::Key;
use run_model::reference::EstateReference;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::num::NonZeroU8;

/// An unchanged document is written again after this many seconds, because objects in the store of
/// runs expire.
const REFRESH: i64 = 30 * 24 * 60 * 60;

/// Resources by address.
pub(super) type Shard = BTreeMap<String, Resource>;

/// When the records were read. If two publications overlap, the one that read later wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Stamp {
    pub(super) time: i64,
    pub(super) serial: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Stamped<T> {
    pub(super) stamp: Stamp,
    pub(super) content: T,
}

impl<T: Clone + PartialEq + Serialize + DeserializeOwned> Document for Stamped<T> {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
    const STARTS_FROM_COPY: bool = true;
}

impl<T: Clone + PartialEq + Serialize + DeserializeOwned + Send + Sync> Stamped<T> {
    /// Whether writing this document in place of `stored` would change anything that matters.
    pub(super) fn replaces(&self, stored: Option<&Stamped<T>>, now: i64) -> bool {
        stored.is_none_or(|stored| {
            // A time in the future must not block every later publication.
            let is_later = stored.stamp > self.stamp && stored.stamp.time <= now;
            let is_old = stored.stamp.time.saturating_add(REFRESH) <= now;
            !is_later && (is_old || stored.content != self.content)
        })
    }

    pub(super) async fn write(&self, states: &RunStates, key: &Key) -> Result<(), RunStateError> {
        let replace = |stored: &mut Option<Stamped<T>>| {
            if self.replaces(stored.as_ref(), states.clock().seconds()) {
                *stored = Some(self.clone());
            }
        };
        states.change_document(key, replace).await.map(drop)
    }
}

/// Says which records a catalog shows. It is written after the other documents.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The run that published the catalog.
    pub run: RunId,
    /// When, in seconds since the epoch.
    pub updated: i64,
    pub(super) serial: u64,
    pub(super) shards: NonZeroU8,
}

impl Manifest {
    /// Reads the manifest of an estate's catalog (its searchable list of resources). `None` until a
    /// run has published one.
    pub async fn read(
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<Option<Manifest>, RunStateError> {
        let manifest: Option<Stamped<Manifest>> =
            states.document(&keys::catalog_manifest(estate)?).await?;
        Ok(manifest.map(|stamped| stamped.content))
    }

    /// Whether the estate has a catalog of the records with this serial.
    pub async fn is_current(states: &RunStates, estate: &EstateReference, serial: u64) -> bool {
        let stored = Manifest::read(states, estate).await;
        matches!(stored, Ok(Some(manifest)) if manifest.serial == serial)
    }

    /// Reads one resource of this catalog, with one request.
    pub async fn resource(
        &self,
        states: &RunStates,
        estate: &EstateReference,
        address: &str,
    ) -> Result<Option<Resource>, RunStateError> {
        let key = keys::catalog_shard(estate, &shard_of(address, self.shards))?;
        let shard: Option<Stamped<Shard>> = states.document(&key).await?;
        Ok(shard.and_then(|mut shard| shard.content.remove(address)))
    }
}

/// The names in an estate's catalog. A missing or damaged document has none.
pub(super) async fn read_names(
    states: &RunStates,
    estate: &EstateReference,
) -> Result<Vec<Names>, RunStateError> {
    let names: Option<Stamped<Vec<Names>>> = states.document(&keys::catalog_names(estate)?).await?;
    Ok(names.map(|stamped| stamped.content).unwrap_or_default())
}

pub(super) fn shard_of(address: &str, shards: NonZeroU8) -> u8 {
    Sha256::digest(address)[0] % shards
}
