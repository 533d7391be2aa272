//! Reduces the first estate's records to those that release a992cdf4 would have left.

use super::backends::Backend;
use super::files;
use super::story::{Known, Phase, Store, Story};
use serde_json::{Map, Value};

/// The prefix of the index's keys in a store.
const INDEX: &str = "~owners";
/// The fields that the release wrote in the record of any estate.
const FIELDS: &[&str] = &[
    "format",
    "write_id",
    "lineage",
    "serial",
    "under_way",
    "backend",
    "durations",
    "history",
    "output_definitions",
    "owner",
    "owner_directory",
];
/// The further fields of a migrated estate.
const MIGRATED_FIELDS: &[&str] = &[
    "taken_over_at",
    "handover",
    "pointer_written",
    "migrated_terraform_version",
    "superseded_states",
];

impl Story {
    pub(super) fn make_records_old(&mut self) {
        self.record_line("edit: the records as an earlier release left them; rm -r .terraform");
        let is_migrated = self.estate().phase == Phase::Migrated;
        let mut reduced = 0;
        let mut reduce = |record: &[u8]| {
            reduced += 1;
            let mut fields: Map<String, Value> = serde_json::from_slice(record).unwrap();
            fields.retain(|name, _| {
                FIELDS.contains(&name.as_str())
                    || is_migrated && MIGRATED_FIELDS.contains(&name.as_str())
            });
            Value::from(fields).to_string()
        };
        for path in files::below(self.scene.path()).iter().rev() {
            if path.ends_with(INDEX) || path.ends_with(".terraform") {
                files::remove(path);
            } else if path.ends_with("estate.record") {
                files::write(path, reduce(&std::fs::read(path).unwrap()));
            }
        }
        let bucket = match (&self.backend, self.repository().store) {
            (_, Store::Bucket) => Some(&*self.bucket),
            (Backend::S3(bucket), _) => Some(bucket),
            _ => None,
        };
        if let Some(bucket) = bucket {
            for key in bucket.keys() {
                if key.split('/').any(|part| part == INDEX) {
                    bucket.remove(&key);
                } else if key.ends_with("/estate") {
                    bucket.put(&key, reduce(&bucket.get(&key).unwrap()));
                }
            }
        }
        assert!(reduced > 0, "the estate's record was not found");
        if !is_migrated {
            self.backend.remove(&self.address());
        }
        self.select_workspace();
        self.estate_mut().is_old = true;
        self.estate_mut().known = if is_migrated { Known::State } else { Known::Nothing };
    }
}
