//! The plans and states of test runs, as parts of `show -json`. Sensitive values are removed, since
//! messages end up in logs.

use crate::plan_json::{self, PlanDocument};
use crate::{PlanView, ShownState, provider_schemas, state_json};
use engine_model::plan::{ImportKey, Plan};
use engine_model::state::State;
use engine_model::stored_json;
use providers::{ProviderSchema, TypedSchema};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use values::address::ResourceMode;

/// The value of `test_plan`.
pub(super) fn planned(plan: &Plan) -> io::Result<Value> {
    let view = PlanView::new(plan);
    let mut document =
        read(|out| plan_json::write_plan(&view, &PlanDocument::default(), None, out))?;
    for name in ["resource_changes", "resource_drift"] {
        for resource in members(&mut document[name]) {
            hide_change(&mut resource["change"]);
        }
    }
    hide_import_keys(plan, &mut document["resource_changes"]);
    for change in members(&mut document["output_changes"]) {
        hide_change(change);
    }
    let mut message_body = schemas(plan)?;
    message_body.insert("plan_format_version".into(), plan_json::FORMAT_VERSION.into());
    Ok(with_parts(
        message_body,
        document,
        &["output_changes", "resource_changes", "resource_drift"],
    ))
}

/// The value of `test_state`.
pub(super) fn applied(state: &State, plan: &Plan) -> io::Result<Value> {
    let shown = ShownState::made(state, plan);
    let mut values = read(|out| state_json::write_state(&shown, out))?["values"].take();
    for output in members(&mut values["outputs"]).filter(|output| output["sensitive"] == true) {
        output["value"] = Value::Null;
    }
    hide_module(&mut values["root_module"]);
    let mut message_body = schemas(plan)?;
    message_body.insert("state_format_version".into(), state_json::FORMAT_VERSION.into());
    message_body.insert("root_module".into(), Map::new().into());
    Ok(with_parts(message_body, values, &["root_module", "outputs"]))
}

/// The schemas of the types that occur.
fn schemas(plan: &Plan) -> io::Result<Map<String, Value>> {
    let mut providers = BTreeMap::<_, Arc<ProviderSchema>>::new();
    for ((provider, mode, ty), schema) in &plan.schemas.0 {
        let provider = Arc::make_mut(providers.entry(provider.clone()).or_default());
        let types = match mode {
            ResourceMode::Managed => &mut provider.resources,
            ResourceMode::Data => &mut provider.data_sources,
            _ => continue,
        };
        types.insert(ty.clone(), TypedSchema::from((**schema).clone()));
    }
    let document = read(|out| provider_schemas::write_provider_schemas(&providers, out))?;
    let mut message_body = Map::new();
    message_body.insert("provider_format_version".into(), provider_schemas::FORMAT_VERSION.into());
    message_body.extend(
        document
            .get("provider_schemas")
            .map(|schemas| ("provider_schemas".into(), schemas.clone())),
    );
    Ok(message_body)
}

fn read(write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>) -> io::Result<Value> {
    let mut text = Vec::new();
    write(&mut text)?;
    Ok(stored_json::parse(&String::from_utf8_lossy(&text))?)
}

fn with_parts(mut message_body: Map<String, Value>, mut document: Value, names: &[&str]) -> Value {
    let parts = names.iter().map(|name| ((*name).to_owned(), document[*name].take()));
    message_body.extend(parts.filter(|(_, part)| !part.is_null()));
    message_body.into()
}

fn members(value: &mut Value) -> Box<dyn Iterator<Item = &mut Value> + '_> {
    match value {
        Value::Array(items) => Box::new(items.iter_mut()),
        Value::Object(fields) => Box::new(fields.values_mut()),
        _ => Box::new(std::iter::empty()),
    }
}

/// The format does not say which import IDs and identities are sensitive.
fn hide_import_keys(plan: &Plan, changes: &mut Value) {
    let addresses: BTreeSet<String> = plan
        .imports
        .iter()
        .filter(|(_, key)| match key {
            ImportKey::Id(_) => false,
            ImportKey::SensitiveId(_) => true,
            ImportKey::Identity(identity) => identity.deep_marks().is_secret(),
        })
        .map(|(address, _)| address.to_string())
        .collect();
    for change in members(changes) {
        if change["address"].as_str().is_some_and(|address| addresses.contains(address)) {
            for key in change.pointer_mut("/change/importing").into_iter().flat_map(members) {
                *key = Value::Null;
            }
        }
    }
}

fn hide_module(module: &mut Value) {
    for resource in module.get_mut("resources").into_iter().flat_map(members) {
        let sensitive = resource["sensitive_values"].clone();
        hide(resource.get_mut("values"), &sensitive);
    }
    for child in module.get_mut("child_modules").into_iter().flat_map(members) {
        hide_module(child);
    }
}

/// A part that is sensitive on one side is hidden on both, since it may be the same value.
fn hide_change(change: &mut Value) {
    for sensitive in [change["before_sensitive"].clone(), change["after_sensitive"].clone()] {
        hide(change.get_mut("before"), &sensitive);
        hide(change.get_mut("after"), &sensitive);
    }
}

fn hide(value: Option<&mut Value>, sensitive: &Value) {
    let Some(value) = value else { return };
    match sensitive {
        Value::Bool(true) => *value = Value::Null,
        Value::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                hide(value.get_mut(at), item);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                hide(value.get_mut(name), field);
            }
        }
        _ => {}
    }
}
