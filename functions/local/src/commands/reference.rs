//! The hidden command that prints docs/reference/cli.md, from the table of commands.

use crate::command_table::{Command, ENVIRONMENT, FlagEntry, GLOBAL, sections};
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

Options take one dash or two, and go before the arguments. `plumb COMMAND -help` prints the same text as this page.
The [glossary](../concepts/glossary.md) defines the terms. See also [how to name runs and commits](terminal.md#runs-and-commits).
";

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
    text.push_str("\n## Environment variables\n");
    let variables = ENVIRONMENT.iter().map(|(name, says)| (format!("`{name}`"), *says));
    table("Variable", variables, &mut text);
    for section in &sections {
        let _ = writeln!(text, "\n## {}", section.title);
        for command in &section.commands {
            describe(command, &mut text);
        }
    }
    text
}

fn describe(command: &Command, text: &mut String) {
    let _ = writeln!(text, "\n### plumb {}\n", command.name);
    let _ = writeln!(text, "```text\nplumb {}\n```\n", command.synopsis());
    for line in command.description().lines() {
        // Indented lines are code blocks in Markdown too.
        let line = if line.starts_with(' ') { line.to_owned() } else { escaped(line) };
        let _ = writeln!(text, "{line}");
    }
    let flags = command.shown_flags();
    if !flags.is_empty() {
        options(flags.into_iter(), text);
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
