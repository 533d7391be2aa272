//! Recognizes a plan that only takes things away from the estates downstream.

use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::stack::deep;
use values::Value;
use values::address::ResourceMode;

/// Whether the plan removes an object or a part of an output, and adds nothing to the outputs. The
/// older configurations downstream would need what it adds.
pub fn only_removes(plan: &Plan) -> bool {
    let outputs = &plan.changes.outputs;
    if outputs.values().any(|output| lacks_part(&output.before, &output.after)) {
        return false;
    }
    outputs.values().any(|output| lacks_part(&output.after, &output.before))
        || plan.effective_changes().any(|change| {
            change.action == Action::Delete && change.address.resource.mode == ResourceMode::Managed
        })
}

/// Whether `value` lacks an element or an attribute of `other`, at any depth. Null lacks all,
/// and so does a value of another shape.
fn lacks_part(value: &Value, other: &Value) -> bool {
    if value.is_null() || other.is_null() {
        return !other.is_null();
    }
    let shape = |value: &Value| (value.as_map().is_some(), value.as_slice().is_some());
    if value.is_known() && other.is_known() && shape(value) != shape(other) {
        return true;
    }
    if let Some((own, others)) = value.as_map().zip(other.as_map()) {
        return others.iter().any(|(name, other)| match own.get(name) {
            Some(value) => deep(|| lacks_part(value, other)),
            None => !other.is_null(),
        });
    }
    let Some((own, others)) = value.as_slice().zip(other.as_slice()) else { return false };
    if own.len() != others.len() {
        return own.len() < others.len();
    }
    own.iter().zip(others).any(|(value, other)| deep(|| lacks_part(value, other)))
}
