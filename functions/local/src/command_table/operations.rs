//! Commands that initialize, validate, plan and apply, and the flags that other commands share.

use super::deployed::REMOTE_APPLY;
use super::entry::{Candidates, Command, FlagEntry, Prints};
use super::terminal_flags::{DOCUMENT, NO_COLOR, NO_INPUT, STREAM};
use crate::flags::Flag;

const COMPACT: FlagEntry =
    FlagEntry::switch("compact-warnings", "Show only the summary of each warning.");
/// A hidden `-compact-warnings` for commands that rarely warn.
const COMPACT_TOO: FlagEntry = FlagEntry::hidden(Flag::Switch("compact-warnings"));
const NEW_ESTATE: FlagEntry = FlagEntry::switch(
    "new-estate",
    "Confirm that this estate has no infrastructure yet, even though a Terraform state may exist for it.",
);
const PARALLELISM: FlagEntry = FlagEntry::value(
    "parallelism",
    "n",
    "Limit the number of concurrent operations. By default it is 10, but refreshes of AWS, Google and Azure resources adapt to the response times.",
    Candidates::None,
);
const TARGET: FlagEntry = FlagEntry::value(
    "target",
    "ADDRESS",
    "Limit the operation to this resource or module and its dependencies. Can be repeated.",
    Candidates::Addresses,
);
/// Hidden `-var` and `-var-file` for commands that do not load the configuration. They matter only
/// if an OpenTofu backend block uses variables.
pub(super) const BACKEND_VARIABLES: &[FlagEntry] =
    &[FlagEntry::hidden(Flag::Value("var")), FlagEntry::hidden(Flag::Value("var-file"))];

/// Flags that set the root module's variables.
pub(super) const VARIABLES: &[FlagEntry] = &[
    FlagEntry::value(
        "var",
        "NAME=VALUE",
        "Set an input variable of the root module. Can be repeated.",
        Candidates::None,
    ),
    FlagEntry::value(
        "var-file",
        "FILE",
        "Load input variable values from this file. Can be repeated.",
        Candidates::Files,
    ),
];

/// Terraform's locking flags. There is no lock, so `-lock=false` only turns the wait off.
pub(super) const LOCKS: &[FlagEntry] = &[
    FlagEntry::hidden(Flag::Switch("lock")),
    FlagEntry::value(
        "lock-timeout",
        "DURATION",
        "Wait this long for other applies of the estate to end, such as 5m.",
        Candidates::None,
    ),
];

/// The same flags, for commands that have nothing to wait for.
pub(super) const UNUSED_LOCKS: &[FlagEntry] =
    &[FlagEntry::hidden(Flag::Switch("lock")), FlagEntry::hidden(Flag::Value("lock-timeout"))];

/// Terraform's `-state=FILE`, which is refused.
pub(super) const STATE_FILE: FlagEntry = FlagEntry::hidden(Flag::Unsupported("state"));

/// Flags of every command that plans. The last three are Terraform's state file flags, which are
/// refused.
const WORK: &[FlagEntry] = &[
    COMPACT,
    NO_INPUT,
    NEW_ESTATE,
    NO_COLOR,
    PARALLELISM,
    TARGET,
    FlagEntry::value(
        "target-file",
        "FILE",
        "Like -target, for each address in this file.",
        Candidates::Files,
    ),
    FlagEntry::value(
        "exclude",
        "ADDRESS",
        "Leave out this resource or module, and everything that depends on it. Can be repeated.",
        Candidates::Addresses,
    ),
    FlagEntry::value(
        "exclude-file",
        "FILE",
        "Like -exclude, for each address in this file.",
        Candidates::Files,
    ),
    FlagEntry::switch(
        "allow-deferral",
        "Defer changes that cannot be planned yet to a later plan, instead of failing.",
    ),
    STATE_FILE,
    FlagEntry::hidden(Flag::Unsupported("state-out")),
    FlagEntry::hidden(Flag::Unsupported("backup")),
];

const REFRESH: FlagEntry = FlagEntry::turned_off(
    "refresh",
    "Plan from the stored state, without checking real infrastructure for changes.",
);

/// Like [`REFRESH`], but also accepts `-refresh=changed`.
const REFRESH_OR_CHANGED: FlagEntry = FlagEntry {
    flag: Flag::SwitchOr("refresh", "changed"),
    written: "false",
    says: "Plan from the stored state, without checking real infrastructure for changes. With -refresh=changed, check only the instances that changed since they last planned clean, and what their changes read.",
    takes: Candidates::Words(&["true", "false", "changed"]),
};

