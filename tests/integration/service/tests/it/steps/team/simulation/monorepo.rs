//! Pushes with commits that no estate uses. Some exceed what the host lists.

use super::super::files::Layout;
use super::super::git::{Commit, ESTATES};
use super::super::{BYSTANDER, DEVELOPERS, Team};

/// More files than either host lists in a comparison.
const MANY_FILES: usize = 301;
/// More commits than a default page has, than the deployment tells apart, or than GitHub lists.
const MANY_COMMITS: [usize; 4] = [35, 35, 60, 255];

impl Team {
    /// Adds a bystander's commits, and returns the last. The first deletes any generated files,
    /// which slow down every run.
    fn add_unrelated(&mut self, parent: usize) -> usize {
        let mut layout = Layout { generated_files: 0, ..self.host.lock().git.layout(parent) };
        let (count, situation) = match self.pick(8) {
            0 => {
                layout.generated_files = MANY_FILES;
                (1, "pushes of many files")
            }
            1 | 2 => (self.one_of(&MANY_COMMITS), "pushes of many commits"),
            3 => {
                layout.comment += 1;
                (1, "unrelated edits of plumb.toml")
            }
            4 => {
                layout.sandbox += 1;
                (1, "unrelated edits of plumb.toml")
            }
            _ => (1 + self.pick(2), "application commits"),
        };
        self.oracle.count(situation);
        let git = &mut self.host.lock().git;
        let tree = git.tree(parent);
        let mut last = parent;
        for _ in 0..count {
            last = git.add(Commit { layout: Some(layout), ..Commit::new(last, tree, BYSTANDER) });
        }
        self.log_event(format!(
            "{count} unrelated commits after {parent}, up to {last}: {layout:?}"
        ));
        last
    }

    pub(super) fn push_unrelated(&mut self) {
        if self.pick(2) == 0 {
            self.work();
        }
        let last = self.add_unrelated(self.head());
        let event = self.move_branch(BYSTANDER, last);
        self.send(event);
    }

    /// Pushes an edit together with other people's commits, which may take it back in one estate.
    /// Any of the authors may then try to approve.
    pub(super) fn push_several(&mut self, estate: usize) {
        let before = self.tree();
        let author = self.one_of(&DEVELOPERS);
        let mut tree = self.edit(before, estate);
        let mut last = self.commit(Commit::new(self.head(), tree, author));
        for _ in 0..=self.pick(2) {
            let other = self.pick(ESTATES.len());
            match self.pick(5) {
                0 => tree = self.edit_one(tree, other),
                1 => {
                    for (resource, input) in before[other].into_iter().enumerate() {
                        self.layout().set(&mut tree, other, resource, input);
                    }
                }
                _ => {
                    last = self.add_unrelated(last);
                    continue;
                }
            }
            last = self.commit(Commit::new(last, tree, self.one_of(&DEVELOPERS)));
        }
        self.oracle.count("pushes of several commits");
        let event = self.move_branch(self.one_of(&DEVELOPERS), last);
        self.send(event);
        self.pass_time(self.one_of(&[0, 12, 20]));
        for run in self.waiting() {
            if self.is_deployed(&run) {
                self.approve(&run, self.one_of(&[author, BYSTANDER, self.one_of(&DEVELOPERS)]));
            }
        }
    }
}
