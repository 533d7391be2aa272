//! `plumb show`: prints the current state, a state file or a saved plan.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use crate::{pager, plan_file};
use backends::RunError;
use engine_model::saved_plan::{PlannedCommit, SavedPlan, SavedPlanError, UnverifiedPlan};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::source::Sources;
use std::io::{self, Write};
use values::quote::shell_word;
use values::remedy::PLUMB;
use views::diagnostics::{self, DiagnosticOptions};
use views::page::{PageOptions, run_file_page};
use views::run_report::{Fact, Message, NextStep, PlanReport, RunReport, write_summary};
use views::{ShownState, plan_text, sets, shown_plan, state_json, state_text};

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, show).await
}

async fn show(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(1, "Expected at most one positional argument.")?;
    let json = flags.switch("json", false);
    let reads = flags.switch("reads", false);
    let paged = !flags.switch("no-pager", false);
    let reports = flags.switch("html", false) || flags.switch("summary", false);
    if flags.value("out").is_some() && !reports {
        let detail = format!("To save other output, redirect it: {PLUMB} show > FILE.");
        return Err(UsageError::other("The -out option requires -html or -summary", detail).into());
    }
    match flags.positional.first() {
        Some(path) if reports => report(session, flags, path),
        Some(path) => {
            let bytes = plan_file::read(path)?;
            match UnverifiedPlan::parse(&bytes) {
                Err(SavedPlanError::NotAPlan) if !reads => {
                    write_state(session, read_state_file(session, path, &bytes).await?, json, paged)
                }
                parsed => {
                    let parsed = parsed.map_err(|error| unreadable_plan(path, error))?;
                    plan(session, &parsed, json, reads, paged)
                }
            }
        }
        None if reports => {
            let detail = format!(
                "The -html and -summary options require a saved plan. Create one with \"{PLUMB} plan -out=FILE\"."
            );
            Err(UsageError::other("Plan file required", detail).into())
        }
        None if reads => {
            let detail = format!(
                "The -reads option requires a saved plan. Create one with \"{PLUMB} plan -out=FILE\"."
            );
            Err(UsageError::other("Plan file required", detail).into())
        }
        None => state(session, json, paged).await,
    }
}

fn plan(
    session: &Session,
    plan: &UnverifiedPlan,
    json: bool,
    reads: bool,
    paged: bool,
) -> Result<u8, Failure> {
    let saved = plan.contents_for_showing();
    if json {
        session.reporter.write(|out| shown_plan::write_json(saved, reads, out));
    } else if reads {
        pager::write(&session.environment, paged, |out| sets::write_sets(saved, out));
    } else {
        let view = shown_plan::view(&saved.plan, &saved.bundle);
        let options = session.reporter.text;
        pager::write(&session.environment, paged, |out| {
            plan_text::write_plan(&view, options, out)?;
            write_rollback_warning(session, saved, out)
        });
    }
    Ok(0)
}

fn rollback_warning(plan: &SavedPlan) -> Option<Diagnostic> {
    PlannedCommit::from_plan(plan)?.rollback_warning()
}

/// The warning belongs to the plan's text, which a pipeline may post for a review.
fn write_rollback_warning(
    session: &Session,
    plan: &SavedPlan,
    out: &mut dyn Write,
) -> io::Result<()> {
    let text = session.reporter.text;
    let options = DiagnosticOptions { colour: text.colour, width: text.width };
    let warning = Diagnostics::from_iter(rollback_warning(plan));
    diagnostics::write_text(&warning, &Sources::new(), options, out)
}

/// Reads a saved plan for display only: its signature is not verified.
///
/// # Errors
/// If the file cannot be read, or is not a saved plan.
pub(super) fn saved_plan(path: &str) -> Result<UnverifiedPlan, Failure> {
    let bytes = plan_file::read(path)?;
    Ok(UnverifiedPlan::parse(&bytes).map_err(|error| unreadable_plan(path, error))?)
}

fn unreadable_plan(path: &str, error: SavedPlanError) -> Diagnostic {
    match error {
        SavedPlanError::NotAPlan => Diagnostic::error(
            "Failed to read the given file as a plan file",
            format!(
                "{path} is not a saved plan of Plumbline, which cannot use plans made by Terraform. Create one with \"{PLUMB} plan -out=FILE\"."
            ),
        ),
        error => RunError::from(error).to_diagnostic(),
    }
}

