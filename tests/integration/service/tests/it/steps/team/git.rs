//! A repository in memory. A commit gives each estate two numbers, which its output shows once they
//! are applied.

use super::files::Layout;
use std::collections::BTreeMap;

pub(super) const ESTATES: [&str; 3] = ["guarded", "reviewed", "open"];
/// The estate that needs approvals.
pub(super) const GUARDED: usize = 0;
/// The estate that needs approvals, and accepts reviews for them.
pub(super) const REVIEWED: usize = 1;
/// The estate that needs no approvals.
pub(super) const OPEN: usize = 2;
/// The number that makes a configuration invalid.
pub(super) const BROKEN: u64 = 0;

/// A principal, and their login at the host.
pub(super) type Person = &'static str;
/// The inputs of an estate's two resources.
pub(super) type Inputs = [u64; 2];
/// The content of a commit, by estate.
pub(super) type Tree = [Inputs; 3];

#[derive(Clone)]
pub(super) struct Commit {
    pub(super) parent: Option<usize>,
    pub(super) tree: Tree,
    pub(super) author: Person,
    /// The person in its `Co-authored-by` trailer.
    pub(super) co_author: Option<Person>,
    /// The pull request whose merge has created it.
    pub(super) pull_request: Option<usize>,
    /// Its files, if they are not arranged like its parent's.
    pub(super) layout: Option<Layout>,
    /// The path and content of each file, if they do not follow from `tree` and `layout`.
    pub(super) files: Option<BTreeMap<String, String>>,
}

/// Commits are named by their positions.
pub(super) struct Git {
    pub(super) commits: Vec<Commit>,
    /// The head of the branch.
    pub(super) head: usize,
    /// The estate that the next two fields describe.
    pub(super) downstream: usize,
    /// Whether it depends on `guarded`.
    pub(super) is_chained: bool,
    /// The estate through which it does so, if not directly.
    pub(super) middle: Option<usize>,
    /// Another estate on which it depends.
    pub(super) second_upstream: Option<usize>,
    /// Whether its resource `note` holds the output `a` of `guarded`.
    pub(super) reads_upstream: bool,
    /// Whether all estates have one root module, with a variable file for each.
    pub(super) has_shared_directory: bool,
}

pub(super) fn sha(commit: usize) -> String {
    format!("{commit:08x}{}", "c".repeat(32))
}

pub(super) fn position(sha: &str) -> usize {
    usize::from_str_radix(&sha[..8], 16).unwrap()
}

impl Commit {
    pub(super) fn new(parent: usize, tree: Tree, author: Person) -> Commit {
        Commit {
            parent: Some(parent),
            tree,
            author,
            co_author: None,
            pull_request: None,
            layout: None,
            files: None,
        }
    }

    pub(super) fn authors(&self) -> impl Iterator<Item = Person> + use<> {
        self.co_author.into_iter().chain([self.author])
    }
}

impl Git {
    pub(super) fn new() -> Git {
        Git {
            commits: vec![Commit { parent: None, ..Commit::new(0, [[1; 2]; 3], "ada") }],
            head: 0,
            downstream: REVIEWED,
            is_chained: false,
            middle: None,
            second_upstream: None,
            reads_upstream: false,
            has_shared_directory: false,
        }
    }

    pub(super) fn add(&mut self, commit: Commit) -> usize {
        self.commits.push(commit);
        self.commits.len() - 1
    }

    pub(super) fn tree(&self, commit: usize) -> Tree {
        self.commits[commit].tree
    }

    pub(super) fn parent(&self, commit: usize) -> usize {
        self.commits[commit].parent.unwrap()
    }

    /// A commit and its ancestors, newest first.
    pub(super) fn history(&self, commit: usize) -> Vec<usize> {
        self.ancestors(commit).collect()
    }

    fn ancestors(&self, commit: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(commit), |commit| self.commits[*commit].parent)
    }

    /// Whether `commit` is in the history of `head`.
    pub(super) fn contains(&self, head: usize, commit: usize) -> bool {
        self.merge_base(head, commit) == commit
    }

    /// The commits that `head` has and `base` lacks, oldest first.
    pub(super) fn added(&self, base: usize, head: usize) -> Vec<usize> {
        let common = self.merge_base(base, head);
        let mut added: Vec<usize> =
            self.ancestors(head).take_while(|commit| *commit != common).collect();
        added.reverse();
        added
    }

    /// The newest commit that both have.
    pub(super) fn merge_base(&self, mut one: usize, mut other: usize) -> usize {
        while one != other {
            if one > other {
                one = self.parent(one);
            } else {
                other = self.parent(other);
            }
        }
        one
    }

    pub(super) fn layout(&self, commit: usize) -> Layout {
        self.ancestors(commit)
            .find_map(|ancestor| self.commits[ancestor].layout)
            .unwrap_or_default()
    }

    /// Whether an estate's files, or its own settings in `plumb.toml`, differ between two commits.
    pub(super) fn differs(&self, estate: usize, one: usize, other: usize) -> bool {
        let content = |commit: usize| {
            let Layout { locations, names, .. } = self.layout(commit);
            (self.tree(commit)[estate], locations[estate], names.0[estate])
        };
        content(one) != content(other)
    }

    /// The commits that `head` adds to `base` and that change an estate, oldest first.
    pub(super) fn edits(&self, estate: usize, base: usize, head: usize) -> Vec<usize> {
        self.added(base, head).into_iter().filter(|commit| self.changes(*commit, estate)).collect()
    }

    pub(super) fn has_upstream(&self, estate: usize) -> bool {
        estate == self.downstream && self.is_chained
    }

    /// Whether a commit changes a file that an estate uses.
    pub(super) fn changes(&self, commit: usize, estate: usize) -> bool {
        self.differs(estate, self.parent(commit), commit)
    }

    /// The branch's content with the changes from `before` to `after`, which win any conflict.
    pub(super) fn replayed(&self, before: usize, after: usize) -> Tree {
        let before = self.tree(before);
        let after = self.tree(after);
        let mut tree = self.tree(self.head);
        let edits = before.as_flattened().iter().zip(after.as_flattened());
        for (input, (old, new)) in tree.as_flattened_mut().iter_mut().zip(edits) {
            if old != new {
                *input = *new;
            }
        }
        tree
    }
}
