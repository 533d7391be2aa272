//! An estate in a store that reads bodies one by one, and counts its requests.

use crate::{address, clock, estate_with, executing, instance};
use engine_transaction::estate::Estate;
use engine_transaction::recorder::{Recorder, Step};
use records::{BulkRead, CountingStore, MemoryArtifacts, MemoryStore, Method, Record, RecordStore};
use std::collections::BTreeMap;
use std::sync::Arc;
use test_kit::HookedStore;
use values::Value;

/// An in-memory store without bulk reads, like a bucket.
pub fn without_bulk_reads() -> HookedStore<MemoryStore> {
    HookedStore::new(MemoryStore::new()).with_bulk_read(BulkRead::OneByOne)
}

/// An estate whose requests to the record store are counted.
pub struct Counted {
    pub records: Arc<CountingStore<HookedStore<MemoryStore>>>,
    pub artifacts: Arc<MemoryArtifacts>,
}

impl Default for Counted {
    fn default() -> Self {
        Self {
            records: Arc::new(CountingStore::new(without_bulk_reads())),
            artifacts: Arc::default(),
        }
    }
}

impl Counted {
    pub fn estate(&self, seed: u64) -> Estate {
        estate_with(self.records.clone(), clock(), seed).with_artifacts(self.artifacts.clone())
    }

    pub fn trips(&self) -> String {
        let records = self.records.reset();
        assert_eq!(records.of(Method::GetAll), 0);
        records.to_string()
    }

    pub async fn snapshot(&self) -> Record {
        self.records.get(&self.estate(9).keys().snapshot().unwrap()).await.unwrap().unwrap()
    }
}

pub async fn apply(estate: &Estate, plan: &str, instances: impl IntoIterator<Item = usize>) {
    let run = executing(estate, plan).await;
    for number in instances {
        let address = address(&format!("test_thing.a[{number}]"));
        let instance = instance(&format!("{plan}-{number}"));
        run.recorder().write(&address, &instance, Step::Done).await.unwrap();
    }
    let outputs = BTreeMap::from([("o".into(), Value::string("kept"))]);
    run.recorder().write_outputs(&BTreeMap::new(), &outputs).await.unwrap();
    run.commit().await.unwrap();
}