async fn read_state_file(
    session: &Session,
    path: &str,
    bytes: &[u8],
) -> Result<(ShownState, Diagnostics), Failure> {
    let state = engine_model::state_file::read(bytes).map_err(|error| {
        Failure::error(
            "Failed to read the given file as a state or plan file",
            format!(
                "{path} is not a saved plan of Plumbline, which cannot use plans made by Terraform. Create one with \"{PLUMB} plan -out=FILE\".\n\nIt cannot be read as a state either: {error}."
            ),
        )
    })?;
    let providers = session.providers(&session.directory.locks()?)?;
    Ok(handlers::state::shown_state(&*providers, &state).await)
}

/// Writes a saved plan as an HTML page (`-html`) or as a summary (`-summary`).
fn report(session: &Session, flags: &Flags, path: &str) -> Result<u8, Failure> {
    let plan = saved_plan(path)?;
    let saved = plan.contents_for_showing();
    let view = shown_plan::view(&saved.plan, &saved.bundle);
    let mut plan_report = PlanReport::new(&view);
    plan_report.id = Some(saved.id.to_string());
    plan_report.expires = Some(saved.expires);
    let mut out = Vec::new();
    let written = if flags.switch("html", false) {
        let sentence = "Nothing changes until this plan is applied. The apply first checks that the plan is still valid; you can also check that now.";
        let file = shell_word(path);
        let next = NextStep {
            sentence: sentence.to_owned(),
            commands: vec![
                ("Check the plan".to_owned(), format!("{PLUMB} validate -plan={file}")),
                ("Apply the plan".to_owned(), format!("{PLUMB} apply {file}")),
            ],
        };
        let report = RunReport {
            estate: saved.estate.to_string(),
            status: "saved plan".to_owned(),
            facts: vec![Fact::code("Plan digest", plan.digest().to_string())],
            next: plan_report.has_changes().then_some(next),
            verdicts: saved.snapshot.clone(),
            messages: Vec::from_iter(rollback_warning(saved).map(|warning| Message {
                error: false,
                text: format!("{}. {}", warning.summary, warning.detail),
            })),
            plan: Some(plan_report),
            ..RunReport::default()
        };
        out.write_all(run_file_page(&report, None, PageOptions::default()).as_bytes())
    } else {
        write_summary(&plan_report, session.reporter.text.colour, &mut out)
            .and_then(|()| write_rollback_warning(session, saved, &mut out))
    };
    written.map_err(|error| Failure::error("Failed to write the plan", error.to_string()))?;
    super::remote::write_out(session, flags, &out)?;
    Ok(0)
}

async fn state(session: &Session, json: bool, paged: bool) -> Result<u8, Failure> {
    let Some(shown) = read(session).await? else {
        session.reporter.write(|out| {
            if json { state_json::write_no_state(out) } else { writeln!(out, "No state.") }
        });
        return Ok(0);
    };
    write_state(session, shown, json, paged)
}

fn write_state(
    session: &Session,
    (state, diagnostics): (ShownState, Diagnostics),
    json: bool,
    paged: bool,
) -> Result<u8, Failure> {
    if diagnostics.has_errors() {
        return Err(Failure::Diagnostics(diagnostics, std::sync::Arc::new(Sources::new())));
    }
    let colour = session.reporter.text.colour;
    if json {
        session.reporter.write(|out| state_json::write_state(&state, out));
    } else {
        pager::write(&session.environment, paged, |out| {
            state_text::write_state(&state, colour, out)
        });
    }
    Ok(0)
}

/// The estate's state, decoded with the providers' schemas. `None` if there are no records.
///
/// # Errors
/// If the records cannot be read.
pub(super) async fn read(session: &Session) -> Result<Option<(ShownState, Diagnostics)>, Failure> {
    let Some(estate) = session.shown_estate().await? else { return Ok(None) };
    let reading = estate.read().await.map_err(RunError::from)?;
    if reading.header.is_none() {
        return Ok(None);
    }
    let providers = session.providers(&session.directory.locks()?)?;
    Ok(Some(handlers::state::shown_state(&*providers, &reading.state).await))
}
