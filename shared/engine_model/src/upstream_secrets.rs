//! Sensitive outputs of other estates and states.
//!
//! As in Terraform, these values are not sensitive in the configuration that reads them, so they
//! may be used in `for_each` and in plain outputs. They get the
//! [display-only mark](crate::object::concealment) instead. Their names are also kept as the data
//! source's private data, for the plans and records that were stored without the mark.

use crate::object::Object;
use crate::object::concealment::SecretTexts;
use crate::plan::Plan;
use std::sync::Arc;
use values::address::{Resource, ResourceInstance, ResourceMode};
use values::{Marks, Path, PathStep, Value};

const REMOTE_STATE: &str = "terraform_remote_state";
const OUTPUTS: &str = "outputs";

fn is_remote_state(resource: &Resource) -> bool {
    resource.mode == ResourceMode::Data && *resource.ty == *REMOTE_STATE
}

/// The private data of a data source whose provider returned `state`.
pub fn private_data(resource: &Resource, state: &Value) -> Arc<[u8]> {
    if !is_remote_state(resource) {
        return Arc::default();
    }
    let outputs = state.attribute(OUTPUTS);
    let names: Vec<&str> = outputs
        .iter()
        .filter_map(Value::as_map)
        .flatten()
        .filter(|(_, value)| value.deep_marks().is_secret())
        .map(|(name, _)| &**name)
        .collect();
    if names.is_empty() {
        Arc::default()
    } else {
        serde_json::Value::from(names).to_string().into_bytes().into()
    }
}

fn paths_in(resource: &Resource, private: &[u8]) -> Vec<Path> {
    if !is_remote_state(resource) {
        return Vec::new();
    }
    let names: Vec<String> = serde_json::from_slice(private).unwrap_or_default();
    let path = |name: String| Path::attribute(OUTPUTS).child(PathStep::Attribute(name.into()));
    names.into_iter().map(path).collect()
}

/// The paths of the sensitive outputs in an object of `terraform_remote_state`. Other objects have
/// none.
pub fn sensitive_outputs(resource: &Resource, object: &Object) -> Vec<Path> {
    paths_in(resource, &object.private)
}

/// Conceals the outputs that `private` names.
pub fn conceal(resource: &Resource, private: &[u8], value: &Value) -> Value {
    value.mark_paths(paths_in(resource, private).iter().map(|path| (path, Marks::CONCEALED)))
}

/// The object's value with its [`sensitive_outputs`] marked. For display only: never evaluate with
/// it.
pub fn marked(resource: &Resource, object: &Object) -> Value {
    let paths = sensitive_outputs(resource, object);
    object.value.mark_paths(paths.iter().map(|path| (path, Marks::SENSITIVE)))
}

/// The strings in sensitive upstream outputs, for finding them in free text, and in plans and
/// records that were stored without the mark, such as those from a state file.
#[derive(Clone, Default)]
pub struct UpstreamSecrets(SecretTexts);

impl UpstreamSecrets {
    /// The secrets that a plan read, and their previous values, which the objects that it changes
    /// may still hold.
    pub fn of(plan: &Plan) -> UpstreamSecrets {
        let mut secrets = UpstreamSecrets::default();
        for (address, instance) in &plan.refreshed {
            if let Some(object) = &instance.current {
                secrets.add(&address.resource, object);
            }
        }
        let recorded = plan.prior.instances.iter();
        for (address, instance) in recorded.filter(|(at, _)| is_remote_state(&at.resource)) {
            let Some(stored) = &instance.current else { continue };
            let Ok(attributes) = values::json::decode(stored.attributes.as_bytes()) else {
                continue;
            };
            let resource = &address.resource;
            let now = plan.refreshed.get(address).and_then(|instance| instance.current.as_ref());
            let mut paths = paths_in(resource, &stored.private);
            paths.extend(now.iter().flat_map(|object| sensitive_outputs(resource, object)));
            for mut path in paths {
                // A dynamic attribute is stored as {"value": ..., "type": ...}.
                path.0.insert(1, PathStep::Attribute("value".into()));
                secrets.0.add(path.get(&attributes));
            }
        }
        secrets
    }

    /// Adds the secrets of one object.
    pub fn add(&mut self, resource: &Resource, object: &Object) {
        for path in sensitive_outputs(resource, object) {
            self.0.add(path.get(&object.value));
        }
    }

    /// The secrets.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.0.0.iter().map(String::as_str)
    }

    /// The value with every string marked that is or contains a secret. For display only.
    pub fn mark(&self, value: &Value) -> Value {
        self.0.mark(value, Marks::SENSITIVE)
    }
}

impl std::fmt::Debug for UpstreamSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "UpstreamSecrets({})", self.texts().count())
    }
}

/// Whether an instance reads the outputs of another estate or state.
pub fn is_upstream(address: &ResourceInstance) -> bool {
    is_remote_state(&address.resource)
}
