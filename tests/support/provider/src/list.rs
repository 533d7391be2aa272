//! `list "test_thing"`: the objects whose names begin with `prefix`, sorted by name.
//!
//! `fail_on` injects a fault: `validate` fails validation, `list` fails after the first result,
//! `warn` adds a warning to the first result, `identity` omits the identities, and `object` omits
//! the objects although they were requested.

use crate::encoding::{encode, encode_identity, error, internal, path_to_wire};
use crate::schemas::{attributes, plain};
use crate::thing;
use crate::world::World;
use providers::protocol::tfplugin6;
use tfplugin6::list_resource::Event;
use tonic::Status;
use values::schema::{Attribute, Block, Schema};
use values::{Path, Type, Value};

pub(crate) fn schema() -> Schema {
    let prefix = match std::env::var_os("TEST_PROVIDER_LISTS_EVERYTHING") {
        Some(_) => plain(Type::String).optional(),
        None => plain(Type::String).required(),
    };
    let attributes = attributes([
        ("prefix", prefix),
        ("credential", Attribute { sensitive: true, ..plain(Type::String).optional() }),
        ("fail_on", plain(Type::String).optional()),
    ]);
    Schema { version: 0, block: Block { attributes, ..Block::default() } }
}

fn text(of: &Value, name: &str) -> Option<String> {
    Some(of.attribute(name)?.as_str()?.to_owned())
}

fn fails(config: &Value, on: &str) -> bool {
    text(config, "fail_on").as_deref() == Some(on)
}

/// Whether the provider generates configuration for objects.
pub(crate) fn generates() -> bool {
    std::env::var_os("TEST_PROVIDER_GENERATES_CONFIGURATION").is_some()
}

pub(crate) fn validate(config: &Value) -> Vec<tfplugin6::Diagnostic> {
    if !fails(config, "validate") {
        return Vec::new();
    }
    vec![tfplugin6::Diagnostic {
        attribute: Some(path_to_wire(&Path::attribute("fail_on"))),
        ..error("The world refuses to be searched so")
    }]
}

/// The results to send. They may exceed the requested limit, which the client has to enforce.
pub(crate) fn find_objects(
    world: &World,
    config: &Value,
    with_objects: bool,
    ty: &Type,
) -> Result<Vec<Event>, Status> {
    let prefix = text(config, "prefix").unwrap_or_default();
    let mut things = Vec::new();
    for id in world.ids(thing::TYPE).map_err(internal)? {
        let Some(object) = world.read(thing::TYPE, &id, ty).map_err(internal)? else { continue };
        let name = text(&object, "name").unwrap_or_default();
        if name.starts_with(&prefix) {
            things.push((name, object));
        }
    }
    things.sort_by(|(a, _), (b, _)| a.cmp(b));
    let mut events = Vec::new();
    for (name, object) in things {
        let mut event = Event {
            identity: encode_identity(&object)?,
            display_name: format!("Thing {name}"),
            ..Event::default()
        };
        if fails(config, "identity") {
            event.identity = None;
        }
        if with_objects && !fails(config, "object") {
            event.resource_object = encode(&object, ty)?;
        }
        if fails(config, "warn") && events.is_empty() {
            event.diagnostic.push(tfplugin6::Diagnostic {
                severity: tfplugin6::diagnostic::Severity::Warning.into(),
                ..error("It looks odd")
            });
        }
        events.push(event);
        if fails(config, "list") {
            let diagnostic = vec![error("The world refuses to be searched")];
            events.push(Event { diagnostic, ..Event::default() });
            break;
        }
    }
    Ok(events)
}

/// The generated configuration of an object. It omits `zone`, which the provider chooses.
pub(crate) fn configurable(object: &Value) -> Value {
    let mut map = object.as_map().cloned().unwrap_or_default();
    for name in ["id", "zone"] {
        map.insert(name.into(), Value::null(Type::String));
    }
    map.insert("revision".into(), Value::null(Type::Number));
    Value::object(map)
}
