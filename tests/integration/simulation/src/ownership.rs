//! Tracks who created each object, and which of other users' objects could be mistaken for a
//! planned one.
//!
//! This is the ground truth. It comes from the requests that the provider receives, and uses
//! nothing of the engine.

use crate::thing::{Facts, NAMED, PlanNumber, Thing};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long after the check of its name a create can still make its object. It covers suspensions
/// and clock skew.
const CALL_WINDOW: Duration = Duration::from_mins(10);

/// How long after the check of its name the object of a create may still be adopted.
const ADOPTION_WINDOW: Duration = Duration::from_mins(60).saturating_add(CALL_WINDOW);

/// How the cloud treats objects with names.
#[derive(Clone, Copy, Debug, Default)]
pub struct NamedType {
    /// Whether objects report their creation time.
    pub reports_creation_time: bool,
    /// Whether the type is declared to be slow.
    pub is_slow: bool,
    /// Whether the import of a missing object returns nothing. Otherwise it fails.
    pub imports_nothing: bool,
}

/// A create that a plan was about to send when the provider reported that its name is free.
#[derive(Clone, Debug)]
struct Intent {
    plan: PlanNumber,
    planned: Facts,
    at: Duration,
}

/// A difference between somebody else's object and a planned one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Difference {
    /// The plan never saw that the name was free.
    NameWasTaken,
    /// An argument has a value that the plan does not have. One that is not set contradicts
    /// nothing.
    Values,
    /// It reports a creation time after the call.
    CreationTime,
    /// Its type is slow.
    SlowType,
    /// More than an hour has passed since the call.
    LateResume,
}

/// The history of one object. It outlives the object.
#[derive(Clone, Debug, Default)]
pub(crate) struct Provenance {
    /// The plan that created it, or `None` if another user did.
    pub(crate) maker: Option<PlanNumber>,
    pub(crate) created: Duration,
    pub(crate) is_named: bool,
    /// Whether the response to a create has carried its id.
    pub(crate) reported: bool,
    /// When a person first ran `plumb adopt` for it.
    pub(crate) adopted_by_person: Option<Duration>,
    /// When a plan first updated or deleted it, and how.
    pub(crate) first_change: Option<(Duration, String)>,
    /// The time and the attributes of each read of the object before a create had returned its id.
    pub(crate) sightings: Vec<(Duration, Facts)>,
}

/// The provenance of all objects.
#[derive(Debug, Default)]
pub struct Ownership {
    /// How the cloud treats objects with names.
    pub named_type: NamedType,
    pub(crate) objects: BTreeMap<String, Provenance>,
    intents: Vec<Intent>,
}

impl Ownership {
    pub(crate) fn created(&mut self, thing: &Thing, created: Duration) {
        let maker = thing.made_by;
        let is_named = thing.ty == NAMED;
        let object = Provenance { maker, created, is_named, ..Provenance::default() };
        self.objects.insert(thing.facts.id.clone(), object);
    }

    pub(crate) fn name_seen_free(&mut self, plan: PlanNumber, planned: Facts, at: Duration) {
        self.intents.push(Intent { plan, planned, at });
    }

    pub(crate) fn seen(&mut self, facts: &Facts, at: Duration) {
        if let Some(object) = self.objects.get_mut(&facts.id).filter(|object| !object.reported) {
            object.sightings.push((at, facts.clone()));
        }
    }

    pub(crate) fn reported(&mut self, id: &str) {
        if let Some(object) = self.objects.get_mut(id) {
            object.reported = true;
        }
    }

    pub(crate) fn changed(&mut self, id: &str, at: Duration, describe: impl FnOnce() -> String) {
        if let Some(object) = self.objects.get_mut(id) {
            object.first_change.get_or_insert_with(|| (at, describe()));
        }
    }

    pub(crate) fn adopted_by_person(&mut self, id: &str, at: Duration) {
        if let Some(object) = self.objects.get_mut(id) {
            object.adopted_by_person.get_or_insert(at);
        }
    }

    /// Whether a plan has updated or deleted the object.
    pub(crate) fn was_changed(&self, id: &str) -> bool {
        self.objects.get(id).is_some_and(|object| object.first_change.is_some())
    }

    /// Whether a plan created the object, and no response has carried its id.
    pub(crate) fn is_unreported(&self, id: &str) -> bool {
        self.objects.get(id).is_some_and(|object| object.maker.is_some() && !object.reported)
    }

    /// How another user's object differs, at the time `at`, from the closest of the objects that
    /// `plan` was about to create. An empty list means that it is indistinguishable. Without
    /// `plan`, the creates of all plans count.
    pub(crate) fn differences(
        &self,
        object: &Provenance,
        plan: Option<PlanNumber>,
        at: Duration,
    ) -> Vec<Difference> {
        let sightings = object.sightings.iter().filter(|(seen, _)| *seen <= at);
        let compared = sightings.flat_map(|(_, seen)| {
            let is_for_it = move |intent: &&Intent| {
                intent.planned.label == seen.label
                    && intent.at <= object.created
                    && plan.is_none_or(|plan| plan == intent.plan)
            };
            self.intents
                .iter()
                .filter(is_for_it)
                .map(move |intent| self.compare(intent, seen, object.created, at))
        });
        compared.min_by_key(Vec::len).unwrap_or_else(|| vec![Difference::NameWasTaken])
    }

    fn compare(
        &self,
        intent: &Intent,
        seen: &Facts,
        created: Duration,
        at: Duration,
    ) -> Vec<Difference> {
        let planned = &intent.planned;
        let arguments = [
            (&seen.value, &planned.value),
            (&seen.place, &planned.place),
            (&seen.link, &planned.link),
        ];
        let contradicts = arguments.iter().any(|(seen, planned)| seen.is_some() && seen != planned);
        let is_newer = self.named_type.reports_creation_time && created > intent.at + CALL_WINDOW;
        let checks = [
            (contradicts, Difference::Values),
            (is_newer, Difference::CreationTime),
            (self.named_type.is_slow, Difference::SlowType),
            (at > intent.at + ADOPTION_WINDOW, Difference::LateResume),
        ];
        checks
            .into_iter()
            .filter_map(|(differs, description)| differs.then_some(description))
            .collect()
    }
}
