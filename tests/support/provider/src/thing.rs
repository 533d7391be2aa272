//! `test_thing`: a resource whose attributes let a test choose its behaviour.

use crate::failure::Failure;
use crate::schemas::{attributes, plain};
use crate::stop::Stop;
use crate::stop::Stopped;
use crate::world::World;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use values::schema::{Attribute, Block, Schema};
use values::{Path, Refinement, Type, Value};

pub(crate) const TYPE: &str = "test_thing";
/// The same resource, under a name for which Plumbline has facts. It has no identity.
pub(crate) const KNOWN_TYPE: &str = "vault_thing";

/// The schema, at version 1. In version 0, `name` was called `label`.
///
/// - `kind` forces replacement. The provider chooses `zone` if it is not set.
/// - `token` makes creates idempotent: a second create with the same token returns the first one's
///   object.
/// - `slow_ms` delays the response of creates and updates after the object is written. With
///   `stubborn`, a stop request does not end the delay.
/// - `ripe_ms` makes an object ready only that long after its creation. Until then it has no tags.
///   A create waits for that, and returns the incomplete object if it is asked to stop.
/// - `fail_on` names the call that fails: `create`, `update`, `delete` or `read`. With `partial`, a
///   create or update fails after it has written the object, and returns it. With `response`, a
///   create makes the object, fails, and does not return it. `session` does the same, with the
///   error of an expired AWS session.
pub(crate) fn schema() -> Schema {
    let mut attributes = attributes([
        ("id", plain(Type::String).computed()),
        ("name", plain(Type::String).required()),
        ("size", plain(Type::Number).optional()),
        ("tags", plain(Type::map(Type::String)).optional()),
        ("revision", plain(Type::Number).computed()),
        ("zone", plain(Type::String).optional().computed()),
        ("kind", plain(Type::String).optional()),
        ("secret", Attribute { sensitive: true, ..plain(Type::String).optional() }),
        ("password", Attribute { write_only: true, ..plain(Type::String).optional() }),
        ("token", plain(Type::String).optional()),
        ("slow_ms", plain(Type::Number).optional()),
        ("stubborn", plain(Type::Bool).optional()),
        ("ripe_ms", plain(Type::Number).optional()),
        ("fail_on", plain(Type::String).optional()),
        ("partial", plain(Type::Bool).optional()),
    ]);
    if std::env::var_os("TEST_PROVIDER_ENGINE_VERSION").is_some() {
        attributes.insert("engine_version".into(), plain(Type::String).optional());
    }
    if issues_keys() {
        let key = Attribute { sensitive: true, ..plain(Type::String).computed() };
        attributes.insert("issued_key".into(), key);
    }
    Schema { version: 1, block: Block { attributes, ..Block::default() } }
}

/// Whether a create returns a secret that no read returns again.
fn issues_keys() -> bool {
    std::env::var_os("TEST_PROVIDER_ISSUES_KEYS").is_some()
}

fn with_issued_key(object: &Value, key: Value) -> Value {
    with(object, issues_keys().then_some(("issued_key", key)))
}

/// The identity attribute: the generated `id`, or the configured `name` if
/// `TEST_PROVIDER_NAME_IDENTITY` is set.
pub(crate) fn identifying() -> &'static str {
    match std::env::var_os("TEST_PROVIDER_NAME_IDENTITY") {
        Some(_) => "name",
        None => "id",
    }
}

pub(crate) fn identity_type() -> Type {
    Type::object([(identifying(), Type::String)])
}

pub(crate) fn identity(object: &Value) -> Option<Value> {
    let identifier =
        object.attribute(identifying()).filter(|value| value.is_known() && !value.is_null())?;
    Some(Value::object([(identifying(), identifier)]))
}

