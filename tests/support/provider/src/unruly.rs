//! `test_unruly`: a resource without a remote object, whose provider violates the protocol rule
//! that `breaks` names.
//!
//! - `legacy` makes it declare the legacy type system, as the legacy SDK does.
//!   With `apply_empty`, a create returns `""` for a null `value`, and later plans keep that.
//! - `needs` names a file. While that is missing, reads and plans are deferred, even if the client
//!   does not allow that. The plan is also deferred if the name is unknown.
//! - `handed` holds the private data that its last change received. Every call appends a letter to
//!   the private data. With `delete_tells`, a delete fails and shows the data in its error.
//! - Its identity is `id`, which was `name` in version 0. If `identified` is set, a call without
//!   the identity fails.

use crate::encoding::{decode, encode, error, internal, path_to_wire};
use crate::schemas::{attributes, plain};
use crate::thing::{is_set, text, with};
use providers::protocol::tfplugin6;
use std::sync::LazyLock;
use tfplugin6::deferred::Reason;
use tonic::Status;
use values::schema::{Attribute, Block, NestedBlock, Nesting, Schema};
use values::{Path, Type, Value};

pub(crate) const TYPE: &str = "test_unruly";
pub(crate) const IDENTITY_VERSION: i64 = 1;
pub(crate) static OBJECT: LazyLock<Type> = LazyLock::new(|| schema().block.implied_type());

type Identity = Option<tfplugin6::ResourceIdentityData>;

pub(crate) fn schema() -> Schema {
    let text = || plain(Type::String);
    let item = Block { attributes: attributes([("value", text().optional())]), ..Block::default() };
    let item = NestedBlock { nesting: Nesting::List, min_items: 0, max_items: 0, block: item };
    let attributes = attributes([
        ("id", text().computed()),
        ("handed", text().computed()),
        ("name", text().optional()),
        ("value", text().optional()),
        ("password", Attribute { write_only: true, ..text().optional() }),
        ("breaks", text().optional()),
        ("legacy", plain(Type::Bool).optional()),
        ("identified", plain(Type::Bool).optional()),
        ("needs", text().optional()),
    ]);
    let block = Block { attributes, blocks: [("item".into(), item)].into(), ..Block::default() };
    Schema { version: 0, block }
}

/// The rule that `breaks` selects for this call. For example, `plan_null` selects `null` in the
/// call `plan`.
fn broken(object: &Value, call: &str) -> String {
    let rule = text(object, "breaks").unwrap_or_default();
    rule.strip_prefix(call).unwrap_or_default().trim_start_matches('_').to_owned()
}

fn corrupted(object: Value, rule: &str) -> Value {
    let items = object.attribute("item").map_or(Type::Dynamic, |items| items.ty());
    match rule {
        "null" => Value::null(OBJECT.clone()),
        "value" => with(&object, [("value", Value::string("another"))]),
        "empty" if text(&object, "value").is_none() => {
            with(&object, [("value", Value::string(""))])
        }
        "unknown" => with(&object, [("value", Value::unknown(Type::String))]),
        "computed" => with(&object, [("handed", Value::unknown(Type::String))]),
        "password" => with(&object, [("password", Value::string("handed back"))]),
        "null_blocks" => with(&object, [("item", Value::null(items))]),
        "no_blocks" => {
            with(&object, schema().block.empty_value().attribute("item").map(|none| ("item", none)))
        }
        _ => object,
    }
}

fn identity(id: Option<Value>) -> Result<Identity, Status> {
    let Some(id) = id.filter(|id| id.as_str().is_some()) else { return Ok(None) };
    let identity = Value::object([("id", id)]);
    Ok(Some(tfplugin6::ResourceIdentityData { identity_data: encode(&identity, &identity.ty())? }))
}

fn check_identity(
    object: &Value,
    identity_sent: &Identity,
) -> Result<Vec<tfplugin6::Diagnostic>, Status> {
    let wrong = is_set(object, "identified") && *identity_sent != identity(object.attribute("id"))?;
    Ok(wrong.then(|| error("Not given its identity")).into_iter().collect())
}

fn deferred(object: &Value) -> Option<tfplugin6::Deferred> {
    let needs = object.attribute("needs")?;
    let reason = match needs.as_str() {
        None if !needs.is_known() => Reason::ResourceConfigUnknown,
        Some(file) if !std::path::Path::new(file).exists() => Reason::AbsentPrereq,
        _ => return None,
    };
    Some(tfplugin6::Deferred { reason: reason.into() })
}

pub(crate) fn read(
    request: tfplugin6::read_resource::Request,
) -> Result<tfplugin6::read_resource::Response, Status> {
    let current = decode(request.current_state.as_ref(), &OBJECT)?;
    Ok(tfplugin6::read_resource::Response {
        new_state: encode(&corrupted(current.clone(), &broken(&current, "read")), &OBJECT)?,
        diagnostics: check_identity(&current, &request.current_identity)?,
        private: [&*request.private, b"r"].concat(),
        deferred: deferred(&current),
        new_identity: request.current_identity,
    })
}

