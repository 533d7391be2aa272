//! `test_group` and `test_member`: a parent with conditional reads, and its children. They are
//! offered only if `TEST_PROVIDER_GROUPS` is set.
//!
//! - A group's `etag` is a hash of its file and its `member_count`. If the prior state has the
//!   current `etag`, a read returns that state unchanged, as after an HTTP 304.
//! - A create returns empty `labels` unless they are configured. The first read fills them in.
//! - The service chooses the other computed values. A test moves them by editing the file.

use crate::failure::Failure;
use crate::schemas::{attributes, plain};
use crate::thing::{text, with};
use crate::world::World;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::sync::LazyLock;
use values::schema::{Block, NestedBlock, Nesting, Schema};
use values::{Path, PathStep, Type, Value};

pub(crate) const TYPE: &str = "test_group";
pub(crate) const MEMBER_TYPE: &str = "test_member";
pub(crate) static OBJECT: LazyLock<Type> = LazyLock::new(|| schema().block.implied_type());
pub(crate) static MEMBER: LazyLock<Type> = LazyLock::new(|| member_schema().block.implied_type());

pub(crate) fn offered_schemas() -> Vec<(&'static str, Schema)> {
    if std::env::var_os("TEST_PROVIDER_GROUPS").is_none() {
        return Vec::new();
    }
    vec![(TYPE, schema()), (MEMBER_TYPE, member_schema())]
}

fn schema() -> Schema {
    let scaling = attributes([
        ("limit", plain(Type::Number).optional()),
        ("paused", plain(Type::Bool).optional()),
        ("version", plain(Type::String).optional().computed()),
    ]);
    let rule = attributes([
        ("port", plain(Type::Number).optional()),
        ("sources", plain(Type::list(Type::String)).optional()),
    ]);
    let list = |attributes, max_items| NestedBlock {
        nesting: Nesting::List,
        min_items: 0,
        max_items,
        block: Block { attributes, ..Block::default() },
    };
    let blocks = [("scaling".into(), list(scaling, 1)), ("rule".into(), list(rule, 0))].into();
    let attributes = attributes([
        ("id", plain(Type::String).computed()),
        ("etag", plain(Type::String).computed()),
        ("member_count", plain(Type::Number).computed()),
        ("load", plain(Type::Number).computed()),
        ("name", plain(Type::String).required()),
        ("privacy", plain(Type::String).optional()),
        ("description", plain(Type::String).optional()),
        ("tags", plain(Type::map(Type::String)).optional()),
        ("topics", plain(Type::set(Type::String)).optional()),
        ("tier", plain(Type::String).optional().computed()),
        ("nodes", plain(Type::Number).optional().computed()),
        ("zones", plain(Type::list(Type::String)).optional().computed()),
        ("labels", plain(Type::map(Type::String)).optional().computed()),
    ]);
    Schema { version: 0, block: Block { attributes, blocks, ..Block::default() } }
}

fn member_schema() -> Schema {
    let attributes = attributes([
        ("id", plain(Type::String).computed()),
        ("group_id", plain(Type::String).required()),
        ("name", plain(Type::String).required()),
        ("role", plain(Type::String).optional()),
    ]);
    Schema { version: 0, block: Block { attributes, ..Block::default() } }
}

/// The value that the service chooses for a computed attribute.
fn service_default(step: &PathStep) -> Option<Value> {
    let PathStep::Attribute(name) = step else { return None };
    match &**name {
        "load" | "nodes" => Some(Value::number(1_i64)),
        "tier" | "version" => Some(Value::string("standard")),
        "zones" => Some(Value::list(Type::String, vec![Value::string("zone-a")])),
        "labels" => Some(Value::map(Type::String, [("owner", Value::string("service"))])),
        _ => None,
    }
}

fn with_unknown_defaults(value: &Value) -> Value {
    value.map_children(&mut |step, child| match service_default(&step) {
        Some(default) if child.is_null() => Value::unknown(default.ty()),
        _ => with_unknown_defaults(child),
    })
}

fn with_defaults(value: &Value) -> Value {
    value.map_children(&mut |step, child| {
        if child.is_known() {
            with_defaults(child)
        } else {
            service_default(&step).unwrap_or_else(|| Value::null(child.ty()))
        }
    })
}

/// The plan of a group or a member, and the attributes that force replacement.
pub(crate) fn plan(ty: &str, prior: &Value, proposed: &Value) -> (Value, Vec<Path>) {
    if proposed == prior {
        return (proposed.clone(), Vec::new());
    }
    let mut planned = with_unknown_defaults(proposed);
    if ty == TYPE {
        let etag = ("etag", Value::unknown(Type::String));
        planned = with(&planned, [etag, ("member_count", Value::unknown(Type::Number))]);
    }
    if prior.is_null() {
        return (with(&planned, [("id", Value::unknown(Type::String))]), Vec::new());
    }
    let replace = ["name", "group_id"]
        .into_iter()
        .filter(|name| prior.attribute(name) != proposed.attribute(name))
        .map(Path::attribute);
    (planned, replace.collect())
}

/// Adds `member_count` and `etag`, which the group's file does not hold.
fn response(world: &World, id: &str, stored: &Value) -> io::Result<Value> {
    let prefix = format!("{id}-");
    let count = world.ids(MEMBER_TYPE)?.iter().filter(|member| member.starts_with(&prefix)).count();
    let count = i64::try_from(count).map_err(io::Error::other)?;
    let group = with(stored, [("member_count", Value::number(count))]);
    let mut hasher = DefaultHasher::new();
    values::json::to_json(&group, &OBJECT).map_err(io::Error::other)?.hash(&mut hasher);
    Ok(with(&group, [("etag", Value::string(format!("{:x}", hasher.finish())))]))
}

pub(crate) fn read(world: &World, prior: &Value) -> Result<Value, Failure> {
    let id = text(prior, "id").unwrap_or_default();
    let Some(stored) = world.read(TYPE, &id, &OBJECT)? else {
        return Ok(Value::null(OBJECT.clone()));
    };
    let group = response(world, &id, &stored)?;
    if group.attribute("etag") == prior.attribute("etag") { Ok(prior.clone()) } else { Ok(group) }
}

pub(crate) fn write(world: &World, prior: &Value, planned: &Value) -> Result<Value, Failure> {
    // A real provider does this if only an argument such as `force_destroy` changes.
    if !prior.is_null() && std::env::var_os("TEST_PROVIDER_LOCAL_UPDATES").is_some() {
        let kept = ["etag", "member_count"].map(|name| Some((name, prior.attribute(name)?)));
        return Ok(with(planned, kept.into_iter().flatten()));
    }
    let id = text(planned, "id").unwrap_or_else(|| uuid::Uuid::new_v4().to_string().into());
    let mut group = with(&with_defaults(planned), [("id", Value::string(&*id))]);
    world.write(TYPE, &id, &group, &OBJECT)?;
    if prior.is_null() && planned.attribute("labels").is_some_and(|labels| !labels.is_known()) {
        group = with(&group, [("labels", Value::map::<&str>(Type::String, []))]);
    }
    Ok(response(world, &id, &group)?)
}

pub(crate) fn write_member(world: &World, planned: &Value) -> Result<Value, Failure> {
    let group = text(planned, "group_id").unwrap_or_default();
    let id = format!("{group}-{}", text(planned, "name").unwrap_or_default());
    let member = with(planned, [("id", Value::string(&id))]);
    world.write(MEMBER_TYPE, &id, &member, &MEMBER)?;
    Ok(member)
}
