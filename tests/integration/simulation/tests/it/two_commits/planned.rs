//! A commit with the changes that its plan showed, and the test of whether two are independent.
//! Neither uses the plan's read set.

use super::cloud::text;
use super::commit::{Attribute, BlockId, Commit, DEPTHS, Kind, OUTPUTS, Read, Span, Tag, Term};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::saved_plan::SavedPlan;
use std::collections::BTreeSet;

pub(super) struct Planned<'a> {
    pub(super) base: &'a Commit,
    pub(super) commit: &'a Commit,
    pub(super) changes: Vec<(Tag, &'a ResourceInstanceChange)>,
    saved: &'a SavedPlan,
}

pub(super) fn destroys(change: &ResourceInstanceChange) -> bool {
    change.action == Action::Delete || change.action.is_replace()
}

fn is_in_place(change: &ResourceInstanceChange) -> bool {
    change.action == Action::Update && change.previous_address.is_none()
}

/// Whether an update shows no new value but unknown ones.
pub(super) fn may_change_nothing(change: &ResourceInstanceChange) -> bool {
    let is_kept = |name| {
        text(&change.after, name)
            .is_none_or(|planned_text| Some(planned_text) == text(&change.before, name))
    };
    is_in_place(change) && Attribute::ALL.map(Attribute::name).into_iter().all(is_kept)
}

