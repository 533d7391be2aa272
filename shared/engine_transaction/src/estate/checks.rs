//! The check results of the last apply. They share one record, which no plan depends on.

use super::{Estate, EstateError, swap_instance};
use bytes::Bytes;
use engine_model::checks::{CheckResults, from_forms, to_forms};
use engine_model::environment::identifiers::WriteId;
use engine_model::record_format::body::{
    BodyError, ChecksBody, FORMAT, UnknownFields, WrittenBy, decode, encode,
};
use engine_model::state::ChecksState;
use records::{Key, Record, Version};

impl Estate {
    /// Writes the results if the record still has version `known`. A conflict is ignored, because
    /// the other writer's results are newer.
    pub(crate) async fn write_checks(
        &self,
        results: &CheckResults,
        known_version: &Version,
        by: &WrittenBy,
    ) -> Result<(), EstateError> {
        let (key, body) = self.checks_body(results, by)?;
        match body {
            None => match self.store.delete(&key, known_version).await {
                Err(error) if !error.is_conflict() => Err(error.into()),
                _ => Ok(()),
            },
            Some(body) => {
                swap_instance(&*self.store, &key, body, known_version).await?;
                Ok(())
            }
        }
    }

    /// The key and body of the record. There is no body if no condition was evaluated.
    pub(super) fn checks_body(
        &self,
        results: &CheckResults,
        by: &WrittenBy,
    ) -> Result<(Key, Option<Bytes>), EstateError> {
        let key = self.keys.checks()?;
        if results.is_empty() {
            return Ok((key, None));
        }
        let body = ChecksBody {
            format: FORMAT,
            write_id: WriteId::new(&*self.random),
            written_by: by.clone(),
            results: to_forms(results),
            unknown: UnknownFields::new(),
        };
        let bytes = encode(&key, &body)?;
        Ok((key, Some(bytes)))
    }
}

pub(super) fn read_checks(key: &Key, record: Record) -> Result<ChecksState, EstateError> {
    let body = decode::<ChecksBody>(key, &record.body)?;
    let results = from_forms(body.results)
        .ok_or_else(|| BodyError::damaged(key, "it contains an invalid address"))?;
    Ok(ChecksState { results, version: Some(record.version) })
}
