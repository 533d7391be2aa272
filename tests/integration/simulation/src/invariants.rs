//! The invariants that are checked after all runs have ended and the estate has been recovered.

use crate::adoptions::{self, objects_in};
use crate::operator::recorded;
use crate::scenario::Scenario;
use crate::storage::Written;
use engine_model::environment::identifiers::PlanId;
use engine_model::plan::reads::LookedAt;
use engine_model::record_format::body::{ClaimState, InstanceBody, Phase, TransactionBody, decode};
use engine_model::record_format::key::{EstateKeys, EstateName};
use engine_model::saved_plan::SavedPlan;
use engine_transaction::estate::EstateReading;
use records::{Key, Version};
use std::collections::{BTreeMap, BTreeSet};
use values::address::ResourceInstance;

/// Describes every violated invariant.
pub(crate) fn broken(scenario: &Scenario, reading: Option<&EstateReading>) -> Vec<String> {
    let mut broken = scenario.violations();
    broken.extend(scenario.scheduler.lock().world.things.violations.iter().cloned());
    match reading {
        Some(reading) => broken.extend(accounts(scenario, reading)),
        None => broken.push("Unreadable: the records cannot be read in the end".to_owned()),
    }
    broken.extend(unserializable(scenario));
    broken.extend(lost_claims(scenario));
    broken.extend(adoptions::check(scenario));
    if scenario.answers_are_recorded {
        broken.extend(forgotten(scenario));
    }
    broken
}

/// Checks that each object that a plan created is in exactly one record, and that each recorded
/// object exists.
fn accounts(scenario: &Scenario, reading: &EstateReading) -> Vec<String> {
    let mut broken = Vec::new();
    let mut places = BTreeMap::<String, Vec<String>>::new();
    for (id, address) in recorded(reading) {
        places.entry(id).or_default().push(address.to_string());
    }
    let inner = scenario.scheduler.lock();
    for (id, thing) in &inner.world.things.all {
        match places.get(id).map(Vec::as_slice) {
            None if thing.made_by.is_none() => {}
            None => broken.push(format!(
                "ResultLost: {id} ({}) was made by plan {:?}, and no record says so",
                thing.facts.label, thing.made_by
            )),
            Some([_]) => {}
            Some(several) => broken.push(format!("TwoRecords: {id} is in {several:?}")),
        }
    }
    for (id, address) in places.iter().filter(|(id, _)| !inner.world.things.all.contains_key(*id)) {
        broken.push(format!("Imagined: {address:?} has {id}, which does not exist"));
    }
    broken
}

/// Finds claims that disappeared while their transaction was applying, before it ended or was taken
/// over.
fn lost_claims(scenario: &Scenario) -> Vec<String> {
    let inner = scenario.scheduler.lock();
    let mut executing = BTreeSet::<PlanId>::new();
    let mut claims = BTreeMap::<&Key, PlanId>::new();
    let mut broken = Vec::new();
    for written in &inner.world.storage.history {
        if let Some(transaction) = transaction(written) {
            match transaction.phase {
                Phase::Executing => executing.insert(transaction.plan),
                _ => executing.remove(&transaction.plan),
            };
            continue;
        }
        let claim = instance(written).and_then(|body| body.claim).map(|claim| claim.transaction);
        let before = match &claim {
            Some(claim) => claims.insert(&written.key, claim.clone()),
            None => claims.remove(&written.key),
        };
        let lost = before.filter(|before| claim.as_ref() != Some(before));
        if let Some(plan) = lost.filter(|plan| executing.contains(plan)) {
            broken.push(format!(
                "ClaimsHeld: {} lost the claim of {plan}, which executes",
                written.key
            ));
        }
    }
    broken
}

/// Finds results that a provider returned to a surviving process, and that no record ever held.
fn forgotten(scenario: &Scenario) -> Vec<String> {
    let returned = scenario.scheduler.results_of_survivors();
    let inner = scenario.scheduler.lock();
    let bodies: Vec<serde_json::Value> = inner
        .world
        .storage
        .history
        .iter()
        .filter_map(|written| written.body.as_deref())
        .filter_map(|body| serde_json::from_slice(body).ok())
        .collect();
    let stamps: BTreeSet<&str> = bodies.iter().flat_map(stamps_in).collect();
    returned
        .iter()
        .filter(|stamp| !stamps.contains(stamp.as_str()))
        .map(|stamp| format!("ResultLost: {stamp} was answered, and no record says so"))
        .collect()
}

/// The stamps of all objects in a record's body.
fn stamps_in(body: &serde_json::Value) -> impl Iterator<Item = &str> {
    objects_in(body).filter_map(|object| object["values"]["stamp"].as_str())
}

/// One state of a record, which lasts until a transaction changes it.
struct Epoch {
    writer: Option<PlanId>,
    /// The index of its first write in the store's history.
    begun: usize,
    /// Whether the record held no object. All such epochs of a record count as the same state.
    absent: bool,
    /// The attributes of its current object, from its first write.
    attributes: serde_json::Value,
}

