//! Commands that read, edit and migrate the state, and manage workspaces.

use super::entry::{Candidates, Command, FlagEntry, Prints};
use super::operations::{BACKEND_VARIABLES, LOCKS, STATE_FILE, UNUSED_LOCKS, VARIABLES};
use super::state_history;
use super::terminal_flags::{DOCUMENT, NO_COLOR, NO_INPUT, QUIET};
use crate::flags::Flag;

/// Flags of commands that edit records.
const EDITS: &[FlagEntry] = &[
    FlagEntry::value(
        "backup",
        "FILE",
        "Save the current state to this file first, as a Terraform state file.",
        Candidates::Files,
    ),
    NO_COLOR,
    FlagEntry::hidden(Flag::Ignored("ignore-remote-version")),
    STATE_FILE,
    FlagEntry::hidden(Flag::Unsupported("state-out")),
    FlagEntry::hidden(Flag::Unsupported("backup-out")),
];

const ALLOW_MISSING: &[FlagEntry] =
    &[FlagEntry::switch("allow-missing", "Succeed even if the resource instance does not exist.")];

const PLAIN: &[FlagEntry] = &[NO_COLOR];

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "adopt",
        prints: Prints::Messages,
        does: "Record an object that an interrupted run left untracked",
        usage: "[options] ADDRESS [ID]",
        about: "Adds an object to the state after an apply was interrupted or conflicted with another run.\n\nIf a create is in doubt (it was interrupted, and the object may exist), give the ID of the object. Without an ID, records a conflicting result: one that a run stored separately because another run had changed the record. To discard instead, use \"plumb dismiss\".",
        flags: &[
            VARIABLES,
            &[
                FlagEntry::value(
                    "ask",
                    "NAME",
                    "Ask for the value of this variable, even if it has a default.",
                    Candidates::None,
                ),
                FlagEntry::value(
                    "plan",
                    "FILE",
                    "Take the values of variables from this saved plan.",
                    Candidates::Files,
                ),
                FlagEntry::value(
                    "from",
                    "FILE",
                    "Record the result in this file, which a run wrote because it could not write to the record store.",
                    Candidates::Files,
                ),
                NO_INPUT,
                NO_COLOR,
                FlagEntry::value(
                    "run",
                    "RUN",
                    "Adopt the result of this run, if several runs saved one.",
                    Candidates::None,
                ),
            ],
        ],
        arguments: &[Candidates::Addresses, Candidates::None],
    },
    Command {
        name: "dismiss",
        prints: Prints::Messages,
        does: "Discard an in-doubt create or a conflicting result",
        usage: "[options] ADDRESS",
        about: "Confirms that an interrupted create left no object to manage. Also discards conflicting results: those that a run stored separately because another run had changed the record.\n\nNo infrastructure is deleted: if an object exists, it stays untracked. To track it instead, use \"plumb adopt\". Fails while the create could still complete.",
        flags: &[&[
            NO_COLOR,
            FlagEntry::value(
                "run",
                "RUN",
                "Discard only the result of this run.",
                Candidates::None,
            ),
        ]],
        arguments: &[Candidates::Addresses],
    },
    Command {
        name: "contract check",
        prints: Prints::Messages,
        does: "Check that the record store is configured safely",
        usage: "[options]",
        about: "Checks every required setting of the record store in plumb.toml, and shows what each protects and how to fix it. Exits with 1 if any check fails, including one that allow_insecure waives.",
        flags: &[&[DOCUMENT, NO_COLOR]],
        arguments: &[],
    },
    Command {
        name: "force-release",
        prints: Prints::Messages,
        does: "Release the claims of a crashed run without waiting",
        usage: "[options] PLAN",
        about: "Releases the resource instances that a crashed run has claimed, without waiting for its lease to expire. Use it only if you are sure that the run has stopped. This replaces \"terraform force-unlock\".\n\nPLAN is the plan ID or run ID from the error message, or a unique prefix. If the run is in fact still active, it starts no more changes, and its results are stored as conflicting results for \"plumb adopt\".",
        flags: &[&[FlagEntry::switch("force", "Skip the confirmation prompt."), NO_COLOR]],
        arguments: &[Candidates::None],
    },
    Command {
        name: "import",
        prints: Prints::Messages,
        does: "Import an existing object into the state",
        usage: "[options] ADDRESS ID",
        about: "Reads the existing object with this ID through its provider, and records it as the resource instance ADDRESS. The resource must be declared in the configuration.",
        flags: &[
            EDITS,
            LOCKS,
            VARIABLES,
            &[
                NO_INPUT,
                FlagEntry::hidden(Flag::Value("parallelism")),
                FlagEntry::hidden(Flag::Unsupported("config")),
            ],
        ],
        arguments: &[Candidates::None],
    },
    Command {
        name: "migrate",
        prints: Prints::Messages,
        does: "Migrate a Terraform state into Plumbline",
        usage: "[options]",
        about: "Copies the Terraform state of the selected workspace into the record store and verifies the copy. Reads the local state file, or the configuration's cloud block or s3, gcs, azurerm, remote, http or kubernetes backend. There, it holds Terraform's lock, keeps a backup, and leaves a pointer to the records in the state. Other states are not modified.\n\nIt is safe to run again, which also adds a missing pointer. To go back to Terraform, use -back.",
        flags: &[
            VARIABLES,
            &[
                NO_COLOR,
                FlagEntry::switch(
                    "all",
                    "Initialize and migrate every estate of plumb.toml. Continues after an estate that fails, and then exits with 1. With -back, returns every estate after those that it depends on.",
                ),
                FlagEntry::hidden(Flag::Value("report-to")),
                FlagEntry::hidden(Flag::Value("rival")),
                FlagEntry::hidden(Flag::Value("step")),
                FlagEntry::switch(
                    "back",
                    "Write the records to the backend as a Terraform state, verify it, and remove the records.",
                ),
                FlagEntry::value(
                    "state",
                    "FILE",
                    "Migrate this state file instead of the state in the configured backend.",
                    Candidates::Files,
                ),
                FlagEntry::switch(
                    "transfer",
                    "Make this repository the owner of the estate's records, after the estate has moved here from another repository.",
                ),
            ],
        ],
        arguments: &[],
    },
    Command {
        name: "migrate-store",
        prints: Prints::Messages,
        does: "Move an estate's records to another record store",
        usage: "-from=PLACE [options]",
        about: "Copies an estate's records from the store given with -from to the store set in plumb.toml, verifies the copy, and seals the old store against further use. It is safe to run again after an interruption.",
        flags: &[&[
            FlagEntry::switch("abandon", "Abandon an unfinished copy and unseal the old store."),
            FlagEntry::hidden(Flag::Value("report-to")),
            FlagEntry::value(
                "from",
                "PLACE",
                "The old store: its directory (such as .plumb), the records next to a state (s3://BUCKET/KEY.plumb), or a copy of the plumb.toml that configured it.",
                Candidates::Files,
            ),
            FlagEntry::value(
                "from-estate",
                "NAME",
                "Name of the estate in the old store, if it differs.",
                Candidates::None,
            ),
            NO_COLOR,
        ]],
        arguments: &[],
    },
    state_history::HISTORY,
    Command {
        name: "state list",
        prints: Prints::Data,
        does: "List resource instances in the state",
        usage: "[options] [ADDRESS]...",
        about: "Lists the resource instances in the state. Give addresses to list only those modules or resources.",
        flags: &[
            BACKEND_VARIABLES,
            &[
                FlagEntry::value(
                    "id",
                    "ID",
                    "List only instances whose id attribute has this value.",
                    Candidates::None,
                ),
                QUIET,
                STATE_FILE,
            ],
        ],
        arguments: &[Candidates::Addresses],
    },
    Command {
        name: "state mv",
        prints: Prints::Messages,
        does: "Move an item in the state to another address",
        usage: "[options] SOURCE DESTINATION",
        about: "Moves a resource instance, a resource or a whole module to another address in the state. Real infrastructure is not changed.",
        flags: &[
            BACKEND_VARIABLES,
            EDITS,
            LOCKS,
            &[FlagEntry::switch("dry-run", "Show what would be moved, without moving it.")],
        ],
        arguments: &[Candidates::Addresses],
    },
    Command {
        name: "state pull",
        prints: Prints::Data,
        does: "Print the state as a Terraform state file",
        usage: "[options]",
        about: "",
        flags: &[
            BACKEND_VARIABLES,
            &[
                FlagEntry::value(
                    "at",
                    "RUN",
                    "Print the state as it was after this run, from the history. Also accepts before-RUN and latest.",
                    Candidates::None,
                ),
                QUIET,
            ],
        ],
        arguments: &[],
    },
    state_history::PURGE,
    Command {
        name: "state push",
        prints: Prints::Messages,
        does: "Replace the state with a Terraform state file",
        usage: "[options] FILE",
        about: "Replaces all records of the estate with the contents of a Terraform state file; \"-\" reads standard input. Fails if the file has a different lineage or is older than the current state. It is safe to run again after an interruption.",
        flags: &[
            BACKEND_VARIABLES,
            LOCKS,
            &[
                FlagEntry::switch(
                    "force",
                    "Push even if the lineage differs or the file is older.",
                ),
                NO_COLOR,
                FlagEntry::hidden(Flag::Ignored("ignore-remote-version")),
            ],
        ],
        arguments: &[Candidates::Files],
    },
    Command {
        name: "state replace-provider",
        prints: Prints::Messages,
        does: "Replace a provider in the state",
        usage: "[options] FROM TO",
        about: "Changes the provider source address from FROM to TO for all resources in the state.",
        flags: &[
            BACKEND_VARIABLES,
            EDITS,
            LOCKS,
            &[FlagEntry::switch("auto-approve", "Skip the approval prompt.")],
        ],
        arguments: &[Candidates::None],
    },
    state_history::RESTORE,
    state_history::RETENTION,
    Command {
        name: "state rm",
        prints: Prints::Messages,
        does: "Remove instances from the state without destroying them",
        usage: "[options] ADDRESS...",
        about: "Removes resource instances, resources or modules from the state. The real objects are not destroyed, and are no longer managed.",
        flags: &[
            BACKEND_VARIABLES,
            EDITS,
            LOCKS,
            &[FlagEntry::switch("dry-run", "Show what would be removed, without removing it.")],
        ],
        arguments: &[Candidates::Addresses],
    },
    Command {
        name: "state show",
        prints: Prints::Data,
        does: "Show a resource instance in the state",
        usage: "[options] ADDRESS",
        about: "",
        flags: &[BACKEND_VARIABLES, &[DOCUMENT, NO_COLOR, STATE_FILE]],
        arguments: &[Candidates::Addresses],
    },
    Command {
        name: "taint",
        prints: Prints::Messages,
        does: "Mark a resource instance for replacement",
        usage: "[options] ADDRESS",
        about: "Marks a resource instance as tainted, so that the next apply replaces it.",
        flags: &[BACKEND_VARIABLES, EDITS, LOCKS, ALLOW_MISSING],
        arguments: &[Candidates::Addresses],
    },
    Command {
        name: "untaint",
        prints: Prints::Messages,
        does: "Remove the tainted mark from a resource instance",
        usage: "[options] ADDRESS",
        about: "Removes the tainted mark from a resource instance, so that the next apply does not replace it for that reason.",
        flags: &[BACKEND_VARIABLES, EDITS, LOCKS, ALLOW_MISSING],
        arguments: &[Candidates::Addresses],
    },
    Command {
        name: "workspace delete",
        prints: Prints::Messages,
        does: "Delete a workspace",
        usage: "[options] NAME",
        about: "Deletes a workspace and its records.",
        flags: &[
            BACKEND_VARIABLES,
            PLAIN,
            LOCKS,
            &[FlagEntry::switch(
                "force",
                "Delete the workspace even if it manages resources. They are not destroyed, and are no longer managed.",
            )],
        ],
        arguments: &[Candidates::Workspaces],
    },
    Command {
        name: "workspace list",
        prints: Prints::Data,
        does: "List workspaces",
        usage: "[options]",
        about: "",
        flags: &[BACKEND_VARIABLES, &[DOCUMENT], PLAIN, UNUSED_LOCKS],
        arguments: &[],
    },
    Command {
        name: "workspace new",
        prints: Prints::Messages,
        does: "Create a workspace and switch to it",
        usage: "[options] NAME",
        about: "Creates a workspace and switches to it. Each workspace is a separate estate that uses the same configuration.",
        flags: &[
            BACKEND_VARIABLES,
            PLAIN,
            UNUSED_LOCKS,
            &[FlagEntry::value(
                "state",
                "FILE",
                "Copy this Terraform state file into the new workspace.",
                Candidates::Files,
            )],
        ],
        arguments: &[Candidates::None],
    },
    Command {
        name: "workspace select",
        prints: Prints::Messages,
        does: "Switch to another workspace",
        usage: "[options] NAME",
        about: "",
        flags: &[
            BACKEND_VARIABLES,
            PLAIN,
            UNUSED_LOCKS,
            &[FlagEntry::switch("or-create", "Create the workspace if it does not exist.")],
        ],
        arguments: &[Candidates::Workspaces],
    },
    Command {
        name: "workspace show",
        prints: Prints::Data,
        does: "Show the name of the current workspace",
        usage: "",
        about: "",
        flags: &[PLAIN, UNUSED_LOCKS],
        arguments: &[],
    },
];
