//! Random commits. An edit is a value, so that a merge can repeat it on another branch.

use super::commit::{
    Attribute, Block, BlockId, Commit, DEPTHS, Header, Kind, OUTPUTS, Read, Repetition, Span, Term,
    VARIABLES,
};
use simulation::dice::Dice;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug)]
pub(super) enum EditKind {
    SetA,
    SetB,
    Replace,
    Add,
    AddUser,
    Attach,
    Resize,
    Repeat,
    Move,
    Rename,
    Remove,
    SetVariable,
    SetOutput,
    RemoveOutput,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Subject {
    Block(BlockId),
    Call(usize),
}

#[derive(Clone, Debug)]
pub(super) enum Edit {
    SetA(BlockId, Term),
    SetB(BlockId, u64),
    Replace(BlockId, u64),
    Add(BlockId, Block),
    /// Changes the repetition from the first to the second.
    Repeat(Subject, Repetition, Repetition),
    /// Renames with a `moved` block.
    Move(Subject, u64),
    /// Renames without one.
    Rename(Subject, u64),
    Remove(BlockId),
    Forget(BlockId),
    SetVariable(usize, u64),
    SetOutput(usize, Vec<Term>),
    RemoveOutput(usize),
}

/// Draws edits, most of which concern one block. Others would rarely meet.
pub(super) struct Author {
    pub(super) dice: Dice,
    pub(super) focus: Option<BlockId>,
}

impl Author {
    pub(super) fn first_commit(&mut self) -> Commit {
        let mut commit = Commit {
            blocks: BTreeMap::new(),
            calls: [self.header("outer".into()), self.header("inner".into())],
            variables: [self.number(), self.number()],
            outputs: BTreeMap::new(),
            forgotten: BTreeMap::new(),
        };
        for (id, chance) in [1000, 700, 300, 500, 300, 300, 100, 500].into_iter().enumerate() {
            if self.dice.happens(chance) {
                let block = self.block(&commit, id);
                commit.blocks.insert(id, block);
            }
        }
        let mut terms = vec![Term::Variable(0)];
        for block in commit.blocks.keys() {
            terms.push(Term::Read(Read { attribute: Attribute::B, ..self.read(*block) }));
        }
        terms.retain(|_| self.dice.happens(600));
        commit.outputs = [(0, terms), (1, vec![self.term(&commit, DEPTHS.len())])].into();
        commit
    }

    /// An edit of one of these kinds, which may not fit the commit.
    pub(super) fn edit(&mut self, commit: &Commit, kinds: &[EditKind]) -> Option<Edit> {
        let id = self.existing(commit, DEPTHS.len())?;
        self.focus.get_or_insert(id);
        let (subject, header) = match self.dice.below(DEPTHS[id] + 1) {
            0 => (Subject::Block(id), &commit.blocks[&id].header),
            depth => (Subject::Call(depth - 1), &commit.calls[depth - 1]),
        };
        let repeat = |to| Edit::Repeat(subject, header.repetition.clone(), to);
        Some(match *self.dice.pick(kinds)? {
            EditKind::SetA => Edit::SetA(id, self.term(commit, id)),
            EditKind::SetB => {
                let id = if self.dice.happens(500) { id } else { self.dice.below(DEPTHS.len()) };
                Edit::SetB(id, self.number())
            }
            EditKind::Replace => Edit::Replace(id, self.number()),
            EditKind::Add => {
                let new = self.free(commit, 0)?;
                self.focus = Some(new);
                Edit::Add(new, self.block(commit, new))
            }
            EditKind::AddUser => {
                let used = self.carrier(commit, id);
                let new = self.free(commit, used)?;
                let a = Term::Read(self.read(used));
                Edit::Add(new, Block { kind: Kind::Plain, a, ..self.block(commit, new) })
            }
            EditKind::Attach => {
                let new = self.free(commit, id)?;
                let a = parent(id);
                Edit::Add(new, Block { kind: Kind::Attachment, a, ..self.block(commit, new) })
            }
            EditKind::Resize => repeat(match &header.repetition {
                Repetition::Single => return None,
                Repetition::Count(count) => Repetition::Count(3 - count),
                Repetition::ForEach(keys) => {
                    Repetition::ForEach(keys ^ &[1 + self.dice.below(2)].into())
                }
            }),
            EditKind::Repeat => repeat(self.repetition()),
            EditKind::Move => Edit::Move(subject, self.number()),
            EditKind::Rename => Edit::Rename(subject, self.number()),
            EditKind::Remove if self.dice.happens(250) => Edit::Forget(id),
            EditKind::Remove => Edit::Remove(id),
            EditKind::SetVariable => Edit::SetVariable(self.dice.below(VARIABLES), self.number()),
            EditKind::SetOutput => {
                let used = self.carrier(commit, id);
                let terms = vec![Term::Read(self.read(used)), self.term(commit, DEPTHS.len())];
                Edit::SetOutput(self.dice.below(OUTPUTS), terms)
            }
            EditKind::RemoveOutput => Edit::RemoveOutput(self.dice.below(OUTPUTS)),
        })
    }