impl Epoch {
    /// Whether it has the object that a plan only read, with the same values wherever the plan read
    /// it.
    fn is_as_read(&self, saved: &SavedPlan, address: &ResourceInstance) -> bool {
        if self.absent {
            return false;
        }
        let Some(LookedAt::Paths(reads)) =
            saved.read_set.get(address).map(|member| &member.looked_at)
        else {
            return false;
        };
        let read =
            saved.plan.refreshed.get(address).and_then(|refreshed| refreshed.current.as_ref());
        let Some(read) = read else { return false };
        let read = read.value.unmark_deep();
        let json = values::json::to_json(&read, &read.ty()).unwrap_or_default();
        let read: serde_json::Value = serde_json::from_str(&json).unwrap_or_default();
        reads
            .iter()
            .map(|read| read.path.to_string().replace('.', "/"))
            .chain(["/id".to_owned()])
            .all(|path| {
                read.pointer(&path).is_some_and(|read| Some(read) == self.attributes.pointer(&path))
            })
    }
}

/// The successive states of one record.
#[derive(Default)]
struct RecordHistory {
    epochs: Vec<Epoch>,
    /// The epoch of each version.
    by_version: BTreeMap<String, usize>,
}

/// Reports a violation if the transactions that changed something have no serial order that
/// explains their reads.
fn unserializable(scenario: &Scenario) -> Vec<String> {
    let plans = scenario.plans();
    let histories = histories(scenario);
    let changing: BTreeSet<&PlanId> = histories
        .values()
        .flat_map(|record_history| &record_history.epochs)
        .filter_map(|epoch| epoch.writer.as_ref())
        .collect();
    let mut before = BTreeMap::<PlanId, BTreeSet<PlanId>>::new();
    let Some(keys) = keys() else { return Vec::new() };
    let decided = decided(scenario);
    for made_plan in plans.iter().filter(|made_plan| changing.contains(&made_plan.saved.id)) {
        let plan = &made_plan.saved.id;
        for (address, member) in made_plan.saved.recorded_members() {
            let Ok(key) = keys.instance(address) else { continue };
            let Some(record_history) = histories.get(&key) else { continue };
            let decided = decided.get(plan).copied().unwrap_or(made_plan.made_at);
            // Readers treat the source of a move as absent even before its record is cleared.
            let version = if member.revision.0.is_empty() {
                Version::default()
            } else {
                member.version.clone()
            };
            let Some(epoch) = record_history.epoch_of(&version, decided) else { continue };
            // Later states that are the same in all that the plan read explain its reads too.
            let is_as_read = |epoch: &Epoch| epoch.is_as_read(&made_plan.saved, address);
            let later = record_history.epochs.iter().enumerate().skip(epoch + 1);
            let at_decision = later.take_while(|(_, later)| later.begun <= decided).last();
            let last_read =
                at_decision.filter(|(_, later)| is_as_read(later)).map_or(epoch, |(at, _)| at);
            let wrote = record_history.epochs.get(epoch).and_then(|epoch| epoch.writer.as_ref());
            if let Some(writer) = wrote.filter(|writer| *writer != plan) {
                before.entry(writer.clone()).or_default().insert(plan.clone());
            }
            let next = record_history
                .epochs
                .iter()
                .skip(last_read + 1)
                .find(|later| !is_as_read(later))
                .and_then(|epoch| epoch.writer.as_ref());
            if let Some(writer) = next.filter(|writer| *writer != plan) {
                before.entry(plan.clone()).or_default().insert(writer.clone());
            }
        }
    }
    let number = |id: &PlanId| {
        let matching = plans.iter().find(|made_plan| made_plan.saved.id == *id);
        matching.map_or_else(|| "?".to_owned(), |made_plan| made_plan.number.to_string())
    };
    match cycle(&before) {
        None => Vec::new(),
        Some(cycle) => {
            let cycle: Vec<String> = cycle.iter().map(number).collect();
            vec![format!(
                "Serializable: each of these plans rests on what came before the next one's change: {}",
                cycle.join(", ")
            )]
        }
    }
}

/// For each plan, the index in the store's history at which it decided to apply.
fn decided(scenario: &Scenario) -> BTreeMap<PlanId, usize> {
    let inner = scenario.scheduler.lock();
    let mut decided = BTreeMap::new();
    for (position, written) in inner.world.storage.history.iter().enumerate() {
        if let Some(transaction) =
            transaction(written).filter(|transaction| transaction.phase == Phase::Executing)
        {
            decided.entry(transaction.plan).or_insert(position);
        }
    }
    decided
}

fn transaction(written: &Written) -> Option<TransactionBody> {
    if !written.key.as_str().contains("/t/") {
        return None;
    }
    let body = written.body.as_ref()?;
    decode(&written.key, body).ok()
}

