use super::form::{InstanceForm, ResourceForm, StateForm, StepForm, StepKind};
use super::{FORMAT, POINTER_NAME, POINTER_TYPE, check_results, legacy_providers};
use crate::foreign_fields::{
    Described, Fields, ForeignFields, ObjectFields, digest, take_newer_attributes,
};
use crate::object::concealment::HiddenPaths;
use crate::object::kept::KEPT_STEP;
use crate::object::terraform_data::{self, add_null_store};
use crate::object::{DeposedKey, ObjectStatus, StoredIdentity, StoredObject};
use crate::record_format::body::SharedAddresses;
use crate::state::{InstanceState, Lineage, OutputState, State};
use crate::stored_json::StoredJson;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use language::encoding::{self, EncodingError};
use serde_json::Value as Json;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::{
    AbsoluteResource, InstanceKey, ModuleInstance, Resource, ResourceInstance, ResourceMode,
};
use values::json::{from_json, to_json, type_from_json};
use values::{Path, PathStep, Type};

/// A state file cannot be read, so no part of it is migrated.
#[derive(Debug, thiserror::Error)]
pub enum StateFileError {
    /// The file is not a Terraform state.
    #[error("it is not a Terraform state file: {0}")]
    NotState(#[source] serde_json::Error),
    /// It is neither UTF-8 nor UTF-16.
    #[error(transparent)]
    Encoding(#[from] EncodingError),
    /// Terraform 0.12 wrote it, so its providers have no namespace.
    #[error(
        "it was written by Terraform 0.12, which did not record the namespaces of providers. Add \
         them with a current Terraform; replace \"hashicorp\" if required_providers has another \
         source, and use -state=FILE for a pulled file:{}\n\nThen run this command again",
        legacy_providers::commands(.names)
    )]
    LegacyProviders {
        /// The providers' names.
        names: BTreeSet<String>,
    },
    /// The file uses OpenTofu's state encryption.
    #[error(
        "it is encrypted; decrypt it with OpenTofu (`tofu state pull`), and use the decrypted file"
    )]
    Encrypted,
    /// The file has an unsupported format version.
    #[error(
        "it has format version {found}, but only version {FORMAT} is supported. To upgrade the \
         state of Terraform 0.11 or older, run `terraform apply` with Terraform 0.12"
    )]
    Format {
        /// The file's format version.
        found: u64,
    },
    /// A part of it cannot be read.
    #[error("{place}: {problem}")]
    Damaged {
        /// The resource, instance or output.
        place: String,
        /// The problem with the resource, instance or output.
        problem: &'static str,
    },
}

/// Reads a state file.
///
/// # Errors
/// If any part of it cannot be read. Skipping that part would make a plan create its objects again.
pub fn read(text: &[u8]) -> Result<State, StateFileError> {
    read_whole(text).map(|(state, _)| state)
}

/// Like [`read`], and also returns the fields that a [`State`] has no place for.
pub fn read_whole(text: &[u8]) -> Result<(State, ForeignFields), StateFileError> {
    let text = encoding::decode(text)?;
    let head: Head = serde_json::from_str(&text).map_err(StateFileError::NotState)?;
    if head.encrypted_data.is_some() {
        return Err(StateFileError::Encrypted);
    }
    if head.version != FORMAT {
        return Err(StateFileError::Format { found: head.version });
    }
    let mut form: StateForm = serde_json::from_str(&text).map_err(StateFileError::NotState)?;
    form.resources.retain(|resource| {
        (&*resource.module, &*resource.mode, &*resource.ty, &*resource.name)
            != ("", "data", POINTER_TYPE, POINTER_NAME)
    });
    let names = legacy_providers::upgrade(&mut form.resources);
    if !names.is_empty() {
        return Err(StateFileError::LegacyProviders { names });
    }
    let mut state = State {
        lineage: (!form.lineage.is_empty()).then(|| Lineage(form.lineage.into())),
        serial: form.serial,
        ..State::default()
    };
    let mut foreign = ForeignFields::default();
    foreign.file.state = form.foreign;
    for (name, output) in form.outputs {
        let damaged = |problem| damaged(format!("the output {name}"), problem);
        let ty = type_from_json(output.ty.0.to_string().as_bytes())
            .map_err(|_| damaged("its type cannot be read"))?;
        let value = from_json(output.value.0.to_string().as_bytes(), &ty)
            .map_err(|_| damaged("its value does not match its type"))?;
        if !output.foreign.is_empty() {
            let written = to_json(&value, &value.ty()).unwrap_or_default();
            let described = Described::new(&written.into(), output.foreign);
            foreign.file.outputs.extend(described.map(|described| (name.clone(), described)));
        }
        let value = if output.sensitive { value.sensitive() } else { value };
        state.outputs.insert(name.into(), OutputState { value, version: None });
    }
    let mut shared = SharedAddresses::default();
    for mut resource in form.resources {
        // Before 1.0, Terraform used this name for references that are relative to the module.
        if !form.terraform_version.starts_with("0.") {
            add_instance_dependencies(&mut resource);
        }
        read_resource(resource, &mut shared, &mut state, &mut foreign)?;
    }
    let checks = check_results::read(form.check_results.unwrap_or_default(), &mut foreign.file);
    state.checks.results = checks.ok_or_else(|| {
        damaged("the check results".to_owned(), "they contain an invalid address")
    })?;
    Ok((state, foreign))
}

