//! The JSON of the changes to resource instances and outputs.

use super::push_path;
use crate::json::{Escape, Fields, Json, write_array};
use crate::plan_view::{Import, PlanView, is_moved};
use crate::value_json::{Shape, index_json, known, sensitive, unknown};
use engine_model::plan::changes::{Action, ActionReason, OutputChange, ResourceInstanceChange};
use engine_model::plan::{ImportKey, PlanMode, Seen};
use language::module::Configuration;
use values::Value;
use values::address::shown;

/// `opentofu` is the configuration, if it is in OpenTofu's dialect.
pub(super) fn push(
    view: &PlanView<'_>,
    change: &ResourceInstanceChange,
    opentofu: Option<&Configuration>,
    out: &mut String,
) {
    let address = &change.address;
    let mut fields = Fields::begin(out, Escape::Html);
    fields.string("address", &shown(address));
    // In a destroy plan, a refreshed object counts as already moved.
    let refreshed =
        || view.plan.refreshed.get(address).is_some_and(|read| read.seen == Seen::InTheWorld);
    let moved = is_moved(change) && !(view.plan.mode == PlanMode::Destroy && refreshed());
    if moved && let Some(previous) = &change.previous_address {
        fields.string("previous_address", &shown(previous));
    }
    if !address.module.is_root() {
        fields.string("module_address", &shown(&address.module));
    }
    fields.string("mode", address.resource.mode.as_str());
    fields.string("type", &address.resource.ty);
    fields.string("name", &address.resource.name);
    if let Some(index) = index_json(&address.key) {
        fields.json("index", &index);
    }
    fields.string("provider_name", &change.provider.provider.to_string());
    if let Some(key) = &change.deposed {
        fields.string("deposed", key.as_str());
    }
    let actions: &[&str] = match opentofu {
        _ if !change.forgets_replaced() => change.action.as_json(),
        Some(_) => &["forget", "create"],
        None => &["create", "forget"],
    };
    push_change(view, change, actions, fields.key("change"));
    let kept = opentofu.and_then(|configuration| reason_for_keeping(view, change, configuration));
    if let Some(reason) = kept.or(change.reason.map(ActionReason::as_str)) {
        fields.string("action_reason", reason);
    }
    fields.end();
}

/// OpenTofu's reason for forgetting an object that has `destroy = false`.
fn reason_for_keeping(
    view: &PlanView<'_>,
    change: &ResourceInstanceChange,
    configuration: &Configuration,
) -> Option<&'static str> {
    if change.action != Action::Forget {
        return None;
    }
    let block = configuration.resource(&change.address.config());
    if block.is_some_and(|block| block.lifecycle.destroy == Some(false)) {
        return Some("forgot_because_lifecycle_destroy_in_config");
    }
    view.is_marked_as_kept(change).then_some("forgot_because_lifecycle_destroy_in_state")
}

fn push_change(
    view: &PlanView<'_>,
    change: &ResourceInstanceChange,
    actions: &[&str],
    out: &mut String,
) {
    let shape = view.block(change).map_or(Shape::Plain, Shape::Block);
    let mut fields = Fields::begin(out, Escape::Html);
    push_actions(actions, &mut fields);
    fields.json("before", &known(&change.before));
    if change.after.is_known() {
        fields.json("after", &known(&change.after));
    }
    let after_unknown = if change.after.is_wholly_known() {
        Json::object::<&str>([])
    } else {
        unknown(&change.after)
    };
    fields.json("after_unknown", &after_unknown);
    fields.json("before_sensitive", &sensitive(&change.before, shape));
    fields.json("after_sensitive", &sensitive(&change.after, shape));
    if !change.requires_replace.is_empty() {
        write_array(&change.requires_replace, fields.key("replace_paths"), push_path);
    }
    if let Some(import) = view.import(change) {
        push_import(import, &mut fields);
    }
    fields.end();
}

fn push_import(import: &Import, fields: &mut Fields<'_>) {
    let mut importing = Fields::begin(fields.key("importing"), Escape::Html);
    // This format includes sensitive values.
    match &import.key {
        ImportKey::Id(id) | ImportKey::SensitiveId(id) => importing.string("id", id),
        ImportKey::Identity(identity) => importing.json("identity", &known(identity)),
    }
    importing.end();
    if let Some(config) = &import.generated_config {
        fields.string("generated_config", config);
    }
}

pub(super) fn push_output(output: &OutputChange, out: &mut String) {
    let known_after = |value: &Value| value.is_known().then(|| known(value));
    let mut fields = Fields::begin(out, Escape::Html);
    push_actions(output.action.as_json(), &mut fields);
    fields.json("before", &known(&output.before));
    if let Some(after) = known_after(&output.after) {
        fields.json("after", &after);
    }
    let after_unknown =
        if output.after.is_wholly_known() { Json::Bool(false) } else { unknown(&output.after) };
    fields.json("after_unknown", &after_unknown);
    fields.bool("before_sensitive", output.sensitive);
    fields.bool("after_sensitive", output.sensitive);
    fields.end();
}

fn push_actions(actions: &[&str], fields: &mut Fields<'_>) {
    let actions = actions.iter().map(Json::string).collect();
    fields.json("actions", &Json::array(actions));
}
