//! The types of the command table's entries: commands and their flags.

use crate::flags::Flag;

/// A command's name, help texts, flags and arguments.
pub(crate) struct Command {
    /// The name as it is typed, such as `state list`.
    pub(crate) name: &'static str,
    pub(crate) prints: Prints,
    /// A one-line summary, without a full stop.
    pub(crate) does: &'static str,
    /// The arguments as the usage line shows them: `[options] ADDRESS`.
    pub(crate) usage: &'static str,
    /// The long description, which may be empty. Paragraphs are separated by an empty line.
    pub(crate) about: &'static str,
    /// The flags, in groups so that commands can share them.
    pub(crate) flags: &'static [&'static [FlagEntry]],
    /// What to complete for each positional argument. The last entry applies to all further ones.
    pub(crate) arguments: &'static [Candidates],
}

/// What a command writes to standard output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Prints {
    /// Only its result. Warnings, notes and prompts go to standard error.
    #[default]
    Data,
    /// Text for people, including warnings. With `-json` it prints data.
    Messages,
    /// Text for people, or with `-json` Terraform's stream of messages. Both include warnings.
    Progress,
}

impl Command {
    /// The name, followed by the usage.
    pub(crate) fn synopsis(&self) -> String {
        format!("{} {}", self.name, self.usage).trim_end().to_owned()
    }

    /// The long description, or else the summary as a sentence.
    pub(crate) fn description(&self) -> String {
        match self.about {
            "" => format!("{}.", self.does),
            about => about.to_owned(),
        }
    }

    /// All flags, including hidden ones.
    pub(crate) fn flags(&self) -> impl Iterator<Item = &'static FlagEntry> {
        self.flags.iter().copied().flatten()
    }

    /// The flags that the help lists, sorted by name.
    pub(crate) fn shown_flags(&self) -> Vec<&'static FlagEntry> {
        let mut shown: Vec<_> = self.flags().filter(|entry| !entry.says.is_empty()).collect();
        shown.sort_by_key(|entry| entry.flag.name());
        shown
    }
}

/// A flag of a command.
pub(crate) struct FlagEntry {
    pub(crate) flag: Flag,
    /// The value that the help shows after `=`, such as `FILE` or `false`. Empty if there is none.
    pub(crate) written: &'static str,
    /// The help text. Empty for a hidden flag.
    pub(crate) says: &'static str,
    /// What to complete for the flag's value.
    pub(crate) takes: Candidates,
}

/// The values that shell completion offers for an argument or flag.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Candidates {
    /// Nothing is offered.
    #[default]
    None,
    /// File names, which the shell completes itself.
    Files,
    /// Directory names, which the shell completes itself.
    Directories,
    /// Addresses of recorded resource instances.
    Addresses,
    /// Names of workspaces.
    Workspaces,
    /// Names of root outputs.
    Outputs,
    /// A fixed list of words.
    Words(&'static [&'static str]),
}

impl FlagEntry {
    /// A boolean flag that is off by default.
    pub(crate) const fn switch(name: &'static str, says: &'static str) -> FlagEntry {
        FlagEntry { flag: Flag::Switch(name), written: "", says, takes: Candidates::None }
    }

    /// A boolean flag that is on by default, so the help shows it as `-NAME=false`.
    pub(crate) const fn turned_off(name: &'static str, says: &'static str) -> FlagEntry {
        FlagEntry { flag: Flag::Switch(name), written: "false", says, takes: Candidates::None }
    }

    /// A flag that takes a value.
    pub(crate) const fn value(
        name: &'static str,
        written: &'static str,
        says: &'static str,
        takes: Candidates,
    ) -> FlagEntry {
        FlagEntry { flag: Flag::Value(name), written, says, takes }
    }

    /// A flag that is parsed but not listed in the help.
    pub(crate) const fn hidden(flag: Flag) -> FlagEntry {
        FlagEntry { flag, written: "", says: "", takes: Candidates::None }
    }

    /// The flag as the help shows it: `-out=FILE`.
    pub(crate) fn display(&self) -> String {
        let name = self.flag.name();
        match (self.written, name) {
            ("", _) => format!("-{name}"),
            (written, "var") => format!("-{name} '{written}'"),
            (written, _) => format!("-{name}={written}"),
        }
    }
}
