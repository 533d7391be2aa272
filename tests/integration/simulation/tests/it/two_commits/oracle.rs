//! What the records may hold after two plans. It knows the commits and the changes that the plans showed, but not their read sets.

use super::commit::{Attribute, Commit, ObjectKey, Term};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::saved_plan::SavedPlan;
use engine_model::state::State;
use std::collections::{BTreeMap, BTreeSet};
use values::Value;

type Checked<T = ()> = Result<T, String>;
/// An attribute of an object.
type Place = (ObjectKey, Attribute);

#[derive(Clone, Debug, PartialEq)]
struct Object {
    address: String,
    attributes: BTreeMap<Attribute, String>,
}

pub(super) struct Records {
    objects: BTreeMap<ObjectKey, Object>,
    outputs: BTreeMap<String, Vec<String>>,
}

impl Records {
    /// Fails if an object has two records.
    pub(super) fn of(state: &State) -> Checked<Records> {
        let mut objects = BTreeMap::new();
        for (address, instance) in &state.instances {
            let stored = &instance.current.as_ref().unwrap().attributes;
            let json: serde_json::Value = serde_json::from_str(stored).unwrap();
            let input = &json["input"]["value"];
            let values = [&json["id"], &input["a"], &input["b"]];
            let values = values.map(|value| value.as_str().unwrap().to_owned());
            let attributes = Attribute::ALL.into_iter().zip(values).collect();
            let object = Object { address: address.to_string(), attributes };
            let key: ObjectKey = input["key"].as_str().unwrap().parse().unwrap();
            if let Some(other) = objects.insert(key, object) {
                return Err(format!(
                    "one object is recorded as {} and as {address}",
                    other.address
                ));
            }
        }
        let outputs = state.outputs.iter().map(|(name, output)| {
            let items = output.value.as_slice().unwrap().iter();
            (name.to_string(), items.map(|item| item.as_str().unwrap().to_owned()).collect())
        });
        Ok(Records { objects, outputs: outputs.collect() })
    }

    fn value(&self, term: Term) -> Option<String> {
        match term {
            Term::Literal(number) => Some(number.to_string()),
            Term::Read(key, attribute) => {
                Some(self.objects.get(&key)?.attributes[&attribute].clone())
            }
            Term::Variable(_) => None,
        }
    }
}

/// `None` if it is unknown, or there is no object.
fn attribute_of(object: &Value, attribute: Attribute) -> Option<String> {
    let value = match attribute {
        Attribute::Id => object.attribute("id"),
        Attribute::A => object.attribute("input")?.attribute("a"),
        Attribute::B => object.attribute("input")?.attribute("b"),
    };
    value?.as_str().map(str::to_owned)
}

fn key_of(change: &ResourceInstanceChange) -> ObjectKey {
    let object = if change.after.is_null() { &change.before } else { &change.after };
    let key = object.attribute("input").unwrap().attribute("key").unwrap();
    key.as_str().unwrap().parse().unwrap()
}

/// A commit, and what its plan showed.
pub(super) struct Planned<'a> {
    base: &'a Commit,
    commit: &'a Commit,
    changes: Vec<(ObjectKey, &'a ResourceInstanceChange)>,
    shown_outputs: BTreeSet<String>,
}

