//! The process group of a child process, and which processes end with it.

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// The controlling terminal of the process that opens this path.
pub const TERMINAL: &str = "/dev/tty";

/// A variable with the ID of a child in our group. Its descendants inherit it, so they can be found
/// after their parents have exited.
pub(crate) const FAMILY_VARIABLE: &str = "PLUMB_PROCESS_FAMILY";

/// The kind of program that starts a child.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parent {
    /// A function or `plumb serve`. The processes that a provider or policy starts end with it.
    Service,
    /// A command of the CLI. Children can use its terminal, and their background processes live on.
    Cli,
}

impl Parent {
    /// The process group for a child that starts now.
    pub fn placement(self) -> Placement {
        if self == Parent::Cli && can_use_terminal() {
            Placement::Terminal
        } else {
            Placement::OwnGroup
        }
    }
}

/// Whether our process group is in the terminal's foreground, or is our own job, which `fg` can
/// bring there. In the background group of a wrapper such as `timeout`, children could not ask
/// questions, and the wrapper's SIGTERM would kill them.
fn can_use_terminal() -> bool {
    let Ok(terminal) = File::open(TERMINAL) else { return false };
    let Ok(foreground) = rustix::termios::tcgetpgrp(&terminal) else { return true };
    let group = operating_system::own_process_group();
    group == foreground.as_raw_nonzero().get() || group == std::process::id().cast_signed()
}

/// The process group of a child.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    /// A new group, which signals to our group do not reach.
    OwnGroup,
    /// Our group, because only one group at a time can read from a terminal.
    Terminal,
}

impl Placement {
    /// Makes `command` start in this group.
    pub fn apply(self, command: &mut Command) {
        if self == Placement::OwnGroup {
            command.process_group(0);
        }
    }

    /// The family of a child that has started in this group.
    pub fn family(self, child: Pid) -> Family {
        match self {
            Placement::OwnGroup => Family::Group(child),
            Placement::Terminal => {
                Family::Tree { root: child, group: operating_system::own_process_group() }
            }
        }
    }
}

/// A child, and the processes that are killed with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Family {
    /// The process group that the child leads.
    Group(Pid),
    /// The child and its descendants. One whose parent has exited counts only if it is still in
    /// the group, and has the variable that the gate sets.
    Tree {
        /// The child.
        root: Pid,
        /// The process group that it shares with other processes.
        group: i32,
    },
}

impl Family {
    /// Kills the processes that still run. Call this before the child is reaped, or right after,
    /// because its ID may be reused later.
    pub fn kill(self) {
        match self {
            Family::Group(leader) => {
                let _ = kill_process_group(leader, Signal::KILL);
            }
            Family::Tree { root, group } => {
                for process in suspend_tree(root, group) {
                    let _ = kill_process(process, Signal::KILL);
                }
            }
        }
    }
}

/// Suspends a process and its descendants, so that none starts another, and returns them.
fn suspend_tree(root: Pid, group: i32) -> HashSet<Pid> {
    let suspend = |process| kill_process(process, Signal::STOP).is_ok();
    let mut tree = HashSet::from([root]);
    suspend(root);
    let variable = format!("{FAMILY_VARIABLE}={}", root.as_raw_nonzero());
    let mut may_have_grown = true;
    while std::mem::take(&mut may_have_grown) {
        let mut children: HashMap<i32, Vec<Pid>> = HashMap::new();
        for (process, parent) in operating_system::process_parents() {
            children.entry(parent).or_default().extend(Pid::from_raw(process));
        }
        let marked = operating_system::group_members_with(group, &variable);
        let mut pending = vec![root];
        pending.extend(marked.into_iter().filter_map(Pid::from_raw));
        while let Some(process) = pending.pop() {
            may_have_grown |= tree.insert(process) && suspend(process);
            pending.extend(children.remove(&process.as_raw_nonzero().get()).unwrap_or_default());
        }
    }
    tree
}
