//! Commands that show, restore and purge the history of the state.

use super::entry::{Candidates, Command, FlagEntry, Prints};
use super::operations::{BACKEND_VARIABLES, LOCKS};
use super::terminal_flags::{DOCUMENT, NO_COLOR};

const AUTO_APPROVE: FlagEntry = FlagEntry::switch("auto-approve", "Skip the approval prompt.");

pub(super) const HISTORY: Command = Command {
    name: "state history",
    prints: Prints::Data,
    does: "Show how the state has changed",
    usage: "[options] [ADDRESS]...",
    about: "Lists the runs that the history keeps, oldest first, with who started each, its commit, and the records and attributes that it changed. Values are never shown. Give modules, resources, instances or output.NAME to list only their changes.",
    flags: &[BACKEND_VARIABLES, &[DOCUMENT, NO_COLOR]],
    arguments: &[Candidates::Addresses],
};

pub(super) const PURGE: Command = Command {
    name: "state purge",
    prints: Prints::Messages,
    does: "Remove earlier values from the history",
    usage: "[options] [ADDRESS]...",
    about: "Removes the earlier values of the given modules, resources, instances or outputs (output.NAME) from the history, for example after a secret has leaked. Without an address, removes the whole history. Current values are kept. This cannot be undone.",
    flags: &[BACKEND_VARIABLES, &[AUTO_APPROVE, NO_COLOR]],
    arguments: &[Candidates::Addresses],
};

pub(super) const RESTORE: Command = Command {
    name: "state restore",
    prints: Prints::Messages,
    does: "Put the state back as it was after an earlier run",
    usage: "-to=RUN [options] [ADDRESS]...",
    about: "Shows how the records differ from an earlier state and, once approved, puts them back. Give modules, resources, instances or output.NAME to restore only those. Damaged and vanished records are repaired. Real infrastructure is not changed.\n\nA restore is a run in the history, so it can be undone. It is safe to run again after an interruption.",
    flags: &[
        BACKEND_VARIABLES,
        LOCKS,
        &[
            AUTO_APPROVE,
            FlagEntry::switch("dry-run", "Show what would be restored, without restoring it."),
            NO_COLOR,
            FlagEntry::value(
                "to",
                "RUN",
                "The state to restore: a run ID or a unique prefix, before-RUN, or latest.",
                Candidates::None,
            ),
        ],
    ],
    arguments: &[Candidates::Addresses],
};

pub(super) const RETENTION: Command = Command {
    name: "state retention",
    prints: Prints::Messages,
    does: "Show or set how long the history keeps replaced values",
    usage: "[options] [DURATION]",
    about: "Shows how long the history keeps a value after it was replaced, or sets it to a duration such as 30d. The default is 90d. The setting is stored with the estate's records.",
    flags: &[BACKEND_VARIABLES, &[NO_COLOR]],
    arguments: &[Candidates::None],
};