    fn number(&mut self) -> u64 {
        self.dice.roll() % 1_000_000_000
    }

    fn existing(&mut self, commit: &Commit, below: BlockId) -> Option<BlockId> {
        let ids = Vec::from_iter(commit.blocks.range(..below).map(|(id, _)| *id));
        let focus = self.focus.filter(|id| ids.contains(id) && self.dice.happens(700));
        focus.or_else(|| self.dice.pick(&ids).copied())
    }

    fn free(&mut self, commit: &Commit, from: BlockId) -> Option<BlockId> {
        let ids = Vec::from_iter((from..DEPTHS.len()).filter(|id| !commit.blocks.contains_key(id)));
        self.dice.pick(&ids).copied()
    }

    /// The block itself, or one that reads it.
    fn carrier(&mut self, commit: &Commit, id: BlockId) -> BlockId {
        let reads = |block: &Block| commit.reads(block.a).iter().any(|read| read.block == id);
        let readers = commit.blocks.iter().filter(|(_, block)| reads(block));
        *self.dice.pick(&Vec::from_iter(readers.map(|(id, _)| *id).chain([id]))).unwrap()
    }

    fn read(&mut self, block: BlockId) -> Read {
        let attribute = Attribute::ALL[self.dice.below(4) % 3];
        let span = if self.dice.happens(500) { Span::All } else { Span::First };
        Read { block, attribute, span }
    }

    fn term(&mut self, commit: &Commit, below: BlockId) -> Term {
        match (self.dice.below(8), self.existing(commit, below)) {
            (0, _) => Term::Variable(self.dice.below(VARIABLES)),
            (1, _) | (_, None) => Term::Literal(self.number()),
            (_, Some(id)) => Term::Read(self.read(id)),
        }
    }

    fn repetition(&mut self) -> Repetition {
        let count = 1 + usize::from(self.dice.happens(250));
        match self.dice.below(3) {
            0 => Repetition::Single,
            1 => Repetition::Count(count),
            _ => Repetition::ForEach((0..count).collect()),
        }
    }

    fn header(&mut self, name: String) -> Header {
        Header { name, repetition: self.repetition(), moves: Vec::new() }
    }

