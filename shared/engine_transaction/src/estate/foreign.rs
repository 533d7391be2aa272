//! Stores the fields of a migrated or pushed state that Plumbline does not know: those of an
//! instance in its record, and the others in the header.

use super::{EstateHeader, EstateReading, RecordFacts};
use engine_model::foreign_fields::{FileFields, ForeignFields, InstanceFields};
use engine_model::record_format::body::fields::{FILE_FIELDS, INSTANCE_FIELDS};
use values::address::ResourceInstance;

/// Through how many moves an object's fields are followed. Moves can form a cycle.
const MAX_MOVES: usize = 16;

pub(super) fn file_fields(header: &EstateHeader) -> FileFields {
    FILE_FIELDS.read(&header.unknown).unwrap_or_default()
}

pub(super) fn set_file_fields(header: &mut EstateHeader, fields: &FileFields) {
    FILE_FIELDS.write(&mut header.unknown, (*fields != FileFields::default()).then_some(fields));
}

/// The unknown fields that the records hold, for writing them as a state file.
pub fn foreign_fields(reading: &EstateReading) -> ForeignFields {
    let file = reading.header.as_ref().map(file_fields).unwrap_or_default();
    let mut foreign = ForeignFields { file, ..ForeignFields::default() };
    for (address, facts) in &reading.records {
        foreign
            .instances
            .extend(instance_fields(reading, facts).map(|kept| (address.clone(), kept)));
    }
    foreign
}

/// The fields of an object that has moved stay in the record of its former address.
fn instance_fields(reading: &EstateReading, facts: &RecordFacts) -> Option<InstanceFields> {
    let former = |facts: &&RecordFacts| {
        let address: ResourceInstance = facts.moved_from.as_ref()?.address.parse().ok()?;
        reading.records.get(&address)
    };
    let records = std::iter::successors(Some(facts), former).take(MAX_MOVES);
    records.filter_map(|facts| INSTANCE_FIELDS.read(&facts.unknown)).reduce(InstanceFields::merged)
}
