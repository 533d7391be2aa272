//! `plumb man`: manual pages, generated from the command table.

use crate::command_table::{Command, ENVIRONMENT, FlagEntry, GLOBAL, commands};
use crate::invocation::Invocation;
use crate::reporter::to_stderr;
use crate::whole_file::{self, Readers};
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;

/// Writes all pages into a directory, or prints the main page if no directory is given.
pub(super) fn run(invocation: &Invocation) -> u8 {
    let flags = match super::parsed(invocation) {
        Ok(flags) => flags,
        Err(code) => return code,
    };
    let directory = match flags.positional.as_slice() {
        [] => {
            let _ = std::io::stdout().write_all(overview().as_bytes());
            return 0;
        }
        [directory] => directory,
        _ => {
            to_stderr("The man command takes at most one argument: a directory.\n");
            return 1;
        }
    };
    match write_all(Path::new(directory)) {
        Ok(()) => 0,
        Err(error) => {
            to_stderr(&format!("The man pages could not be written to {directory}: {error}.\n"));
            1
        }
    }
}

fn write_all(directory: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(directory)?;
    let write = |name: &str, text: String| {
        whole_file::write(&directory.join(format!("{name}.1")), text.as_bytes(), Readers::Everybody)
    };
    write("plumb", overview())?;
    commands().try_for_each(|command| write(&page_name(command), page(command)))
}

fn page_name(command: &Command) -> String {
    format!("plumb-{}", command.name.replace(' ', "-"))
}

fn header(name: &str) -> String {
    let version = env!("CARGO_PKG_VERSION");
    let title = name.to_uppercase();
    format!(".TH \"{}\" 1 \"\" \"plumb {version}\" \"Plumbline\"\n", escaped(&title))
}

fn page(command: &Command) -> String {
    let name = page_name(command);
    let mut text = header(&name);
    let does = escaped(command.does);
    let _ = write!(text, ".SH NAME\n{} \\- {does}\n.SH SYNOPSIS\n", escaped(&name));
    let _ = writeln!(text, ".B plumb\n[global options]\n.B {}", escaped(command.name));
    if !command.usage.is_empty() {
        let _ = writeln!(text, "{}", line(command.usage));
    }
    text.push_str(".SH DESCRIPTION\n");
    paragraphs(&command.description(), &mut text);
    let flags = command.shown_flags();
    if !flags.is_empty() {
        text.push_str(".SH OPTIONS\n");
        for entry in flags {
            flag(entry, &mut text);
        }
    }
    text.push_str(".SH SEE ALSO\n.BR plumb (1)\n");
    text
}

fn overview() -> String {
    let mut text = header("plumb");
    text.push_str(
        ".SH NAME\nplumb \\- plan, validate and apply Terraform configuration\n.SH SYNOPSIS\n.B plumb\n[global options] command [arguments]\n.SH DESCRIPTION\nPlans, validates and applies Terraform configuration. State is stored as one record per resource instance, without a global lock.\nEach command has its own man page, such as plumb\\-plan(1) and plumb\\-state\\-mv(1).\n.SH COMMANDS\n",
    );
    for command in commands() {
        let _ = writeln!(text, ".TP\n.B {}\n{}.", escaped(command.name), line(command.does));
    }
    text.push_str(".SH GLOBAL OPTIONS\nGive these before the command.\n");
    for entry in GLOBAL {
        flag(entry, &mut text);
    }
    text.push_str(".SH ENVIRONMENT\n");
    for (name, says) in ENVIRONMENT {
        let _ = writeln!(text, ".TP\n.B {}\n{}", escaped(name), line(says));
    }
    text
}

fn flag(entry: &FlagEntry, text: &mut String) {
    let _ = writeln!(text, ".TP\n.B {}\n{}", escaped(&entry.display()), line(entry.says));
}

fn paragraphs(about: &str, text: &mut String) {
    for paragraph in about.split('\n') {
        match paragraph {
            "" => text.push_str(".PP\n"),
            example if example.starts_with(' ') => {
                let _ = writeln!(text, ".nf\n{}\n.fi", escaped(example));
            }
            paragraph => {
                let _ = writeln!(text, "{}", line(paragraph));
            }
        }
    }
}

/// Escapes a line of text. roff treats a line that starts with `.` or `'` as a command.
fn line(text: &str) -> String {
    if text.starts_with(['.', '\'']) { format!("\\&{}", escaped(text)) } else { escaped(text) }
}

/// Escapes backslashes and hyphens for roff.
fn escaped(text: &str) -> String {
    text.replace('\\', "\\e").replace('-', "\\-")
}
