//! The commits of two branches, and what their files configure.

use crate::layout::{Estate, Estates};
use std::collections::BTreeMap;

/// Commits are numbered in the order of their pushes. The first of each branch is empty.
pub(crate) type Commit = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum File {
    Own(Estate),
    Module(usize),
    Readme,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Block {
    /// A resource of a type of its own.
    Resource(u32),
    Output,
    /// A resource that an output lists.
    Queue(u32),
    /// A resource that needs that queue in an upstream estate.
    Worker(u32),
    FailsToApply,
    FailsToPlan,
    RemoteState(Estate),
    /// An object that only a variable or an upload brings.
    Local,
}

/// Sets or removes a block.
pub(crate) type Edit = (File, Block, Option<u32>);

/// Each block's value, which is `None` once it is removed, and the commit that last edited it.
type Tree = BTreeMap<(File, Block), (Option<u32>, Commit)>;

#[derive(Clone, Default)]
pub(crate) struct Snapshot {
    pub(crate) branch: usize,
    pub(crate) parent: Option<Commit>,
    /// For a force push, the newest earlier commit that the branch still has.
    pub(crate) kept: Option<Commit>,
    pub(crate) edits: Vec<Edit>,
    tree: Tree,
}

pub(crate) struct Repository {
    pub(crate) commits: Vec<Snapshot>,
}

pub(crate) fn hash(commit: Commit) -> String {
    commit.to_string()
}

pub(crate) fn commit_of(hash: &str) -> Commit {
    hash.parse().unwrap()
}

impl File {
    pub(crate) fn belongs_to(self, estate: Estate) -> bool {
        self == File::Own(estate) || Some(self) == estate.layer().map(File::Module)
    }
}

impl Repository {
    pub(crate) fn new() -> Repository {
        Repository {
            commits: vec![Snapshot::default(), Snapshot { branch: 1, ..Snapshot::default() }],
        }
    }

    pub(crate) fn head(&self, branch: usize) -> Commit {
        self.commits.iter().rposition(|commit| commit.branch == branch).unwrap()
    }

    /// The commits of a branch after `old` and up to `new`.
    pub(crate) fn range(&self, branch: usize, old: Commit, new: Commit) -> Vec<Commit> {
        (old + 1..=new).filter(|commit| self.commits[*commit].branch == branch).collect()
    }

    /// The head of some pushes earlier, but not an empty first commit.
    pub(crate) fn back(&self, mut commit: Commit, pushes: usize) -> Commit {
        for _ in 0..pushes {
            commit = self.commits[commit].parent.filter(|parent| *parent > 1).unwrap_or(commit);
        }
        commit
    }

    pub(crate) fn is_on_branch(&self, commit: Commit) -> bool {
        let mut later = self.commits[commit + 1..].iter();
        let branch = self.commits[commit].branch;
        !later.any(|other| other.branch == branch && other.kept.is_some_and(|kept| kept < commit))
    }

    pub(crate) fn push(&mut self, branch: usize, edits: &[Edit], kept: Option<Commit>) -> Commit {
        let parent = self.head(branch);
        let commit = self.commits.len();
        let mut tree = self.commits[parent].tree.clone();
        let wanted: BTreeMap<_, _> =
            edits.iter().map(|(file, block, value)| ((*file, *block), *value)).collect();
        let mut edits = Vec::new();
        for ((file, block), value) in wanted {
            if self.value(parent, file, block) != value {
                tree.insert((file, block), (value, commit));
                edits.push((file, block, value));
            }
        }
        self.commits.push(Snapshot { branch, parent: Some(parent), kept, edits, tree });
        commit
    }

    /// The edits that undo a commit.
    pub(crate) fn reversal(&self, commit: Commit) -> Vec<Edit> {
        let Snapshot { parent: Some(parent), edits, .. } = &self.commits[commit] else {
            return Vec::new();
        };
        edits
            .iter()
            .map(|(file, block, _)| (*file, *block, self.value(*parent, *file, *block)))
            .collect()
    }

    pub(crate) fn value(&self, commit: Commit, file: File, block: Block) -> Option<u32> {
        self.commits[commit].tree.get(&(file, block))?.0
    }

    pub(crate) fn touches(&self, commit: Commit, estate: Estate) -> bool {
        self.commits[commit].edits.iter().any(|(file, ..)| file.belongs_to(estate))
    }

    /// An estate's blocks, including removed ones, each with the commit that last edited it.
    pub(crate) fn blocks(
        &self,
        commit: Commit,
        estate: Estate,
    ) -> impl Iterator<Item = (Edit, Commit)> {
        let own =
            self.commits[commit].tree.iter().filter(move |((file, _), _)| file.belongs_to(estate));
        own.map(|((file, block), (value, edited))| ((*file, *block, *value), *edited))
    }

    pub(crate) fn inputs(&self, commit: Commit, estate: Estate) -> Estates {
        let mut inputs = Estates::new();
        for (edit, _) in self.blocks(commit, estate) {
            if let (_, Block::RemoteState(upstream), Some(_)) = edit {
                inputs.insert(upstream);
            }
        }
        inputs
    }
}
