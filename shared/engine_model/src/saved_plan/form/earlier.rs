//! Brings the objects in a plan of an earlier release up to the builtin provider's schema, with
//! which they are validated and applied.

use crate::object::terraform_data::{SCHEMA, STORE, TYPE, is_data, with_null_store};
use crate::plan::Plan;
use std::sync::Arc;
use values::address::{ProviderAddress, ResourceMode};
use values::{PathStep, Value};

/// Adds `store` to every `terraform_data`, if the plan's schema lacks it.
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
