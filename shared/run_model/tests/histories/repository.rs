//! A Git repository with one branch, and what its files mean for the estates.

use crate::layout::Estate;
use File::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum File {
    /// The application of both stages.
    Shared,
    StagingVars,
    ProductionVars,
    /// Lies outside all modules and `paths`, so only a plan shows that it is used.
    Data,
    /// Each edit makes staging stop or start reading `Data`.
    StagingSwitch,
    ProductionSwitch,
    /// Both applications use it, but it changes no plan.
    Comment,
    Readme,
    /// Changes both networks, but not their outputs.
    Network,
    /// Changes both networks, and their outputs.
    Subnets,
    /// Changes staging's network, and its output.
    StagingNetworkVars,
    Cluster,
    /// Changes the estate `dns`, and its output.
    Zone,
}

const FILES: [File; 13] = [
    Shared,
    StagingVars,
    ProductionVars,
    Data,
    StagingSwitch,
    ProductionSwitch,
    Comment,
    Readme,
    Network,
    Subnets,
    StagingNetworkVars,
    Cluster,
    Zone,
];

/// Commits are numbered in the order of their creation.
pub(crate) type Commit = usize;
/// The contents of an estate's objects, if they exist: one for each of its
/// [sources](Estate::sources), and from [`FIRST_INPUT`] on, one for each output that it reads.
pub(crate) type Objects = [Option<Commit>; FIRST_INPUT + 2];
pub(crate) const FIRST_INPUT: usize = 3;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Edit {
    Change(&'static [File]),
    /// One commit for each file.
    Commits(&'static [File]),
    /// Reverts the last commit, and changes these files too.
    Revert(&'static [File]),
    /// Reverts the last commit in one file, and changes these others.
    RevertOnly(File, &'static [File]),
    /// A force push that drops the last commit.
    Reset,
    /// A force push that replaces the last commit by a change of these files.
    Replace(&'static [File]),
    /// A force push that adds a change of these files to the last commit.
    Amend(&'static [File]),
    /// Undoes the last force push.
    Restore,
}

#[derive(Clone, Copy, Default, Hash)]
struct Node {
    parent: Option<Commit>,
    /// A file's content is the commit that first wrote it. A switch is on if that is zero.
    tree: [Commit; FILES.len()],
}

#[derive(Clone, Hash)]
pub(crate) struct Repository {
    nodes: Vec<Node>,
    pub(crate) head: Commit,
    /// The head before the last force push.
    pub(crate) lost: Option<Commit>,
}

impl File {
    pub(crate) fn path(self) -> &'static str {
        match self {
            Shared => "app/main.tf",
            StagingVars => "app/staging.tfvars",
            ProductionVars => "app/production.tfvars",
            Data => "data.json",
            StagingSwitch => "staging/data.tf",
            ProductionSwitch => "production/data.tf",
            Comment => "app/comment.tf",
            Readme => "README.md",
            Network => "network/main.tf",
            Subnets => "network/subnets.tf",
            StagingNetworkVars => "network/staging.tfvars",
            Cluster => "cluster/main.tf",
            Zone => "zone/main.tf",
        }
    }
}

impl Repository {
    pub(crate) fn new() -> Repository {
        Repository { nodes: vec![Node::default()], head: 0, lost: None }
    }

    /// `None` if the edit is not possible.
    pub(crate) fn edit(&mut self, edit: Edit) -> Option<()> {
        let head = self.head;
        let parent = self.parent(self.head);
        match edit {
            Edit::Change(files) => self.commit(head, head, files),
            Edit::Commits(files) => {
                for file in files {
                    self.commit(self.head, self.head, &[*file]);
                }
            }
            Edit::Revert(files) => self.commit(head, parent?, files),
            Edit::RevertOnly(file, others) => {
                let content = self.content(parent?, file);
                self.commit(head, head, others);
                self.nodes[self.head].tree[file as usize] = content;
            }
            Edit::Reset => self.head = parent?,
            Edit::Replace(files) => self.commit(parent?, parent?, files),
            Edit::Amend(files) => self.commit(parent?, head, files),
            Edit::Restore => self.head = self.lost.filter(|lost| *lost != head)?,
        }
        if !self.contains(self.head, head) {
            self.lost = Some(head);
        }
        Some(())
    }

    fn commit(&mut self, parent: Commit, based_on: Commit, files: &[File]) {
        let mut tree = self.nodes[based_on].tree;
        self.head = self.nodes.len();
        for &file in files {
            let is_off =
                matches!(file, StagingSwitch | ProductionSwitch) && tree[file as usize] > 0;
            tree[file as usize] = if is_off { 0 } else { self.head };
        }
        self.nodes.push(Node { parent: Some(parent), tree });
    }

    pub(crate) fn parent(&self, commit: Commit) -> Option<Commit> {
        self.nodes[commit].parent
    }

    /// A commit and its ancestors, newest first.
    pub(crate) fn line(&self, commit: Commit) -> impl Iterator<Item = Commit> {
        std::iter::successors(Some(commit), |child| self.parent(*child))
    }

    pub(crate) fn contains(&self, commit: Commit, other: Commit) -> bool {
        self.line(commit).any(|ancestor| ancestor == other)
    }

    /// The commits that `head` has and `base` lacks, oldest first.
    pub(crate) fn added(&self, base: Commit, head: Commit) -> Vec<Commit> {
        let mut added: Vec<_> =
            self.line(head).take_while(|commit| !self.contains(base, *commit)).collect();
        added.reverse();
        added
    }

    pub(crate) fn content(&self, commit: Commit, file: File) -> Commit {
        self.nodes[commit].tree[file as usize]
    }

    pub(crate) fn diff(&self, one: Commit, other: Commit) -> Vec<File> {
        FILES
            .into_iter()
            .filter(|file| self.content(one, *file) != self.content(other, *file))
            .collect()
    }

    pub(crate) fn changed_by(&self, commit: Commit) -> Vec<File> {
        self.diff(self.parent(commit).unwrap_or(commit), commit)
    }

    pub(crate) fn uses(&self, estate: Estate, commit: Commit, file: File) -> bool {
        let is_on = |switch| self.content(commit, switch) == 0;
        estate.may_use(file) && (file != Data || estate.switch().is_some_and(is_on))
    }

    /// The objects that a commit's files define, without those that come from outputs.
    pub(crate) fn objects(&self, estate: Estate, commit: Commit) -> Objects {
        let mut objects = Objects::default();
        for (object, &file) in objects.iter_mut().zip(estate.sources()) {
            *object = self.uses(estate, commit, file).then(|| self.content(commit, file));
        }
        objects
    }
}
