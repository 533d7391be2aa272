//! Takes a command to the directory of the estate that `-estate` names, or refuses to work on an
//! empty directory instead.

use super::remote::REMOTE_VARIABLE;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::project;
use crate::session::Session;
use crate::terragrunt::WorkingCopy;
use crate::working_directory::has_configuration;
use std::path::{Path, PathBuf};

/// The first words of the commands that need an estate's configuration or records.
const ESTATE_COMMANDS: [&str; 22] = [
    "adopt",
    "apply",
    "console",
    "contract",
    "destroy",
    "dismiss",
    "explain",
    "force-release",
    "import",
    "init",
    "migrate",
    "migrate-store",
    "output",
    "plan",
    "query",
    "refresh",
    "runs",
    "show",
    "state",
    "taint",
    "untaint",
    "workspace",
];

/// The first words of the commands that also work on a module that belongs to no estate.
const MODULE_COMMANDS: [&str; 6] = ["get", "graph", "modules", "providers", "test", "validate"];

/// Commands that read the directory's configuration before, or without, selecting an estate.
const CONFIGURATION_COMMANDS: [&str; 16] = [
    "apply",
    "console",
    "destroy",
    "get",
    "graph",
    "import",
    "init",
    "modules",
    "plan",
    "providers",
    "providers lock",
    "providers schema",
    "query",
    "refresh",
    "test",
    "validate",
];

/// The directory of the estate that `-estate` names, if the command needs it and would run
/// elsewhere. `PLUMB_ESTATE` never changes the directory: if it were left set, a `destroy` would
/// hit another estate than the one the user is in.
pub(super) fn find(
    invocation: &Invocation,
    flags: &Flags,
    environment: &ProcessEnvironment,
) -> Option<PathBuf> {
    let name = invocation.estate.as_ref()?;
    let command = invocation.command.first()?.as_str();
    let current_directory =
        invocation.directory.as_deref().unwrap_or(Path::new(".")).canonicalize().ok()?;
    // An invalid plumb.toml, an unknown name and a missing directory are reported by the command.
    let (root, project) = project::locate(&current_directory, environment).ok()?;
    let estate_directory = root.join(&project.estates.get(name)?.directory).canonicalize().ok()?;
    let is_in_estate =
        || {
            project.estates.values().map(|table| root.join(&table.directory)).any(|directory| {
                directory.canonicalize().is_ok_and(|path| path == current_directory)
            })
        };
    // The two options then name different estates, and either may be the mistake.
    let is_contradicted = invocation.directory.is_some() && is_in_estate();
    let is_for_deployment = flags.value("remote").is_some()
        || command == "runs"
            && (environment.get(REMOTE_VARIABLE).is_some() || flags.switch("html", false));
    let shows_file_here = command == "show"
        && flags.positional.first().is_some_and(|file| current_directory.join(file).is_file());
    let needs_it = ESTATE_COMMANDS.contains(&command)
        || MODULE_COMMANDS.contains(&command)
            && (!has_configuration(&current_directory) || is_in_estate());
    let stays = estate_directory == current_directory
        || is_contradicted
        || is_for_deployment
        || shows_file_here
        || WorkingCopy::detect(&current_directory, environment).is_some();
    (needs_it && !stays).then_some(estate_directory)
}

/// A directory that has a configuration is not checked, because `PLUMB_ESTATE` may stay set while a
/// module is validated.
///
/// # Errors
/// If the directory has no configuration, and is not that of the estate which `-estate` or
/// `PLUMB_ESTATE` names.
pub(super) fn check(session: &Session, command: &str, flags: &Flags) -> Result<(), Failure> {
    let has_other_source = session.names_saved_plan
        || ["remote", "from-module", "plan"].iter().any(|flag| flags.value(flag).is_some());
    if session.names_estate()
        && CONFIGURATION_COMMANDS.contains(&command)
        && !has_other_source
        && !session.directory.has_configuration()
    {
        session.default_project()?;
    }
    Ok(())
}
