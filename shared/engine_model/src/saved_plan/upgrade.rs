//! Reads the plans of earlier releases.

use super::inputs::OutputDefinition;
use crate::object::terraform_data::{SCHEMA, STORE, TYPE, is_data};
use crate::plan::Plan;
use crate::plan::changes::Action;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::{ProviderAddress, ResourceMode};
use values::{PathStep, Value};

/// The earlier engines whose plans this one is tested to apply. Releases 0.1.0 to 0.1.2 all
/// recorded the same version, and so did 0.1.4 and 0.1.5.
pub(super) const COMPATIBLE_ENGINES: [&str; 3] = ["0.1.0", "0.1.3", "0.1.4"];

/// The output definitions of a plan without [assumptions](super::inputs::Assumptions). It has no
/// digests of them, so only the values of the outputs that it changes can be compared.
pub fn output_definitions(plan: &Plan) -> BTreeMap<String, OutputDefinition> {
    let changed = plan.changes.outputs.iter().filter(|(_, change)| change.action != Action::NoOp);
    changed.map(|(name, _)| (name.to_string(), OutputDefinition::default())).collect()
}

/// Adds `store` to every `terraform_data`, if the plan's schema lacks it. The objects are validated
/// and applied with the builtin provider's current schema.
pub(super) fn add_store(plan: &mut Plan) {
    let key = (ProviderAddress::builtin(), ResourceMode::Managed, Arc::from(TYPE));
    match plan.schemas.0.get_mut(&key) {
        Some(schema) if !schema.block.blocks.contains_key(STORE) => {
            *schema = Arc::new((**SCHEMA).clone());
        }
        _ => return,
    }
    for change in plan.changes.resources.iter_mut().chain(&mut plan.drift) {
        if is_data(&change.provider.provider, &change.address.resource) {
            change.before = with_null_store(&change.before);
            change.after = with_known_null_output(&with_null_store(&change.after));
        }
    }
    for (address, instance) in &mut plan.refreshed {
        if is_data(&instance.provider.provider, &address.resource) {
            for object in instance.current.iter_mut().chain(instance.deposed.values_mut()) {
                object.value = with_null_store(&object.value);
            }
        }
    }
}

/// An object of an earlier release, with a null `store`.
fn with_null_store(object: &Value) -> Value {
    let Some((members, block)) = object.as_map().zip(SCHEMA.block.blocks.get(STORE)) else {
        return if object.is_null() { SCHEMA.null() } else { object.clone() };
    };
    let mut members = members.clone();
    members.entry(STORE.into()).or_insert_with(|| block.empty_value());
    Value::object(members).with_marks(object.marks())
}

/// Those releases planned an unknown `output` if `input` became null.
fn with_known_null_output(planned: &Value) -> Value {
    let Some(input) = planned.attribute("input").filter(Value::is_null) else {
        return planned.clone();
    };
    planned.map_children(&mut |step, value| {
        let is_output = step == PathStep::Attribute("output".into());
        if is_output && !value.is_known() { input.unmark() } else { value.clone() }
    })
}
