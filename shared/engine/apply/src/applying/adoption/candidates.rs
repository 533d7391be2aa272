//! Lists the objects that a create without a key may have made. They are only shown, and never
//! adopted.

use crate::applying::adoption::{
    CreationTime, Objection, PlannedObject, UnansweredCreate, contradicts,
};
use crate::applying::blank::is_blank;
use crate::applying::lookup::{MatchedObject, aws, in_region, text, with_attributes};
use crate::applying::settling::Settling;
use engine_evaluate::objects::codec::mark_by_schema;
use engine_model::object::Object;
use engine_model::record_format::body::{Candidate, Claim};
use engine_model::state::recorded_objects::{ObjectId, RecordedObjects};
use providers::{ListRequest, ListedObject};
use std::ops::ControlFlow;
use std::time::Duration;
use values::{Path, Value};

/// How many objects are examined, and for how long. A provider may read each one.
const MAX_LISTED_OBJECTS: i64 = 1000;
const MAX_LISTING_TIME: Duration = Duration::from_secs(30);

const MAX_SHOWN_CANDIDATES: usize = 5;

/// Arguments that tell objects apart although they can be updated. A create sends them with its
/// first request, or leaves them empty.
const LABELS: [&str; 5] = ["description", "display_name", "labels", "name", "tags"];

impl Settling<'_> {
    /// The configuration that lists all objects of the type, if the provider can do that without
    /// arguments.
    pub(crate) fn list_config(&self, region: Option<&String>) -> Option<Value> {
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

    /// Lists the objects of the type where a create with `config` would make one. Returns whether
    /// `take` got all of them.
    pub(crate) async fn list(
        &self,
        config: &Value,
        include_resource: bool,
        limit: i64,
        time: Duration,
        mut take: impl FnMut(ListedObject) + Send,
    ) -> bool {
        let Some(config) = self.list_config(text(config, aws::REGION).as_ref()) else {
            return false;
        };
        let ty = self.address.resource.ty.clone();
        let request = ListRequest { ty, config, include_resource, limit };
        let mut count = 0;
        let mut has_failed = false;
        let mut take = |listed: ListedObject| {
            count += 1;
            has_failed |= listed.diagnostics.iter().any(|reported| reported.is_error());
            take(listed);
            if count < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        let has_ended = tokio::select! {
            biased;
            listed = self.provider.list(request, &mut take) => listed.is_ok(),
            () = self.context.environment.clock.sleep(time) => false,
        };
        has_ended && !has_failed && count < limit
    }

    /// The candidates of an unanswered create, closest first. A listing that fails shows fewer.
    pub(crate) async fn list_candidates(&self, create: &UnansweredCreate<'_>) -> Vec<Candidate> {
        let Some(planned) = create.planned else { return Vec::new() };
        if !create.claim.can_be_looked_up() {
            return Vec::new();
        }
        let mut similar = Vec::new();
        let started = create.started();
        let take = |listed: ListedObject| {
            if let Some(object) = listed.object
                && !CreationTime::from_object(self.schema, &object).precedes(started)
                && let Some(missing) = missing_arguments(&object, planned)
            {
                similar.push((missing, object));
            }
        };
        self.list(&planned.config, true, MAX_LISTED_OBJECTS, MAX_LISTING_TIME, take).await;
        similar.sort_by_key(|(missing, _)| *missing);
        let objects = similar.into_iter().map(|(_, object)| object).collect();
        self.unrecorded(create.claim, planned, objects)
    }

    /// Whether a new object may be what a create left after its first request. The provider sets
    /// many arguments by later requests, so only a label, or an argument that no update can change,
    /// rules the object out.
    pub(crate) async fn may_be_begun(
        &self,
        candidate_object: &Object,
        create: &PlannedObject,
    ) -> bool {
        let value = candidate_object.value.unmark_deep();
        if let (Some(prefix), Some(name)) =
            (text(&create.config, "name_prefix"), text(&value, "name"))
            && !name.starts_with(&prefix)
        {
            return false;
        }
        let mut differing = Vec::new();
        for (name, configured) in create.config.as_map().into_iter().flatten() {
            if let (Some(remote_value), Some(planned)) =
                (value.attribute(name), create.planned.attribute(name))
                && !is_blank(configured)
                && !planned.is_null()
                && contradicts(&remote_value, &planned)
            {
                if LABELS.contains(&&**name) {
                    return false;
                }
                differing.push(Path::attribute(name.clone()));
            }
        }
        if differing.is_empty() {
            return true;
        }
        let remote_object = Object { value, ..candidate_object.clone() };
        let Ok(update) = self.plan_update(&remote_object, &create.config).await else {
            return false;
        };
        !update
            .requires_replace
            .iter()
            .any(|path| differing.iter().any(|prefix| path.starts_with(prefix)))
    }

    /// The first of these objects that no instance records, as candidates.
    pub(crate) fn unrecorded(
        &self,
        claim: &Claim,
        planned: &PlannedObject,
        objects: Vec<Value>,
    ) -> Vec<Candidate> {
        let region = text(&planned.config, aws::REGION);
        let recorded = RecordedObjects::like(self.address, self.prior);
        let unrecorded = objects.into_iter().filter_map(|object| {
            let id = text(&object, "id");
            if !recorded
                .possible_holders(&ObjectId::from_value(self.configured, &object))
                .is_empty()
            {
                return None;
            }
            let object = Object::from_value(mark_by_schema(self.schema, &object));
            Some(MatchedObject { object, id: id.map(|id| in_region(id, region.as_ref())) })
        });
        let candidate =
            |matched: MatchedObject| self.candidate(&matched, claim, &Objection::HasNoKey);
        unrecorded.take(MAX_SHOWN_CANDIDATES).map(candidate).collect()
    }

    pub(in crate::applying) fn candidate(
        &self,
        matched: &MatchedObject,
        claim: &Claim,
        objection: &Objection,
    ) -> Candidate {
        let object = ObjectId::from_value(self.configured, &matched.object.value);
        objection.against(matched.shown_id(claim)).identified(object)
    }

    /// Another instance that may record this object.
    pub(crate) fn recorded_elsewhere(&self, object: &Value) -> Option<String> {
        let recorded = RecordedObjects::like(self.address, self.prior);
        let holders = recorded.possible_holders(&ObjectId::from_value(self.configured, object));
        holders.into_iter().find(|holder| *holder != self.address).map(ToString::to_string)
    }
}

/// How many configured arguments an object lacks. `None` if it contradicts one.
fn missing_arguments(object: &Value, create: &PlannedObject) -> Option<usize> {
    let mut missing = 0;
    for (name, _) in create.config.as_map()?.iter().filter(|(_, value)| !is_blank(value)) {
        let attribute = object.attribute(name)?;
        let planned = create.planned.attribute(name)?;
        if !planned.is_null() && contradicts(&attribute, &planned) {
            return None;
        }
        missing += usize::from(is_blank(&attribute));
    }
    Some(missing)
}
