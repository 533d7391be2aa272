//! The state that a plan leads to, as far as it is known.

use crate::json::{Escape, Fields, Json};
use crate::module_tree::ModuleTree;
use crate::plan_view::PlanView;
use crate::state_json::push_address;
use crate::value_json::{Shape, known, sensitive, type_json};
use engine_model::plan::changes::{Action, OutputChange, ResourceInstanceChange};
use std::collections::BTreeMap;
use std::sync::Arc;

/// OpenTofu also lists the objects that are forgotten.
pub(super) fn push(view: &PlanView<'_>, lists_forgotten: bool, out: &mut String) {
    let mut fields = Fields::begin(out, Escape::Html);
    let outputs = &view.plan.changes.outputs;
    if outputs.values().any(|output| output.action != Action::Delete) {
        push_outputs(outputs, &mut fields);
    }
    let remains = |change: &&ResourceInstanceChange| match change.action {
        _ if change.deposed.is_some() => false,
        Action::Delete => false,
        Action::Forget => lists_forgotten,
        _ => true,
    };
    let mut changes: Vec<_> = view
        .changes()
        .into_iter()
        .filter(remains)
        .map(|change| (change.address.to_string(), change))
        .collect();
    changes.sort_by(|a, b| a.0.cmp(&b.0));
    let mut tree = ModuleTree::root();
    for (_, change) in changes {
        tree.push(&change.address.module, change);
    }
    tree.write(fields.key("root_module"), &mut |change, out| push_resource(view, change, out));
    fields.end();
}

fn push_outputs(outputs: &BTreeMap<Arc<str>, OutputChange>, fields: &mut Fields<'_>) {
    let mut outputs_object = Fields::begin(fields.key("outputs"), Escape::Html);
    for (name, output) in outputs.iter().filter(|(_, o)| o.action != Action::Delete) {
        let mut output_fields = Fields::begin(outputs_object.key(name), Escape::Html);
        output_fields.bool("sensitive", output.sensitive);
        if output.after.is_wholly_known() {
            output_fields.json("type", &type_json(&output.after.ty()));
            output_fields.json("value", &known(&output.after));
        }
        output_fields.end();
    }
    outputs_object.end();
}

fn push_resource(view: &PlanView<'_>, change: &ResourceInstanceChange, out: &mut String) {
    let resource = &change.address.resource;
    let schema = view.plan.schemas.get(&change.provider.provider, resource.mode, &resource.ty);
    let mut fields = Fields::begin(out, Escape::Html);
    push_address(&change.address, &mut fields);
    fields.string("provider_name", &change.provider.provider.to_string());
    fields.raw("schema_version", schema.map_or(0, |schema| schema.version));
    match known(&change.after) {
        Json::Null => {}
        // Terraform omits `values` if none is known yet.
        Json::Object(attributes) if attributes.is_empty() => {}
        values => fields.json("values", &values),
    }
    let shape = schema.map_or(Shape::Plain, |schema| Shape::Block(&schema.block));
    fields.json("sensitive_values", &sensitive(&change.after, shape));
    fields.end();
}
