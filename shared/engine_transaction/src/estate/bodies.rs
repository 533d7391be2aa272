//! Builds the record bodies of instances and outputs.

use super::{Estate, EstateError};
use bytes::Bytes;
use engine_model::environment::identifiers::{WriteId, hexadecimal};
use engine_model::record_format::body::fields::LAST_REVISION;
use engine_model::record_format::body::{
    BodyError, FORMAT, InstanceBody, ObjectBody, OutputBody, RecordKind, UnknownFields, WrittenBy,
    encode,
};
use engine_model::state::InstanceState;
use records::Key;
use std::collections::BTreeMap;
use values::Value;
use values::address::ResourceInstance;

impl Estate {
    /// An empty record for an instance.
    pub(crate) fn shell(&self, address: &ResourceInstance, by: WrittenBy) -> InstanceBody {
        InstanceBody {
            format: FORMAT,
            address: address.to_string(),
            kind: RecordKind::Shell,
            revision: String::new(),
            write_id: WriteId::new(&*self.random),
            written_at: self.clock.seconds(),
            written_by: by,
            object: None,
            deposed: BTreeMap::new(),
            moved_from: None,
            claim: None,
            doubt: None,
            unknown: UnknownFields::new(),
        }
    }

    /// Replaces the objects in a record with those of `state`. A record that has objects gets a new
    /// revision.
    pub(crate) fn put_objects(
        &self,
        key: &Key,
        body: &mut InstanceBody,
        state: &InstanceState,
    ) -> Result<(), BodyError> {
        let object = |object| ObjectBody::from_object(key, object);
        let deposed =
            state.deposed.iter().map(|(key, stored)| Ok((key.to_string(), object(stored)?)));
        body.object = state.current.as_ref().map(object).transpose()?;
        body.deposed = deposed.collect::<Result<_, BodyError>>()?;
        let live = body.object.is_some() || !body.deposed.is_empty();
        if live || body.kind == RecordKind::Live {
            LAST_REVISION.write(&mut body.unknown, (!live).then_some(&body.revision));
        }
        (body.kind, body.revision) = match (live, body.kind) {
            (true, _) => (RecordKind::Live, hexadecimal(&*self.random)),
            (false, RecordKind::Live) => (RecordKind::Tombstone, String::new()),
            (false, kind) => (kind, String::new()),
        };
        Ok(())
    }

    /// The key and body of an output's record.
    ///
    /// # Errors
    /// If the value is ephemeral or unknown.
    pub(super) fn output_body(
        &self,
        name: &str,
        value: &Value,
        by: &WrittenBy,
    ) -> Result<(Key, Bytes), EstateError> {
        let key = self.keys.output(name)?;
        let (json, ty) = OutputBody::value_and_type(&key, value)?;
        let body = OutputBody {
            format: FORMAT,
            name: name.to_owned(),
            write_id: WriteId::new(&*self.random),
            written_by: by.clone(),
            value: json,
            ty,
            sensitive: value.deep_marks().is_sensitive(),
            unknown: OutputBody::added_fields(value),
        };
        let bytes = encode(&key, &body)?;
        Ok((key, bytes))
    }
}
