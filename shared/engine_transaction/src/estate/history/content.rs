//! The content of a record: the part of it that belongs to the state, without claims, revisions and
//! writers.

use super::Subject;
use engine_model::checks::{from_forms, to_forms};
use engine_model::object::DeposedKey;
use engine_model::record_format::body::fields::Digest;
use engine_model::record_format::body::{BodyError, ObjectBody, OutputBody};
use engine_model::state::{InstanceState, OutputState, State};
use records::Key;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::json::from_json;
use values::{Marks, Type};

#[derive(Serialize, Deserialize)]
struct InstanceContent {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    object: Option<ObjectBody>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    deposed: BTreeMap<String, ObjectBody>,
}

#[derive(Serialize, Deserialize)]
struct OutputContent {
    /// The value with its type.
    typed: Box<RawValue>,
    sensitive: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    concealed: bool,
}

#[derive(Serialize)]
struct Typed {
    value: Box<RawValue>,
    #[serde(rename = "type")]
    ty: Box<RawValue>,
}

pub(super) type Contents = BTreeMap<Subject, (Digest, Box<RawValue>)>;

/// The content of every record of a state. `key` is named in errors.
pub(super) fn contents(key: &Key, state: &State) -> Result<Contents, BodyError> {
    let mut contents = Vec::with_capacity(state.instances.len() + state.outputs.len() + 1);
    for (address, instance) in &state.instances {
        let body = |object| ObjectBody::from_object(key, object);
        let deposed =
            instance.deposed.iter().map(|(name, object)| Ok((name.to_string(), body(object)?)));
        let content = InstanceContent {
            object: instance.current.as_ref().map(body).transpose()?,
            deposed: deposed.collect::<Result<_, BodyError>>()?,
        };
        contents.push((Subject::Instance(address.clone()), json(key, &content)?));
    }
    for (name, output) in &state.outputs {
        let (value, ty) = OutputBody::value_and_type(key, &output.value)?;
        let content = OutputContent {
            typed: json(key, &Typed { value, ty })?,
            sensitive: output.value.deep_marks().is_sensitive(),
            concealed: output.value.deep_marks().contains(Marks::CONCEALED),
        };
        contents.push((Subject::Output(name.clone()), json(key, &content)?));
    }
    if !state.checks.results.is_empty() {
        contents.push((Subject::Checks, json(key, &to_forms(&state.checks.results))?));
    }
    let digested = contents.into_iter().map(|(subject, content)| {
        let digest = Digest::new(&subject.stored_name(), content.get());
        (subject, (digest, content))
    });
    Ok(digested.collect())
}

fn json(key: &Key, content: &impl Serialize) -> Result<Box<RawValue>, BodyError> {
    serde_json::value::to_raw_value(content)
        .map_err(|_| BodyError::unwritable(key, "a value cannot be encoded as JSON"))
}

/// Decodes the content of an instance's record. `None` if it is invalid.
pub(super) fn instance(key: &Key, content: &RawValue) -> Option<InstanceState> {
    let content: InstanceContent = serde_json::from_str(content.get()).ok()?;
    let deposed = content.deposed.into_iter().map(|(name, object)| {
        Some((DeposedKey::from_stored(&name), object.into_object(key).ok()?))
    });
    Some(InstanceState {
        current: content.object.map(|object| object.into_object(key)).transpose().ok()?,
        deposed: deposed.collect::<Option<_>>()?,
        ..InstanceState::default()
    })
}

/// Adds a record to a state. `None` if its content is invalid.
pub(super) fn insert(
    key: &Key,
    state: &mut State,
    subject: &Subject,
    content: &RawValue,
) -> Option<()> {
    match subject {
        Subject::Instance(address) => {
            state.instances.insert(address.clone(), Arc::new(instance(key, content)?));
        }
        Subject::Output(name) => {
            let content: OutputContent = serde_json::from_str(content.get()).ok()?;
            let value = from_json(content.typed.get().as_bytes(), &Type::Dynamic).ok()?;
            let value = if content.sensitive { value.sensitive() } else { value };
            let value = if content.concealed { value.with_marks(Marks::CONCEALED) } else { value };
            state.outputs.insert(name.clone(), OutputState { value, version: None });
        }
        Subject::Checks => {
            state.checks.results = from_forms(serde_json::from_str(content.get()).ok()?)?;
        }
    }
    Some(())
}
