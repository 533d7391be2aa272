//! Judges the cloud and the records after two plans, from the commits and the shown changes.

use super::cloud::{Cloud, ID_PREFIX, PARENT, text};
use super::commit::{Attribute, Commit, DEPTHS, Kind, OUTPUTS, Source, Tag, Term};
use super::planned::{Planned, destroys, may_change_nothing};
use engine_model::plan::changes::Action;
use engine_model::state::State;
use std::collections::{BTreeMap, BTreeSet};
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    TwoRecords,
    ObjectRefersToDeleted,
    OutputRefersToDeleted,
    LostChange,
    LostAttachment,
    LostOutput,
    /// The later plan wrote a value that the earlier one had outdated.
    StaleValue,
    MergeDestroys,
    NeedlessRefusal,
    /// An object is missing that the commit declares.
    MissingObject,
    /// An object or an output differs from what the commit declares, or is not declared.
    OtherCommit,
    UndoesLaterCommit,
    UnclearMessage,
}

pub(super) type Checked = Result<(), (Fault, String)>;

pub(super) fn require(holds: bool, fault: Fault, subject: impl ToString) -> Checked {
    if holds { Ok(()) } else { Err((fault, subject.to_string())) }
}

type Items = BTreeSet<String>;

fn items(text: &str) -> Items {
    text.split(',').map(str::to_owned).collect()
}

fn tag_of(object: &Value) -> Tag {
    Tag::parse(&text(object, "tag").unwrap())
}

/// The cloud and the records at one time.
pub(super) struct Snapshot {
    cloud: Cloud,
    /// The ID that each record has.
    records: BTreeMap<ResourceInstance, String>,
    outputs: [Option<Items>; OUTPUTS],
}

impl Snapshot {
    pub(super) fn new(cloud: Cloud, state: &State) -> Snapshot {
        let records = state
            .instances
            .iter()
            .filter(|(address, _)| address.resource.mode == ResourceMode::Managed)
            .map(|(address, instance)| {
                let stored = &instance.current.as_ref().unwrap().attributes;
                let json: serde_json::Value = serde_json::from_str(stored).unwrap();
                (address.clone(), json["id"].as_str().unwrap().to_owned())
            });
        let outputs = std::array::from_fn(|index| {
            let parts = state.outputs.get(&*format!("o{index}"))?.value.as_slice().unwrap();
            Some(parts.iter().flat_map(|part| items(part.as_str().unwrap_or("null"))).collect())
        });
        Snapshot { cloud, records: records.collect(), outputs }
    }

    fn object(&self, address: &ResourceInstance) -> Option<&Value> {
        self.cloud.objects.get(self.records.get(address)?)
    }

    fn recorded(&self) -> impl Iterator<Item = &Value> {
        self.records.values().filter_map(|id| self.cloud.objects.get(id))
    }

    fn tags(&self) -> Vec<Tag> {
        self.recorded().map(tag_of).collect()
    }

    fn value(&self, source: &Source) -> Items {
        match source {
            Source::Literal(number) => [number.to_string()].into(),
            Source::Object(tag, attribute) => {
                let objects = self.recorded().filter(|object| tag_of(object) == *tag);
                objects.flat_map(|object| items(&text(object, attribute.name()).unwrap())).collect()
            }
        }
    }

    fn evaluate(&self, commit: &Commit, term: Term, module: &[usize]) -> Items {
        commit.sources(term, module, &[]).iter().flat_map(|source| self.value(source)).collect()
    }

    /// The cloud and the outputs are as the commit describes them.
    pub(super) fn check_matches(&self, commit: &Commit) -> Checked {
        let mut objects = Vec::from_iter(self.cloud.objects.values());
        for (id, block) in commit.blocks.iter().filter(|(_, block)| block.kind != Kind::Data) {
            for tag in commit.instances(*id) {
                let position = objects.iter().position(|object| tag_of(object) == tag);
                let object =
                    objects.remove(position.ok_or((Fault::MissingObject, tag.to_string()))?);
                let fits = text(object, "b") == Some(block.b.to_string())
                    && text(object, "generation") == Some(block.generation.to_string())
                    && items(&text(object, "a").unwrap())
                        == self.evaluate(commit, block.a, tag.module());
                require(fits, Fault::OtherCommit, format!("{object:?}"))?;
            }
        }
        require(objects.is_empty(), Fault::OtherCommit, format!("{objects:?}"))?;
        for (index, actual) in self.outputs.iter().enumerate() {
            let expected = commit.outputs.get(&index).map(|terms| {
                terms.iter().flat_map(|term| self.evaluate(commit, *term, &[])).collect()
            });
            require(*actual == expected, Fault::OtherCommit, format!("o{index} = {actual:?}"))?;
        }
        Ok(())
    }

