//! Checks the estates of a project. Each gets a process of its own, because providers run in the process's working directory.

use super::ONE_ESTATE;
use crate::commands::remote;
use crate::failure::Failure;
use crate::flags::UsageError;
use crate::project;
use crate::reporter::to_stderr;
use crate::session::Session;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;
use views::drift_report::{DriftOutcome, EstateDrift};

/// Checks the estate that `-estate` names, or else all of `plumb.toml`, or else the working directory.
pub(super) async fn check(session: &Session) -> Result<Vec<EstateDrift>, Failure> {
    let (root, project) = project::locate(session.directory.origin(), &session.environment)?;
    let selected = session.names_estate().then(|| session.deployed_estate()).transpose()?;
    // Only Terragrunt's copy of a unit has its configuration and inputs.
    let is_only_one = project.estates.is_empty() || session.directory.terragrunt.is_some();
    if is_only_one && session.directory.has_configuration() {
        let (name, own) = (session.project()?.estate.name, session.default_project()?.estate.name);
        let estate = session.names_estate().then(|| own.as_str());
        return Ok(vec![check_one(session, &session.directory.path, estate, name.as_str()).await]);
    }
    let mut found = Vec::new();
    for (name, estate) in &project.estates {
        // The selected estate may be a workspace of this one.
        if selected.as_ref().is_none_or(|it| it.as_str().split("..").next() == Some(name)) {
            found.push(check_one(session, &root.join(&estate.directory), Some(name), name).await);
        }
    }
    if found.is_empty() {
        let detail = format!(
            "There is no such estate here. To check estates from this machine, run this command next to their plumb.toml. For the report of a deployment, set -remote=URL or {}.",
            remote::REMOTE_VARIABLE
        );
        return Err(UsageError::other("No deployment specified", detail).into());
    }
    Ok(found)
}

/// The process writes its errors to standard error, and its result to standard output.
async fn check_one(
    session: &Session,
    directory: &Path,
    estate: Option<&str>,
    name: &str,
) -> EstateDrift {
    let mut command = Command::new(&session.environment.program);
    command.arg(format!("-chdir={}", directory.display()));
    command.args(estate.map(|estate| format!("-estate={estate}")));
    command.args(["drift", "-no-color", &format!("-{ONE_ESTATE}")]);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::inherit()).kill_on_drop(true);
    let output = async { command.spawn()?.wait_with_output().await }.await;
    let output = output.inspect_err(|error| to_stderr(&format!("Cannot start plumb: {error}.\n")));
    let succeeded = output.ok().filter(|output| output.status.success());
    succeeded.and_then(|output| serde_json::from_slice(&output.stdout).ok()).unwrap_or_else(|| {
        to_stderr(&format!("The estate {name} could not be checked.\n"));
        let mut check = super::check::new_check(session, DriftOutcome::NotChecked, 0);
        check.code = Some("plan".to_owned());
        EstateDrift::new(name, vec![(check, Vec::new())])
    })
}
