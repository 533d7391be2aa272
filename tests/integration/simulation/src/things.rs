//! The simulated cloud: the remote objects ("things") that the provider creates, updates and
//! deletes.

use crate::ownership::Ownership;
use crate::situation::Situation;
use crate::thing::{Facts, NAMED, PlanNumber, Thing};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

impl Thing {
    /// Its attributes as a read returns them at `now`.
    #[must_use]
    pub fn at(&self, now: Duration) -> Facts {
        match &self.unfinished {
            Some((until, value)) if now < *until => {
                Facts { value: value.clone(), ..self.facts.clone() }
            }
            _ => self.facts.clone(),
        }
    }
}

/// All remote objects, with the checks that run when they are changed.
#[derive(Debug, Default)]
pub struct Things {
    /// The existing objects, by id.
    pub all: BTreeMap<String, Thing>,
    /// The labels of the objects that each plan intends to change.
    pub changed_by: BTreeMap<PlanNumber, BTreeSet<String>>,
    /// The invariants that were violated so far.
    pub violations: Vec<String>,
    /// Who created each thing.
    pub ownership: Ownership,
    /// The situations that the simulation has reached.
    pub reached: BTreeSet<Situation>,
    created: BTreeMap<(PlanNumber, String), String>,
    updated: BTreeSet<(PlanNumber, String)>,
    deleted_by_hand: BTreeSet<String>,
    plans: PlanNumber,
    ids: u64,
    stamps: u64,
}

/// A create, update or delete that the provider receives.
#[derive(Clone, Debug)]
pub struct Change {
    /// The plan that is being applied.
    pub plan: Option<PlanNumber>,
    pub ty: String,
    /// The prior state that the caller sent. `None` for a create.
    pub prior: Option<Facts>,
    /// The planned state. `None` for a delete.
    pub planned: Option<Facts>,
    /// The request token, which makes a create idempotent.
    pub token: Option<String>,
    /// Whether it is a create whose sender has just seen that the name is free.
    pub has_key: bool,
}

/// How much of a change the provider completes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// All of it, at once.
    Whole,
    /// All of it, but not before this time.
    Slowly(Duration),
    /// Part of it, and then the call fails.
    Half,
    /// A create makes the thing, but fails before it sets the value, and returns no id.
    WithoutId,
    /// None of it: the provider refuses.
    Nowhere,
}

/// The result of a change.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The id of the affected object, if there is one.
    pub id: Option<String>,
    /// Why it failed, if it did.
    pub refused: Option<&'static str>,
}

impl Things {
    /// The number of the next plan.
    pub fn next_plan(&mut self) -> PlanNumber {
        self.plans += 1;
        self.plans
    }

    fn stamp(&mut self) -> String {
        self.stamps += 1;
        format!("s{}", self.stamps)
    }

    fn violated(&mut self, violation: String) {
        self.violations.push(violation);
    }

    /// The object that was created with this request token.
    #[must_use]
    pub fn by_token(&self, token: &str) -> Option<&Thing> {
        self.all.values().find(|thing| thing.token.as_deref() == Some(token))
    }

    /// The first object with this type and label.
    #[must_use]
    pub fn by_label(&self, ty: &str, label: &str) -> Option<&Thing> {
        self.all.values().find(|thing| thing.ty == ty && thing.facts.label == label)
    }

    /// The object with this unique name.
    #[must_use]
    pub fn named(&self, label: &str) -> Option<&Thing> {
        self.by_label(NAMED, label)
    }

    /// Adds a new object, and fills in its computed attributes.
    fn add(&mut self, mut thing: Thing, now: Duration) -> Facts {
        self.ids += 1;
        let created = self.ownership.named_type.reports_creation_time.then_some(now);
        let id = format!("t{}", self.ids);
        let stamp = self.stamp();
        let facts = Facts { id, stamp, hits: 0, created, ..thing.facts };
        thing.facts = facts.clone();
        self.ownership.created(&thing, now);
        self.all.insert(facts.id.clone(), thing);
        facts
    }