    fn all_exist(&self, items: &Items) -> bool {
        items
            .iter()
            .all(|item| !item.starts_with(ID_PREFIX) || self.cloud.objects.contains_key(item))
    }
}

/// The result of applying some plans. All others were refused.
pub(super) struct Outcome<'a> {
    pub(super) before: &'a Snapshot,
    pub(super) after: &'a Snapshot,
    pub(super) applied: Vec<&'a Planned<'a>>,
    /// The applied plans that may count as the last one.
    pub(super) last: Vec<&'a Planned<'a>>,
}

impl Outcome<'_> {
    pub(super) fn check(&self) -> Checked {
        self.check_references()?;
        self.check_changes()?;
        // A rename without `moved` may give an unnamed object a twin, which a tag cannot tell
        // apart.
        let tags = self.after.tags();
        if BTreeSet::from_iter(&tags).len() == tags.len() {
            let is_serial = self.last.iter().any(|plan| self.wrote_current_values(plan, &tags));
            require(is_serial || self.last.is_empty(), Fault::StaleValue, "an argument")?;
            (0..OUTPUTS).try_for_each(|output| self.check_output(output))?;
        }
        Ok(())
    }

    fn check_references(&self) -> Checked {
        let after = self.after;
        let mut ids = BTreeSet::new();
        for (address, id) in &after.records {
            require(ids.insert(id), Fault::TwoRecords, id)?;
            let used = after.object(address).map(|object| items(&text(object, "a").unwrap()));
            let is_sound = used.is_some_and(|used| after.all_exist(&used));
            require(is_sound, Fault::ObjectRefersToDeleted, address)?;
        }
        after.outputs.iter().flatten().try_for_each(|output| {
            require(after.all_exist(output), Fault::OutputRefersToDeleted, format!("{output:?}"))
        })
    }

    /// Every shown change was made, from the shown value, and nothing else has changed.
    fn check_changes(&self) -> Checked {
        let mut objects = self.before.cloud.objects.clone();
        let mut records = self.before.records.clone();
        let changes = self.applied.iter().flat_map(|plan| &plan.changes).map(|(_, change)| change);
        let mut changes = Vec::from_iter(changes.filter(|change| change.action != Action::Read));
        // An update that turns out to change nothing leaves its object to the other plan.
        changes.sort_by_key(|change| may_change_nothing(change));
        let mut changed = BTreeSet::new();
        changes.retain(|change| {
            changed.insert(text(&change.before, "id")) || !may_change_nothing(change)
        });
        for (id, calls) in &self.after.cloud.updates {
            let is_shown = changes.iter().any(|change| {
                change.action == Action::Update && text(&change.before, "id").as_ref() == Some(id)
            });
            require(*calls == 1 && is_shown, Fault::LostChange, format!("an update of {id}"))?;
        }
        for change in changes.iter().filter(|change| !change.before.is_null()) {
            let id = records.remove(change.previous_address.as_ref().unwrap_or(&change.address));
            require(id == text(&change.before, "id"), Fault::LostChange, &change.address)?;
            objects.retain(|other, _| !destroys(change) || Some(other) != id.as_ref());
        }
        for change in changes.iter().filter(|change| !change.after.is_null()) {
            let object = self
                .after
                .object(&change.address)
                .filter(|object| {
                    Attribute::ALL.map(Attribute::name).into_iter().all(|name| {
                        text(&change.after, name)
                            .is_none_or(|shown| Some(shown) == text(object, name))
                    })
                })
                .ok_or_else(|| (Fault::LostChange, change.address.to_string()))?;
            let id = text(object, "id").unwrap();
            records.insert(change.address.clone(), id.clone());
            objects.insert(id, object.clone());
        }
        require(objects == self.after.cloud.objects, Fault::LostChange, "the objects")?;
        require(records == self.after.records, Fault::LostChange, "the records")
    }

    pub(super) fn check_attachments(&self) -> Checked {
        let Cloud { objects, attached, .. } = &self.after.cloud;
        attached.iter().try_for_each(|(parent, listed)| {
            let children =
                objects.iter().filter(|(_, object)| text(object, PARENT).as_ref() == Some(parent));
            require(children.map(|(id, _)| id).eq(listed), Fault::LostAttachment, parent)
        })
    }

    fn wrote_current_values(&self, plan: &Planned<'_>, tags: &[Tag]) -> bool {
        plan.changes
            .iter()
            .filter(|(_, change)| change.action == Action::Update || change.action.creates())
            .all(|(tag, _)| {
                let sources =
                    plan.commit.sources(plan.commit.blocks[&tag.block].a, tag.module(), tags);
                let current: Items =
                    sources.iter().flat_map(|source| self.after.value(source)).collect();
                current == self.after.value(&Source::Object(tag.clone(), Attribute::A))
            })
    }

    fn check_output(&self, output: usize) -> Checked {
        let actual = &self.after.outputs[output];
        let mut authors = self.applied.clone();
        authors.retain(|plan| plan.shows(output));
        if authors.iter().any(|plan| plan.redefines(output)) {
            authors.retain(|plan| plan.redefines(output));
        }
        let holds = if authors.is_empty() {
            *actual == self.before.outputs[output]
        } else {
            // An output may also have the result of a data source that the other plan has edited.
            authors.iter().all(|plan| {
                self.applied
                    .iter()
                    .any(|other| self.output_fits(output, plan, &plan.with_data_sources_of(other)))
            })
        };
        require(holds, Fault::LostOutput, format!("o{output} = {actual:?}"))
    }

    /// Whether an output has the value that `plan` defines, if its terms are evaluated in `commit`.
    fn output_fits(&self, output: usize, plan: &Planned<'_>, commit: &Commit) -> bool {
        let recorded_value = &self.after.outputs[output];
        let (Some(terms), Some(actual)) = (plan.commit.outputs.get(&output), recorded_value) else {
            return recorded_value.is_none() && !plan.commit.outputs.contains_key(&output);
        };
        let is_redefined = self.applied.iter().any(|plan| plan.redefines(output));
        let tags = self.after.tags();
        let mut allowed = Items::new();
        let mut required = Items::new();
        for term in terms {
            for source in commit.sources(*term, &[], &tags) {
                allowed.extend(self.after.value(&source));
            }
            for source in commit.sources(*term, &[], &[]) {
                let before = self.before.value(&source);
                let is_own = match &source {
                    Source::Object(tag, _) => {
                        plan.changes.iter().any(|(changed, _)| changed == tag)
                    }
                    Source::Literal(_) => false,
                };
                // A plan cannot add its changes to an output whose definition it lacks.
                if is_redefined && !is_own && before.is_subset(actual) {
                    allowed.extend(before);
                } else {
                    required.extend(self.after.value(&source));
                }
            }
        }
        required.is_subset(actual) && actual.is_subset(&allowed)
    }

    /// The objects that a plan of the merged commit destroys, although that commit declares them.
    pub(super) fn destroyed_by(&self, merged: &Planned<'_>) -> BTreeSet<Tag> {
        let tags = self.after.tags();
        let destroyed = merged.changes.iter().filter(|(tag, change)| {
            // One commit may change an argument that forces a replacement, and the other add a key.
            let is_outdated = change.action.is_replace() && !self.before.tags().contains(tag);
            let has_twin = tags.iter().filter(|other| *other == tag).count() > 1;
            // Without `moved` or an object in it, no plan shows that a module was renamed.
            let is_unseen_rename = (0..DEPTHS[tag.block]).any(|depth| {
                let then = &merged.base.calls[depth];
                let now = &merged.commit.calls[depth];
                then.name != now.name
                    && now.moves.first().is_none_or(|[from, _]| *from != then.name)
                    && self.before.tags().iter().all(|other| DEPTHS[other.block] <= depth)
            });
            destroys(change)
                && !is_unseen_rename
                && merged.commit.instances(tag.block).contains(tag)
                && !is_outdated
                && !has_twin
        });
        destroyed.map(|(tag, _)| tag.clone()).collect()
    }
}