/// The ID of the object with this identity. Empty if there is none.
pub(crate) fn identified(world: &World, identity: &Value, ty: &Type) -> io::Result<String> {
    let identifier = text(identity, identifying()).unwrap_or_default();
    if identifying() == "id" {
        return Ok(identifier.to_string());
    }
    for id in world.ids(TYPE)? {
        let object = world.read(TYPE, &id, ty)?;
        if object.and_then(|object| text(&object, "name")).is_some_and(|name| name == identifier) {
            return Ok(id);
        }
    }
    Ok(String::new())
}

pub(crate) fn text(object: &Value, name: &str) -> Option<Arc<str>> {
    object.attribute(name)?.as_str().map(Arc::from)
}

fn fails(object: &Value, call: &str) -> bool {
    text(object, "fail_on").as_deref() == Some(call)
}

pub(crate) fn is_set(object: &Value, name: &str) -> bool {
    object.attribute(name).and_then(|value| value.as_bool()) == Some(true)
}

/// Sleeps for the object's `slow_ms`. Fails if a stop request interrupts that.
async fn simulate_delay(object: &Value, stop: &Stop) -> Result<(), Stopped> {
    let Some(slow) = duration(object, "slow_ms") else { return Ok(()) };
    if is_set(object, "stubborn") {
        tokio::time::sleep(slow).await;
        Ok(())
    } else {
        stop.sleep(slow).await
    }
}

fn duration(object: &Value, name: &str) -> Option<Duration> {
    let milliseconds = object.attribute(name)?.as_number()?.to_u64()?;
    Some(Duration::from_millis(milliseconds))
}

/// An object as it is read before it is ready.
fn not_ready(object: &Value) -> Value {
    with(object, [("tags", Value::null(Type::map(Type::String)))])
}

