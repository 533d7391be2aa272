//! Reduces a plan to hashes of its changes, so that a reviewed plan can be compared with the plan
//! after the merge. Each change has three hashes: of its values, its configuration and its
//! displayed form. Unchanged resources are not included.

use super::RenderedPlan;
use super::hash::{self, Hash, Hasher};
use engine_model::plan::changes::Action;
use engine_model::saved_plan::inputs::InputsByChange;
use engine_model::saved_plan::{PlannedCommands, SavedPlan};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha512};
use std::collections::{BTreeMap, BTreeSet};
use views::PlanView;
use views::run_report::{ChangeReport, DiffRow, Mark, PlanReport, RowValue};

/// The most bytes of displayed attribute lines that are stored with a plan's hashes. The lines only
/// serve to explain how two plans differ.
const MAX_LINE_BYTES: usize = 4 << 20;

/// The key for a change set's hashes, so that a published digest does not let anyone test guesses
/// of a sensitive value.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct DigestKey {
    /// Random, and never shown.
    pub(super) salt: String,
    /// Whether the estate's lineage (the unique ID of its records) is mixed into the key, as it is
    /// whenever the estate has one. The lineage is not stored with the salt, so someone who can
    /// read only the store of runs cannot test guesses of a sensitive value.
    pub(super) has_lineage: bool,
}

impl DigestKey {
    fn bytes(&self, plan: &SavedPlan) -> [u8; 64] {
        let lineage: &str = match &plan.lineage {
            Some(lineage) if self.has_lineage => &lineage.0,
            _ => "",
        };
        Sha512::digest(Hasher::new().add(&self.salt).add(lineage).finish()).into()
    }
}

/// One change of a resource instance or an output, an action invocation, or a command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Change {
    /// The hash of the change's action and attribute values, sensitive ones included.
    pub(super) values: String,
    /// The hash of the change's [inputs](engine_model::saved_plan::inputs) that its planned values
    /// do not show, such as provisioners and write-only arguments.
    pub(super) configuration: String,
    /// The hash of the change as it is shown to reviewers. Without it, a pull request could hide a
    /// value from them by forging a provider schema or a sensitive mark in its plan.
    pub(super) display: String,
    pub(super) verb: String,
    /// The change's attributes as they are displayed, one on each line. `None` if the size limit
    /// for these lines was reached.
    pub(super) lines: Option<Vec<String>>,
}

impl Change {
    pub(super) fn hashes(&self) -> [&str; 3] {
        [&self.values, &self.configuration, &self.display]
    }
}

/// The hashed changes of a plan, keyed by the name of the resource instance, output or action.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ChangeSet(pub(super) BTreeMap<String, Change>);

impl ChangeSet {
    /// One hash over all changes, which the pull request comment shows. It is safe to publish,
    /// because the hashes of values use a secret key.
    pub(super) fn digest(&self) -> String {
        let mut hasher = Hasher::new();
        for (name, change) in &self.0 {
            hasher.add(name).add(change.hashes().concat());
        }
        hasher.hex()
    }

    pub(super) fn without(mut self, names: &BTreeSet<String>) -> ChangeSet {
        self.0.retain(|name, _| !names.contains(name));
        self
    }

    /// Whether every change in this set is also in `other`, with identical hashes.
    pub(super) fn is_part_of(&self, other: &ChangeSet) -> bool {
        self.0
            .iter()
            .all(|(name, change)| other.0.get(name).is_some_and(|c| c.hashes() == change.hashes()))
    }
}

/// A plan's changes before they are hashed with a [`DigestKey`].
pub(super) struct PlanChanges<'a> {
    plan: &'a SavedPlan,
    configuration: BTreeMap<String, Hash>,
    displayed: BTreeMap<String, Displayed>,
}

struct Displayed {
    hash: String,
    verb: &'static str,
    lines: Option<Vec<String>>,
}

