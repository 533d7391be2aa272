//! Builds an estate's catalog from its records, and writes the documents that have changed.

use super::attributes::{self, MASK, shown_text};
use super::documents::{Manifest, Shard, Stamp, Stamped, shard_of};
use super::history::{self, RecordEvent, RecordEventKind};
use super::identity::ObjectIdentity;
use super::resource::{Names, Resource};
use super::run_effects::RunEffects;
use crate::inventory::{self, ResourceStatus};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use engine_model::hiding::{self, ParentCopies, Secrets};
use engine_model::plan::Plan;
use engine_model::upstream_secrets::UpstreamSecrets;
use engine_transaction::estate::EstateReading;
use engine_transaction::estate::history::HistoryOutline;
use futures::stream::{StreamExt, TryStreamExt, iter};
use redaction::Redactor;
use run_model::reference::EstateReference;
use std::collections::BTreeMap;
use std::num::NonZeroU8;
use values::address::ResourceInstance;
use values::{Marks, Value};
use views::ShownState;

/// The number of resources in a shard above which the number of shards doubles.
const SHARD_SIZE: usize = 256;
const MAX_SHARDS: usize = 128;
/// The most events that are kept for each resource.
const MAX_EVENTS: usize = 20;
/// The number of shards that are read or written at once.
const AT_ONCE: usize = 8;
/// The attributes that name an object.
const NAMES: [&str; 2] = ["id", "arn"];

/// The inputs for building an estate's catalog, the searchable list of its resources.
pub struct Publication<'a> {
    pub run: &'a RunId,
    /// When the records were read, in seconds since the epoch.
    pub now: i64,
    pub reading: &'a EstateReading,
    pub history: &'a HistoryOutline,
    /// The run's plan, which supplies the provider schemas and says which values are sensitive.
    pub plan: &'a Plan,
    /// The secrets that the step knows.
    pub redactor: &'a Redactor,
}