    /// Creates an object for another user. Its name must be free.
    pub(crate) fn create_foreign(&mut self, facts: Facts, now: Duration) -> Facts {
        let ty = NAMED.to_owned();
        self.add(Thing { ty, facts, unfinished: None, made_by: None, token: None }, now)
    }

    /// Creates, updates or deletes an object, and checks that the change is allowed.
    pub fn change(&mut self, change: &Change, extent: Extent, now: Duration) -> Outcome {
        if let Some(prior) = &change.prior {
            let verb = if change.planned.is_some() { "updates" } else { "deletes" };
            self.ownership.changed(&prior.id, now, || format!("plan {:?} {verb}", change.plan));
        }
        match (&change.prior, &change.planned) {
            (None, Some(planned)) => self.create(change, planned, extent, now),
            (Some(prior), Some(planned)) => self.update(change, prior, planned, extent),
            (Some(prior), None) => self.delete(change, prior, extent),
            (None, None) => Outcome { id: None, refused: None },
        }
    }

    fn create(
        &mut self,
        change: &Change,
        planned: &Facts,
        extent: Extent,
        now: Duration,
    ) -> Outcome {
        let refused = |reason| Outcome { id: None, refused: Some(reason) };
        if let Some(token) = &change.token
            && let Some(existing) = self.by_token(token)
        {
            return Outcome { id: Some(existing.facts.id.clone()), refused: None };
        }
        if extent == Extent::Nowhere {
            return refused("refused");
        }
        if change.ty == NAMED
            && let Some(holder) = self.named(&planned.label)
        {
            if holder.made_by.is_none() {
                self.reached.insert(Situation::NameTakenByStranger);
            }
            return refused("the name is taken");
        }
        self.check_link(planned);
        let value = if extent == Extent::WithoutId { None } else { planned.value.clone() };
        let facts = Facts { value, ..planned.clone() };
        let unfinished = match extent {
            Extent::Slowly(until) => Some((until, None)),
            _ => None,
        };
        let made_by = change.plan;
        let token = change.token.clone();
        let ty = change.ty.clone();
        let id = self.add(Thing { ty, facts, unfinished, made_by, token }, now).id;
        if let Some(plan) = change.plan {
            let key = (plan, planned.label.clone());
            // An object that was deleted by hand looks as if it was never created, so creating it
            // again is allowed.
            let before = self.created.insert(key, id.clone());
            if let Some(before) = before.filter(|id| !self.deleted_by_hand.contains(id)) {
                self.violated(format!(
                    "Repeated: plan {plan} has made {} twice, as {before} and as {id}",
                    planned.label
                ));
            }
        }
        if extent == Extent::WithoutId {
            self.reached.insert(Situation::FailedWithoutId);
            return refused("made, and failed without an id");
        }
        let refused = (extent == Extent::Half).then_some("made, and then something failed");
        Outcome { id: Some(id), refused }
    }