/// Flags that select the planning mode and options.
const MODES: &[FlagEntry] = &[
    FlagEntry::switch("destroy", "Plan to destroy all managed resources."),
    FlagEntry::value(
        "replace",
        "ADDRESS",
        "Force replacement of this resource instance. Can be repeated.",
        Candidates::Addresses,
    ),
    REFRESH_OR_CHANGED,
    FlagEntry::switch(
        "minimal-refresh",
        "The same as -refresh=changed. A destroy plan still checks every instance.",
    ),
    FlagEntry::switch("refresh-only", "Only update the state to match real infrastructure."),
    FlagEntry::switch(
        "rollback",
        "Allow the plan to undo a later commit that has been applied. A saved plan needs it when it is made.",
    ),
];

const INVOKE: &[FlagEntry] = &[FlagEntry::value(
    "invoke",
    "ADDRESS",
    "Invoke this action and make no other changes.",
    Candidates::None,
)];

/// Flags of `apply` that make no sense for `destroy`. They are parsed so that the error can say
/// why.
const OTHER_MODES: &[FlagEntry] = &[
    FlagEntry::hidden(Flag::Switch("destroy")),
    FlagEntry::hidden(Flag::Value("replace")),
    FlagEntry::hidden(Flag::Switch("refresh-only")),
    FlagEntry::hidden(Flag::Switch("rollback")),
    FlagEntry::hidden(Flag::Value("accept-drift")),
    FlagEntry::hidden(Flag::Value("deadline")),
];

const JSON_STREAM: &[FlagEntry] = &[STREAM];
const JSON_DOCUMENT: &[FlagEntry] = &[DOCUMENT];

const AUTO_APPROVE: &[FlagEntry] =
    &[FlagEntry::switch("auto-approve", "Skip the approval prompt.")];

const SUPPRESS_FORGET_ERRORS: &[FlagEntry] = &[FlagEntry::switch(
    "suppress-forget-errors",
    "In OpenTofu's dialect, do not fail a destroy that leaves objects with destroy = false behind.",
)];

const VERDICT_EXIT_CODE: FlagEntry = FlagEntry::switch(
    "verdict-exitcode",
    "If the plan is rejected, exit with a code for the reason: 3 stale plan, 4 drift, 5 plan not authentic, expired or already used, 6 conflict with another run, 7 an interrupted create may have left an object, 9 policy violation. Other errors exit with 1.",
);

/// Flags of commands that check a saved plan.
const VERDICTS: &[FlagEntry] = &[
    FlagEntry::value(
        "accept-drift",
        "ADDRESS[.attribute]",
        "Accept drift in this resource instance or attribute since the plan was saved. The acceptance is recorded with your name. Can be repeated.",
        Candidates::Addresses,
    ),
    VERDICT_EXIT_CODE,
];

const DEADLINE: &[FlagEntry] = &[FlagEntry::value(
    "deadline",
    "DURATION",
    "Stop within this time (for example 90s or 14m). Requires a saved plan. Exits with 8 if changes remain; run the same command again to resume.",
    Candidates::None,
)];