pub(crate) fn plan(
    request: tfplugin6::plan_resource_change::Request,
) -> Result<tfplugin6::plan_resource_change::Response, Status> {
    let prior = decode(request.prior_state.as_ref(), &OBJECT)?;
    let proposed = decode(request.proposed_new_state.as_ref(), &OBJECT)?;
    let unknown = || Value::unknown(Type::String);
    let mut planned = with(&proposed, [("password", Value::null(Type::String))]);
    if broken(&prior, "apply") == "empty" {
        planned = corrupted(planned, "empty");
    }
    if proposed.is_null() {
        planned = if broken(&prior, "plan") == "kept" { prior.clone() } else { proposed.clone() };
    } else if prior.is_null() {
        planned = with(&planned, [("id", unknown()), ("handed", unknown())]);
    } else if planned != prior {
        planned = with(&planned, [("handed", unknown())]);
    }
    // `final` rules apply only once the name is known, which is in the plan during the apply.
    let rule = broken(&proposed, if text(&proposed, "name").is_some() { "final" } else { "plan" });
    let replace = match &*rule {
        "replace" => vec![path_to_wire(&Path::attribute("name"))],
        "replace_nothing" => vec![path_to_wire(&Path::attribute("nothing"))],
        _ => Vec::new(),
    };
    Ok(tfplugin6::plan_resource_change::Response {
        planned_state: encode(&corrupted(planned, &rule), &OBJECT)?,
        requires_replace: replace,
        planned_private: [&*request.prior_private, b"p"].concat(),
        diagnostics: check_identity(&prior, &request.prior_identity)?,
        legacy_type_system: is_set(&proposed, "legacy"),
        deferred: deferred(&proposed),
        planned_identity: request.prior_identity,
    })
}

pub(crate) fn apply(
    request: tfplugin6::apply_resource_change::Request,
) -> Result<tfplugin6::apply_resource_change::Response, Status> {
    let prior = decode(request.prior_state.as_ref(), &OBJECT)?;
    let planned = decode(request.planned_state.as_ref(), &OBJECT)?;
    let mut diagnostics = check_identity(&prior, &request.planned_identity)?;
    let rule = if planned.is_null() { broken(&prior, "delete") } else { broken(&planned, "apply") };
    if rule.starts_with("fails") {
        diagnostics.push(error("It fails"));
    }
    let handed = String::from_utf8_lossy(&request.planned_private);
    if rule == "tells" {
        diagnostics.push(error(format!("Handed {handed}")));
    }
    let state = match &*rule {
        "kept" | "fails" | "tells" => prior,
        "fails_with_null" => Value::null(OBJECT.clone()),
        _ if planned.is_null() => planned.clone(),
        rule => {
            let id = Value::shared_string(text(&planned, "id").unwrap_or_else(|| "made".into()));
            corrupted(with(&planned, [("id", id), ("handed", Value::string(handed))]), rule)
        }
    };
    Ok(tfplugin6::apply_resource_change::Response {
        new_state: encode(&state, &OBJECT)?,
        new_identity: identity(state.attribute("id"))?,
        private: [&*request.planned_private, b"a"].concat(),
        diagnostics,
        legacy_type_system: is_set(&planned, "legacy"),
    })
}

/// Like the legacy SDK, fills in empty values for the blocks that a stored object lacks.
pub(crate) fn upgrade(json: &[u8]) -> Result<Value, String> {
    let stored = values::json::from_json(json, &OBJECT).map_err(|error| error.to_string())?;
    let lacks_blocks = stored.attribute("item").is_some_and(|items| items.is_null());
    let rule = if lacks_blocks { "no_blocks".to_owned() } else { broken(&stored, "upgrade") };
    Ok(corrupted(stored, &rule))
}

pub(crate) fn upgrade_identity(
    request: tfplugin6::upgrade_resource_identity::Request,
) -> Result<tfplugin6::upgrade_resource_identity::Response, Status> {
    let stored =
        values::json::decode(&request.raw_identity.unwrap_or_default().json).map_err(internal)?;
    let id = stored.attribute(if request.version == 0 { "name" } else { "id" });
    Ok(tfplugin6::upgrade_resource_identity::Response {
        upgraded_identity: identity(id)?,
        diagnostics: Vec::new(),
    })
}

/// Accepts an object that is moved from any type, and keeps its ID and name.
pub(crate) fn take_over(
    request: tfplugin6::move_resource_state::Request,
) -> Result<tfplugin6::move_resource_state::Response, Status> {
    let source =
        values::json::decode(&request.source_state.unwrap_or_default().json).map_err(internal)?;
    let kept = ["id", "name"].into_iter().filter_map(|name| Some((name, source.attribute(name)?)));
    Ok(tfplugin6::move_resource_state::Response {
        target_state: encode(&with(&schema().block.empty_value(), kept), &OBJECT)?,
        target_private: b"m".to_vec(),
        target_identity: identity(source.attribute("id"))?,
        diagnostics: Vec::new(),
    })
}
