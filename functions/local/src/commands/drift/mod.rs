//! `plumb drift`: the report of a deployment, or a check of this project's estates from this
//! machine.

mod check;
mod estates;
mod other_estates;
mod target;

use super::remote;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use check::Checked;
use std::collections::BTreeMap;
use values::quote::shell_word;
use values::remedy::PLUMB;
use views::drift_report::DriftReport;
use views::findings::{QuietFindings, REVERT_FLAGS};
use views::page::{PageOptions, write_drift_page};

/// The hidden flag of the process that checks one estate.
const ONE_ESTATE: &str = "one-estate";
/// With `-detailed-exitcode`: an estate needs attention.
const DRIFTED: u8 = 2;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, report).await
}

async fn report(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(
        0,
        "This command takes no arguments. To select an estate, use the global -estate option.",
    )?;
    if flags.switch(ONE_ESTATE, false) {
        return check::run(session).await;
    }
    let detailed = flags.switch("detailed-exitcode", false);
    let is_local = flags.switch("local", false);
    if is_local && flags.value("remote").is_some() {
        let detail = "The -local and -remote options are mutually exclusive.";
        return Err(UsageError::other("Incompatible options", detail).into());
    }
    if !is_local && remote::is_configured(session, flags) {
        if detailed {
            return judge_deployment(session, flags).await;
        }
        if flags.switch("html", false) || flags.switch("json", false) {
            return remote::encoded_drift(session, flags).await;
        }
        let report = remote::drift_report(session, flags).await?;
        write(session, flags, &report, &|estate| submit_command(session, flags, estate))?;
        return Ok(0);
    }
    let checked = estates::check(session).await?;
    let commands: BTreeMap<String, String> =
        checked.iter().map(|check| (check.estate.clone(), check.apply_command.clone())).collect();
    let report = DriftReport::new(checked.into_iter().map(Checked::conclude).collect());
    write(session, flags, &report, &|estate| commands.get(estate).cloned().unwrap_or_default())?;
    Ok(exit_code(&report, detailed))
}

/// `-detailed-exitcode` with a deployment: prints its report, for the selected estate or for all,
/// and derives the exit code from it.
async fn judge_deployment(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let mut report = remote::drift_report(session, flags).await?;
    if session.names_estate() {
        let name = session.deployed_estate()?;
        let Some(estate) = report.estates.into_iter().find(|estate| estate.estate == name.as_str())
        else {
            let detail = format!(
                "The deployment's drift report has no estate {:?}. Check the name, that deployment.toml defines it, and that you may read it.",
                name.as_str()
            );
            return Err(Failure::error("No such estate", detail));
        };
        report = DriftReport::new(vec![estate]);
    }
    write(session, flags, &report, &|estate| submit_command(session, flags, estate))?;
    if let Some(estate) = report.estates.iter().find(|estate| estate.looks.is_empty()) {
        let detail = format!(
            "The drift of an estate is unknown until its first check. Start one for each such estate, as in `{PLUMB} submit -drift` with -estate={}, or set its `schedule` in deployment.toml.",
            shell_word(&estate.estate)
        );
        return Err(Failure::error("Not every estate has been checked", detail));
    }
    Ok(exit_code(&report, true))
}

/// The command that reverts an estate's targets through the deployment.
fn submit_command(session: &Session, flags: &Flags, estate: &str) -> String {
    let program = target::program(session, &session.directory.path, Some(estate));
    let remote = flags.value("remote").map(|url| format!(" -remote={}", shell_word(url)));
    format!("{program} submit{} {REVERT_FLAGS}", remote.unwrap_or_default())
}

/// `revert` returns the command that reverts an estate's targets.
fn write(
    session: &Session,
    flags: &Flags,
    report: &DriftReport,
    revert: &dyn Fn(&str) -> String,
) -> Result<(), Failure> {
    let quiet =
        if flags.switch("all", false) { QuietFindings::Listed } else { QuietFindings::Counted };
    let mut content = Vec::new();
    // Writing to memory does not fail.
    let _ = if flags.switch("html", false) {
        write_drift_page(report, PageOptions::default(), &mut content)
    } else if flags.switch("json", false) {
        report.write_json(&mut content)
    } else {
        report.write_text(session.reporter.text.colour, revert, quiet, &mut content)
    };
    remote::write_out(session, flags, &content)
}

/// A failed check takes precedence over drift, so that a CI job never mistakes it for a result.
fn exit_code(report: &DriftReport, detailed: bool) -> u8 {
    match report.counts() {
        (_, 1..) => 1,
        (1.., _) if detailed => DRIFTED,
        _ => 0,
    }
}
