//! Checks what the engine did with objects that it found, against the cloud's knowledge of who
//! created them.

use crate::ownership::{Ownership, Provenance};
use crate::scenario::{MadePlan, Scenario};
use crate::situation::Situation;
use crate::storage::Written;
use crate::thing::PlanNumber;
use records::Key;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The first write that put an object into a record.
struct Recording {
    at: Duration,
    /// The plan whose claim the record had before.
    claimant: Option<PlanNumber>,
    writer: Option<PlanNumber>,
}

/// When each object and each doubt first appeared in the records.
#[derive(Default)]
struct History {
    recordings: BTreeMap<String, Recording>,
    tainted: BTreeSet<String>,
    /// When each doubt was recorded, its plan, and the name of its object.
    doubts: Vec<(Duration, PlanNumber, String)>,
}

/// Returns the violations, and notes the situations that were reached.
pub(crate) fn check(scenario: &Scenario) -> Vec<String> {
    let plans = scenario.plans();
    let world = &mut scenario.scheduler.lock().world;
    let ownership = &world.things.ownership;
    let reached = &mut world.things.reached;
    let unreported: Vec<_> =
        ownership.objects.iter().filter(|(_, object)| !object.reported).collect();
    if unreported.is_empty() {
        return Vec::new();
    }
    let history = History::read(&world.storage.history, &plans);
    let mut broken = Vec::new();
    for (id, object) in unreported {
        if history.tainted.contains(id) {
            broken.push(format!("FoundTainted: {id} was tainted, and no create has reported it"));
        }
        match judge(ownership, id, object, history.recordings.get(id)) {
            Ok(situation) => reached.extend(situation),
            Err(violation) => broken.push(violation),
        }
        reached.extend(doubts_about(ownership, object, &history));
    }
    broken
}

/// Checks the first use of an object whose id no create has returned.
fn judge(
    ownership: &Ownership,
    id: &str,
    object: &Provenance,
    recording: Option<&Recording>,
) -> Result<Option<Situation>, String> {
    let uses =
        [recording.map(|recording| recording.at), object.first_change.as_ref().map(|(at, _)| *at)];
    let Some(first_use) = uses.into_iter().flatten().min() else { return Ok(None) };
    if object.adopted_by_person.is_some_and(|at| at <= first_use) {
        let is_reached = object.maker.is_none() && object.first_change.is_some();
        return Ok(is_reached.then_some(Situation::ChangedAfterPersonAdopted));
    }
    if object.maker.is_some() {
        return Ok(match recording {
            Some(recording) if object.is_named => {
                if recording.writer == object.maker {
                    Some(Situation::AdoptedOnResume)
                } else {
                    Some(Situation::AdoptedInTakeover)
                }
            }
            _ => None,
        });
    }
    let differences = ownership.differences(
        object,
        recording.and_then(|recording| recording.claimant),
        first_use,
    );
    if differences.is_empty() {
        return Ok(Some(Situation::LookalikeAdopted));
    }
    let used =
        object.first_change.as_ref().map_or("a record holds", |(_, description)| description);
    Err(format!(
        "NotOurs: {used} {id}, which a stranger created and no person adopted. It differs from the planned one by {differences:?}"
    ))
}

/// The doubts that were recorded just after the provider had found this object.
fn doubts_about(ownership: &Ownership, object: &Provenance, history: &History) -> Vec<Situation> {
    let situation = |(at, plan, label): &(Duration, PlanNumber, String)| {
        let recently = at.saturating_sub(Duration::from_secs(60))..=*at;
        object
            .sightings
            .iter()
            .find(|(seen, facts)| facts.label == *label && recently.contains(seen))?;
        if object.maker.is_some() {
            return object.is_named.then_some(Situation::DoubtWithOwnCandidate);
        }
        match ownership.differences(object, Some(*plan), *at)[..] {
            [only] => Some(Situation::DoubtWithForeignCandidate(only)),
            _ => None,
        }
    };
    history.doubts.iter().filter_map(situation).collect()
}

impl History {
    fn read(writes: &[Written], plans: &[MadePlan]) -> Self {
        let plan = |id: &Json| plans.iter().find(|plan| *id == plan.saved.id.to_string());
        let mut history = Self::default();
        let mut previous = BTreeMap::<&Key, Json>::new();
        for written in writes.iter().filter(|written| holds_objects(&written.key)) {
            let body = written.body.as_deref().unwrap_or_default();
            let body: Json = serde_json::from_slice(body).unwrap_or_default();
            let before = previous.remove(&written.key).unwrap_or_default();
            for object in objects_in(&body) {
                let Some(id) = object["values"]["id"].as_str() else { continue };
                if object["status"] == "tainted" {
                    history.tainted.insert(id.to_owned());
                }
                history.recordings.entry(id.to_owned()).or_insert_with(|| Recording {
                    at: written.at,
                    claimant: plan(&before["claim"]["transaction"]).map(|plan| plan.number),
                    writer: plan(&body["written_by"]["transaction"]).map(|plan| plan.number),
                });
            }
            if before["doubt"].is_null()
                && let Some(doubted_plan) = plan(&body["doubt"]["transaction"])
                && let Some((_, label)) = doubted_plan
                    .labels
                    .iter()
                    .find(|(address, _)| body["address"] == address.to_string())
            {
                history.doubts.push((written.at, doubted_plan.number, label.clone()));
            }
            previous.insert(&written.key, body);
        }
        history
    }
}

/// Whether the key is that of an instance's record or of a stray.
pub(crate) fn holds_objects(key: &Key) -> bool {
    key.as_str().contains("/r/i/") || key.as_str().contains("/r/s/")
}

/// The current and deposed objects in a record's body.
pub(crate) fn objects_in(body: &Json) -> impl Iterator<Item = &Json> {
    let deposed = body["deposed"].as_object().into_iter().flat_map(|deposed| deposed.values());
    std::iter::once(&body["object"]).chain(deposed)
}