fn instance(written: &Written) -> Option<InstanceBody> {
    if !written.key.as_str().contains("/r/i/") {
        return None;
    }
    let body = written.body.as_ref()?;
    decode(&written.key, body).ok()
}

fn keys() -> Option<EstateKeys> {
    EstateKeys::new("", &EstateName::new("e").ok()?).ok()
}

fn histories(scenario: &Scenario) -> BTreeMap<Key, RecordHistory> {
    let inner = scenario.scheduler.lock();
    let mut histories = BTreeMap::<Key, RecordHistory>::new();
    let mut moved_away = BTreeSet::new();
    let mut last = BTreeMap::<Key, InstanceBody>::new();
    for (position, written) in inner.world.storage.history.iter().enumerate() {
        if !written.key.as_str().contains("/r/i/") {
            continue;
        }
        let record_history =
            histories.entry(written.key.clone()).or_insert_with(RecordHistory::begun);
        let Some(body) = &written.body else {
            last.remove(&written.key);
            continue;
        };
        let Ok(mut body) = decode::<InstanceBody>(&written.key, body) else { continue };
        if moved_away.contains(&body.revision) {
            body.revision.clear();
        }
        let before = last.insert(written.key.clone(), body.clone());
        let revision = before.as_ref().map_or("", |before| &before.revision);
        if revision != body.revision {
            // Attribute the change to the transaction whose call was in flight or whose move was
            // half done, even if another one recorded it.
            let claim = before.as_ref().and_then(|before| {
                let claim = before.claim.as_ref()?;
                let in_flight =
                    matches!(claim.state, ClaimState::Applying | ClaimState::Unfinished);
                (in_flight || before.written_by == body.written_by).then_some(claim)
            });
            // A takeover that finishes a create turns its claim into a doubt first. A person's
            // `adopt` has no transaction.
            let finished = match &before {
                Some(before) if body.written_by.transaction.is_some() => before.doubt.as_ref(),
                _ => None,
            };
            let writer = claim
                .map(|claim| claim.transaction.clone())
                .or_else(|| finished.map(|doubt| doubt.transaction.clone()))
                .or_else(|| body.written_by.transaction.clone());
            let absent = body.revision.is_empty();
            let attributes = body
                .object
                .as_ref()
                .map(|object| object.values.get())
                .and_then(|json| serde_json::from_str(json).ok())
                .unwrap_or_default();
            record_history.epochs.push(Epoch { writer, begun: position, absent, attributes });
        }
        let epoch = record_history.epochs.len() - 1;
        record_history.by_version.insert(written.version.as_str().to_owned(), epoch);
        // The source of a move counts as absent once the target is written, however much later its
        // own record is cleared.
        if let Some(from) = body.moved_from.filter(|from| !from.revision.is_empty())
            && let Some((key, source)) =
                last.iter_mut().find(|(_, source)| source.revision == from.revision)
            && let Some(record_history) = histories.get_mut(key)
        {
            moved_away.insert(std::mem::take(&mut source.revision));
            record_history.epochs.push(Epoch {
                writer: body.written_by.transaction,
                begun: position,
                absent: true,
                attributes: serde_json::Value::Null,
            });
        }
    }
    histories
}

impl RecordHistory {
    fn begun() -> Self {
        let nothing =
            Epoch { writer: None, begun: 0, absent: true, attributes: serde_json::Value::Null };
        Self { epochs: vec![nothing], by_version: BTreeMap::new() }
    }

    /// The epoch of the record that a plan read as `version`. `decided` is when the plan decided to
    /// apply, as an index in the history.
    fn epoch_of(&self, version: &Version, decided: usize) -> Option<usize> {
        let read = self.by_version.get(version.as_str()).copied();
        match read {
            Some(epoch) if !self.epochs.get(epoch).is_some_and(|epoch| epoch.absent) => Some(epoch),
            None if !version.is_absent() => None,
            _ => self.epochs.iter().rposition(|epoch| epoch.absent && epoch.begun <= decided),
        }
    }
}

/// A cycle in the order of the plans, if there is one.
fn cycle(before: &BTreeMap<PlanId, BTreeSet<PlanId>>) -> Option<Vec<PlanId>> {
    fn search(
        before: &BTreeMap<PlanId, BTreeSet<PlanId>>,
        path: &mut Vec<PlanId>,
        over: &mut BTreeSet<PlanId>,
        at: &PlanId,
    ) -> bool {
        if over.contains(at) {
            return false;
        }
        if let Some(begun) = path.iter().position(|other| other == at) {
            path.drain(..begun);
            return true;
        }
        path.push(at.clone());
        for next in before.get(at).into_iter().flatten() {
            if search(before, path, over, next) {
                return true;
            }
        }
        path.pop();
        over.insert(at.clone());
        false
    }
    let mut over = BTreeSet::new();
    before.keys().find_map(|start| {
        let mut path = Vec::new();
        search(before, &mut path, &mut over, start).then_some(path)
    })
}
