//! Renders the checks of a store's settings: the full report, the error for a refused store, and
//! the notes of a run that continues.

use crate::colour::Colour;
use records::contract::{
    Finding, Note, NoteKind, Outcome, Refusal, Remedy, Report, ReportedFinding,
};
use serde::Serialize;
use std::io::{self, Write};

/// Version of the JSON.
pub const FORMAT_VERSION: &str = "1.0";

/// The report in JSON.
#[derive(Serialize)]
struct Document<'a> {
    format_version: &'static str,
    /// Whether everything passed.
    clean: bool,
    /// Whether a run would refuse the store.
    refused: bool,
    #[serde(flatten)]
    report: &'a Report,
}

/// Writes one JSON object and a newline: every finding in the order of the settings.
///
/// # Errors
/// If the writer fails.
pub fn write_json(report: &Report, out: &mut dyn Write) -> io::Result<()> {
    let document = Document {
        format_version: FORMAT_VERSION,
        clean: report.is_clean(),
        refused: report.refuses(),
        report,
    };
    serde_json::to_writer(&mut *out, &document)?;
    writeln!(out)
}

/// Writes a line for every finding, with its purpose and fix if it did not pass, and then whether a
/// run would use the store.
///
/// # Errors
/// If the writer fails.
pub fn write_text(report: &Report, colour: Colour, out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, "{}", colour.paint("[bold]{}[reset]", &[report.location()]))?;
    for reported in report.findings() {
        write_reported(reported, colour, out)?;
    }
    if report.findings().is_empty() {
        // A directory has no settings that its guarantees depend on.
        return writeln!(out, "This kind of store has no settings to check.");
    }
    let (template, text) = if report.refuses() {
        ("[bold][red]{}[reset]", "Plumbline will refuse to use this store.")
    } else if report.is_clean() {
        ("[bold][green]{}[reset]", "The store meets all requirements.")
    } else {
        (
            "[bold][yellow]{}[reset]",
            "Plumbline will use this store and print a note for each finding above.",
        )
    };
    writeln!(out, "\n{}", colour.paint(template, &[text]))
}

fn write_reported(
    reported: &ReportedFinding,
    colour: Colour,
    out: &mut dyn Write,
) -> io::Result<()> {
    let finding = &reported.finding;
    let outcome = if reported.waived {
        format!("{}, waived", finding.outcome)
    } else {
        finding.outcome.to_string()
    };
    let name = format!("{:20}", finding.setting.name());
    let outcome = format!("{outcome:12}");
    let template = match finding.outcome {
        Outcome::Passed => "  [green]✓[reset] {} {} {}",
        Outcome::NotChecked => "  - {} {} {}",
        Outcome::Warned => "  [yellow]![reset] {} {} {}",
        Outcome::Unreadable | Outcome::Failed => "  [red]✗[reset] {} {} {}",
    };
    writeln!(out, "{}", colour.paint(template, &[&name, &outcome, &finding.found]))?;
    if finding.outcome != Outcome::Passed {
        writeln!(out, "      {}", finding.protects)?;
    }
    write_remedy(finding.remedy.as_ref(), "      ", out)
}

/// Writes why a store is refused: a headline, each failed finding with its purpose and fix, and a
/// closing line if there are several.
///
/// # Errors
/// If the writer fails.
pub fn write_refusal(refusal: &Refusal, colour: Colour, out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "{}",
        colour.paint("[bold][red]Error: [reset][bold]{}[reset]", &[&refusal.headline()])
    )?;
    for finding in &refusal.findings {
        writeln!(out)?;
        write_failed_finding(refusal, finding, colour, out)?;
    }
    match refusal.closing() {
        Some(closing) => writeln!(out, "\n{closing}"),
        None => Ok(()),
    }
}

fn write_failed_finding(
    refusal: &Refusal,
    finding: &Finding,
    colour: Colour,
    out: &mut dyn Write,
) -> io::Result<()> {
    let name = finding.setting.name();
    writeln!(out, "{}", colour.paint("[bold]{}[reset]: {}", &[name, &finding.found]))?;
    writeln!(out, "{}", finding.protects)?;
    write_remedy(finding.remedy.as_ref(), "", out)?;
    match refusal.about_waiver(finding) {
        Some(waiver) => writeln!(out, "{waiver}"),
        None => Ok(()),
    }
}

fn write_remedy(remedy: Option<&Remedy>, indent: &str, out: &mut dyn Write) -> io::Result<()> {
    let Some(remedy) = remedy else { return Ok(()) };
    writeln!(out, "{indent}{}", remedy.advice)?;
    for command in &remedy.commands {
        // Never wrapped, so that it can be copied.
        writeln!(out, "{indent}  {command}")?;
    }
    Ok(())
}

/// Writes the notes about a store that a run uses anyway.
///
/// # Errors
/// If the writer fails.
pub fn write_notes(notes: &[Note], colour: Colour, out: &mut dyn Write) -> io::Result<()> {
    for note in notes {
        let word = match note.kind {
            NoteKind::NotChecked => "Not checked",
            _ => "Warning",
        };
        let name = note.setting.name();
        let line = colour.paint("[bold][yellow]{}: [reset]{}: {}", &[word, name, &note.text]);
        writeln!(out, "{line}")?;
    }
    Ok(())
}