/// Adds the resources of the instances in OpenTofu's `depends_on` to `dependencies`, because
/// deletions are ordered by resource.
fn add_instance_dependencies(resource: &mut ResourceForm) {
    let own_address = label(resource).parse().ok().map(|own: ResourceInstance| own.config());
    for instance in &mut resource.instances {
        let Some(Json::Array(addresses)) = instance.foreign.get("depends_on") else { continue };
        let mut dependencies = BTreeSet::from_iter(instance.dependencies.drain(..));
        for text in addresses.iter().filter_map(Json::as_str) {
            if let Ok(address) = text.parse::<ResourceInstance>()
                && own_address.as_ref() != Some(&address.config())
            {
                dependencies.insert(address.config().to_string());
            }
        }
        instance.dependencies.extend(dependencies);
    }
}

fn label(ResourceForm { module, mode, ty, name, .. }: &ResourceForm) -> String {
    let mode = if mode == "data" { "data." } else { "" };
    match module.as_str() {
        "" => format!("{mode}{ty}.{name}"),
        module => format!("{module}.{mode}{ty}.{name}"),
    }
}

/// The unknown fields of an object and of its resource, with the digest of its attributes. Puts a
/// null `store` back among the attributes.
fn take_foreign(
    resource: &Fields,
    ty: &str,
    form: &mut InstanceForm,
) -> Option<(String, ObjectFields)> {
    let mut fields = ObjectFields {
        resource: resource.clone(),
        instance: std::mem::take(&mut form.foreign),
        attributes: Fields::new(),
    };
    let mut attributes = Cow::Owned(Json::Object(Fields::new()));
    if let Some(StoredJson(written)) = &mut form.attributes {
        if ty == terraform_data::TYPE {
            if form.plumbline_null_store {
                add_null_store(written);
            }
            let mut declared = written.clone();
            fields.attributes = take_newer_attributes(&mut declared);
            attributes = Cow::Owned(declared);
        } else {
            attributes = Cow::Borrowed(written);
        }
    }
    (fields != ObjectFields::default()).then(|| (digest(&attributes), fields))
}

#[derive(serde::Deserialize)]
struct Head {
    #[serde(default)]
    version: u64,
    encrypted_data: Option<serde::de::IgnoredAny>,
}

fn damaged(place: String, problem: &'static str) -> StateFileError {
    StateFileError::Damaged { place, problem }
}

