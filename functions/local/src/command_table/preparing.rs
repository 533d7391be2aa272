//! Commands for formatting, modules, providers and registry logins.

use super::entry::{Candidates, Command, FlagEntry, Prints};
use super::operations::{TESTS, VARIABLES};
use super::terminal_flags::{DOCUMENT, NO_COLOR, QUIET};
use crate::flags::Flag;

const PLATFORM: FlagEntry = FlagEntry::value(
    "platform",
    "OS_ARCH",
    "Target platform, such as linux_amd64. Can be repeated. Defaults to the current platform.",
    Candidates::Words(&[
        "darwin_amd64",
        "darwin_arm64",
        "linux_amd64",
        "linux_arm64",
        "windows_amd64",
        "windows_arm64",
    ]),
);

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "login",
        prints: Prints::Messages,
        does: "Save an API token for a host",
        usage: "[HOST]",
        about: "Prompts for an API token for a host (app.terraform.io by default). Saves it in ~/.terraform.d/credentials.tfrc.json, or with the credentials helper set in the CLI configuration.",
        flags: &[&[NO_COLOR]],
        arguments: &[Candidates::None],
    },
    Command {
        name: "logout",
        prints: Prints::Messages,
        does: "Remove the saved API token for a host",
        usage: "[HOST]",
        about: "Removes the API token that \"plumb login\" or \"terraform login\" saved for a host (app.terraform.io by default). The token stays valid until you revoke it on that host.",
        flags: &[&[NO_COLOR]],
        arguments: &[Candidates::None],
    },
    Command {
        name: "fmt",
        prints: Prints::Data,
        does: "Format configuration files in the canonical style",
        usage: "[options] [FILE | DIRECTORY | -]...",
        about: "Formats .tf, .tfvars, .tftest.hcl, .tfmock.hcl and .tfquery.hcl files in the canonical style. Formats the working directory unless you name files or directories; \"-\" reads standard input. JSON files are not changed.",
        flags: &[&[
            FlagEntry::switch(
                "check",
                "Only check the formatting. Exits with 0 if all files are formatted, and 3 otherwise.",
            ),
            FlagEntry::switch("diff", "Show a diff of the formatting changes."),
            FlagEntry::turned_off("list", "Do not list the files whose formatting differs."),
            NO_COLOR,
            FlagEntry::switch("recursive", "Also format files in subdirectories."),
            FlagEntry::turned_off("write", "Do not overwrite the files."),
        ]],
        arguments: &[Candidates::Files],
    },
    Command {
        name: "get",
        prints: Prints::Messages,
        does: "Install the modules that the configuration calls",
        usage: "[options]",
        about: "",
        flags: &[
            VARIABLES,
            &[
                NO_COLOR,
                FlagEntry::switch(
                    "update",
                    "Update installed modules to the newest allowed versions.",
                ),
                TESTS,
            ],
        ],
        arguments: &[],
    },
    Command {
        name: "graph",
        prints: Prints::Data,
        does: "Print the dependency graph in DOT or Mermaid format",
        usage: "[options]",
        about: "Prints the resources of the configuration and their dependencies in the DOT format of Graphviz, or as a Mermaid flowchart.",
        flags: &[
            VARIABLES,
            &[
                QUIET,
                FlagEntry::value(
                    "format",
                    "FORMAT",
                    "The output format: dot (the default) or mermaid.",
                    Candidates::Words(&["dot", "mermaid"]),
                ),
                FlagEntry::value(
                    "type",
                    "TYPE",
                    "Show every step of an operation: plan, plan-refresh-only, plan-destroy or apply.",
                    Candidates::Words(&["plan", "plan-refresh-only", "plan-destroy", "apply"]),
                ),
                FlagEntry::value(
                    "plan",
                    "FILE",
                    "Show the steps that apply this saved plan.",
                    Candidates::Files,
                ),
                FlagEntry::switch(
                    "draw-cycles",
                    "With -type or -plan: highlight dependency cycles in red.",
                ),
                FlagEntry::hidden(Flag::IgnoredValue("module-depth")),
            ],
        ],
        arguments: &[],
    },
    Command {
        name: "metadata functions",
        prints: Prints::Data,
        does: "Print the signatures of all functions as JSON",
        usage: "-json",
        about: "",
        flags: &[&[DOCUMENT, QUIET]],
        arguments: &[],
    },
    Command {
        name: "modules",
        prints: Prints::Data,
        does: "Show which modules the configuration calls, and their versions",
        usage: "[options]",
        about: "",
        flags: &[VARIABLES, &[DOCUMENT, NO_COLOR]],
        arguments: &[],
    },
    Command {
        name: "providers",
        prints: Prints::Data,
        does: "Show which modules require which providers",
        usage: "[options]",
        about: "",
        flags: &[VARIABLES, &[NO_COLOR, FlagEntry::hidden(Flag::Unsupported("test-directory"))]],
        arguments: &[],
    },
    Command {
        name: "providers lock",
        prints: Prints::Messages,
        does: "Add provider checksums to the lock file, for any platform",
        usage: "[options] [PROVIDER]...",
        about: "Fetches the signed checksums of the required providers from their origin registries and writes them to .terraform.lock.hcl. Ignores the installation methods in the CLI configuration, and installs nothing.",
        flags: &[
            VARIABLES,
            &[
                FlagEntry::switch("enable-plugin-cache", "Use packages from the plugin cache."),
                FlagEntry::value(
                    "fs-mirror",
                    "DIR",
                    "Use this filesystem mirror instead of the origin registries.",
                    Candidates::Directories,
                ),
                FlagEntry::value(
                    "net-mirror",
                    "URL",
                    "Use this network mirror instead of the origin registries.",
                    Candidates::None,
                ),
                NO_COLOR,
                PLATFORM,
                FlagEntry::hidden(Flag::Unsupported("test-directory")),
            ],
        ],
        arguments: &[Candidates::None],
    },
    Command {
        name: "providers mirror",
        prints: Prints::Messages,
        does: "Copy the required providers into a directory",
        usage: "[options] DIRECTORY",
        about: "Downloads the required providers from their origin registries into a directory. Use the directory as a filesystem mirror, or serve it over HTTPS as a network mirror.\n\nTo fill the mirror of a deployment, give s3://BUCKET/providers as DIRECTORY and add -platform=linux_arm64.",
        flags: &[
            VARIABLES,
            &[
                FlagEntry::turned_off(
                    "lock-file",
                    "Ignore the lock file, and select versions from the constraints only.",
                ),
                NO_COLOR,
                PLATFORM,
            ],
        ],
        arguments: &[Candidates::Directories],
    },
    Command {
        name: "providers schema",
        prints: Prints::Data,
        does: "Print the schemas of the required providers as JSON",
        usage: "-json",
        about: "",
        flags: &[VARIABLES, &[DOCUMENT, QUIET]],
        arguments: &[],
    },
];