    fn update(
        &mut self,
        change: &Change,
        prior: &Facts,
        planned: &Facts,
        extent: Extent,
    ) -> Outcome {
        let id = prior.id.clone();
        let Some(thing) = self.all.get(&id) else {
            return Outcome { id: None, refused: Some("there is no such thing") };
        };
        if extent == Extent::Nowhere {
            return Outcome { id: Some(id), refused: Some("refused") };
        }
        if change.ty == NAMED
            && self.named(&planned.label).is_some_and(|thing| thing.facts.id != id)
        {
            return Outcome { id: Some(id), refused: Some("the name is taken") };
        }
        let made_by = thing.made_by;
        let old = thing.facts.stamp.clone();
        let before = thing.facts.value.clone();
        self.check_state(change, prior, &old, "changes");
        self.check_link(planned);
        // A plan may update an object more than once only to finish an adopted create.
        if made_by != change.plan
            && let Some(plan) = change.plan
            && !self.updated.insert((plan, id.clone()))
        {
            self.violated(format!("Repeated: plan {plan} updates {id} twice"));
        }
        let stamp = self.stamp();
        if let Some(thing) = self.all.get_mut(&id) {
            thing.facts.stamp = stamp;
            thing.facts.label.clone_from(&planned.label);
            thing.facts.link.clone_from(&planned.link);
            thing.unfinished = None;
            match extent {
                Extent::Half => {}
                Extent::Slowly(until) => thing.unfinished = Some((until, before)),
                _ => {}
            }
            if extent != Extent::Half {
                thing.facts.value.clone_from(&planned.value);
            }
        }
        let refused = (extent == Extent::Half).then_some("changed in part");
        Outcome { id: Some(id), refused }
    }

    fn delete(&mut self, change: &Change, prior: &Facts, extent: Extent) -> Outcome {
        let id = prior.id.clone();
        let Some(thing) = self.all.get(&id) else { return Outcome { id: None, refused: None } };
        if matches!(extent, Extent::Nowhere | Extent::Half) {
            return Outcome { id: Some(id), refused: Some("refused") };
        }
        let old = thing.facts.stamp.clone();
        self.check_state(change, prior, &old, "deletes");
        let own_changes = change.plan.and_then(|plan| self.changed_by.get(&plan));
        let dangling: Vec<String> = self
            .all
            .values()
            .filter(|other| other.facts.link.as_ref() == Some(&id))
            // No plan can know what another user's object refers to.
            .filter(|other| other.made_by.is_some() || self.ownership.was_changed(&other.facts.id))
            .filter(|other| !own_changes.is_some_and(|labels| labels.contains(&other.facts.label)))
            .map(|other| other.facts.id.clone())
            .collect();
        for other in dangling {
            let plan = change.plan;
            self.violated(format!(
                "Dangling: plan {plan:?} deletes {id}, which {other} refers to and the plan does not change"
            ));
        }
        self.all.remove(&id);
        Outcome { id: None, refused: None }
    }

    /// Checks that a plan neither changes nor refers to an object that it created before that
    /// object is ready.
    pub fn check_ready(&mut self, change: &Change, now: Duration) {
        let Some(planned) = &change.planned else { return };
        for id in planned.link.iter().chain(change.prior.as_ref().map(|prior| &prior.id)) {
            let is_creating = |thing: &Thing| {
                let is_unfinished =
                    thing.unfinished.as_ref().is_some_and(|(until, _)| now < *until);
                is_unfinished && thing.made_by == change.plan
            };
            if self.all.get(id).is_some_and(is_creating) {
                let plan = change.plan;
                self.violated(format!(
                    "Unready: plan {plan:?} uses {id}, which is still being created"
                ));
            }
        }
    }

    /// Checks that the caller's prior state includes the last change that any provider made to the
    /// object.
    fn check_state(&mut self, change: &Change, prior: &Facts, stamp: &str, operation: &str) {
        if prior.stamp != stamp {
            let plan = change.plan;
            let id = &prior.id;
            let known_stamp = &prior.stamp;
            self.violated(format!(
                "SameState: plan {plan:?} {operation} {id} as of {known_stamp}, and it is {stamp}: somebody has changed it since"
            ));
        }
    }

    fn check_link(&mut self, planned: &Facts) {
        let Some(link) = &planned.link else { return };
        if !self.all.contains_key(link) && !self.deleted_by_hand.contains(link) {
            let text =
                format!("Dangling: {} is to refer to {link}, which is deleted", planned.label);
            self.violated(text);
        }
    }

    /// Deletes an object outside any plan.
    pub fn delete_by_hand(&mut self, id: &str) {
        self.all.remove(id);
        self.deleted_by_hand.insert(id.to_owned());
    }
}
