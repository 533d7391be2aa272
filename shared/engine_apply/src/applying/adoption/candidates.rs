//! Decides whether a create without a key can have made an object. Such an object is shown to a
//! person, and is adopted only if its type's arguments identify it.
//!
//! A tag, name or description that can be edited rules no object out, because a person or a program
//! may have changed it since the create.

use super::key_match::KeyMatch;
use super::labels::tag_objection;
use super::{CreationTime, Objection, PlannedObject};
use crate::applying::listing::NewObjects;
use crate::applying::lookup::{MatchedObject, aws, in_region, text};
use crate::applying::settling::Settling;
use crate::applying::zero_values::is_zero_value;
use engine_model::hashing::HashSet;
use engine_model::object::Object;
use engine_model::provider_facts::ProviderFacts;
use engine_model::record_format::body::{Candidate, Claim};
use engine_model::state::recorded_objects::{ObjectId, RecordedObjects};
use engine_plan::planner::ignored_paths;
use std::time::Duration;
use values::address::ResourceMode;
use values::{Path, Value};

/// How many candidates a doubt keeps. Each of several identical creates needs one that fits.
const MAX_CANDIDATES: usize = 100;
const MAX_CONTRADICTING_CANDIDATES: usize = 5;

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
    /// Whether it has the planned values of the arguments that identify an object of its type.
    pub(super) is_identified: bool,
    contradicts_plan: bool,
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
        for object in new.objects {
            let value = object.value.unmark_deep();
            let holders = recorded.possible_holders(&ObjectId::from_value(self.configured, &value));
            let time = CreationTime::from_object(self.schema, &value);
            // A complete earlier listing proves that an object is new, whatever the clocks say.
            let is_another = !holders.is_empty()
                || text(&value, "id").is_some_and(|id| side_effects.contains(&id))
                || !new.are_known_to_be_new && time.precedes(call.started)
                || self.lacks_prefix(&value, planned);
            if is_another {
                continue;
            }
            let key = self.match_key(&object, planned).await;
            let is_identified = matches!(key, Ok(KeyMatch::Same(_)));
            let difference = match key {
                Ok(KeyMatch::Other) => continue,
                Ok(KeyMatch::Same(objection)) => objection,
                Ok(KeyMatch::Undecided) => self.compare_arguments(&object, planned).await.err(),
                Err(objection) => Some(objection),
            };
            if matches!(difference, Some(Objection::NeedsReplacement)) {
                continue;
            }
            let doubtful_age = match time {
                CreationTime::At(_) if time.fits(call.started, call.duration) => None,
                CreationTime::At(_) => Some(Objection::CreatedAtAnotherTime(time)),
                _ if new.are_known_to_be_new => None,
                _ => Some(Objection::UnknownAge),
            };
            let tags = tag_objection(&value, &planned.planned);
            // Tags that an account adds to every object say nothing about this one.
            let contradicts_plan = matches!(tags, Some(Objection::Contradicts(_)))
                || tags.is_none() && matches!(difference, Some(Objection::Contradicts(_)));
            let reservation = tags.or(doubtful_age).or(difference);
            possible.push(PossibleObject { object, reservation, is_identified, contradicts_plan });
        }
        possible.sort_by_key(|possible| {
            (!possible.is_identified, possible.contradicts_plan, possible.reservation.is_some())
        });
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

    /// Whether an object's name does not start with the planned prefix.
    fn lacks_prefix(&self, object: &Value, create: &PlannedObject) -> bool {
        self.schema.block.attributes.keys().any(|argument| {
            let name = argument.strip_suffix("_prefix").and_then(|name| text(object, name));
            let prefix = text(&create.config, argument);
            // Some services store names in lower case.
            name.zip(prefix).is_some_and(|(name, prefix)| {
                !name.to_lowercase().starts_with(&prefix.to_lowercase())
            })
        })
    }

    /// Fails if an object contradicts the plan: with [`Objection::NeedsReplacement`] if no update
    /// can change that.
    async fn compare_arguments(
        &self,
        object: &Object,
        create: &PlannedObject,
    ) -> Result<(), Objection> {
        let value = object.value.unmark_deep();
        let unmarked = Object { value: value.clone(), ..object.clone() };
        let update = self.plan_update(&unmarked, &create.config).await?;
        let differing = self.contradictions(&value, create, &update.planned);
        // People often ignore an argument because the service reports it in another form.
        let ignored = self.ignored_paths(&value);
        for name in &differing {
            let argument = Path::attribute(name.clone());
            let is_set = create.config.attribute(name).is_some_and(|set| !is_zero_value(&set));
            let is_ignored = ignored.iter().any(|path| path.starts_with(&argument));
            let is_fixed = update.requires_replace.iter().any(|path| path.starts_with(&argument));
            if is_set && is_fixed && !is_ignored {
                return Err(Objection::NeedsReplacement);
            }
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
        let total = possible.len();
        for PossibleObject { object, reservation, contradicts_plan, .. } in possible {
            let limit =
                if contradicts_plan { MAX_CONTRADICTING_CANDIDATES } else { MAX_CANDIDATES };
            if candidates.len() >= limit {
                candidates.push(Objection::AmongOthers(total - candidates.len()).against(None));
                break;
            }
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
        let parent_and_id = self.listing_parent(&create.config).zip(text(&object.value, "id"));
        let ids = ids.chain(parent_and_id.map(|(parent, id)| format!("{parent}/{id}")));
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
            if let Some(differing_tags) = tag_objection(&value, &planned.planned) {
                objection = differing_tags;
            } else if !secrets.is_empty() {
                objection = Objection::LostSecrets(secrets);
            }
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