impl<'a> Planned<'a> {
    pub(super) fn new(base: &'a Commit, commit: &'a Commit, saved: &'a SavedPlan) -> Planned<'a> {
        let changes = saved.plan.effective_changes().map(|change| {
            let tag = text(&change.after, "tag").or_else(|| text(&change.before, "tag"));
            (Tag::parse(&tag.unwrap()), change)
        });
        Planned { base, commit, changes: changes.collect(), saved }
    }

    pub(super) fn shows(&self, output: usize) -> bool {
        let change = self.saved.plan.changes.outputs.get(&*format!("o{output}"));
        change.is_some_and(|change| change.action != Action::NoOp)
    }

    pub(super) fn redefines(&self, output: usize) -> bool {
        self.commit.definition(output) != self.base.definition(output)
    }

    /// The commit, with the other's arguments for the data sources whose arguments it has kept.
    pub(super) fn with_data_sources_of(&self, other: &Planned<'_>) -> Commit {
        let mut commit = self.commit.clone();
        for (id, theirs) in &other.commit.blocks {
            let own_block = commit.blocks.entry(*id).or_insert_with(|| theirs.clone());
            let earlier = self.base.blocks.get(id).map(|block| (block.a, block.b));
            if own_block.kind == Kind::Data && earlier == Some((own_block.a, own_block.b)) {
                own_block.a = theirs.a;
                own_block.b = theirs.b;
                if let Term::Variable(index) = own_block.a
                    && self.commit.variables[index] == self.base.variables[index]
                {
                    own_block.a = Term::Literal(other.commit.variables[index]);
                }
            }
        }
        commit
    }

    fn changes_of(&self, block: BlockId) -> impl Iterator<Item = &ResourceInstanceChange> {
        self.changes.iter().filter(move |(tag, _)| tag.block == block).map(|(_, change)| *change)
    }

    /// Whether an instance of the block, or a module on the way to it, goes or changes its address.
    fn vacates(&self, block: BlockId) -> bool {
        let mut calls = self.base.calls.iter().zip(&self.commit.calls).take(DEPTHS[block]);
        let reaches = |commit: &Commit| commit.blocks.keys().map(|id| DEPTHS[*id]).max();
        let first = |commit: &Commit| commit.blocks.get(&block).map(|block| block.header.first());
        let loses_module = calls.any(|(then, now)| {
            then.first() != now.first() || then.keys().iter().any(|key| !now.keys().contains(key))
        });
        loses_module
            || reaches(self.commit) < reaches(self.base).min(Some(DEPTHS[block]))
            || first(self.base).is_some_and(|then| Some(then) != first(self.commit))
    }

    fn deletes(&self, block: BlockId) -> bool {
        self.changes_of(block).any(|change| destroys(change) || change.action == Action::Forget)
    }

    /// Whether the plan may change the value of a reference.
    fn alters(&self, read: Read) -> bool {
        let name = read.attribute.name();
        let depth = DEPTHS[read.block];
        let differs = |change: &ResourceInstanceChange| match change.action {
            Action::Create => read.span == Span::All,
            _ => !is_in_place(change) || text(&change.before, name) != text(&change.after, name),
        };
        self.changes_of(read.block).any(differs)
            || self.vacates(read.block)
            || read.span == Span::All && self.base.calls[..depth] != self.commit.calls[..depth]
    }

    /// The blocks that have a change or a new reference, and the data sources with a new result.
    fn touched(&self) -> BTreeSet<BlockId> {
        self.commit
            .blocks
            .iter()
            .filter(|(id, block)| {
                let Some(then) = self.base.blocks.get(id) else { return true };
                let is_read_anew = || {
                    then != *block
                        || self.base.calls[..DEPTHS[**id]] != self.commit.calls[..DEPTHS[**id]]
                        || self.commit.reads(block.a).into_iter().any(|read| self.alters(read))
                };
                self.base.describe(then.a) != self.commit.describe(block.a)
                    || block.kind == Kind::Data && is_read_anew()
            })
            .map(|(id, _)| *id)
            .chain(self.changes.iter().map(|(tag, _)| tag.block))
            .collect()
    }

    /// Whether `other` changes something that this plan relies on. Like Terraform's dependencies,
    /// this does not tell the instances of a block apart.
    fn relies_on(&self, other: &Planned<'_>) -> bool {
        self.changes.iter().any(|(tag, _)| other.changes.iter().any(|(its, _)| its == tag))
            || self.touched().into_iter().any(|block| self.is_block_disturbed(block, other))
            || (0..OUTPUTS).any(|output| self.is_output_contested(output, other))
    }

    fn is_block_disturbed(&self, id: BlockId, other: &Planned<'_>) -> bool {
        let own_block = self.commit.blocks.get(&id);
        let reads = own_block.map(|block| self.commit.reads(block.a)).unwrap_or_default();
        let loses_input = [self.base, self.commit].into_iter().any(|commit| {
            let inputs =
                commit.blocks.get(&id).map(|block| used(commit, block.a)).unwrap_or_default();
            inputs.into_iter().any(|input| other.deletes(input) || other.vacates(input))
        });
        let is_data = own_block.is_some_and(|block| block.kind == Kind::Data);
        other.vacates(id)
            || loses_input
            || reads.into_iter().any(|read| other.alters(read))
            || (is_data || !self.base.blocks.contains_key(&id)) && other.touched().contains(&id)
    }

    fn is_output_contested(&self, output: usize, other: &Planned<'_>) -> bool {
        let mut used = self
            .commit
            .outputs
            .get(&output)
            .into_iter()
            .flatten()
            .flat_map(|term| used(self.commit, *term));
        self.redefines(output) && (other.redefines(output) || used.any(|id| other.deletes(id)))
    }

    pub(super) fn is_independent_of(&self, other: &Planned<'_>) -> bool {
        !self.relies_on(other) && !other.relies_on(self)
    }
}

/// The blocks that a term depends on, and those whose values reach it through other blocks. A loop
/// over a module depends on everything in it.
fn used(commit: &Commit, term: Term) -> BTreeSet<BlockId> {
    let Term::Read(read) = term else { return BTreeSet::new() };
    let mut blocks = BTreeSet::from([read.block]);
    let block = &commit.blocks[&read.block];
    if block.kind == Kind::Data || read.attribute == Attribute::A {
        blocks.extend(used(commit, block.a));
    }
    if read.span == Span::All && DEPTHS[read.block] > 0 {
        for (id, block) in commit.blocks.iter().filter(|(id, _)| DEPTHS[**id] > 0) {
            blocks.extend(commit.reads(block.a).iter().map(|read| read.block).chain([*id]));
        }
    }
    blocks
}
