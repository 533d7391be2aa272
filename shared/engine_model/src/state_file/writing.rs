use super::form::{InstanceForm, OutputForm, ResourceForm, StateForm, StepForm, StepKind};
use super::{FORMAT, check_results};
use crate::foreign_fields::{
    Fields, ForeignFields, InstanceFields, digest, restore, take_newer_attributes,
};
use crate::object::terraform_data::{self, remove_null_store};
use crate::object::{ObjectStatus, StoredObject};
use crate::state::State;
use crate::stored_json::{self, StoredJson};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use values::address::{AbsoluteResource, InstanceKey};
use values::json::{JsonError, to_json, type_to_json};
use values::{Path, PathStep, Type};

/// Writes a state file as Terraform `terraform_version` would, with two-space indentation and a
/// final newline. The format cannot express `prevent_destroy` or that an object is incomplete, so
/// those are left out.
///
/// # Errors
/// If a value is not wholly known, or a record holds invalid JSON.
pub fn write(state: &State, terraform_version: &str) -> Result<Vec<u8>, JsonError> {
    write_whole(state, &ForeignFields::default(), terraform_version)
}

/// Like [`write`], with those of the `foreign` fields whose subjects are unchanged.
pub fn write_whole(
    state: &State,
    foreign: &ForeignFields,
    terraform_version: &str,
) -> Result<Vec<u8>, JsonError> {
    let mut outputs = BTreeMap::new();
    for (name, output) in &state.outputs {
        let value = output.value.unmark_deep();
        let ty = value.ty();
        let written = to_json(&value, &ty)?;
        let described = foreign.file.outputs.get(&**name);
        let form = OutputForm {
            value: parsed(&written)?,
            ty: parsed(&type_to_json(&ty))?,
            sensitive: output.value.deep_marks().is_sensitive(),
            foreign: described.map(|kept| kept.fields_for(&written.into())).unwrap_or_default(),
        };
        outputs.insert(name.to_string(), form);
    }
    let checks = check_results::write(&state.checks.results, &foreign.file);
    let form = StateForm {
        version: FORMAT,
        terraform_version: terraform_version.to_owned(),
        serial: state.serial,
        lineage: state.lineage.as_ref().map(|lineage| lineage.0.to_string()).unwrap_or_default(),
        outputs,
        resources: resources(state, foreign)?,
        check_results: (!checks.is_empty()).then_some(checks),
        foreign: foreign.file.state.clone(),
    };
    let mut text = serde_json::to_vec_pretty(&form).map_err(invalid)?;
    text.push(b'\n');
    Ok(text)
}

fn invalid(error: serde_json::Error) -> JsonError {
    JsonError(error.to_string())
}

/// Parses stored JSON, so that it is indented like the rest of the file.
fn parsed(text: &str) -> Result<StoredJson, JsonError> {
    stored_json::parse(text).map(StoredJson).map_err(invalid)
}

/// The resources in Terraform's order: by module, mode, type and name.
fn resources(state: &State, foreign: &ForeignFields) -> Result<Vec<ResourceForm>, JsonError> {
    let mut resources = BTreeMap::<[String; 4], ResourceForm>::new();
    let mut with_provider_instances = std::collections::BTreeSet::new();
    for (address, instance) in &state.instances {
        let objects = instance.current.iter().map(|object| ("", object));
        let deposed = instance.deposed.iter().map(|(key, object)| (key.as_str(), object));
        for (deposed, object) in objects.chain(deposed) {
            let AbsoluteResource { module, resource } = address.containing();
            let form = ResourceForm {
                module: module.to_string(),
                mode: resource.mode.as_str().into(),
                ty: resource.ty.to_string(),
                name: resource.name.to_string(),
                provider: object.provider.to_string(),
                instances: Vec::new(),
                foreign: Fields::new(),
            };
            let order =
                [form.module.clone(), form.mode.clone(), form.ty.clone(), form.name.clone()];
            if object.provider.has_key() {
                with_provider_instances.insert(order.clone());
            }
            let form = resources.entry(order).or_insert(form);
            let mut written = instance_form(&address.key, deposed, object)?;
            restore_foreign(foreign.instances.get(address), form, &mut written);
            form.instances.push(written);
        }
    }
    // OpenTofu names the provider either for the resource or for each instance, never for both.
    for (order, form) in &mut resources {
        if with_provider_instances.contains(order) {
            form.provider.clear();
        } else {
            for instance in &mut form.instances {
                instance.provider = None;
            }
        }
    }
    Ok(resources.into_values().collect())
}

/// Gives an unchanged object and its resource their unknown fields, and moves a null `store` out of
/// its attributes.
fn restore_foreign(
    kept: Option<&InstanceFields>,
    resource: &mut ResourceForm,
    instance: &mut InstanceForm,
) {
    let Some(StoredJson(attributes)) = &mut instance.attributes else { return };
    let mut recorded = Fields::new();
    if resource.ty == terraform_data::TYPE {
        instance.plumbline_null_store = remove_null_store(attributes);
        recorded = take_newer_attributes(attributes);
    }
    if let Some(fields) = kept.and_then(|kept| kept.0.get(&digest(attributes))) {
        resource.foreign.extend(fields.resource.clone());
        instance.foreign.clone_from(&fields.instance);
        restore(attributes, fields.attributes.clone());
    }
    restore(attributes, recorded);
}

fn instance_form(
    key: &InstanceKey,
    deposed: &str,
    object: &StoredObject,
) -> Result<InstanceForm, JsonError> {
    let identity = object.identity.as_ref();
    let paths = object.hidden_paths.sensitive.iter().map(path_form);
    Ok(InstanceForm {
        index_key: match key {
            InstanceKey::None => None,
            InstanceKey::Int(index) => Some((*index).into()),
            InstanceKey::String(text) => Some((&**text).into()),
        },
        status: match object.status {
            ObjectStatus::Ready => String::new(),
            ObjectStatus::Tainted | ObjectStatus::Incomplete => "tainted".into(),
        },
        deposed: deposed.to_owned(),
        provider: Some(object.provider.to_string()),
        schema_version: object.schema_version,
        attributes: Some(parsed(&object.attributes)?),
        attributes_flat: None,
        foreign: Fields::new(),
        sensitive_attributes: paths.collect::<Result<_, _>>()?,
        identity_schema_version: identity.map(|identity| identity.schema_version),
        identity: identity.map(|i| parsed(&i.attributes)).transpose()?,
        private: STANDARD.encode(&object.private),
        dependencies: object.dependencies.iter().map(ToString::to_string).collect(),
        create_before_destroy: object.create_before_destroy,
        skip_destroy: object.is_kept,
        plumbline_null_store: false,
    })
}

fn path_form(path: &Path) -> Result<Vec<StepForm>, JsonError> {
    path.0.iter().map(step_form).collect()
}

fn step_form(step: &PathStep) -> Result<StepForm, JsonError> {
    let (kind, value) = match step {
        PathStep::Attribute(name) => (StepKind::GetAttr, Json::from(&**name)),
        PathStep::Key(key) => (StepKind::Index, json!({ "value": &**key, "type": "string" })),
        PathStep::Index(position) => {
            (StepKind::Index, json!({ "value": position, "type": "number" }))
        }
        PathStep::Element(value) => (StepKind::Index, parsed(&to_json(value, &Type::Dynamic)?)?.0),
    };
    Ok(StepForm { kind, value })
}
