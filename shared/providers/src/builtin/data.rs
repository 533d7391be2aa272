//! `terraform_data`: keeps a value, and is replaced when another changes.

use super::store;
use crate::{
    ApplyResourceRequest, ApplyResourceResponse, ImportResourceRequest, ImportResourceResponse,
    ImportedResource, MoveResourceRequest, MoveResourceResponse, PlanResourceRequest,
    PlanResourceResponse, ProviderDiagnostic, Response,
};
use language::functions::Random;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::ProviderAddress;
use values::schema::{Attribute, Block, Schema};
use values::{Path, Refinement, Type, Value};

pub(super) const TYPE: &str = "terraform_data";
const ATTRIBUTES: [&str; 4] = ["id", "input", "output", "triggers_replace"];

/// The schema of `terraform_data`.
pub fn schema() -> Schema {
    let attributes = [
        ("id", Attribute::plain(Type::String).computed()),
        ("input", Attribute::plain(Type::Dynamic).optional()),
        ("output", Attribute::plain(Type::Dynamic).computed()),
        ("triggers_replace", Attribute::plain(Type::Dynamic).optional()),
    ];
    let attributes =
        attributes.into_iter().map(|(name, attribute)| (Arc::from(name), attribute)).collect();
    let blocks = [(store::NAME.into(), store::schema())].into();
    Schema { version: 0, block: Block { attributes, blocks, ..Block::default() } }
}

pub(super) fn validate(config: &Value) -> Vec<ProviderDiagnostic> {
    ["id", "output"]
        .into_iter()
        .filter(|name| config.attribute(name).is_some_and(|value| !value.is_null()))
        .map(|name| {
            ProviderDiagnostic::error(format!("{name:?} attribute is read-only"), "")
                .at(Path::attribute(name))
        })
        .collect()
}

/// An object's attributes. Those of a null or unknown object are derived from its type.
fn attributes(object: &Value) -> BTreeMap<Arc<str>, Value> {
    let mut attributes = BTreeMap::new();
    for name in ATTRIBUTES {
        attributes.insert(name.into(), object.attribute(name).unwrap_or(Value::dynamic_null()));
    }
    attributes.insert(store::NAME.into(), object.attribute(store::NAME).unwrap_or_else(no_store));
    attributes
}

fn no_store() -> Value {
    store::schema().empty_value()
}

pub(super) fn plan(request: PlanResourceRequest) -> Response<PlanResourceResponse> {
    let mut response = PlanResourceResponse {
        planned_state: request.proposed_new_state,
        requires_replace: Vec::new(),
        planned_private: request.prior_private,
        legacy_type_system: false,
        deferred: None,
        planned_identity: None,
    };
    if response.planned_state.is_null() {
        return Response::ok(response);
    }
    let mut planned = attributes(&response.planned_state);
    let prior = attributes(&request.prior_state);
    let exists = !request.prior_state.is_null();
    let is_triggered = exists && planned["triggers_replace"] != prior["triggers_replace"];
    if is_triggered {
        response.requires_replace.push(Path::attribute("triggers_replace"));
    }
    let is_new = !exists || is_triggered;
    if is_new {
        planned.insert("id".into(), Value::unknown_refined(Type::String, Refinement::not_null()));
    }
    let input = planned["input"].clone();
    if is_new || input != prior["input"] {
        let output = if input.is_null() { input } else { Value::unknown(input.ty()) };
        planned.insert("output".into(), output);
    }
    let prior_store = if is_new { &Value::dynamic_null() } else { &prior[store::NAME] };
    let planned_store = match store::plan(prior_store, &planned[store::NAME]) {
        Ok(planned_store) => planned_store,
        Err(error) => return Response::failed(error),
    };
    if planned_store.replaces {
        planned.insert("id".into(), Value::unknown(Type::String));
        response.requires_replace.push(store::path("input"));
    }
    planned.insert(store::NAME.into(), planned_store.value);
    response.planned_state = Value::object(planned);
    Response::ok(response)
}

pub(super) fn apply(
    request: ApplyResourceRequest,
    random: &dyn Random,
) -> Response<ApplyResourceResponse> {
    let answer = |new_state, private| ApplyResourceResponse {
        new_state,
        private,
        legacy_type_system: false,
        identity: None,
    };
    if request.planned_state.is_null() {
        return Response::ok(answer(Some(request.planned_state), request.planned_private));
    }
    let mut object = attributes(&request.planned_state);
    if !object["output"].is_known() {
        object.insert("output".into(), object["input"].clone());
    }
    object.insert(store::NAME.into(), store::apply(&object[store::NAME], &request.config));
    if !object["id"].is_known() {
        let mut bytes = [0; 16];
        random.fill(&mut bytes);
        let id = uuid::Builder::from_random_bytes(bytes).into_uuid();
        object.insert("id".into(), Value::string(id.to_string()));
    }
    Response::ok(answer(Some(Value::object(object)), request.planned_private))
}

pub(super) fn import(request: &ImportResourceRequest) -> ImportResourceResponse {
    let state = Value::object([
        ("id", Value::string(&*request.id)),
        ("input", Value::dynamic_null()),
        ("output", Value::dynamic_null()),
        ("triggers_replace", Value::dynamic_null()),
        (store::NAME, no_store()),
    ]);
    let object =
        ImportedResource { ty: request.ty.clone(), state, private: Arc::from([]), identity: None };
    ImportResourceResponse { imported: vec![object], deferred: None }
}

/// Matches `hashicorp/null` from any registry.
fn is_hashicorps_null(provider: &ProviderAddress) -> bool {
    (&*provider.namespace, &*provider.ty) == ("hashicorp", "null")
}

/// A `null_resource` becomes a `terraform_data` that is replaced when the same triggers change.
pub(super) fn move_from_null_resource(
    request: &MoveResourceRequest,
) -> Response<MoveResourceResponse> {
    let refused = match &*request.source_type {
        _ if !is_hashicorps_null(&request.source_provider) => {
            Some("Unsupported source provider for move operation")
        }
        "null_resource" => None,
        _ => Some("Unsupported source resource type for move operation"),
    };
    if let Some(summary) = refused {
        return Response::failed(ProviderDiagnostic::error(
            summary,
            format!(
                "Cannot move an object of type {} to {TYPE}: only null_resource from the provider \
                 hashicorp/null is supported as the source.",
                request.source_type
            ),
        ));
    }
    let ty = Type::object([("id", Type::String), ("triggers", Type::map(Type::String))]);
    let source = match values::json::from_json(&request.source_json, &ty) {
        Ok(source) => source,
        Err(e) => {
            return Response::failed(ProviderDiagnostic::error(
                "Invalid stored object",
                format!("The stored object is not a valid null_resource: {e}."),
            ));
        }
    };
    let triggers = match source.attribute("triggers").as_ref().and_then(Value::as_map) {
        Some(map) => Value::object(map.iter().map(|(name, value)| (name.clone(), value.clone()))),
        None => Value::dynamic_null(),
    };
    let state = Value::object([
        ("id", source.attribute("id").unwrap_or(Value::null(Type::String))),
        ("input", Value::dynamic_null()),
        ("output", Value::dynamic_null()),
        ("triggers_replace", triggers),
        (store::NAME, no_store()),
    ]);
    Response::ok(MoveResourceResponse {
        state,
        private: request.source_private.clone(),
        identity: None,
    })
}