impl Publication<'_> {
    /// Replaces the estate's catalog of resources, unless the stored catalog is newer.
    pub async fn publish(
        &self,
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<(), RunStateError> {
        let serial = self.reading.header.as_ref().map_or(0, |header| header.serial);
        let stamp = Stamp { time: self.now, serial };
        let stored_shards =
            Manifest::read(states, estate).await?.map_or(0, |manifest| manifest.shards.get());
        let reads = iter(0..stored_shards).map(|number| async move {
            states.document::<Stamped<Shard>>(&keys::catalog_shard(estate, &number)?).await
        });
        let stored: Vec<Option<Stamped<Shard>>> = reads.buffered(AT_ONCE).try_collect().await?;
        let earlier = stored.iter().flatten().flat_map(|shard| shard.content.values());
        let (resources, names) = self.resources(
            earlier.map(|resource| (resource.names.address.as_str(), resource)).collect(),
        );

        let shards = shard_count(resources.len(), stored_shards);
        let mut contents = vec![Shard::new(); shards.get().into()];
        for resource in resources {
            let shard = &mut contents[usize::from(shard_of(&resource.names.address, shards))];
            shard.insert(resource.names.address.clone(), resource);
        }
        let mut writes = Vec::new();
        for (number, content) in (0..shards.get()).zip(contents) {
            let shard = Stamped { stamp, content };
            let key = keys::catalog_shard(estate, &number)?;
            if shard.replaces(stored.get(usize::from(number)).and_then(Option::as_ref), self.now) {
                writes.push(async move { shard.write(states, &key).await });
            }
        }
        let names = Stamped { stamp, content: names };
        let names_key = keys::catalog_names(estate)?;
        futures::try_join!(
            iter(writes).buffer_unordered(AT_ONCE).try_collect::<()>(),
            names.write(states, &names_key)
        )?;
        let content = Manifest { run: self.run.clone(), updated: self.now, serial, shards };
        Stamped { stamp, content }.write(states, &keys::catalog_manifest(estate)?).await
    }

    /// Builds the catalog's resources (current ones, then removed ones) and the list of all names.
    /// A resource whose address contains a secret appears only in the names, masked. `earlier` has
    /// the resources of the stored catalog, by address.
    fn resources(&self, mut earlier: BTreeMap<&str, &Resource>) -> (Vec<Resource>, Vec<Names>) {
        let values = self.marked_values();
        let mut redactor = self.redactor.clone();
        for (address, value) in &values {
            redactor.of_object(&address.resource, value);
        }
        let secrets = redactor.secrets();
        let mut events = self.events(&values, &earlier, &secrets);

        let parents = ParentCopies::from_plan(self.plan);
        let mut resources = Vec::new();
        for (address, status) in inventory::statuses(self.reading) {
            let earlier = earlier.remove(address.to_string().as_str());
            let value = values.get(address).map(|value| self.for_display(address, value, &parents));
            resources.push(self.recorded(address, status, value.as_ref(), earlier, &secrets));
        }
        // Take removed resources only from the stored catalog. Their secrets are no longer known,
        // so only the names that were published before are safe to show.
        let gone =
            earlier.into_values().filter(|resource| events.contains_key(&resource.names.address));
        resources.extend(gone.map(removed));
        for resource in &mut resources {
            let Names { address, id, arn, former, masked, .. } = &mut resource.names;
            for name in [id, arn] {
                *masked |= name.take_if(|name| secrets.finds_in(name)).is_some();
            }
            let resource_events = events.remove(address).unwrap_or_default();
            // A former name may be the one that is masked now. Like other earlier values, former
            // names also go when the history loses the changes.
            let is_start = |event: &RecordEvent| event.kind == RecordEventKind::Present;
            if *masked || resource_events.iter().all(is_start) {
                former.clear();
            }
            former.retain(|name| !secrets.finds_in(name));
            resource.earlier_events = resource_events.len().saturating_sub(MAX_EVENTS);
            resource.history = resource_events.into_iter().rev().take(MAX_EVENTS).collect();
        }
        let (hidden, shown): (Vec<_>, Vec<_>) =
            resources.into_iter().partition(|resource| secrets.finds_in(&resource.names.address));
        let hidden = hidden.into_iter().map(|Resource { names, .. }| Names {
            address: redactor.conceal(&names.address),
            masked: true,
            ..names
        });
        let names = shown.iter().map(|resource| resource.names.clone()).chain(hidden).collect();
        (shown, names)
    }

    /// The events of each address, oldest first.
    fn events(
        &self,
        values: &BTreeMap<ResourceInstance, Value>,
        earlier: &BTreeMap<&str, &Resource>,
        secrets: &Secrets,
    ) -> BTreeMap<String, Vec<RecordEvent>> {
        let effects = RunEffects::new(self.run, self.plan, self.reading, values);
        let mut by_address = BTreeMap::new();
        for (address, logged) in history::by_address(self.history) {
            let published =
                earlier.get(address.as_str()).map_or(&[][..], |resource| &resource.history);
            let mut events = effects.history(&address, logged, published);
            for event in &mut events {
                // The secrets in an old address are no longer known, unless it was published.
                event.moved_from.take_if(|old| !earlier.contains_key(old.as_str()));
                for other in [&mut event.moved_from, &mut event.moved_to] {
                    other.take_if(|other| secrets.finds_in(other));
                }
            }
            by_address.insert(address, events);
        }
        by_address
    }

    /// The current objects that the plan has schemas for, with their secret values marked
    /// sensitive.
    fn marked_values(&self) -> BTreeMap<ResourceInstance, Value> {
        let upstream = UpstreamSecrets::of(self.plan);
        // The configuration may call a value sensitive before an apply has recorded that.
        let changes = self.plan.changes.resources.iter().filter(|change| change.deposed.is_none());
        let planned: BTreeMap<_, _> = changes
            .map(|change| {
                (change.previous_address.as_ref().unwrap_or(&change.address), &change.after)
            })
            .collect();
        let instances = ShownState::made(&self.reading.state, self.plan).instances.into_iter();
        let marked = instances.filter_map(|instance| {
            let paths = planned.get(&instance.address).map(|after| after.marked_paths());
            let paths = paths.iter().flatten().map(|(path, marks)| (path, *marks));
            let value = upstream.mark(&instance.current?.value.mark_paths(paths));
            Some((instance.address, value))
        });
        marked.collect()
    }

    fn for_display(
        &self,
        address: &ResourceInstance,
        value: &Value,
        parents: &ParentCopies<'_>,
    ) -> Value {
        let resource = &address.resource;
        let instance = self.reading.state.instances.get(address);
        let schema = instance.and_then(|instance| instance.current.as_ref()).and_then(|object| {
            self.plan.schemas.get(&object.provider.provider, resource.mode, &resource.ty)
        });
        let shown = hiding::for_display(&resource.ty, schema.map(|schema| &schema.block), value);
        shown.mark_paths(
            parents.paths(&resource.ty, value).iter().map(|path| (path, Marks::SENSITIVE)),
        )
    }

    fn recorded(
        &self,
        address: &ResourceInstance,
        status: ResourceStatus,
        value: Option<&Value>,
        earlier: Option<&Resource>,
        secrets: &Secrets,
    ) -> Resource {
        let ty = &address.resource.ty;
        let object = self
            .reading
            .state
            .instances
            .get(address)
            .and_then(|instance| instance.current.as_ref());
        let revision =
            object.and(self.reading.records.get(address)).map(|facts| facts.revision.0.to_string());
        let unchanged =
            earlier.filter(|earlier| revision.is_some() && earlier.revision == revision);
        let mut resource = Resource {
            names: Names { address: address.to_string(), ..Names::default() },
            ty: ty.to_string(),
            provider: object.map(|object| object.provider.provider.to_string()),
            status,
            revision,
            attributes: None,
            history: Vec::new(),
            earlier_events: 0,
        };
        let Some(value) = value else {
            resource.names.former =
                earlier.map_or(Vec::new(), |earlier| earlier.names.former.clone());
            return unchanged.map_or(resource, |earlier| Resource { status, ..earlier.clone() });
        };
        let mut attributes = attributes::masked(value, secrets);
        if let Some(earlier) = unchanged.and_then(|earlier| earlier.attributes.as_ref()) {
            attributes::keep_masks(&mut attributes, earlier);
        }
        resource.names.id = shown_text(&attributes, "id").map(str::to_owned);
        resource.names.arn = shown_text(&attributes, "arn").map(str::to_owned);
        if let Some(earlier) = earlier {
            resource.names.remember(&earlier.names);
        }
        resource.names.masked = NAMES
            .iter()
            .any(|name| attributes.get(*name).is_some_and(|attribute| attribute == MASK));
        // A name that is masked only because it contains a secret still identifies the object, as
        // when an SSM parameter holds the account's ID. Its digest is never shown on a page.
        let is_sensitive = |name: &&str| {
            let attribute = value.as_map().and_then(|attributes| attributes.get(*name));
            // The sensitive mark of a concealed value is only for display.
            let marks = attribute.map_or(Marks::NONE, Value::marks);
            value.marks().is_secret() || marks == Marks::SENSITIVE
        };
        if !NAMES.iter().any(is_sensitive) {
            let identity = object.and_then(|object| object.identity.as_ref());
            resource.names.object = ObjectIdentity::from_object(ty, value, identity);
        }
        Resource { attributes: Some(attributes), ..resource }
    }
}

fn removed(last: &Resource) -> Resource {
    Resource {
        names: Names { object: None, removed: true, ..last.names.clone() },
        status: ResourceStatus::Ok,
        revision: None,
        attributes: None,
        ..last.clone()
    }
}

/// The number of shards. It never shrinks: no step can delete a shard, so an unused one would keep
/// its old values.
fn shard_count(resources: usize, stored: u8) -> NonZeroU8 {
    let needed = resources.div_ceil(SHARD_SIZE).next_power_of_two().min(MAX_SHARDS);
    let needed = u8::try_from(needed).unwrap_or(u8::MAX);
    NonZeroU8::new(needed.max(stored)).unwrap_or(NonZeroU8::MIN)
}
