//! Stores in memory, whose calls are counted and delayed like the requests that S3 needs for them.

use super::meter::{Meter, Unit};
use async_trait::async_trait;
use aws_config::SdkConfig;
use backends::StoreEnvironment;
use backends::directories::Directories;
use bytes::Bytes;
use engine_model::environment::clock::Clock;
use records::kubernetes::{ClusterAccess, ManagedCluster};
use records::{
    ArtifactStore, BulkRead, Key, MemoryArtifacts, MemoryStore, Method, Opening, RecordStore,
    StoreError, Version,
};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::Nowhere;
use test_environment::time::Time;
use test_kit::{HookedStore, ReadSize, StoreCall};
use tokio::sync::Semaphore;

/// The assumed time of a request. A listing takes as long again for every `KEYS_PER_LATENCY` keys.
const LATENCY: Duration = Duration::from_millis(25);
const KEYS_PER_LATENCY: usize = 200;
const PAGE: usize = 1_000;
/// The most requests that an S3 store sends at once, with two cores.
const AT_ONCE: usize = 16;

#[derive(Default)]
struct Content {
    records: Arc<MemoryStore>,
    artifacts: Arc<MemoryArtifacts>,
    /// The first part of each record's key.
    folders: Mutex<BTreeSet<String>>,
}

#[derive(Clone)]
pub(super) struct Bucket {
    stores: Arc<Mutex<BTreeMap<PathBuf, Arc<Content>>>>,
    time: Time,
    meter: Meter,
    /// The step that the requests are counted for.
    step: String,
    /// When the last of that invocation's serial round trips ends.
    busy_until: Arc<Mutex<Duration>>,
}

struct Store {
    bucket: Bucket,
    name: String,
    content: Arc<Content>,
    connections: Semaphore,
}

impl Bucket {
    pub(super) fn new(time: Time, meter: Meter) -> Bucket {
        Bucket {
            stores: Arc::default(),
            time,
            meter,
            step: String::new(),
            busy_until: Arc::default(),
        }
    }

    pub(super) fn used_by(&self, step: &str) -> Bucket {
        Bucket { step: step.to_owned(), busy_until: Arc::default(), ..self.clone() }
    }

    /// Counts requests that begin now, unless they overlap with earlier ones.
    fn count_serial(&self, round_trips: usize, time: Duration) {
        let now = self.time.elapsed();
        let mut busy_until = self.busy_until.lock().unwrap();
        if now >= *busy_until {
            *busy_until = now + time;
            self.meter.add(Unit::SerialRoundTrips, &self.step, round_trips);
        }
    }

    fn open(&self, path: PathBuf) -> Arc<Store> {
        let name = path.file_name().unwrap().display().to_string();
        let content = self.stores.lock().unwrap().entry(path).or_default().clone();
        let connections = Semaphore::new(AT_ONCE);
        Arc::new(Store { bucket: self.clone(), name, content, connections })
    }
}

impl Store {
    /// Counts a request for its step and its key's folders, as far as those hold no name or ID.
    fn count(&self, key: &str, amounts: &[(Unit, usize)]) {
        let is_fixed = |part: &&str| !part.contains(|character: char| character.is_ascii_digit());
        let folders: Vec<&str> = key.split('/').take(2).take_while(is_fixed).collect();
        let subject = format!("{}: {}/{}", self.bucket.step, self.name, folders.join("/"));
        for (unit, amount) in amounts {
            self.bucket.meter.add(*unit, &subject, *amount);
        }
    }

    async fn wait(&self, round_trips: usize) {
        let _connection = self.connections.acquire().await.unwrap();
        let time = LATENCY * u32::try_from(round_trips).unwrap();
        self.bucket.count_serial(round_trips, time);
        self.bucket.time.sleep(time).await;
    }