    fn block(&mut self, commit: &Commit, id: BlockId) -> Block {
        let plain = self.existing(commit, id).filter(|id| commit.blocks[id].kind == Kind::Plain);
        let (kind, a) = match (self.dice.below(8), plain) {
            (0, Some(plain)) => (Kind::Attachment, parent(plain)),
            (1 | 2, _) => (Kind::Named, self.term(commit, id)),
            (3 | 4, _) if id > 0 => (Kind::Data, self.term(commit, id)),
            _ => (Kind::Plain, self.term(commit, id)),
        };
        Block { kind, header: self.header(format!("b{id}")), a, b: self.number(), generation: 0 }
    }
}

fn parent(block: BlockId) -> Term {
    Term::Read(Read { block, attribute: Attribute::Id, span: Span::First })
}

impl Edit {
    /// The edited commit, or `None` if the edit does not fit. `base` is the applied commit.
    pub(super) fn on(&self, commit: &Commit, base: &Commit) -> Option<Commit> {
        let mut next = commit.clone();
        match self.clone() {
            Edit::SetA(id, term) => next.blocks.get_mut(&id)?.a = term,
            Edit::SetB(id, number) => next.blocks.get_mut(&id)?.b = number,
            Edit::Replace(id, number) => next.blocks.get_mut(&id)?.generation = number,
            Edit::Add(id, block) => {
                let was_used = base.blocks.contains_key(&id) || next.forgotten.contains_key(&id);
                if was_used || next.blocks.insert(id, block).is_some() {
                    return None;
                }
            }
            Edit::Repeat(subject, from, to) => {
                let was_moved = subject.has_new_index(commit, base);
                repeat(subject, &mut next, &from, to)?;
                if was_moved && subject.has_new_index(&next, commit) {
                    return None;
                }
            }
            Edit::Move(subject, number) => {
                let header = subject.header(&mut next)?;
                // Terraform does not chain the move of a block to that of its instance.
                if !header.moves.is_empty() || subject.has_new_index(commit, base) {
                    return None;
                }
                let from = std::mem::replace(&mut header.name, format!("n{number}"));
                header.moves.push([from, header.name.clone()]);
            }
            Edit::Rename(subject, number) => {
                let header = subject.header(&mut next)?;
                header.name = format!("n{number}");
                header.moves = Vec::new();
                // One plan that deletes and creates the same name is unsafe in Terraform too.
                for (id, block) in &mut next.blocks {
                    if subject.contains(*id) && base.blocks.contains_key(id) {
                        block.generation = number;
                    }
                }
            }
            Edit::Remove(id) => {
                remove(&mut next, id)?;
            }
            Edit::Forget(id) => {
                let block = remove(&mut next, id)?;
                if block.kind == Kind::Data || DEPTHS[id] != 0 {
                    return None;
                }
                next.forgotten.insert(id, block);
            }
            Edit::SetVariable(index, number) => next.variables[index] = number,
            Edit::SetOutput(index, terms) => {
                next.outputs.insert(index, terms);
            }
            Edit::RemoveOutput(index) => {
                next.outputs.remove(&index)?;
            }
        }
        is_valid(&next).then_some(next)
    }
}

impl Subject {
    fn header(self, commit: &mut Commit) -> Option<&mut Header> {
        match self {
            Subject::Block(id) => Some(&mut commit.blocks.get_mut(&id)?.header),
            Subject::Call(depth) => Some(&mut commit.calls[depth]),
        }
    }

    fn contains(self, block: BlockId) -> bool {
        match self {
            Subject::Block(id) => id == block,
            Subject::Call(depth) => DEPTHS[block] > depth,
        }
    }

    fn has_new_index(self, commit: &Commit, base: &Commit) -> bool {
        let first = |commit: &Commit| self.header(&mut commit.clone()).map(|header| header.first());
        first(base).is_some_and(|then| Some(then) != first(commit))
    }
}

fn repeat(subject: Subject, commit: &mut Commit, from: &Repetition, to: Repetition) -> Option<()> {
    let header = subject.header(commit)?;
    if header.repetition != *from || *from == to {
        return None;
    }
    let before = header.first();
    let keys = header.keys();
    header.repetition = to;
    if header.first() == before {
        return Some(());
    }
    // Only the first instance is moved.
    if !header.moves.is_empty() || keys != [0] || header.keys() != [0] {
        return None;
    }
    let is_implied = matches!(subject, Subject::Block(id) if DEPTHS[id] == 0)
        && (from, &header.repetition) == (&Repetition::Single, &Repetition::Count(1));
    if !is_implied {
        header.moves.push([before, header.first()]);
    }
    Some(())
}

fn remove(commit: &mut Commit, id: BlockId) -> Option<Block> {
    let arguments = commit.blocks.values_mut().map(|block| &mut block.a);
    for term in arguments.chain(commit.outputs.values_mut().flatten()) {
        if matches!(term, Term::Read(read) if read.block == id) {
            *term = Term::Literal(id as u64);
        }
    }
    commit.blocks.remove(&id)
}

fn is_valid(commit: &Commit) -> bool {
    let is_parent = |term: Term| {
        commit.blocks.iter().any(|(id, block)| block.kind == Kind::Plain && term == parent(*id))
    };
    let mut terms =
        commit.blocks.values().map(|block| &block.a).chain(commit.outputs.values().flatten());
    terms.all(|term| !matches!(term, Term::Read(read) if !commit.blocks.contains_key(&read.block)))
        && commit.blocks.values().all(|block| block.kind != Kind::Attachment || is_parent(block.a))
}
