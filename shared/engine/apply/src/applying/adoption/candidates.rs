//! Decides whether a create without a key can have made an object. Such an object is shown to a
//! person, and is adopted only if its type's arguments identify it.

use super::{CreationTime, Objection, PlannedObject, contradicts};
use crate::applying::blank::is_blank;
use crate::applying::listing::NewObjects;
use crate::applying::lookup::{MatchedObject, aws, in_region, text};
use crate::applying::settling::Settling;
use engine_model::hashing::HashSet;
use engine_model::object::Object;
use engine_model::provider_facts::{ProviderFacts, argument_at};
use engine_model::record_format::body::{Candidate, Claim};
use engine_model::state::recorded_objects::{ObjectId, RecordedObjects};
use engine_plan::planner::ignored_paths;
use std::time::Duration;
use values::address::ResourceMode;
use values::{Path, Value};

const MAX_SHOWN_CANDIDATES: usize = 5;
const DESCRIPTION: &str = "description";

/// Arguments that tell objects apart although they can be updated. A create sends them with its
/// first request, or leaves them empty.
const NAMES: [&str; 3] = [DESCRIPTION, "display_name", "name"];

/// The same for maps. The first that a type has counts.
const TAGS: [&str; 4] = ["tags_all", "tags", "labels", "metadata.labels"];

/// When a create was sent, and how long it may take.
#[derive(Clone, Copy)]
pub(crate) struct CallTime {
    started: Option<i64>,
    duration: Duration,
}

impl CallTime {
    pub(crate) fn from_claim(claim: &Claim) -> CallTime {
        let intent = claim.intent();
        let duration = intent.estimate.map_or(Duration::MAX, Duration::from_secs);
        CallTime { started: intent.started.or(claim.started), duration }
    }
}

/// An unrecorded object that a create can have made.
pub(crate) struct PossibleObject {
    pub(super) object: Object,
    /// Why it may well be somebody else's.
    pub(super) reservation: Option<Objection>,
}

/// How the tags of an object compare with the planned ones.
enum Tags {
    AsPlanned,
    /// A half-made object may lack some, and an account may add its own.
    Differ(Objection),
    OfAnotherObject,
}

