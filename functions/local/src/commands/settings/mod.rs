//! `plumb settings`: changes a deployment's `deployment.toml` through a working copy.

mod difference;
mod live;
mod working_copy;

use super::record_edit::answers_yes;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::session::Session;
use crate::{deployment_file, project};
use live::{LiveSettings, Purpose, Revision};
use working_copy::{Basis, WorkingCopy};

const CHANGED: &str = "The settings have changed since you pulled them";

pub(super) async fn pull(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, download).await
}

pub(super) async fn diff(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, compare).await
}

pub(super) async fn push(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, upload).await
}

pub(super) async fn restore(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, bring_back).await
}

async fn open(
    session: &Session,
    flags: &Flags,
    purpose: Purpose,
) -> Result<(LiveSettings, WorkingCopy), Failure> {
    flags.at_most(0, "This command takes no arguments.")?;
    let (root, project) = project::locate(&session.directory.path, &session.environment)?;
    let live = LiveSettings::open(session, &root, project, flags.value("bucket"), purpose).await?;
    let copy = WorkingCopy::new(root, &live);
    Ok((live, copy))
}

async fn download(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let (live, copy) = open(session, flags, Purpose::Copy).await?;
    let Some(content) = live.read().await?.content else {
        let detail = format!(
            "{live} does not exist. Write {copy} with \"plumb setup\", and run {}. If it was deleted, run {}.",
            live.command("settings push"),
            live.command("settings restore")
        );
        return Err(Failure::error("The deployment has no settings", detail));
    };
    if let Some(message) = copy.replace(&content)? {
        session.reporter.print(&message);
    }
    session
        .reporter
        .print(&format!("Wrote {copy}. Edit it, and run {}.\n", live.command("settings push")));
    Ok(0)
}

async fn compare(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let (live, copy) = open(session, flags, Purpose::Validate).await?;
    let content = copy.read_valid(&live)?;
    let current = live.read().await?;
    if current.has(&content) {
        session.reporter.print(&format!("No changes. {copy} matches {live}.\n"));
        return Ok(0);
    }
    show_difference(session, &current, &content);
    match copy.basis(current.content.as_deref())? {
        Basis::Current | Basis::NotPulled => {}
        Basis::Outdated => {
            let advice = pull_again(&live);
            session.reporter.print(&format!("\n{CHANGED}, so a push is refused. {advice}\n"));
        }
        Basis::PulledFrom(origin) => {
            session.reporter.print(&format!("\n{}\n", other_deployment(&copy, &origin, &live)));
        }
    }
    Ok(0)
}

async fn upload(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let (live, copy) = open(session, flags, Purpose::Validate).await?;
    let content = copy.read_valid(&live)?;
    let current = live.read().await?;
    if current.has(&content) {
        copy.set_basis(&content)?;
        session.reporter.print(&format!("No changes. {copy} matches {live}.\n"));
        return Ok(0);
    }
    if current.content.is_some() && !flags.switch("force", false) {
        let advice = pull_again(&live);
        match copy.basis(current.content.as_deref())? {
            Basis::Current => {}
            Basis::Outdated => {
                return Err(Failure::error(CHANGED, format!("Nothing was written. {advice}")));
            }
            Basis::NotPulled => {
                let detail = format!(
                    "{copy} was not pulled from {live}, so it may undo a colleague's change. {advice} To replace the settings with your copy, add -force."
                );
                return Err(Failure::error("The settings were not pulled", detail));
            }
            Basis::PulledFrom(origin) => {
                let detail = other_deployment(&copy, &origin, &live);
                return Err(Failure::error("Your copy is from another deployment", detail));
            }
        }
    }
    let code = write_if_approved(session, flags, &live, &current, &content).await?;
    if code == 0 {
        copy.set_basis(&content)?;
    }
    Ok(code)
}

fn pull_again(live: &LiveSettings) -> String {
    let pull = live.command("settings pull");
    format!("Run {pull}, which keeps a backup of your copy, and make your change again.")
}

fn other_deployment(copy: &WorkingCopy, origin: &str, live: &LiveSettings) -> String {
    format!(
        "{copy} was pulled from {origin}, but this command uses {live}. If you meant the first, name its bucket with -bucket. If you meant the second, run {}, which keeps a backup of your copy.",
        live.command("settings pull")
    )
}

async fn bring_back(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let (live, _) = open(session, flags, Purpose::Validate).await?;
    let current = live.read().await?;
    let problem = match current.content.as_deref() {
        Some(content) if deployment_file::is_usable(content) => {
            session.reporter.print(&format!("{live} is valid, so nothing was restored.\n"));
            return Ok(0);
        }
        Some(content) => match deployment_file::parse(content) {
            Ok(_) => "is empty.".to_owned(),
            Err(error) => format!("is invalid: {error}"),
        },
        None => "does not exist.".to_owned(),
    };
    session.reporter.print(&format!("{live} {problem}\n\n"));
    let Some(content) = live.last_valid().await? else {
        let pull = live.command("settings pull");
        let push = live.command("settings push");
        let detail = format!(
            "No valid version of {live} is kept. Run {pull}, correct the file, and run {push}."
        );
        return Err(Failure::error("Nothing to restore", detail));
    };
    write_if_approved(session, flags, &live, &current, &content).await
}

/// Replaces the revision whose difference was shown, and no other. Returns the exit code.
async fn write_if_approved(
    session: &Session,
    flags: &Flags,
    live: &LiveSettings,
    current: &Revision,
    content: &[u8],
) -> Result<u8, Failure> {
    show_difference(session, current, content);
    let question = format!("Do you want to make these changes to {live}?");
    if !answers_yes(session, flags, &question).await? {
        session.reporter.print("Cancelled. Nothing was written.\n");
        return Ok(1);
    }
    live.replace(current, content).await?;
    let doctor = live.command("doctor");
    session.reporter.print(&format!("\nWrote {live}. To check it, run {doctor}.\n"));
    Ok(0)
}

fn show_difference(session: &Session, current: &Revision, content: &[u8]) {
    let old = current.content.as_deref().unwrap_or_default();
    session.reporter.write(|out| difference::write(old, content, out));
}
