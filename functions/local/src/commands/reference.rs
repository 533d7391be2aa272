//! The hidden command that prints docs/reference/cli.md, from the table of commands.

use crate::command_table::{Command, ENVIRONMENT, FlagEntry, GLOBAL, sections};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;

/// The name of the hidden command.
pub(super) const COMMAND: &str = "__reference";

const INTRODUCTION: &str = "\
<!-- Generated from functions/local/src/command_table. To update: plumb __reference > docs/reference/cli.md -->

# CLI reference

```text
plumb [global options] <command> [options] [arguments]
```

Options take one dash or two, and go before the arguments. `plumb COMMAND -help` prints a command's
text with all its options. The [glossary](../concepts/glossary.md) defines the terms. See also [how to name runs and commits](terminal.md#runs-and-commits).
";

/// The page describes an option only once if at least this many commands have it.
const COMMON: usize = 3;

/// The options that several commands have, by their form and description.
struct CommonOptions(BTreeMap<(String, &'static str), &'static FlagEntry>);

impl CommonOptions {
    fn among<'c>(commands: impl Iterator<Item = &'c Command>) -> CommonOptions {
        let mut uses: BTreeMap<_, Vec<&FlagEntry>> = BTreeMap::new();
        for flag in commands.flat_map(Command::shown_flags) {
            uses.entry((flag.display(), flag.says)).or_default().push(flag);
        }
        uses.retain(|_, flags| flags.len() >= COMMON);
        CommonOptions(uses.into_iter().map(|(key, flags)| (key, flags[0])).collect())
    }

    fn contains(&self, flag: &FlagEntry) -> bool {
        self.0.contains_key(&(flag.display(), flag.says))
    }
}

pub(super) fn run() -> u8 {
    u8::from(std::io::stdout().write_all(page().as_bytes()).is_err())
}

fn page() -> String {
    let mut text = INTRODUCTION.to_owned();
    let sections = sections();
    for section in &sections {
        let rows = section.commands.iter().map(|command| {
            let link = format!("[`{}`](#plumb-{})", command.name, command.name.replace(' ', "-"));
            (link, command.does)
        });
        table(section.title, rows, &mut text);
    }
    text.push_str("\n## Global options\n");
    options(GLOBAL.iter(), &mut text);
    let commands = sections.iter().flat_map(|section| section.commands.iter().copied());
    let common = CommonOptions::among(commands);
    text.push_str("\n## Common options\n\n");
    text.push_str(
        "Every command takes `-no-color`. Each command names the others that it takes.\n",
    );
    options(common.0.values().copied(), &mut text);
    text.push_str("\n## Environment variables\n");
    let variables = ENVIRONMENT.iter().map(|(name, says)| (format!("`{name}`"), *says));
    table("Variable", variables, &mut text);
    for section in &sections {
        let _ = writeln!(text, "\n## {}", section.title);
        for command in &section.commands {
            describe(command, &common, &mut text);
        }
    }
    text
}

fn describe(command: &Command, common: &CommonOptions, text: &mut String) {
    let _ = writeln!(text, "\n### plumb {}\n", command.name);
    let _ = writeln!(text, "```text\nplumb {}\n```\n", command.synopsis());
    for line in command.description().lines() {
        // Indented lines are code blocks in Markdown too.
        let line = if line.starts_with(' ') { line.to_owned() } else { escaped(line) };
        let _ = writeln!(text, "{line}");
    }
    let mut own = Vec::new();
    let mut names = Vec::new();
    for flag in command.shown_flags() {
        if !common.contains(flag) {
            own.push(flag);
        } else if flag.flag.name() != "no-color" {
            names.push(format!("`-{}`", flag.flag.name()));
        }
    }
    if !own.is_empty() {
        options(own.into_iter(), text);
    }
    if !names.is_empty() {
        let _ = writeln!(text, "\n[Common options](#common-options): {}", names.join(", "));
    }
}

fn options(flags: impl Iterator<Item = &'static FlagEntry>, text: &mut String) {
    let rows = flags.map(|flag| (format!("`{}`", flag.display().replace('|', "\\|")), flag.says));
    table("Option", rows, text);
}

/// Each row is a cell of Markdown and a description in plain text.
fn table(heading: &str, rows: impl Iterator<Item = (String, &'static str)>, text: &mut String) {
    let _ = writeln!(text, "\n| {heading} | Description |\n|---|---|");
    for (name, description) in rows {
        let _ = writeln!(text, "| {name} | {} |", escaped(description));
    }
}

/// Escapes plain text for Markdown.
fn escaped(text: &str) -> String {
    let mut markdown = String::new();
    for c in text.chars() {
        if matches!(c, '\\' | '*' | '|' | '<' | '[' | '~') {
            markdown.push('\\');
        }
        markdown.push(c);
    }
    markdown
}
