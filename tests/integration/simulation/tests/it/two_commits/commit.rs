//! The model of a configuration: blocks in three nested modules, variables and outputs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Identifies a block across renames. A block reads only smaller ones, so there is no cycle.
pub(super) type BlockId = usize;

/// The depth of each block's module. The root has blocks before and after its module call.
pub(super) const DEPTHS: [usize; 10] = [0, 0, 0, 1, 1, 2, 2, 0, 0, 0];
pub(super) const VARIABLES: usize = 2;
pub(super) const OUTPUTS: usize = 3;

/// Identifies an instance across renames. It is an argument of its object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tag {
    pub(super) block: BlockId,
    /// The keys of its modules, and then its own.
    pub(super) keys: Vec<usize>,
}

impl Tag {
    pub(super) fn parse(text: &str) -> Tag {
        let mut numbers = text.split('-').map(|number| number.parse().unwrap());
        Tag { block: numbers.next().unwrap(), keys: numbers.collect() }
    }

    pub(super) fn module(&self) -> &[usize] {
        &self.keys[..DEPTHS[self.block]]
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.block)?;
        self.keys.iter().try_for_each(|key| write!(f, "-{key}"))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The cloud chooses its ID.
    Plain,
    /// A second create of its name returns the same object.
    Named,
    /// It adds itself to a list in the plain object that `a` names.
    Attachment,
    /// A data source whose result consists of its arguments.
    Data,
}

impl Kind {
    pub(super) fn ty(self) -> &'static str {
        match self {
            Kind::Plain => "aws_network_interface",
            Kind::Named => "aws_ecs_cluster",
            Kind::Attachment => "aws_network_interface_sg_attachment",
            Kind::Data => "aws_iam_policy_document",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Attribute {
    Id,
    A,
    B,
}

impl Attribute {
    pub(super) const ALL: [Attribute; 3] = [Attribute::Id, Attribute::A, Attribute::B];

    pub(super) fn name(self) -> &'static str {
        match self {
            Attribute::Id => "id",
            Attribute::A => "a",
            Attribute::B => "b",
        }
    }
}

/// The instances that a reference selects, of a block and of the modules on the way to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Span {
    First,
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Read {
    pub(super) block: BlockId,
    pub(super) attribute: Attribute,
    pub(super) span: Span,
}

/// An expression. Its value is a string of items with commas between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Term {
    Literal(u64),
    Variable(usize),
    Read(Read),
}

/// Every repetition has the key 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Repetition {
    Single,
    Count(usize),
    ForEach(BTreeSet<usize>),
}

/// The name and the repetition of a block or a module call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) name: String,
    pub(super) repetition: Repetition,
    /// The ends of its `moved` blocks, without the type.
    pub(super) moves: Vec<[String; 2]>,
}

impl Header {
    pub(super) fn keys(&self) -> Vec<usize> {
        match &self.repetition {
            Repetition::Single => vec![0],
            Repetition::Count(count) => (0..*count).collect(),
            Repetition::ForEach(keys) => keys.iter().copied().collect(),
        }
    }

    /// The name with the index of the key 0.
    pub(super) fn first(&self) -> String {
        let index = match self.repetition {
            Repetition::Single => "",
            Repetition::Count(_) => "[0]",
            Repetition::ForEach(_) => "[\"k0\"]",
        };
        format!("{}{index}", self.name)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Block {
    pub(super) kind: Kind,
    pub(super) header: Header,
    pub(super) a: Term,
    pub(super) b: u64,
    /// A change of it replaces the objects. It is part of a named object's name.
    pub(super) generation: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Commit {
    pub(super) blocks: BTreeMap<BlockId, Block>,
    /// The module call at each depth.
    pub(super) calls: [Header; 2],
    pub(super) variables: [u64; VARIABLES],
    pub(super) outputs: BTreeMap<usize, Vec<Term>>,
    /// The blocks that `removed` blocks forget.
    pub(super) forgotten: BTreeMap<BlockId, Block>,
}

/// The origin of a part of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Literal(u64),
    Object(Tag, Attribute),
}

impl Commit {
    pub(super) fn instances(&self, block: BlockId) -> BTreeSet<Tag> {
        let Some(definition) = self.blocks.get(&block) else { return BTreeSet::new() };
        let mut paths = vec![Vec::new()];
        for header in self.calls[..DEPTHS[block]].iter().chain([&definition.header]) {
            let longer = |path: Vec<usize>| {
                header.keys().into_iter().map(move |key| [&path[..], &[key]].concat())
            };
            paths = paths.into_iter().flat_map(longer).collect();
        }
        paths.into_iter().map(|keys| Tag { block, keys }).collect()
    }

    /// Evaluates a term in a module instance. `extra` has objects that the commit may lack.
    pub(super) fn sources(&self, term: Term, module: &[usize], extra: &[Tag]) -> Vec<Source> {
        let read = match term {
            Term::Literal(number) => return vec![Source::Literal(number)],
            Term::Variable(index) => return vec![Source::Literal(self.variables[index])],
            Term::Read(read) => read,
        };
        let block = &self.blocks[&read.block];
        let mut tags = self.instances(read.block);
        tags.extend(extra.iter().filter(|tag| tag.block == read.block).cloned());
        let shared = &module[..module.len().min(DEPTHS[read.block])];
        tags.retain(|tag| {
            let rest = tag.keys.strip_prefix(shared);
            rest.is_some_and(|rest| read.span == Span::All || rest.iter().all(|key| *key == 0))
        });
        tags.into_iter()
            .flat_map(|tag| match block.kind {
                Kind::Data => {
                    [self.sources(block.a, tag.module(), extra), vec![Source::Literal(block.b)]]
                        .concat()
                }
                _ => vec![Source::Object(tag, read.attribute)],
            })
            .collect()
    }

    /// The references of a term, followed through data sources.
    pub(super) fn reads(&self, term: Term) -> Vec<Read> {
        let Term::Read(read) = term else { return Vec::new() };
        let block = &self.blocks[&read.block];
        let behind = if block.kind == Kind::Data { self.reads(block.a) } else { Vec::new() };
        [vec![read], behind].concat()
    }

    /// Describes all that decides an output's value, other than the objects.
    pub(super) fn definition(&self, output: usize) -> Option<Vec<String>> {
        Some(self.outputs.get(&output)?.iter().map(|term| self.describe(*term)).collect())
    }

    pub(super) fn describe(&self, term: Term) -> String {
        let Term::Read(read) = term else { return format!("{:?}", self.sources(term, &[], &[])) };
        let block = &self.blocks[&read.block];
        let selected = |header: &Header| match read.span {
            Span::First => header.first(),
            Span::All => format!("{} {:?}", header.first(), header.keys()),
        };
        let calls = Vec::from_iter(self.calls[..DEPTHS[read.block]].iter().map(selected));
        let details = match block.kind {
            Kind::Data => {
                format!("{} {} {}", selected(&block.header), self.describe(block.a), block.b)
            }
            _ => block.header.first(),
        };
        format!("{read:?} {calls:?} {details}")
    }
}
