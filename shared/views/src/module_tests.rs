//! Renders the results of module tests as text.

use crate::colour::Colour;
use crate::layout::wrap;
use crate::plan_text::{TextOptions, write_plan};
use crate::plan_view::PlanView;
use crate::product::NAME;
use crate::shown_state::ShownState;
use crate::state_text::write_state;
use engine_model::module_tests::{
    FileProgress, Leftovers, RunReport, ShownResult, TestStatus, TestSummary,
};
use std::fmt::Write as _;
use std::io::{self, Write};
use values::address::shown;

/// The word for a test status.
pub fn status_word(status: TestStatus) -> &'static str {
    match status {
        TestStatus::Pending => "pending",
        TestStatus::Skip => "skip",
        TestStatus::Pass => "pass",
        TestStatus::Fail | TestStatus::Error => "fail",
    }
}

fn painted(status: TestStatus, colour: Colour) -> String {
    let template = match status {
        TestStatus::Pass => "[green]{}",
        TestStatus::Fail | TestStatus::Error => "[red]{}",
        TestStatus::Pending | TestStatus::Skip => "[light_gray]{}",
    };
    colour.paint(template, &[status_word(status)])
}

/// The status line of a test file.
pub fn file_line(name: &str, progress: FileProgress, colour: Colour) -> String {
    let status_text = match progress {
        FileProgress::Starting => colour.paint("[light_gray]in progress", &[]),
        FileProgress::TearingDown => colour.paint("[light_gray]tearing down", &[]),
        FileProgress::Complete(status) => painted(status, colour),
    };
    format!("{name}... {status_text}\n")
}

/// The status line of a test run.
pub fn run_line(name: &str, status: TestStatus, colour: Colour) -> String {
    format!("  run {name:?}... {}\n", painted(status, colour))
}

/// Writes a run's plan or resulting state, if the report has one.
///
/// # Errors
/// If the writer fails.
pub fn write_shown(
    report: &RunReport,
    options: TextOptions,
    out: &mut dyn Write,
) -> io::Result<()> {
    match &report.shown {
        None => Ok(()),
        Some(ShownResult::Planned(plan)) => {
            write_plan(&PlanView::new(plan), options, out)?;
            writeln!(out)
        }
        Some(ShownResult::Applied { state, plan }) => {
            writeln!(out)?;
            write_state(&ShownState::made(state, plan), options.colour, out)?;
            writeln!(out)
        }
    }
}

/// The final line, with the counts of passed, failed and skipped runs.
pub fn summary_text(summary: TestSummary, colour: Colour) -> String {
    let mut text = match summary.status {
        TestStatus::Fail | TestStatus::Error => colour.paint("\n[red]Failure!", &[]),
        TestStatus::Pass | TestStatus::Skip | TestStatus::Pending => {
            colour.paint("\n[green]Success!", &[])
        }
    };
    let failed = summary.failed + summary.errored;
    let _ = write!(text, " {} passed, {failed} failed", summary.passed);
    if summary.skipped > 0 {
        let _ = write!(text, ", {} skipped", summary.skipped);
    }
    text.push_str(".\n");
    text
}

/// The line that introduces the errors from destroying a run's resources.
pub fn destroying_failed(location: &str, width: usize) -> String {
    let text = format!(
        "{NAME} encountered an error destroying resources created while executing {location}."
    );
    wrap(&text, width) + "\n"
}

/// Lists the objects that could not be deleted.
pub fn left_text(location: &str, leftovers: &Leftovers, width: usize) -> String {
    let text = format!(
        "\n{NAME} left the following resources in state after executing {location}, and they need to be cleaned up manually:\n"
    );
    let mut text = wrap(&text, width);
    push_objects(leftovers, &mut text);
    text
}

/// Lists the objects that remain after tests were interrupted.
pub fn abandoned_text(location: &str, leftovers: &Leftovers, width: usize) -> String {
    let text = format!(
        "\n{NAME} was interrupted while executing {location}, and has not deleted the following resources:\n"
    );
    let mut text = wrap(&text, width);
    push_objects(leftovers, &mut text);
    text
}

fn push_objects(leftovers: &Leftovers, text: &mut String) {
    for (address, deposed) in &leftovers.objects {
        let address = shown(address);
        let _ = match deposed {
            None => writeln!(text, "  - {address}"),
            Some(key) => writeln!(text, "  - {address} ({key})"),
        };
    }
}
