//! Random configurations of `terraform_data` objects, variables and outputs, and random edits of them.

use simulation::dice::Dice;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// Identifies an object across renames. It is part of the object's input.
pub(super) type ObjectKey = usize;

const OBJECTS: usize = 6;
const VARIABLES: usize = 3;
const OUTPUTS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Attribute {
    Id,
    A,
    B,
}

impl Attribute {
    pub(super) const ALL: [Attribute; 3] = [Attribute::Id, Attribute::A, Attribute::B];

    fn path(self) -> &'static str {
        match self {
            Attribute::Id => "id",
            Attribute::A => "input.a",
            Attribute::B => "input.b",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Term {
    Literal(u64),
    Variable(usize),
    Read(ObjectKey, Attribute),
}

#[derive(Clone, Copy)]
pub(super) enum Edit {
    SetA,
    SetB,
    Replace,
    Add,
    Rename,
    Remove,
    SetVariable,
    SetOutput,
    RemoveOutput,
}

impl Edit {
    pub(super) const ALL: [Edit; 9] = [
        Edit::SetA,
        Edit::SetB,
        Edit::Replace,
        Edit::Add,
        Edit::Rename,
        Edit::Remove,
        Edit::SetVariable,
        Edit::SetOutput,
        Edit::RemoveOutput,
    ];
}

#[derive(Clone, Debug)]
pub(super) struct Block {
    name: String,
    has_count: bool,
    /// It reads only objects with a smaller key, so there is no cycle.
    pub(super) a: Term,
    b: u64,
    generation: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Commit {
    pub(super) blocks: BTreeMap<ObjectKey, Block>,
    variables: [u64; VARIABLES],
    /// Each output is a tuple of terms.
    outputs: BTreeMap<String, Vec<Term>>,
    /// The `moved` and `removed` blocks.
    statements: Vec<(ObjectKey, String)>,
    /// The object that was added last. Edits prefer it, as a follow-up commit would.
    newest: Option<ObjectKey>,
    /// The objects that this commit or an earlier one has removed. They are not added again.
    removed: BTreeSet<ObjectKey>,
}

fn number(dice: &mut Dice) -> u64 {
    dice.roll() % 1_000_000_000
}

impl Commit {
    /// Its first output is behind every object and variable.
    pub(super) fn first(dice: &mut Dice) -> Commit {
        let mut commit = Commit::default();
        (0..4).for_each(|_| commit.add(dice));
        (0..3).for_each(|_| commit.set_output(dice));
        let objects = commit.blocks.keys().map(|key| Term::Read(*key, Attribute::B));
        let terms = objects.chain((0..VARIABLES).map(Term::Variable)).collect();
        commit.outputs.insert("o0".into(), terms);
        Commit { newest: None, ..commit }
    }

    /// A commit on top of this one, with one of these edits and sometimes another of any kind.
    pub(super) fn next(&self, edits: &[Edit], dice: &mut Dice) -> Commit {
        let mut commit = self.clone();
        commit.edit(edits, dice);
        if dice.happens(300) {
            commit.edit(&Edit::ALL, dice);
        }
        commit
    }

    fn edit(&mut self, edits: &[Edit], dice: &mut Dice) {
        let keys = Vec::from_iter(self.blocks.keys().copied());
        let newest = self.newest.filter(|key| keys.contains(key) && dice.happens(800));
        let Some(key) = newest.or_else(|| dice.pick(&keys).copied()) else { return };
        let (term, number) = (self.term(dice, key), number(dice));
        let block = self.blocks.get_mut(&key).unwrap();
        match edits[dice.below(edits.len())] {
            Edit::SetA => block.a = term,
            Edit::SetB => block.b = number,
            Edit::Replace => block.generation = number,
            Edit::Add => self.add(dice),
            Edit::Rename => self.rename(key, dice),
            Edit::Remove => self.remove(key, dice),
            Edit::SetVariable => self.variables[dice.below(VARIABLES)] = number,
            Edit::SetOutput => self.set_output(dice),
            Edit::RemoveOutput => drop(self.outputs.remove(&format!("o{}", dice.below(OUTPUTS)))),
        }
    }

    fn term(&self, dice: &mut Dice, below: ObjectKey) -> Term {
        let keys = Vec::from_iter(self.blocks.range(..below).map(|(key, _)| *key));
        match (dice.below(6), dice.pick(&keys)) {
            (0, _) => Term::Variable(dice.below(VARIABLES)),
            (1, _) | (_, None) => Term::Literal(number(dice)),
            (_, Some(key)) => Term::Read(*key, Attribute::ALL[dice.below(3)]),
        }
    }

    fn add(&mut self, dice: &mut Dice) {
        let is_free =
            |key: &ObjectKey| !self.blocks.contains_key(key) && !self.removed.contains(key);
        let Some(&key) = dice.pick(&Vec::from_iter((0..OBJECTS).filter(is_free))) else { return };
        let (name, a, b) = (format!("t{key}"), self.term(dice, key), number(dice));
        self.blocks.insert(key, Block { name, has_count: false, a, b, generation: 0 });
        self.newest = Some(key);
    }

    fn rename(&mut self, key: ObjectKey, dice: &mut Dice) {
        let block = self.blocks.get_mut(&key).unwrap();
        if block.has_count {
            return;
        }
        // `count` implies a move only for a resource that no `moved` block names.
        if !block.name.contains('_') && dice.happens(250) {
            block.has_count = true;
            return;
        }
        let from = std::mem::replace(&mut block.name, format!("t{key}_{}", number(dice)));
        let to = &block.name;
        let moved = format!("moved {{\nfrom = terraform_data.{from}\nto = terraform_data.{to}\n}}");
        self.statements.push((key, moved));
    }

    fn remove(&mut self, key: ObjectKey, dice: &mut Dice) {
        let name = self.blocks.remove(&key).unwrap().name;
        self.removed.insert(key);
        self.statements.retain(|(of, _)| *of != key);
        if dice.happens(300) {
            let lifecycle = "lifecycle { destroy = false }";
            let removed = format!("removed {{\nfrom = terraform_data.{name}\n{lifecycle}\n}}");
            self.statements.push((key, removed));
        }
        let arguments = self.blocks.values_mut().map(|block| &mut block.a);
        for term in arguments.chain(self.outputs.values_mut().flatten()) {
            if matches!(term, Term::Read(of, _) if *of == key) {
                *term = Term::Literal(number(dice));
            }
        }
    }

    fn set_output(&mut self, dice: &mut Dice) {
        let terms = (0..=dice.below(3)).map(|_| self.term(dice, OBJECTS)).collect();
        self.outputs.insert(format!("o{}", dice.below(OUTPUTS)), terms);
    }

    pub(super) fn output_names() -> impl Iterator<Item = String> {
        (0..OUTPUTS).map(|index| format!("o{index}"))
    }

    /// An output's terms, with the values of its variables.
    pub(super) fn terms(&self, output: &str) -> Option<Vec<Term>> {
        let resolved = |term: &Term| match term {
            Term::Variable(index) => Term::Literal(self.variables[*index]),
            term => *term,
        };
        Some(self.outputs.get(output)?.iter().map(resolved).collect())
    }

    /// An output's expression, with the values of its variables.
    pub(super) fn definition(&self, output: &str) -> Option<String> {
        Some(self.tuple(&self.terms(output)?))
    }

    fn tuple(&self, terms: &[Term]) -> String {
        format!("[{}]", Vec::from_iter(terms.iter().map(|term| self.expression(*term))).join(", "))
    }

    fn expression(&self, term: Term) -> String {
        match term {
            Term::Literal(number) => format!("\"{number}\""),
            Term::Variable(index) => format!("var.v{index}"),
            Term::Read(key, attribute) => {
                let Block { name, has_count, .. } = &self.blocks[&key];
                let index = if *has_count { "[0]" } else { "" };
                format!("terraform_data.{name}{index}.{}", attribute.path())
            }
        }
    }

    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        for (index, value) in self.variables.iter().enumerate() {
            writeln!(text, "variable \"v{index}\" {{ default = \"{value}\" }}").unwrap();
        }
        for (key, Block { name, has_count, a, b, generation }) in &self.blocks {
            let count = if *has_count { "count = 1\n" } else { "" };
            let input = format!("{{ key = \"{key}\", a = {}, b = \"{b}\" }}", self.expression(*a));
            let body = format!("{count}input = {input}\ntriggers_replace = {generation}");
            writeln!(text, "resource \"terraform_data\" \"{name}\" {{\n{body}\n}}").unwrap();
        }
        // All outputs pass through one local value, of which each uses only its own part.
        let parts =
            self.outputs.iter().map(|(name, terms)| format!("{name} = {}", self.tuple(terms)));
        writeln!(text, "locals {{ all = {{ {} }} }}", Vec::from_iter(parts).join(", ")).unwrap();
        for name in self.outputs.keys() {
            writeln!(text, "output \"{name}\" {{ value = local.all.{name} }}").unwrap();
        }
        self.statements.iter().for_each(|(_, statement)| writeln!(text, "{statement}").unwrap());
        text
    }
}