impl Settling<'_> {
    /// The new objects that the create can have made, with those that fit best first.
    pub(crate) async fn possible_objects(
        &self,
        call: CallTime,
        planned: &PlannedObject,
        new: NewObjects,
    ) -> Vec<PossibleObject> {
        if new.objects.is_empty() {
            return Vec::new();
        }
        let recorded = RecordedObjects::like(self.address, self.prior);
        let side_effects = self.side_effects();
        let mut possible = Vec::new();
        for mut object in new.objects {
            object.value = aws::with_planned_protocol(&object.value, &planned.planned);
            let value = object.value.unmark_deep();
            let holders = recorded.possible_holders(&ObjectId::from_value(self.configured, &value));
            let time = CreationTime::from_object(self.schema, &value);
            // A complete earlier listing proves that an object is new, whatever the clocks say.
            let is_another = !holders.is_empty()
                || text(&value, "id").is_some_and(|id| side_effects.contains(&id))
                || !new.are_known_to_be_new && time.precedes(call.started)
                || self.has_other_name(&value, planned);
            if is_another {
                continue;
            }
            let differing_tags = match compare_tags(&value, &planned.planned) {
                Tags::AsPlanned => None,
                Tags::Differ(objection) => Some(objection),
                Tags::OfAnotherObject => continue,
            };
            let difference = match self.compare_arguments(&object, planned).await {
                Ok(()) => None,
                Err(Objection::NeedsReplacement) => continue,
                Err(objection) => Some(objection),
            };
            let doubtful_age = match time {
                CreationTime::At(_) if time.fits(call.started, call.duration) => None,
                CreationTime::At(_) => Some(Objection::CreatedAtAnotherTime(time)),
                _ if new.are_known_to_be_new => None,
                _ => Some(Objection::UnknownAge),
            };
            let reservation = differing_tags.or(doubtful_age).or(difference);
            possible.push(PossibleObject { object, reservation });
        }
        possible.sort_by_key(|possible| possible.reservation.is_some());
        possible
    }

    /// The IDs of the objects that recorded objects have brought with them, such as the main route
    /// table of a VPC.
    fn side_effects(&self) -> HashSet<String> {
        let facts = ProviderFacts::for_provider(&self.configured.provider);
        let mut ids = HashSet::default();
        for (address, instance) in &self.prior.instances {
            let resource = &address.resource;
            let Some(paths) = facts.side_effects.get(&*resource.ty) else { continue };
            if resource.mode != ResourceMode::Managed {
                continue;
            }
            for object in instance.current.iter().chain(instance.deposed.values()) {
                let json = engine_model::stored_json::parse(&object.attributes).unwrap_or_default();
                for path in paths {
                    let id = json.pointer(&format!("/{}", path.replace('.', "/0/")));
                    ids.extend(id.and_then(|id| id.as_str()).map(str::to_owned));
                }
            }
        }
        ids
    }

    /// Whether an object's name, its name's prefix or an argument that identifies it is not the
    /// planned one.
    fn has_other_name(&self, object: &Value, create: &PlannedObject) -> bool {
        let lacks_prefix = self.schema.block.attributes.keys().any(|argument| {
            let name = argument.strip_suffix("_prefix").and_then(|name| text(object, name));
            let prefix = text(&create.config, argument);
            // Some services store names in lower case.
            name.zip(prefix).is_some_and(|(name, prefix)| {
                !name.to_lowercase().starts_with(&prefix.to_lowercase())
            })
        });
        let differs = |name: &str, differ: fn(&Value, &Value) -> bool| {
            let pair = argument_at(object, name).zip(argument_at(&create.planned, name));
            pair.is_some_and(|(actual, planned)| {
                planned.is_wholly_known() && differ(&actual, &planned)
            })
        };
        let contradict =
            |actual: &Value, planned: &Value| !is_blank(planned) && contradicts(actual, planned);
        let are_unequal = |actual: &Value, planned: &Value| {
            // AWS reads a port of -1, which means any, as unset.
            let is_unset = is_blank(planned) || *planned == Value::number(-1_i64);
            is_blank(actual) && !is_unset || contradicts(actual, planned)
        };
        lacks_prefix
            || NAMES.into_iter().any(|name| differs(name, contradict))
            || self.identifying_arguments().iter().any(|name| differs(name, are_unequal))
    }

    /// Fails if an object contradicts the plan: with [`Objection::NeedsReplacement`] if no update
    /// can change that.
    async fn compare_arguments(
        &self,
        object: &Object,
        create: &PlannedObject,
    ) -> Result<(), Objection> {
        let value = object.value.unmark_deep();
        let mut differing = Vec::new();
        if contradicts(&value, &create.planned) {
            let unmarked = Object { value: value.clone(), ..object.clone() };
            let update = self.plan_update(&unmarked, &create.config).await?;
            differing = self.contradictions(&value, create, &update.planned);
            // People often ignore an argument because the service reports it in another form.
            let ignored = self.ignored_paths(&value);
            let fixed = Vec::from_iter(differing.iter().filter_map(|name| {
                let path = Path::attribute(name.clone());
                let is_set = create.config.attribute(name).is_some_and(|set| !is_blank(&set));
                (is_set && !ignored.iter().any(|other| other.starts_with(&path))).then_some(path)
            }));
            let is_fixed = |path: &Path| fixed.iter().any(|prefix| path.starts_with(prefix));
            if update.requires_replace.iter().any(is_fixed) {
                return Err(Objection::NeedsReplacement);
            }
        }
        // Some providers plan an unset description as unknown.
        if differing.is_empty()
            && text(&value, DESCRIPTION).is_some()
            && text(&create.planned, DESCRIPTION).is_none()
        {
            differing.push(DESCRIPTION.into());
        }
        if differing.is_empty() { Ok(()) } else { Err(Objection::Contradicts(differing)) }
    }

    fn ignored_paths(&self, object: &Value) -> Vec<Path> {
        let Some(block) = self.context.configuration.resource(&self.address.config()) else {
            return Vec::new();
        };
        ignored_paths(&block.lifecycle.ignore_changes, &self.schema.block, object)
    }

    /// The first of these objects, as the candidates of a doubt.
    pub(crate) async fn candidates(
        &self,
        claim: &Claim,
        planned: &PlannedObject,
        possible: Vec<PossibleObject>,
    ) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        for PossibleObject { object, reservation } in
            possible.into_iter().take(MAX_SHOWN_CANDIDATES)
        {
            let (matched, is_importable) = self.with_import_id(object, planned).await;
            let objection = match reservation {
                Some(objection) => objection,
                None if !is_importable => Objection::NoImportId,
                None => Objection::HasNoKey,
            };
            candidates.push(self.candidate(&matched, claim, Some(planned), objection));
        }
        candidates
    }

    /// Finds the ID that imports a listed object. If there is none, it keeps the object's own ID
    /// and returns `false`.
    pub(super) async fn with_import_id(
        &self,
        object: Object,
        create: &PlannedObject,
    ) -> (MatchedObject, bool) {
        let region = text(&create.config, aws::REGION);
        let listed = ObjectId::from_value(self.configured, &object.value);
        let ids = ["id", "arn"].into_iter().filter_map(|name| text(&object.value, name));
        let ids = Vec::from_iter(ids.map(|id| in_region(id, region.as_ref())));
        for id in &ids {
            if let Ok(Some(imported)) = self.read_imported(id, None).await
                && ObjectId::from_value(self.configured, &imported.value).may_be(&listed)
            {
                return (MatchedObject { object, id: Some(id.clone()) }, true);
            }
        }
        (MatchedObject { object, id: ids.into_iter().next() }, false)
    }

    /// Describes a found object that is not adopted.
    pub(in crate::applying) fn candidate(
        &self,
        matched: &MatchedObject,
        claim: &Claim,
        planned: Option<&PlannedObject>,
        mut objection: Objection,
    ) -> Candidate {
        let value = matched.object.value.unmark_deep();
        if !objection.needs_a_check()
            && let Some(planned) = planned
        {
            let secrets = self.lost_secrets(&value, planned);
            objection = match compare_tags(&value, &planned.planned) {
                Tags::Differ(objection) => objection,
                Tags::OfAnotherObject => Objection::Contradicts(vec!["tags".into()]),
                Tags::AsPlanned if secrets.is_empty() => objection,
                Tags::AsPlanned => Objection::LostSecrets(secrets),
            };
        }
        let object = ObjectId::from_value(self.configured, &value);
        objection.against(matched.shown_id(claim)).identified(object)
    }

    /// Another instance that may record this object.
    pub(crate) fn recorded_elsewhere(&self, object: &Value) -> Option<String> {
        let recorded = RecordedObjects::like(self.address, self.prior);
        let holders = recorded.possible_holders(&ObjectId::from_value(self.configured, object));
        holders.into_iter().find(|holder| *holder != self.address).map(ToString::to_string)
    }
}

fn compare_tags(object: &Value, planned: &Value) -> Tags {
    let pair = TAGS.into_iter().find_map(|path| {
        let planned = argument_at(planned, path).filter(Value::is_known)?;
        Some((argument_at(object, path)?, planned))
    });
    let Some((actual, planned)) = pair else { return Tags::AsPlanned };
    let [actual, planned] =
        [actual, planned].map(|tags| tags.as_map().cloned().unwrap_or_default());
    let has_other_value = planned
        .iter()
        .any(|(key, planned)| actual.get(key).is_some_and(|actual| contradicts(actual, planned)));
    let lacks_some = planned.keys().any(|key| !actual.contains_key(key));
    let has_more = actual.keys().any(|key| !planned.contains_key(key));
    if has_other_value || lacks_some && has_more {
        Tags::OfAnotherObject
    } else if lacks_some {
        Tags::Differ(Objection::LacksTags)
    } else if has_more {
        Tags::Differ(Objection::HasOtherTags)
    } else {
        Tags::AsPlanned
    }
}