fn read_resource(
    form: ResourceForm,
    shared: &mut SharedAddresses,
    state: &mut State,
    foreign: &mut ForeignFields,
) -> Result<(), StateFileError> {
    let label = label(&form);
    let ResourceForm { module, mode, ty, name, provider, instances, foreign: mut fields } = form;
    // Terraform no longer writes this field, which the instances' keys imply.
    fields.remove("each");
    let damaged = |problem| damaged(label.clone(), problem);
    let mode = match mode.as_str() {
        "managed" => ResourceMode::Managed,
        "data" => ResourceMode::Data,
        _ => return Err(damaged("its mode is neither managed nor data")),
    };
    let module = match module.as_str() {
        "" => ModuleInstance::root(),
        text => text.parse().map_err(|_| damaged("its module address is invalid"))?,
    };
    let resource = Resource { mode, ty: ty.into(), name: name.into() };
    let resource = AbsoluteResource { module, resource };
    for mut instance in instances {
        let key = match &instance.index_key {
            None => InstanceKey::None,
            Some(Json::String(text)) => InstanceKey::String(text.as_str().into()),
            Some(index) => InstanceKey::Int(
                index.as_u64().ok_or_else(|| damaged("the key of an instance cannot be read"))?,
            ),
        };
        let address = resource.instance(key);
        let deposed = match instance.deposed.as_str() {
            "" => None,
            key if key.len() == 8 => Some(DeposedKey::from_stored(key)),
            _ => return Err(damaged("the key of a deposed object does not have eight digits")),
        };
        if let Some((digest, fields)) = take_foreign(&fields, &address.resource.ty, &mut instance) {
            foreign.instances.entry(address.clone()).or_default().0.insert(digest, fields);
        }
        let object = read_object(&address, &provider, instance, shared)?;
        let slot: &mut InstanceState = Arc::make_mut(state.instances.entry(address).or_default());
        let before = match deposed {
            None => slot.current.replace(object),
            Some(key) => slot.deposed.insert(key, object),
        };
        if before.is_some() {
            return Err(damaged("it contains the same object twice"));
        }
    }
    Ok(())
}

fn read_object(
    address: &ResourceInstance,
    provider: &str,
    form: InstanceForm,
    shared: &mut SharedAddresses,
) -> Result<StoredObject, StateFileError> {
    let damaged = |problem| damaged(address.to_string(), problem);
    let provider = form.provider.as_deref().unwrap_or(provider);
    let provider = shared.provider(provider).ok_or_else(|| {
        damaged(
            "its provider is not an address such as provider[\"registry.terraform.io/hashicorp/aws\"]",
        )
    })?;
    let attributes = match (form.attributes, form.attributes_flat) {
        (Some(attributes), _) => attributes.0.to_string().into(),
        (None, None) => "{}".into(),
        (None, Some(_)) => {
            return Err(damaged(
                "its attributes are in the Terraform 0.11 format: run `terraform apply` with Terraform 0.12 to upgrade them",
            ));
        }
    };
    let identity = form.identity.map(|identity| StoredIdentity {
        schema_version: form.identity_schema_version.unwrap_or_default(),
        attributes: identity.0.to_string().into(),
    });
    let paths = form.sensitive_attributes.into_iter().map(read_path);
    let mut sensitive: Vec<Path> = paths
        .collect::<Option<_>>()
        .ok_or_else(|| damaged("the path of a sensitive attribute cannot be read"))?;
    // Only `skip_destroy` marks an object of a state file as kept.
    sensitive.retain(|path| *path != Path::attribute(KEPT_STEP));
    let mut object = StoredObject {
        provider,
        schema_version: form.schema_version,
        attributes,
        hidden_paths: HiddenPaths { sensitive, concealed: Vec::new() },
        identity,
        private: STANDARD
            .decode(&form.private)
            .map_err(|_| damaged("its private data is not valid base64"))?
            .into(),
        dependencies: shared
            .dependencies(form.dependencies)
            .ok_or_else(|| damaged("a dependency is not a valid resource address"))?,
        create_before_destroy: form.create_before_destroy,
        // State files do not store this.
        prevent_destroy: false,
        is_kept: false,
        status: match form.status.as_str() {
            "" => ObjectStatus::Ready,
            "tainted" => ObjectStatus::Tainted,
            _ => return Err(damaged("its status is neither empty nor \"tainted\"")),
        },
    };
    object.set_kept(form.skip_destroy);
    Ok(object)
}

fn read_path(steps: Vec<StepForm>) -> Option<Path> {
    let step = |StepForm { kind, value }| match kind {
        StepKind::GetAttr => Some(PathStep::Attribute(value.as_str()?.into())),
        StepKind::Index => match (value.get("type")?.as_str(), value.get("value")?) {
            (Some("string"), Json::String(key)) => Some(PathStep::Key(key.as_str().into())),
            (Some("number"), Json::Number(index)) => {
                usize::try_from(index.as_u64()?).ok().map(PathStep::Index)
            }
            _ => {
                from_json(value.to_string().as_bytes(), &Type::Dynamic).ok().map(PathStep::Element)
            }
        },
    };
    steps.into_iter().map(step).collect::<Option<_>>().map(Path)
}