pub(crate) fn with(
    object: &Value,
    changes: impl IntoIterator<Item = (&'static str, Value)>,
) -> Value {
    let mut map: BTreeMap<Arc<str>, Value> = object.as_map().cloned().unwrap_or_default();
    map.extend(changes.into_iter().map(|(name, value)| (Arc::from(name), value)));
    Value::object(map)
}

/// A plan, and the attributes that force replacement.
pub(crate) fn plan(
    prior: &Value,
    proposed: &Value,
    config: &Value,
    default_zone: Option<&str>,
) -> (Value, Vec<Path>) {
    // Write-only: never part of a plan or a state.
    let proposed = with(proposed, [("password", Value::null(Type::String))]);
    if prior.is_null() {
        return (plan_new(&proposed, config, default_zone), Vec::new());
    }
    if proposed.attribute("kind") != prior.attribute("kind") {
        return (plan_new(&proposed, config, default_zone), vec![Path::attribute("kind")]);
    }
    if proposed == *prior {
        (proposed, Vec::new())
    } else {
        (with(&proposed, [("revision", unknown_not_null(Type::Number))]), Vec::new())
    }
}

/// Plans an object that is created or replaced.
fn plan_new(proposed: &Value, config: &Value, default_zone: Option<&str>) -> Value {
    let planned = with(
        proposed,
        [("id", unknown_not_null(Type::String)), ("revision", unknown_not_null(Type::Number))],
    );
    let planned = with_issued_key(&planned, Value::unknown(Type::String));
    if config.attribute("zone").is_some_and(|zone| !zone.is_null()) {
        return planned;
    }
    let zone = default_zone.map_or(Value::unknown(Type::String), Value::string);
    with(&planned, [("zone", zone)])
}

fn unknown_not_null(ty: Type) -> Value {
    Value::unknown_refined(ty, Refinement::not_null())
}

pub(crate) async fn create(
    world: &World,
    planned: &Value,
    request_token: Option<&str>,
    ty: &Type,
    stop: &Stop,
) -> Result<Value, Failure> {
    if fails(planned, "create") && !is_set(planned, "partial") {
        return Err(Failure::nothing("The world refuses to create it"));
    }
    let new = uuid::Uuid::new_v4().to_string();
    let id = match request_token {
        Some(token) => world.id_of_token(token, &new)?,
        None => new,
    };
    let repeated = world.read(TYPE, &id, ty)?;
    let is_repeated = repeated.is_some();
    let existing = match repeated {
        Some(existing) => Some(existing),
        None => existing(world, planned, ty)?,
    };
    let object = match existing {
        Some(existing) => existing,
        None => {
            let zone = planned.attribute("zone").filter(|z| z.is_known() && !z.is_null());
            let object = with(
                planned,
                [
                    ("id", Value::string(&*id)),
                    ("revision", Value::number(1_i64)),
                    ("zone", zone.unwrap_or_else(|| Value::string("zone-a"))),
                ],
            );
            let object = with_issued_key(&object, Value::string("issued-once"));
            if let Some(ripe) = duration(planned, "ripe_ms") {
                world.ripen(&id, ripe)?;
            }
            world.write(TYPE, &id, &object, ty)?;
            object
        }
    };
    let left = world.until_ripe(&text(&object, "id").unwrap_or_default())?;
    if !left.is_zero() && stop.sleep(left).await.is_err() {
        let words = "The create was stopped before the object was whole";
        return Err(Failure::with(words, not_ready(&object)));
    }
    if fails(&object, "response") {
        let _ = simulate_delay(&object, stop).await;
        return Err(Failure::nothing("The response was lost"));
    }
    if fails(&object, "session") {
        let error = "operation error EC2: DescribeThings, api error RequestExpired: too late";
        return Err(Failure::nothing(error));
    }
    // The first request with this token has already had the delay.
    if is_repeated && !fails(&object, "create") {
        return Ok(object);
    }
    let object = settle(world, &object, "create", stop).await?;
    if std::env::var_os("TEST_PROVIDER_LATE_ZONE").is_some() && text(planned, "zone").is_none() {
        return Ok(with(&object, [("zone", Value::string(""))]));
    }
    Ok(object)
}

/// If `TEST_PROVIDER_CANNOT_READ_KIND` is set, simulates a provider that cannot read `kind`, and
/// takes it from `known`.
pub(crate) fn as_readable(object: &Value, known: Option<&Value>) -> Value {
    let key = known.and_then(|known| known.attribute("issued_key"));
    let object = &with_issued_key(object, key.unwrap_or_else(|| Value::null(Type::String)));
    let kind = known.and_then(|known| known.attribute("kind"));
    match std::env::var_os("TEST_PROVIDER_CANNOT_READ_KIND") {
        Some(_) => with(object, [("kind", kind.unwrap_or_else(|| Value::null(Type::String)))]),
        None => object.clone(),
    }
}

/// The object that was created with the same token.
fn existing(world: &World, planned: &Value, ty: &Type) -> Result<Option<Value>, Failure> {
    let Some(token) = text(planned, "token") else { return Ok(None) };
    for id in world.ids(TYPE)? {
        if let Some(object) = world.read(TYPE, &id, ty)?
            && text(&object, "token").as_ref() == Some(&token)
        {
            return Ok(Some(object));
        }
    }
    Ok(None)
}

pub(crate) async fn update(
    world: &World,
    prior: &Value,
    planned: &Value,
    ty: &Type,
    stop: &Stop,
) -> Result<Value, Failure> {
    if fails(planned, "update") && !is_set(planned, "partial") {
        return Err(Failure::with("The world refuses to update it", prior.clone()));
    }
    let id = text(prior, "id").unwrap_or_default();
    let current = world
        .read(TYPE, &id, ty)?
        .ok_or_else(|| Failure::with("The object to update is gone", Value::null(ty.clone())))?;
    let revision =
        current.attribute("revision").and_then(|revision| revision.as_number()?.to_i64());
    let object = with(planned, [("revision", Value::number(revision.unwrap_or(0) + 1))]);
    world.write(TYPE, &id, &object, ty)?;
    settle(world, &object, "update", stop).await
}

/// Finishes a call after the object is written: applies the configured delay and failure.
async fn settle(world: &World, object: &Value, call: &str, stop: &Stop) -> Result<Value, Failure> {
    let name = text(object, "name").unwrap_or_default();
    while world.is_held(&name) {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    if simulate_delay(object, stop).await.is_err() {
        let words = format!("The {call} was stopped before the object was ready");
        return Err(Failure::with(&words, object.clone()));
    }
    if fails(object, call) {
        return Err(Failure::with("The object is there, but not as it should be", object.clone()));
    }
    Ok(object.clone())
}

pub(crate) async fn delete(world: &World, prior: &Value, stop: &Stop) -> Result<(), Failure> {
    if fails(prior, "delete") {
        return Err(Failure::with("The world refuses to delete it", prior.clone()));
    }
    if simulate_delay(prior, stop).await.is_err() {
        return Err(Failure::with("The delete was stopped", prior.clone()));
    }
    Ok(world.remove(TYPE, &text(prior, "id").unwrap_or_default())?)
}

pub(crate) fn read(world: &World, current: &Value, ty: &Type) -> Result<Value, Failure> {
    if fails(current, "read") {
        return Err(Failure::nothing("The world cannot be read"));
    }
    let id = text(current, "id").unwrap_or_default();
    let Some(object) = world.read(TYPE, &id, ty)? else { return Ok(Value::null(ty.clone())) };
    let object = as_readable(&object, Some(current));
    if world.until_ripe(&id)?.is_zero() { Ok(object) } else { Ok(not_ready(&object)) }
}

/// A stored object of version 0 has `label` in place of `name`.
pub(crate) fn upgrade(version: i64, json: &[u8], ty: &Type) -> Result<Value, String> {
    if version >= 1 {
        return values::json::from_json(json, ty).map_err(|e| e.to_string());
    }
    let mut object: serde_json::Map<String, serde_json::Value> =
        serde_json::from_slice(json).map_err(|e| e.to_string())?;
    if let Some(label) = object.remove("label") {
        object.insert("name".into(), label);
    }
    for name in ty.attributes().into_iter().flatten().map(|(name, _)| name) {
        object.entry(name.to_string()).or_insert(serde_json::Value::Null);
    }
    let json = serde_json::to_vec(&object).map_err(|e| e.to_string())?;
    values::json::from_json(&json, ty).map_err(|e| e.to_string())
}

/// `data "test_thing"`: finds an object by its name. `{now}` in the value of a tag becomes the time
/// of the read in nanoseconds, and `{second}` in seconds.
pub(crate) fn data_schema() -> Schema {
    let attributes = attributes([
        ("name", plain(Type::String).required()),
        ("id", plain(Type::String).computed()),
        ("size", plain(Type::Number).computed()),
        ("tags", plain(Type::map(Type::String)).computed()),
        ("revision", plain(Type::Number).computed()),
        ("zone", plain(Type::String).computed()),
    ]);
    Schema { version: 0, block: Block { attributes, ..Block::default() } }
}

fn with_time(attribute: &Value) -> Value {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let second = now.as_secs().to_string();
    let now = now.as_nanos().to_string();
    attribute.map_children(&mut |_, tag| match tag.as_str() {
        Some(text) => Value::string(text.replace("{now}", &now).replace("{second}", &second)),
        None => tag.clone(),
    })
}

pub(crate) fn look_up(world: &World, config: &Value, ty: &Type) -> Result<Value, Failure> {
    let name = text(config, "name").unwrap_or_default();
    for id in world.ids(TYPE)? {
        if let Some(object) = world.read(TYPE, &id, ty)?
            && text(&object, "name").as_ref() == Some(&name)
        {
            let names = ["name", "id", "size", "tags", "revision", "zone"];
            return Ok(Value::object(
                names
                    .into_iter()
                    .filter_map(|name| Some((name, with_time(&object.attribute(name)?)))),
            ));
        }
    }
    Err(Failure::nothing(&format!("No thing is named {name:?}")))
}
