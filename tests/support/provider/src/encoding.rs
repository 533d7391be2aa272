//! Converts values, paths and errors to and from the plugin protocol.

use crate::schemas::{attributes, plain};
use crate::{request_tokens, thing};
use providers::protocol::{from_dynamic_value, tfplugin6, to_dynamic_value};
use tonic::Status;
use values::schema::{Block, Schema};
use values::{Path, PathStep, Type, Value};

pub(crate) fn internal(e: impl std::fmt::Display) -> Status {
    Status::internal(e.to_string())
}

pub(crate) fn error(summary: impl Into<String>) -> tfplugin6::Diagnostic {
    tfplugin6::Diagnostic {
        severity: tfplugin6::diagnostic::Severity::Error.into(),
        summary: summary.into(),
        ..Default::default()
    }
}

pub(crate) fn encode(value: &Value, ty: &Type) -> Result<Option<tfplugin6::DynamicValue>, Status> {
    to_dynamic_value(value, ty).map(Some).map_err(internal)
}

pub(crate) fn encode_identity(
    object: &Value,
) -> Result<Option<tfplugin6::ResourceIdentityData>, Status> {
    let Some(identity) = thing::identity(object) else { return Ok(None) };
    let identity_data = encode(&identity, &thing::identity_type())?;
    Ok(Some(tfplugin6::ResourceIdentityData { identity_data }))
}

pub(crate) fn decode(value: Option<&tfplugin6::DynamicValue>, ty: &Type) -> Result<Value, Status> {
    let value = from_dynamic_value(value, ty).map_err(Status::invalid_argument)?;
    Ok(value.unwrap_or_else(|| Value::null(ty.clone())))
}

pub(crate) fn meta(value: Option<&tfplugin6::DynamicValue>) -> Result<Value, Status> {
    decode(value, &provider_meta().block.implied_type())
}

/// The module name in a `provider_meta` value.
pub(crate) fn module(meta: &Value) -> Option<String> {
    Some(meta.attribute("module")?.as_str()?.to_owned())
}

pub(crate) fn path_to_wire(path: &Path) -> tfplugin6::AttributePath {
    use tfplugin6::attribute_path::{Step, step::Selector};
    let steps = path
        .0
        .iter()
        .filter_map(|step| {
            Some(match step {
                PathStep::Attribute(name) => Selector::AttributeName(name.to_string()),
                PathStep::Key(key) => Selector::ElementKeyString(key.to_string()),
                PathStep::Index(i) => Selector::ElementKeyInt(i64::try_from(*i).ok()?),
                PathStep::Element(_) => return None,
            })
        })
        .map(|selector| Step { selector: Some(selector) })
        .collect();
    tfplugin6::AttributePath { steps }
}

/// The schema of `provider_meta`, in which a module can pass its name.
pub(crate) fn provider_meta() -> Schema {
    let mut attributes = attributes([("module", plain(Type::String).optional())]);
    attributes.extend(request_tokens::attribute());
    Schema { version: 0, block: Block { attributes, ..Block::default() } }
}
