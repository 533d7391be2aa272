//! `data "terraform_remote_state"`: the outputs of another state.

use crate::{
    ProviderDiagnostic, RemoteStateError, RemoteStateReader, RemoteStateRequest, Response,
};
use language::module::Backend;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::schema::{Attribute, Block, Description, Schema};
use values::{Path, Type, Value};

pub(super) const TYPE: &str = "terraform_remote_state";

pub(super) fn schema() -> Schema {
    let described = |attribute: Attribute, text: &str| Attribute {
        description: Some(Description::Markdown(text.into())),
        ..attribute
    };
    let attributes = [
        (
            "backend",
            described(
                Attribute::plain(Type::String).required(),
                "The type of backend that stores the remote state, for example `s3`.",
            ),
        ),
        (
            "config",
            described(
                Attribute::plain(Type::Dynamic).optional(),
                "The backend's configuration: the arguments of its `backend` block.",
            ),
        ),
        (
            "defaults",
            described(
                Attribute::plain(Type::Dynamic).optional(),
                "Default values for outputs that the remote state does not have.",
            ),
        ),
        (
            "outputs",
            described(
                Attribute::plain(Type::Dynamic).computed(),
                "All root module outputs of the remote state.",
            ),
        ),
        (
            "workspace",
            described(
                Attribute::plain(Type::String).optional(),
                "The workspace of the remote state, if the backend supports workspaces.",
            ),
        ),
    ];
    let attributes =
        attributes.into_iter().map(|(name, attribute)| (Arc::from(name), attribute)).collect();
    Schema { version: 0, block: Block { attributes, ..Block::default() } }
}

/// Whether this is a valid backend type. Not every valid type can be read.
fn is_backend(kind: &str) -> bool {
    // These two cannot appear in a `backend` block.
    Backend::KINDS.contains(&kind) || ["_local", "cloud"].contains(&kind)
}

pub(super) fn validate(config: &Value) -> Vec<ProviderDiagnostic> {
    let get = |name| config.attribute(name).unwrap_or(Value::dynamic_null());
    let is_object = |value: &Value| {
        let ty = value.ty();
        matches!(ty, Type::Dynamic | Type::Object(_) | Type::Map(_))
    };
    let backend = get("backend");
    let settings = get("config");
    let defaults = get("defaults");
    let mut diagnostics = Vec::new();
    match backend.as_str() {
        Some(kind) if settings.is_wholly_known() => {
            let kind = kind.to_owned();
            if !is_backend(&kind) {
                diagnostics.push(refusal(&RemoteStateError::UnknownBackend { backend: kind }));
            } else if !is_object(&settings) {
                let detail = "an object is required".to_owned();
                diagnostics
                    .push(refusal(&RemoteStateError::Configuration { backend: kind, detail }));
            } else if let Some(detail) = misnamed_setting(&kind, &settings) {
                diagnostics
                    .push(refusal(&RemoteStateError::Configuration { backend: kind, detail }));
            }
        }
        _ if !is_object(&settings) => {
            let detail = "The configuration must be an object value.";
            let error = ProviderDiagnostic::error(CONFIGURATION, detail);
            diagnostics.push(error.at(Path::attribute("config")));
        }
        _ => {}
    }
    if !is_object(&defaults) {
        let detail = "Defaults must be given in an object value.";
        let error = ProviderDiagnostic::error("Invalid default values", detail);
        diagnostics.push(error.at(Path::attribute("defaults")));
    }
    diagnostics
}

/// Finds an unexpected or missing setting. The state reader reports any other problem.
fn misnamed_setting(kind: &str, settings: &Value) -> Option<String> {
    let names = || settings.as_map().into_iter().flat_map(|map| map.keys()).map(|name| &**name);
    match kind {
        "local" => names()
            .find(|name| !["path", "workspace_dir"].contains(name))
            .map(|name| format!("unexpected attribute {name:?}")),
        "s3" => ["bucket", "key"]
            .into_iter()
            .find(|required| names().all(|name| name != *required))
            .map(|name| format!("attribute {name:?} is required")),
        _ => None,
    }
}

pub(super) async fn read(
    config: &Value,
    reader: Option<&dyn RemoteStateReader>,
) -> Response<Value> {
    let get = |name| config.attribute(name).unwrap_or(Value::dynamic_null());
    let backend = get("backend");
    let settings = get("config");
    let defaults = get("defaults");
    let workspace = get("workspace");
    let kind: Arc<str> = backend.as_str().unwrap_or_default().into();
    let request = RemoteStateRequest {
        backend: kind.clone(),
        workspace: workspace.as_str().unwrap_or("default").into(),
        config: settings.clone(),
    };
    let answer = match reader {
        Some(reader) => reader.outputs(request).await,
        None => Err(RemoteStateError::UnknownBackend { backend: kind.to_string() }),
    };
    let mut outputs: BTreeMap<Arc<str>, Value> = match defaults.as_map() {
        Some(map) => map.clone(),
        None => BTreeMap::new(),
    };
    let warning = match answer {
        // The marks tell the engine which outputs to hide. It removes them before the configuration
        // sees the values.
        Ok(read) => {
            outputs.extend(read.values);
            read.warning
        }
        Err(error) => {
            let mut response = Response::failed(refusal(&error));
            // Terraform reports both errors.
            if let RemoteStateError::Syntax { place, .. } = &error {
                let detail = format!(
                    "The \"version\" of {place}, which identifies its format, cannot be read."
                );
                response.diagnostics.push(ProviderDiagnostic::error(FORMAT, detail));
            }
            return response;
        }
    };
    let value = Value::object([
        ("backend", backend),
        ("config", settings),
        ("defaults", defaults),
        ("outputs", Value::object(outputs)),
        ("workspace", workspace),
    ]);
    Response::with(value, warning.into_iter().collect())
}

const CONFIGURATION: &str = "Invalid backend configuration";
const FORMAT: &str = "Unsupported state file format";

fn refusal(error: &RemoteStateError) -> ProviderDiagnostic {
    match error {
        RemoteStateError::UnknownBackend { backend } => {
            let detail = format!("There is no backend type named \"{backend}\".");
            ProviderDiagnostic::error(CONFIGURATION, detail).at(Path::attribute("backend"))
        }
        RemoteStateError::Configuration { backend, detail } => {
            let detail = format!(
                "The given configuration is not valid for backend \"{backend}\": {detail}."
            );
            ProviderDiagnostic::error(CONFIGURATION, detail).at(Path::attribute("config"))
        }
        RemoteStateError::Absent { .. } => ProviderDiagnostic::error(
            "Unable to find remote state",
            "No stored state was found for the given workspace in the given backend.",
        ),
        RemoteStateError::Syntax { .. } | RemoteStateError::Format { .. } => {
            ProviderDiagnostic::error(FORMAT, format!("{error}."))
        }
        error => ProviderDiagnostic::error("Unable to read remote state", error.to_string()),
    }
}
