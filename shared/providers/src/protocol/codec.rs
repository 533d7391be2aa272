use super::tfplugin6;
use crate::{Deferred, ProviderDiagnostic, Response, Severity};
use std::sync::Arc;
use values::{Path, PathStep, Type, Value};

/// Encodes a value for the plugin protocol. Marks are dropped.
///
/// # Errors
/// If the value does not convert to the type.
pub fn to_dynamic_value(value: &Value, ty: &Type) -> Result<tfplugin6::DynamicValue, String> {
    let msgpack = values::msgpack::to_msgpack(value, ty).map_err(|e| e.to_string())?;
    Ok(tfplugin6::DynamicValue { msgpack, json: Vec::new() })
}

/// Decodes a value from the plugin protocol. Returns `None` if none was sent.
///
/// # Errors
/// If it cannot be decoded as a value of the type.
pub fn from_dynamic_value(
    value: Option<&tfplugin6::DynamicValue>,
    ty: &Type,
) -> Result<Option<Value>, String> {
    match value {
        Some(encoded) if !encoded.msgpack.is_empty() => {
            values::msgpack::from_msgpack(&encoded.msgpack, ty).map(Some).map_err(|e| e.to_string())
        }
        Some(encoded) if !encoded.json.is_empty() => {
            values::json::from_json(&encoded.json, ty).map(Some).map_err(|e| e.to_string())
        }
        _ => Ok(None),
    }
}

pub(crate) fn diagnostics(wire: Vec<tfplugin6::Diagnostic>) -> Vec<ProviderDiagnostic> {
    wire.into_iter()
        .map(|diagnostic| ProviderDiagnostic {
            severity: match diagnostic.severity() {
                tfplugin6::diagnostic::Severity::Warning => Severity::Warning,
                // An unknown severity must not pass for success.
                _ => Severity::Error,
            },
            summary: diagnostic.summary,
            detail: diagnostic.detail,
            attribute: diagnostic.attribute.as_ref().map(path).filter(|path| !path.is_root()),
        })
        .collect()
}

/// Decodes a path up to its first invalid step. The prefix still points to an enclosing value.
pub(crate) fn path(wire: &tfplugin6::AttributePath) -> Path {
    use tfplugin6::attribute_path::step::Selector;
    let steps = wire.steps.iter().map_while(|step| match step.selector.as_ref()? {
        Selector::AttributeName(n) => Some(PathStep::Attribute(Arc::from(n.as_str()))),
        Selector::ElementKeyString(k) => Some(PathStep::Key(Arc::from(k.as_str()))),
        Selector::ElementKeyInt(i) => usize::try_from(*i).ok().map(PathStep::Index),
    });
    Path(steps.collect())
}

pub(crate) fn deferred(wire: Option<tfplugin6::Deferred>) -> Option<Deferred> {
    use tfplugin6::deferred::Reason;
    wire.map(|deferred| match deferred.reason() {
        Reason::Unknown => Deferred::Unknown,
        Reason::ResourceConfigUnknown => Deferred::ResourceConfigUnknown,
        Reason::ProviderConfigUnknown => Deferred::ProviderConfigUnknown,
        Reason::AbsentPrereq => Deferred::AbsentPrerequisite,
    })
}

pub(crate) fn timestamp(wire: Option<prost_types::Timestamp>) -> Option<jiff::Timestamp> {
    wire.and_then(|time| jiff::Timestamp::new(time.seconds, time.nanos).ok())
}

/// Builds a response. If the provider omitted the value without reporting an error, `default`
/// supplies it.
pub(crate) fn respond<T>(
    value: Option<T>,
    diagnostics: Vec<ProviderDiagnostic>,
    default: impl FnOnce() -> T,
) -> Response<T> {
    let failed = diagnostics.iter().any(ProviderDiagnostic::is_error);
    let value = value.or_else(|| (!failed).then(default));
    Response { value, diagnostics }
}
