//! Lists the objects of a type, to find those that are new since before a create.
//!
//! An older object may look just like the planned one, and many types report no creation time. So
//! the type is listed before its first create without a key, and the claim stores the result.

use super::lookup::{aws, in_region, text, with_attributes};
use super::settling::Settling;
use engine_model::object::Object;
use engine_model::provider_facts::{ListedBy, ProviderFacts};
use engine_model::record_format::body::fields::ExistingObjects;
use providers::{ListRequest, ListedObject};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;
use values::convert::convert;
use values::{Type, Value};

/// How many identities are listed, and for how long. The first listing delays every create of its
/// type.
const MAX_IDENTITIES: i64 = 10_000;
const MAX_IDENTITIES_TIME: Duration = Duration::from_secs(15);

/// How long the new objects are read.
const MAX_READING_TIME: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Identities {
    /// The identities, by their JSON text. From a data source: the import IDs, by the objects' IDs.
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
    fn listed_by(&self) -> Option<&'static ListedBy> {
        let facts = ProviderFacts::for_provider(&self.configured.provider);
        facts.listed_by.get(&*self.address.resource.ty)
    }

    /// The data source that takes the place of the type's listing.
    fn listing_source(&self) -> Option<&'static str> {
        self.listed_by()?.data_source.as_deref()
    }

    pub(super) fn can_list(&self, config: &Value) -> bool {
        self.listing_source().is_some() || self.list_config(config).is_some()
    }

    /// The parent whose objects are listed for a create with `config`, unless all objects are.
    pub(super) fn listing_parent(&self, config: &Value) -> Option<String> {
        text(config, &self.listed_by()?.argument)
    }

    /// The configuration that lists the objects where a create with `config` would make one. `None`
    /// if the provider cannot do that.
    fn list_config(&self, config: &Value) -> Option<Value> {
        let schemas = self.context.pool.schema(&self.configured.provider)?;
        let block = &schemas.lists.get(&self.address.resource.ty)?.block;
        let mut arguments = BTreeMap::new();
        if let Some(region) = text(config, aws::REGION) {
            arguments.insert(aws::REGION, Value::string(region));
        }
        if let Some(listed_by) = self.listed_by()
            && let Some(parent) = self.listing_parent(config)
        {
            match &listed_by.filter {
                Some(name) => arguments.insert("filter", filter_blocks(name, &parent)),
                None => arguments.insert(&listed_by.argument, Value::string(parent)),
            };
        }
        let mut required = block.attributes.iter().filter(|(_, attribute)| attribute.required);
        if !required.all(|(name, _)| arguments.contains_key(&**name)) {
            return None;
        }
        let empty = block.empty_value();
        let supported = arguments.into_iter().filter_map(|(name, value)| {
            Some((name, convert(&value, &empty.attribute(name)?.ty()).ok()?))
        });
        Some(with_attributes(&empty, supported))
    }

    /// Lists the objects of the type where a create with `config` would make one.
    pub(super) async fn list(&self, config: &Value) -> Identities {
        if let Some(data_source) = self.listing_source() {
            return self.list_ids(data_source, config).await.unwrap_or_default();
        }
        let Some(config) = self.list_config(config) else { return Identities::default() };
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

    /// `None` if the data source cannot be read in time.
    async fn list_ids(&self, data_source: &str, config: &Value) -> Option<Identities> {
        let region = text(config, aws::REGION);
        let parent = Value::string(self.listing_parent(config)?);
        let mut arguments = vec![(self.listed_by()?.argument.as_str(), parent)];
        arguments.extend(region.as_ref().map(|region| (aws::REGION, Value::string(region))));
        let result = tokio::select! {
            biased;
            result = self.read_data(data_source, arguments) => result.ok()?,
            () = self.context.environment.clock.sleep(MAX_IDENTITIES_TIME) => return None,
        };
        let mut listed = BTreeMap::new();
        for id in result.attribute("ids")?.as_slice()? {
            let id = id.as_str()?.to_owned();
            listed.insert(id.clone(), Value::string(in_region(id, region.as_ref())));
        }
        Some(Identities { listed, is_complete: true })
    }

    /// Reads the objects of a listing, from which the older ones have been removed.
    pub(super) async fn read_new(&self, new: Identities, are_known_to_be_new: bool) -> NewObjects {
        let mut objects = Vec::new();
        let mut has_all = true;
        let read_all = async {
            for identity in new.listed.into_values() {
                let read = match identity.as_str() {
                    Some(id) => self.read_imported(id, None).await,
                    None => self.read_imported("", Some(identity)).await,
                };
                match read {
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

fn filter_blocks(name: &str, value: &str) -> Value {
    let values = Value::list(Type::String, vec![Value::string(value)]);
    Value::tuple(vec![Value::object([("name", Value::string(name)), ("values", values)])])
}

pub(super) fn identity_text(identity: &Value) -> Option<String> {
    if identity.is_null() {
        return None;
    }
    values::json::to_json(identity, &identity.ty()).ok()
}
