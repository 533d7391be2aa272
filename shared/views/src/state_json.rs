//! A state in Terraform's JSON representation, format version 1.0.

use crate::checks::checks_json;
use crate::diagnostics::write_document;
use crate::json::{Escape, Fields, Json, write_array};
use crate::module_tree::ModuleTree;
use crate::product::TERRAFORM_VERSION;
use crate::shown_state::{Dependencies, ShownInstance, ShownState};
use crate::value_json::{Shape, index_json, known, sensitive, type_json};
use engine_model::object::{DeposedKey, Object, ObjectStatus};
use language::diagnostics::Diagnostics;
use language::source::Sources;
use std::io::{self, Write};
use values::Value;
use values::address::{ResourceInstance, ResourceMode, shown};

/// Version of the representation.
pub const FORMAT_VERSION: &str = "1.0";

/// Writes a state and a newline.
///
/// # Errors
/// If the writer fails.
pub fn write_state(state: &ShownState, out: &mut dyn Write) -> io::Result<()> {
    let mut text = String::new();
    push_state(state, &mut text);
    text.push('\n');
    out.write_all(text.as_bytes())
}

/// Writes the JSON for a missing state.
///
/// # Errors
/// If the writer fails.
pub fn write_no_state(out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, "{{\"format_version\":\"{FORMAT_VERSION}\"}}")
}

/// Writes the document of `state show -json`: the current object of `instance`, which is one of
/// `state`. Without an instance, the document has an empty resource, as Terraform's does.
///
/// # Errors
/// If the writer fails.
pub fn write_instance(
    state: &ShownState,
    instance: Option<&ShownInstance>,
    diagnostics: &Diagnostics,
    sources: &Sources,
    out: &mut dyn Write,
) -> io::Result<()> {
    write_document(diagnostics, sources, out, |fields| {
        if let Some(instance) = instance
            && let Some(object) = &instance.current
        {
            let dependencies = Dependencies::from_state(state);
            push_resource(instance, None, object, &dependencies, fields.key("resource"));
        } else {
            fields.raw("resource", r#"{"provider_name":"","schema_version":0}"#);
        }
    })
}

pub(crate) fn push_state(state: &ShownState, out: &mut String) {
    let mut fields = Fields::begin(out, Escape::Html);
    fields.string("format_version", FORMAT_VERSION);
    if !state.is_empty() {
        fields.string("terraform_version", TERRAFORM_VERSION);
        push_values(state, fields.key("values"));
        if let Some(checks) = checks_json(&state.checks) {
            fields.json("checks", &checks);
        }
    }
    fields.end();
}

fn push_values(state: &ShownState, out: &mut String) {
    let mut fields = Fields::begin(out, Escape::Html);
    if !state.outputs.is_empty() {
        let mut outputs = Fields::begin(fields.key("outputs"), Escape::Html);
        for (name, value) in &state.outputs {
            push_output(value, outputs.key(name));
        }
        outputs.end();
    }
    let mut tree = ModuleTree::root();
    for instance in state.sorted() {
        for (deposed, object) in instance.objects() {
            tree.push(&instance.address.module, (instance, deposed, object));
        }
    }
    let dependencies = Dependencies::from_state(state);
    tree.write(fields.key("root_module"), &mut |(instance, deposed, object), out| {
        push_resource(instance, *deposed, object, &dependencies, out);
    });
    fields.end();
}

fn push_output(value: &Value, out: &mut String) {
    let mut fields = Fields::begin(out, Escape::Html);
    fields.bool("sensitive", value.marks().is_sensitive());
    fields.json("value", &known(value));
    fields.json("type", &type_json(&value.ty()));
    fields.end();
}

fn push_resource(
    instance: &ShownInstance,
    deposed: Option<&DeposedKey>,
    object: &Object,
    dependencies: &Dependencies,
    out: &mut String,
) {
    let mut fields = Fields::begin(out, Escape::Html);
    push_address(&instance.address, &mut fields);
    fields.string("provider_name", &instance.provider.provider.to_string());
    // Terraform reports version 0 for a deposed object.
    let version = if deposed.is_some() { 0 } else { instance.schema.version };
    fields.raw("schema_version", version);
    if !object.value.is_null() {
        fields.json("values", &known(&object.value));
    }
    let shape = Shape::Block(&instance.schema.block);
    fields.json("sensitive_values", &sensitive(&object.value, shape));
    let depends_on = dependencies.all(object, &instance.address.config());
    // Terraform records no dependencies for data sources.
    let managed = instance.address.resource.mode == ResourceMode::Managed;
    if managed && !depends_on.is_empty() {
        write_array(depends_on, fields.key("depends_on"), |address, out| {
            crate::json::write_string(&address, Escape::Html, out);
        });
    }
    if object.status == ObjectStatus::Tainted {
        fields.bool("tainted", true);
    }
    if let Some(key) = deposed {
        fields.string("deposed_key", key.as_str());
    }
    if let Some(identity) = &object.identity
        && let Some(attributes) = Json::parse_prefix(&identity.attributes)
    {
        fields.raw("identity_schema_version", identity.schema_version);
        fields.json("identity", &attributes);
    }
    fields.end();
}

/// Address, mode, type, name and index of an instance.
pub(crate) fn push_address(address: &ResourceInstance, fields: &mut Fields<'_>) {
    fields.string("address", &shown(address));
    fields.string("mode", address.resource.mode.as_str());
    fields.string("type", &address.resource.ty);
    fields.string("name", &address.resource.name);
    if let Some(index) = index_json(&address.key) {
        fields.json("index", &index);
    }
}