impl<'a> PlanChanges<'a> {
    /// Collects the changes of a plan for hashing. `None` if the plan is incomplete or partial, or
    /// has not recorded all inputs of its changes, because equal hashes would then not prove that
    /// two plans do the same.
    pub(super) fn from_plan(
        RenderedPlan { saved: plan, masked }: RenderedPlan<'a>,
    ) -> Option<PlanChanges<'a>> {
        if !plan.plan.complete || plan.plan.is_partial() {
            return None;
        }
        let InputsByChange { changes: mut configuration, outputs } = plan.inputs_by_change()?;
        configuration.extend(outputs.into_iter().map(|(name, hash)| (output_name(&name), hash)));
        let displayed = displayed(PlanReport::new(&PlanView::new(masked)));
        Some(PlanChanges { plan, configuration, displayed })
    }

    pub(super) fn keyed(&self, key: &DigestKey) -> ChangeSet {
        let key = key.bytes(self.plan);
        let objects = self.plan.digests_by_change(&key);
        let objects = objects.into_iter().map(|(name, digest)| (name, digest.to_string()));
        let outputs = self
            .plan
            .plan
            .changes
            .outputs
            .iter()
            .filter(|(_, output)| output.action != Action::NoOp);
        let outputs = outputs.map(|(name, output)| {
            let values = Hasher::new()
                .add(key)
                .add([output.action as u8, u8::from(output.sensitive)])
                .add(hash::for_value(&output.before))
                .add(hash::for_value(&output.after))
                .hex();
            (output_name(name), values)
        });
        let changes = objects.chain(outputs).map(|(name, values)| {
            let configuration = self.configuration.get(&name).copied().unwrap_or_default();
            let displayed = self.displayed.get(&name);
            let change = Change {
                values,
                configuration: Hasher::new().add(key).add(configuration).hex(),
                display: displayed.map(|shown| shown.hash.clone()).unwrap_or_default(),
                verb: displayed.map_or("invoke", |shown| shown.verb).to_owned(),
                lines: displayed.and_then(|shown| shown.lines.clone()),
            };
            (name, change)
        });
        ChangeSet(changes.chain(commands(self.plan, &key)).collect())
    }
}

/// The plan's commands, each with its definition and its place in their order. Whether one is owed
/// is left out, because that does not change what it does.
fn commands(plan: &SavedPlan, key: &[u8; 64]) -> Vec<(String, Change)> {
    let mut changes = Vec::new();
    for (position, command) in PlannedCommands::from_plan(plan).commands.iter().enumerate() {
        let mut lines = views::commands::definition(command);
        lines.push(format!("# command {} of the apply", position + 1));
        // Plain data always has a JSON form.
        let definition = serde_json::to_vec(command).unwrap_or_default();
        let change = Change {
            values: Hasher::new().add(key).add(definition).hex(),
            configuration: String::new(),
            display: Hasher::new().add(lines.join("\n")).hex(),
            verb: "run".to_owned(),
            lines: Some(lines),
        };
        changes.push((format!("command {}", command.id), change));
    }
    changes
}

/// The name of an object's change. It must match the names in [`SavedPlan::digests_by_change`].
fn object_name(address: &str, deposed: Option<&str>) -> String {
    deposed.map_or_else(|| address.to_owned(), |key| format!("{address} (deposed object {key})"))
}

/// The name of an output's change. It contains a space, so that it cannot collide with a resource
/// address.
pub(super) fn output_name(name: &str) -> String {
    format!("output {name}")
}

fn displayed(report: PlanReport) -> BTreeMap<String, Displayed> {
    let mut room = MAX_LINE_BYTES;
    let mut describe = |json: serde_json::Result<Vec<u8>>, verb, rows: &[DiffRow]| {
        let lines = lines(rows);
        let remaining = room.checked_sub(lines.iter().map(String::len).sum());
        room = remaining.unwrap_or(room);
        // A report is strings and numbers, which always have a JSON form.
        let hash = Hasher::new().add(json.unwrap_or_default()).hex();
        Displayed { hash, verb, lines: remaining.map(|_| lines) }
    };
    let mut displayed_changes = BTreeMap::new();
    for change in report.changes {
        // Leave `resource` out of the hash. It is an index into the report, so it would differ
        // between two plans that have this same change but different other changes.
        let change = ChangeReport { resource: None, ..change };
        let shown = describe(serde_json::to_vec(&change), change.verb(), &change.rows);
        displayed_changes.insert(object_name(&change.address, change.deposed.as_deref()), shown);
    }
    for output in report.outputs {
        let shown = describe(serde_json::to_vec(&output), "change", &output.rows);
        displayed_changes.insert(output_name(&output.name), shown);
    }
    displayed_changes
}

/// Formats the rows of a diff as lines such as `~ tags.Name = "a" -> "b"`. Each has the attribute's
/// full path, so that it can be shown alone.
fn lines(rows: &[DiffRow]) -> Vec<String> {
    let mut path: Vec<&str> = Vec::new();
    let line = |row| {
        let DiffRow { depth, mark, name, value, .. }: &DiffRow = row;
        path.resize(*depth, "");
        path.push(name);
        let value = match value {
            RowValue::Text(text) | RowValue::Line(text) => text.clone(),
            RowValue::Change(before, after) => format!("{before} -> {after}"),
            _ => return None,
        };
        let sign = match mark {
            Mark::Same => ' ',
            Mark::Add => '+',
            Mark::Remove => '-',
            Mark::Change => '~',
        };
        let names: Vec<&str> = path.iter().copied().filter(|name| !name.is_empty()).collect();
        let equals = if names.is_empty() { "" } else { " = " };
        Some(format!("{sign} {}{equals}{value}", names.join(".")))
    };
    rows.iter().filter_map(line).collect()
}
