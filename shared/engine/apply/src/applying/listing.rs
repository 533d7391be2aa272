//! Lists the objects of a type, to find those that are new since before a create.
//!
//! An older object may look just like the planned one, and many types report no creation time. So
//! the type is listed before its first create without a key, and the claim stores the result.

use super::lookup::{aws, text, with_attributes};
use super::settling::Settling;
use engine_model::object::Object;
use engine_model::record_format::body::fields::ExistingObjects;
use providers::{ListRequest, ListedObject};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;
use values::Value;

/// How many identities are listed, and for how long. The first listing delays every create of its
/// type.
const MAX_IDENTITIES: i64 = 10_000;
const MAX_IDENTITIES_TIME: Duration = Duration::from_secs(15);

/// How long the new objects are read.
const MAX_READING_TIME: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Identities {
    /// The identities, by their JSON text.
    pub(super) listed: BTreeMap<String, Value>,
    pub(super) is_complete: bool,
}

impl Identities {
    /// `None` if some objects may be missing.
    pub(super) fn existing(&self) -> Option<ExistingObjects> {
        self.is_complete.then(|| ExistingObjects::new(self.listed.keys().map(String::as_str)))
    }

    pub(super) fn remove_all(&mut self, existing: &ExistingObjects) {
        self.listed.retain(|identity, _| !existing.contains(identity));
    }
}

/// The objects of a type that are not known to be older than a create.
pub(crate) struct NewObjects {
    pub(super) objects: Vec<Object>,
    /// Whether no such object is missing.
    pub(super) is_complete: bool,
    /// Whether a complete listing before the create lacked them.
    pub(super) are_known_to_be_new: bool,
}

impl Settling<'_> {
    /// The configuration that lists all objects of the type, if the provider can do that without
    /// arguments.
    pub(super) fn list_config(&self, region: Option<&String>) -> Option<Value> {
        let schemas = self.context.pool.schema(&self.configured.provider)?;
        let block = &schemas.lists.get(&self.address.resource.ty)?.block;
        if block.attributes.values().any(|attribute| attribute.required) {
            return None;
        }
        let region = if block.attributes.contains_key(aws::REGION) { region } else { None };
        Some(with_attributes(
            &block.empty_value(),
            region.map(|region| (aws::REGION, Value::string(region))),
        ))
    }

    /// Lists the objects of the type where a create with `config` would make one.
    pub(super) async fn list(&self, config: &Value) -> Identities {
        let Some(config) = self.list_config(text(config, aws::REGION).as_ref()) else {
            return Identities::default();
        };
        let ty = self.address.resource.ty.clone();
        let request = ListRequest { ty, config, include_resource: false, limit: MAX_IDENTITIES };
        let mut listed = BTreeMap::new();
        let mut count = 0;
        let mut has_all = true;
        let mut take = |object: ListedObject| {
            count += 1;
            has_all &= !object.diagnostics.iter().any(|reported| reported.is_error());
            let keyed =
                object.identity.and_then(|identity| Some((identity_text(&identity)?, identity)));
            has_all &= keyed.is_some();
            listed.extend(keyed);
            if count < MAX_IDENTITIES { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        let has_ended = tokio::select! {
            biased;
            result = self.provider.list(request, &mut take) => result.is_ok(),
            () = self.context.environment.clock.sleep(MAX_IDENTITIES_TIME) => false,
        };
        Identities { listed, is_complete: has_ended && has_all && count < MAX_IDENTITIES }
    }

    /// Reads the objects of a listing, from which the older ones have been removed.
    pub(super) async fn read_new(&self, new: Identities, are_known_to_be_new: bool) -> NewObjects {
        let mut objects = Vec::new();
        let mut has_all = true;
        let read_all = async {
            for identity in new.listed.into_values() {
                match self.read_imported("", Some(identity)).await {
                    Ok(object) => objects.extend(object),
                    Err(_) => has_all = false,
                }
            }
        };
        let has_ended = tokio::select! {
            biased;
            () = Box::pin(read_all) => true,
            () = self.context.environment.clock.sleep(MAX_READING_TIME) => false,
        };
        let is_complete = new.is_complete && has_ended && has_all;
        NewObjects { objects, is_complete, are_known_to_be_new }
    }
}

pub(super) fn identity_text(identity: &Value) -> Option<String> {
    if identity.is_null() {
        return None;
    }
    values::json::to_json(identity, &identity.ty()).ok()
}