pub(super) const TESTS: FlagEntry = FlagEntry::value(
    "test-directory",
    "DIR",
    "Directory of test files, in addition to the working directory. Defaults to \"tests\".",
    Candidates::Directories,
);

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "init",
        prints: Prints::Progress,
        does: "Prepare the working directory for other commands",
        usage: "[options]",
        about: "Installs the required modules and providers, and locks the providers' versions and checksums in .terraform.lock.hcl.",
        flags: &[
            VARIABLES,
            UNUSED_LOCKS,
            &[
                STREAM,
                NO_INPUT,
                NEW_ESTATE,
                NO_COLOR,
                FlagEntry::value(
                    "lockfile",
                    "readonly",
                    "Never write the dependency lock file, and fail if it does not list the required providers.",
                    Candidates::Words(&["readonly"]),
                ),
                FlagEntry::value(
                    "plugin-dir",
                    "DIR",
                    "Install providers only from this directory. Can be repeated.",
                    Candidates::Directories,
                ),
                FlagEntry::switch(
                    "upgrade",
                    "Install the newest module and provider versions that the constraints allow, ignoring the lock file.",
                ),
                FlagEntry::turned_off(
                    "backend",
                    "Skip the backend and the record store. Use this to run \"plumb validate\" without access to the store.",
                ),
                FlagEntry::hidden(Flag::Switch("get")),
                FlagEntry::value(
                    "backend-config",
                    "FILE|NAME=VALUE",
                    "Add to the settings of the backend block, which identify the Terraform state that this estate corresponds to. Can be repeated.",
                    Candidates::Files,
                ),
                FlagEntry::switch(
                    "reconfigure",
                    "Use the backend and record store that are configured now, and discard the settings saved from earlier -backend-config options.",
                ),
                FlagEntry::switch(
                    "keep-records",
                    "Keep the existing records after the backend, their estate or Terraform's state has changed. Use this if the records still describe the infrastructure.",
                ),
                FlagEntry::hidden(Flag::Ignored("migrate-state")),
                FlagEntry::hidden(Flag::Ignored("force-copy")),
                FlagEntry::hidden(Flag::Ignored("ignore-remote-version")),
                COMPACT_TOO,
                FlagEntry::value(
                    "from-module",
                    "SOURCE",
                    "Copy this module into the working directory first. The directory must be empty.",
                    Candidates::Directories,
                ),
                TESTS,
                FlagEntry::hidden(Flag::Unsupported("cloud")),
            ],
        ],
        arguments: &[],
    },
    Command {
        name: "validate",
        prints: Prints::Messages,
        does: "Check the configuration, or whether a saved plan is still valid",
        usage: "[options]",
        about: "Checks the configuration and its test files for errors.\n\nWith -plan, runs the same checks on a saved plan as \"plumb apply\" does, against the current state and real infrastructure. Changes nothing.",
        flags: &[
            VARIABLES,
            VERDICTS,
            &[
                DOCUMENT,
                NO_COLOR,
                FlagEntry::value(
                    "plan",
                    "FILE",
                    "Check whether this saved plan can still be applied.",
                    Candidates::Files,
                ),
                TESTS,
                FlagEntry::switch("no-tests", "Do not validate test files."),
                COMPACT_TOO,
                FlagEntry::switch("query", "Also validate query files (*.tfquery.hcl)."),
            ],
        ],
        arguments: &[],
    },
    Command {
        name: "query",
        prints: Prints::Progress,
        does: "Search for existing infrastructure, managed or not",
        usage: "[options]",
        about: "Runs the list blocks in the *.tfquery.hcl and *.tfquery.json files of the working directory, and shows the identity and name of each object found. Changes nothing.",
        flags: &[
            VARIABLES,
            &[
                STREAM,
                NO_COLOR,
                FlagEntry::value(
                    "generate-config-out",
                    "FILE",
                    "Write resource and import blocks for the results to this file, which must not exist yet.",
                    Candidates::Files,
                ),
                COMPACT_TOO,
            ],
        ],
        arguments: &[],
    },
    Command {
        name: "test",
        prints: Prints::Progress,
        does: "Run the tests of a module",
        usage: "[options]",
        about: "Executes the run blocks in the *.tftest.hcl and *.tftest.json files of the working directory and of tests/, in order.\n\nTests create real infrastructure unless providers are mocked. It is tracked only in memory, and destroyed at the end of each test file.",
        flags: &[
            &[PARALLELISM],
            VARIABLES,
            &[
                STREAM,
                NO_COLOR,
                TESTS,
                FlagEntry::value(
                    "filter",
                    "FILE",
                    "Run only this test file. Can be repeated.",
                    Candidates::Files,
                ),
                FlagEntry::value(
                    "junit-xml",
                    "FILE",
                    "Also write the results to this file as JUnit XML.",
                    Candidates::Files,
                ),
                FlagEntry::switch("verbose", "Show the plan or state of each run block."),
                COMPACT_TOO,
                FlagEntry::hidden(Flag::Unsupported("cloud-run")),
            ],
        ],
        arguments: &[],
    },
    Command {
        name: "plan",
        prints: Prints::Progress,
        does: "Show changes required by the current configuration",
        usage: "[options]",
        about: "",
        flags: &[
            WORK,
            MODES,
            INVOKE,
            VARIABLES,
            JSON_STREAM,
            LOCKS,
            &[
                FlagEntry::switch(
                    "detailed-exitcode",
                    "Exit with 0 if there are no changes, 2 if there are changes, and 1 on errors.",
                ),
                FlagEntry::value(
                    "generate-config-out",
                    "FILE",
                    "Generate configuration for import blocks that have no resource block, and write it to this new .tf file.",
                    Candidates::Files,
                ),
                FlagEntry::value(
                    "out",
                    "FILE",
                    "Save the plan to this file, for use with \"plumb apply FILE\".",
                    Candidates::Files,
                ),
                FlagEntry::switch(
                    "verdict-exitcode",
                    "Exit with 9 if the plan violates the estate's policy.",
                ),
            ],
        ],
        arguments: &[],
    },
    Command {
        name: "apply",
        prints: Prints::Progress,
        does: "Create or update infrastructure",
        usage: "[options] [PLAN]",
        about: "Creates a plan, asks for approval, and applies it.\n\nIf PLAN is a file saved by \"plumb plan -out=FILE\", checks that the plan is still valid and applies exactly its changes, without a prompt.",
        flags: &[
            WORK,
            MODES,
            INVOKE,
            VARIABLES,
            JSON_STREAM,
            LOCKS,
            AUTO_APPROVE,
            SUPPRESS_FORGET_ERRORS,
            DEADLINE,
            VERDICTS,
            REMOTE_APPLY,
        ],
        arguments: &[Candidates::Files],
    },
    Command {
        name: "destroy",
        prints: Prints::Progress,
        does: "Destroy previously-created infrastructure",
        usage: "[options]",
        about: "",
        flags: &[
            WORK,
            &[REFRESH, FlagEntry::hidden(Flag::Switch("minimal-refresh")), VERDICT_EXIT_CODE],
            OTHER_MODES,
            VARIABLES,
            JSON_STREAM,
            LOCKS,
            AUTO_APPROVE,
            SUPPRESS_FORGET_ERRORS,
        ],
        arguments: &[],
    },
    Command {
        name: "explain",
        prints: Prints::Data,
        does: "Explain why a resource instance is changed, replaced or read",
        usage: "[options] ADDRESS [PLAN]",
        about: "Explains the planned action for a resource instance, or why there is none: which attributes differ, where their values come from in the configuration, what else changes as a result, and what is checked before the apply.\n\nExplains the saved plan PLAN if one is given, and a new, unsaved plan otherwise. Changes nothing.",
        flags: &[WORK, MODES, VARIABLES, JSON_DOCUMENT, LOCKS],
        arguments: &[Candidates::Addresses, Candidates::Files],
    },
    Command {
        name: "refresh",
        prints: Prints::Progress,
        does: "Update the state to match real infrastructure",
        usage: "[options]",
        about: "Updates the state to match real infrastructure, like \"plumb apply -refresh-only -auto-approve\", and shows the outputs.",
        flags: &[WORK, VARIABLES, JSON_STREAM, LOCKS],
        arguments: &[],
    },
    Command {
        name: "show",
        prints: Prints::Data,
        does: "Show the current state or a saved plan",
        usage: "[options] [FILE]",
        about: "Shows the saved plan or state file in FILE, or the current state. In a terminal, long output goes through the pager set in PAGER (less by default).",
        flags: &[
            BACKEND_VARIABLES,
            &[
                DOCUMENT,
                NO_COLOR,
                COMPACT_TOO,
                FlagEntry::switch("html", "Write the saved plan as a self-contained HTML page."),
                FlagEntry::switch("no-pager", "Do not use a pager."),
                FlagEntry::value(
                    "out",
                    "FILE",
                    "With -html or -summary: write to this file instead of standard output.",
                    Candidates::Files,
                ),
                FlagEntry::switch(
                    "summary",
                    "Summarize the saved plan in a few lines, including changes that may lose data.",
                ),
                FlagEntry::switch(
                    "reads",
                    "Show the attributes that the saved plan writes and reads. With -json, they are under the key \"plumbline_sets\".",
                ),
            ],
        ],
        arguments: &[Candidates::Files],
    },
    Command {
        name: "output",
        prints: Prints::Data,
        does: "Show output values of the root module",
        usage: "[options] [NAME]",
        about: "",
        flags: &[
            BACKEND_VARIABLES,
            &[
                DOCUMENT,
                NO_COLOR,
                FlagEntry::switch(
                    "raw",
                    "Print a string, number or bool without quotes or formatting.",
                ),
                COMPACT_TOO,
                STATE_FILE,
            ],
        ],
        arguments: &[Candidates::Outputs],
    },
    Command {
        name: "console",
        prints: Prints::Data,
        does: "Evaluate expressions interactively",
        usage: "[options]",
        about: "Evaluates expressions against the configuration and the current state. If input is piped, evaluates every line and prints the last result. Changes nothing.",
        flags: &[
            VARIABLES,
            UNUSED_LOCKS,
            &[
                NO_COLOR,
                COMPACT,
                FlagEntry::value(
                    "scope",
                    "MODULE",
                    "Evaluate expressions in this module instance, such as module.app[0], instead of the root module.",
                    Candidates::None,
                ),
                FlagEntry::switch(
                    "plan",
                    "Create a plan first, and evaluate expressions against the planned values.",
                ),
                // Accepted for compatibility: `console` never prompts for variables.
                FlagEntry::hidden(Flag::Switch("input")),
                STATE_FILE,
            ],
        ],
        arguments: &[],
    },
];