impl<'a> Planned<'a> {
    pub(super) fn new(base: &'a Commit, commit: &'a Commit, saved: &'a SavedPlan) -> Planned<'a> {
        let changes = saved.plan.effective_changes().map(|change| (key_of(change), change));
        let outputs = saved.plan.changes.outputs.iter();
        let outputs = outputs.filter(|(_, change)| change.action != Action::NoOp);
        let shown_outputs = outputs.map(|(name, _)| name.to_string()).collect();
        Planned { base, commit, changes: changes.collect(), shown_outputs }
    }

    fn written(&self) -> BTreeSet<ObjectKey> {
        self.changes.iter().map(|(key, _)| *key).collect()
    }

    /// Everything but an update in place changes all attributes.
    fn changed(&self) -> BTreeSet<Place> {
        let mut places = BTreeSet::new();
        for (key, change) in &self.changes {
            let is_in_place = change.action == Action::Update && change.previous_address.is_none();
            let differs = |attribute: &Attribute| {
                let [before, after] = [&change.before, &change.after];
                !is_in_place || attribute_of(before, *attribute) != attribute_of(after, *attribute)
            };
            places.extend(Attribute::ALL.into_iter().filter(differs).map(|it| (*key, it)));
        }
        places
    }

    /// What the changed blocks refer to. Deleting an object also reads which objects depend on it.
    fn read(&self) -> BTreeSet<Place> {
        let mut places = BTreeSet::new();
        for (key, change) in &self.changes {
            if let Some(Term::Read(of, attribute)) = self.commit.blocks.get(key).map(|it| it.a) {
                places.insert((of, attribute));
            }
            if change.action == Action::Delete || change.action.is_replace() {
                let blocks = self.base.blocks.iter();
                let dependents =
                    blocks.filter(|(_, it)| matches!(it.a, Term::Read(of, _) if of == *key));
                places.extend(dependents.map(|(key, _)| (*key, Attribute::Id)));
            }
        }
        places
    }

    fn redefines(&self, output: &str) -> bool {
        self.commit.definition(output) != self.base.definition(output)
    }
}

pub(super) fn are_independent(one: &Planned<'_>, other: &Planned<'_>) -> bool {
    one.written().is_disjoint(&other.written())
        && one.changed().is_disjoint(&other.read())
        && other.changed().is_disjoint(&one.read())
        && !Commit::output_names().any(|name| one.redefines(&name) && other.redefines(&name))
}

/// Checks the records after these plans were applied, and all others were refused.
pub(super) fn check(before: &Records, applied: &[&Planned<'_>], after: &Records) -> Checked {
    if let [one, other] = applied {
        if !one.written().is_disjoint(&other.written()) {
            return Err("both plans changed one object".into());
        }
        let reads_change = |a: &Planned<'_>, b: &Planned<'_>| !a.read().is_disjoint(&b.changed());
        if reads_change(one, other) && reads_change(other, one) {
            return Err("each plan read what the other changed".into());
        }
    }
    check_objects(before, applied, after)?;
    Commit::output_names().try_for_each(|name| check_output(&name, before, applied, after))
}

fn check_objects(before: &Records, applied: &[&Planned<'_>], after: &Records) -> Checked {
    let changes = Vec::from_iter(applied.iter().flat_map(|plan| &plan.changes));
    let keys = before.objects.keys().chain(after.objects.keys());
    for key in keys.chain(changes.iter().map(|(key, _)| key)) {
        let shown = Vec::from_iter(changes.iter().filter(|it| it.0 == *key).map(|it| it.1));
        let found = after.objects.get(key);
        let is_as_shown = match (shown.iter().find(|change| !change.after.is_null()), found) {
            _ if shown.is_empty() => found == before.objects.get(key),
            (Some(change), Some(found)) => {
                let holds = |(attribute, value): (&Attribute, &String)| {
                    attribute_of(&change.after, *attribute).is_none_or(|shown| shown == *value)
                };
                found.address == change.address.to_string() && found.attributes.iter().all(holds)
            }
            (change, found) => change.is_none() && found.is_none(),
        };
        if !is_as_shown {
            return Err(format!("object {key} is not as the applied plans showed: {found:?}"));
        }
    }
    Ok(())
}

fn check_output(
    name: &str,
    before: &Records,
    applied: &[&Planned<'_>],
    after: &Records,
) -> Checked {
    let found = after.outputs.get(name);
    let definitions = BTreeSet::from_iter(applied.iter().map(|plan| plan.commit.definition(name)));
    let shown = Vec::from_iter(applied.iter().filter(|plan| plan.shown_outputs.contains(name)));
    let redefining = Vec::from_iter(shown.iter().copied().filter(|plan| plan.redefines(name)));
    // A plan whose definition the other plan lacks may have been the first, and then has not seen that plan's changes.
    let is_value_of = |plan: &Planned<'_>| match (plan.commit.terms(name), found) {
        (Some(terms), Some(found)) if terms.len() == found.len() => {
            terms.into_iter().zip(found).all(|(term, item)| {
                let is_own =
                    matches!(term, Term::Read(key, it) if plan.changed().contains(&(key, it)));
                let is_earlier = definitions.len() > 1 && !is_own;
                after.value(term).as_ref() == Some(item)
                    || is_earlier && before.value(term).as_ref() == Some(item)
            })
        }
        (terms, found) => terms.is_none() && found.is_none(),
    };
    let holds = match (&*redefining, &*shown) {
        ([_, _], _) if definitions.len() > 1 => {
            return Err(format!("both plans redefined the output {name}"));
        }
        ([plan, ..], _) => is_value_of(plan),
        (_, []) => found == before.outputs.get(name),
        _ => applied.iter().any(|plan| is_value_of(plan)),
    };
    holds.then_some(()).ok_or_else(|| format!("the output {name} has the wrong value {found:?}"))
}

pub(super) const SITUATIONS: usize = 5;

/// The situations that the seeds must reach for the test to mean something.
pub(super) fn situations(one: &Planned<'_>, other: &Planned<'_>) -> Vec<&'static str> {
    let is_independent = are_independent(one, other);
    let both_show = || one.shown_outputs.intersection(&other.shown_outputs);
    let reads_written = |a: &Planned<'_>, b: &Planned<'_>| {
        a.read().iter().any(|(key, _)| b.written().contains(key))
    };
    let creates = |plan: &Planned<'_>| {
        let creates = plan.changes.iter().filter(|(_, change)| change.action == Action::Create);
        BTreeMap::from_iter(creates.map(|(key, change)| (*key, change.address.clone())))
    };
    let others = creates(other);
    let all: [_; SITUATIONS] = [
        (
            "an unread attribute changes",
            is_independent && (reads_written(one, other) || reads_written(other, one)),
        ),
        (
            "both change resources behind one output",
            is_independent
                && both_show().any(|name| !one.redefines(name) && !other.redefines(name)),
        ),
        (
            "one redefines an output, and the other changes a resource behind it",
            is_independent && both_show().any(|name| one.redefines(name) != other.redefines(name)),
        ),
        (
            "both redefine one output",
            one.written().is_disjoint(&other.written())
                && both_show().any(|name| one.redefines(name) && other.redefines(name)),
        ),
        (
            "both create one object, under different addresses",
            creates(one).iter().any(|(key, at)| others.get(key).is_some_and(|other| other != at)),
        ),
    ];
    all.into_iter().filter(|(_, is_reached)| *is_reached).map(|(name, _)| name).collect()
}
