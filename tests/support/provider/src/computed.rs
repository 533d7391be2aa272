//! `test_computed`: a resource that uses protocol 6.11. It is offered only if
//! `TEST_PROVIDER_COMPUTED` is set.
//!
//! - The blocks `single`, `list`, `set` and `map` are computed, and so is `inner` in `outer`.
//!   Unset ones keep their prior values, or else are planned as `plans` says: `known`, `null`
//!   (which is invalid), or unknown by default. With `overriding`, `list` is always unknown.
//! - `ticket` is drawn at random by the plan of every change, and repeated from the planned private
//!   data.
//! - A change of `zone` forces a replacement.

use crate::encoding::{decode, encode, error, path_to_wire};
use crate::failure::Failure;
use crate::schemas::{attributes, plain, to_wire};
use crate::thing::{text, with};
use crate::world::World;
use providers::protocol::tfplugin6;
use std::sync::LazyLock;
use tonic::Status;
use values::schema::{Block, NestedBlock, Nesting, Schema};
use values::{Path, Type, Value};

pub(crate) const TYPE: &str = "test_computed";
pub(crate) static OBJECT: LazyLock<Type> = LazyLock::new(|| schema().block.implied_type());

fn schema() -> Schema {
    let nested = |nesting, block| NestedBlock { nesting, min_items: 0, max_items: 0, block };
    let item = || Block {
        attributes: attributes([("value", plain(Type::String).optional().computed())]),
        computed: true,
        ..Block::default()
    };
    let outer = Block {
        blocks: [("inner".into(), nested(Nesting::List, item()))].into(),
        computed: false,
        ..item()
    };
    let blocks = [
        ("single".into(), nested(Nesting::Single, item())),
        ("list".into(), nested(Nesting::List, item())),
        ("set".into(), nested(Nesting::Set, item())),
        ("map".into(), nested(Nesting::Map, item())),
        ("outer".into(), nested(Nesting::List, outer)),
    ];
    let attributes = attributes([
        ("id", plain(Type::String).computed()),
        ("ticket", plain(Type::String).computed()),
        ("name", plain(Type::String).optional()),
        ("zone", plain(Type::String).optional()),
        ("plans", plain(Type::String).optional()),
    ]);
    Schema { version: 0, block: Block { attributes, blocks: blocks.into(), ..Block::default() } }
}

pub(crate) fn offered_schema() -> Option<(String, tfplugin6::Schema)> {
    std::env::var_os("TEST_PROVIDER_COMPUTED")?;
    Some((TYPE.into(), to_wire(&schema())))
}

/// The error for a client that lacks the capabilities that this type needs.
pub(crate) fn refusal(
    request: &tfplugin6::validate_resource_config::Request,
) -> Option<tfplugin6::Diagnostic> {
    let client = request.client_capabilities.unwrap_or_default();
    let is_capable = client.computed_blocks_allowed && client.store_planned_private;
    (request.type_name == TYPE && !is_capable).then(|| error("The client lacks protocol 6.11"))
}

pub(crate) fn plan(
    request: &tfplugin6::plan_resource_change::Request,
) -> Result<tfplugin6::plan_resource_change::Response, Status> {
    let prior = decode(request.prior_state.as_ref(), &OBJECT)?;
    let proposed = decode(request.proposed_new_state.as_ref(), &OBJECT)?;
    let mut response = tfplugin6::plan_resource_change::Response::default();
    let plans = text(&proposed, "plans").unwrap_or_default();
    let mut planned = with_unset_blocks(&proposed, Some(&prior), &plans);
    if !planned.is_null() && planned != prior {
        let ticket = if request.planned_private.is_empty() {
            uuid::Uuid::new_v4().to_string()
        } else {
            String::from_utf8_lossy(&request.planned_private).into_owned()
        };
        planned = with(&planned, [("ticket", Value::string(&*ticket))]);
        response.planned_private = ticket.into_bytes();
        if prior.is_null() {
            planned = with(&planned, [("id", Value::unknown(Type::String))]);
        }
        if let Some(list) = planned.attribute("list")
            && &*plans == "overriding"
        {
            planned = with(&planned, [("list", Value::unknown(list.ty()))]);
        }
        response.requires_replace.push(path_to_wire(&Path::attribute("zone")));
    }
    response.planned_state = encode(&planned, &OBJECT)?;
    Ok(response)
}

fn with_unset_blocks(proposed: &Value, prior: Option<&Value>, plans: &str) -> Value {
    proposed.map_children(&mut |step, child| {
        let before = prior.and_then(|prior| Path(vec![step]).get(prior));
        if !child.is_null() || child.ty() == Type::String {
            return with_unset_blocks(child, before.as_ref(), plans);
        }
        match (before, plans) {
            (Some(before), _) if !before.is_null() => before,
            (_, "known") => sample(&child.ty()),
            (_, "null") => child.clone(),
            _ => Value::unknown(child.ty()),
        }
    })
}

/// The value that the service chooses for a type.
fn sample(ty: &Type) -> Value {
    match ty {
        Type::List(item) => Value::list((**item).clone(), vec![sample(item)]),
        Type::Set(item) => Value::set((**item).clone(), vec![sample(item)]),
        Type::Map(item) => Value::map((**item).clone(), [("key", sample(item))]),
        Type::Object(_) => Value::object([("value", sample(&Type::String))]),
        _ => Value::string("computed"),
    }
}

fn filled(value: &Value) -> Value {
    if value.is_known() {
        value.map_children(&mut |_, child| filled(child))
    } else {
        sample(&value.ty())
    }
}

pub(crate) fn write(world: &World, planned: &Value) -> Result<Value, Failure> {
    let id = text(planned, "id").unwrap_or_else(|| uuid::Uuid::new_v4().to_string().into());
    let object = filled(&with(planned, [("id", Value::string(&*id))]));
    world.write(TYPE, &id, &object, &OBJECT)?;
    Ok(object)
}