    async fn read(&self, key: &str, objects: usize, bytes: usize) {
        self.count(key, &[(Unit::StoreReads, objects), (Unit::BytesRead, bytes)]);
        self.wait(objects.div_ceil(AT_ONCE)).await;
    }

    async fn listed(&self, prefix: &str, keys: usize) {
        let pages = keys.saturating_sub(1) / PAGE;
        self.count(
            prefix,
            &[(Unit::Listings, 1), (Unit::FurtherPages, pages), (Unit::ListedKeys, keys)],
        );
        self.wait(1 + keys / KEYS_PER_LATENCY).await;
    }

    /// A write is delayed before it takes effect.
    async fn before(self: Arc<Self>, call: StoreCall) -> Result<(), StoreError> {
        if call.method.is_write() {
            self.count(&call.target, &[(Unit::StoreWrites, 1)]);
            self.wait(1).await;
        }
        Ok(())
    }

    /// A read is delayed after it has found its result.
    async fn after(self: Arc<Self>, call: StoreCall, size: ReadSize) {
        match call.method {
            Method::Get => self.read(&call.target, 1, size.bytes).await,
            Method::List => self.listed(&call.target, size.keys).await,
            Method::GetAll => {
                self.listed(&call.target, size.keys).await;
                self.read(&call.target, size.keys, size.bytes).await;
            }
            Method::Put | Method::PutIfAbsent | Method::PutIfVersion | Method::Delete => {}
        }
    }

    async fn put_record(
        self: Arc<Self>,
        key: Key,
        body: Bytes,
        expected: Version,
    ) -> Result<Version, StoreError> {
        let folder = key.as_str().split('/').next().unwrap().to_owned();
        self.content.folders.lock().unwrap().insert(folder);
        let records = &self.content.records;
        let written = records.put_if_version(&key, body.clone(), &expected).await;
        // After a refused write, the S3 store reads the object, and takes an equal one for its own.
        if written.is_err()
            && let Some(stored) = self.metered(records.clone()).get(&key).await?
            && stored.body == body
        {
            return Ok(stored.version);
        }
        written
    }

    /// Counts and delays the calls to this store's records or artifacts.
    fn metered<S>(self: &Arc<Self>, content: S) -> HookedStore<S> {
        let for_writes = self.clone();
        let for_reads = self.clone();
        HookedStore::new(content)
            .with_location(&self.name)
            .before(move |call| for_writes.clone().before(call))
            .after(move |call, size| for_reads.clone().after(call, size))
    }
}

#[async_trait]
impl Directories for Bucket {
    async fn records(&self, path: PathBuf, _: Opening) -> Result<Arc<dyn RecordStore>, StoreError> {
        let store = self.open(path);
        let records = store
            .metered(store.content.records.clone())
            .with_bulk_read(BulkRead::OneByOne)
            .on_put(move |key, body, expected| store.clone().put_record(key, body, expected));
        Ok(Arc::new(records))
    }

    async fn artifacts(
        &self,
        path: PathBuf,
        _: Opening,
    ) -> Result<Arc<dyn ArtifactStore>, StoreError> {
        let store = self.open(path);
        Ok(Arc::new(store.metered(store.content.artifacts.clone())))
    }

    async fn estates(&self, path: &Path) -> Vec<String> {
        let store = self.open(path.to_owned());
        let folders = store.content.folders.lock().unwrap().clone();
        store.listed("*", folders.len()).await;
        folders.into_iter().collect()
    }
}

#[async_trait]
impl StoreEnvironment for Bucket {
    async fn aws(&self, profile: Option<&str>) -> SdkConfig {
        Nowhere.aws(profile).await
    }

    fn cluster(&self, context: Option<&str>) -> ClusterAccess {
        Nowhere.cluster(context)
    }

    fn directories(&self) -> &dyn Directories {
        self
    }

    fn provider_token(&self, cluster: &ManagedCluster) -> Option<String> {
        Nowhere.provider_token(cluster)
    }
}
