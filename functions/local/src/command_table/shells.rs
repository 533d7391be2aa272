//! Commands about the program itself: version, help, completions and manual pages.

use super::entry::{Candidates, Command, Prints};
use super::terminal_flags::{DOCUMENT, QUIET};

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "completions",
        prints: Prints::Data,
        does: "Print a shell completion script",
        usage: "bash | zsh | fish",
        about: "Prints a script that completes commands, options, files, workspace names and resource addresses. To load it:\n\n    bash: source <(plumb completions bash)\n    zsh:  source <(plumb completions zsh)\n    fish: plumb completions fish | source",
        flags: &[&[QUIET]],
        arguments: &[Candidates::Words(&["bash", "zsh", "fish"]), Candidates::None],
    },
    Command {
        name: "man",
        prints: Prints::Data,
        does: "Generate man pages",
        usage: "[DIRECTORY]",
        about: "Writes man pages for plumb and each of its commands to a directory. Without a directory, prints the main page; read it with: plumb man | man -l -",
        flags: &[&[QUIET]],
        arguments: &[Candidates::Directories, Candidates::None],
    },
    Command {
        name: "version",
        prints: Prints::Data,
        does: "Show the version",
        usage: "[options]",
        about: "",
        flags: &[&[DOCUMENT, QUIET]],
        arguments: &[],
    },
    Command {
        name: "help",
        prints: Prints::Data,
        does: "List all commands, or show the help for one",
        usage: "[COMMAND]",
        about: "",
        flags: &[],
        arguments: &[],
    },
];
