//! Runs a command of this program in the directory of an estate.

use crate::reporter::to_stderr;
use crate::session::Session;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;
use values::quote::shell_word;
use views::product::COMMAND;

/// An estate to run a command in.
pub(super) struct Target {
    pub(super) name: String,
    pub(super) directory: PathBuf,
    /// Whether `plumb.toml` defines it.
    pub(super) is_defined: bool,
}

impl Target {
    /// The command with which the user applies this estate.
    pub(super) fn apply_command(&self, session: &Session) -> String {
        if session.directory.terragrunt.is_some() {
            return "terragrunt apply".to_owned();
        }
        let estate = self.is_defined.then_some(self.name.as_str());
        format!("{} apply", program(session, &self.directory, estate))
    }
}

/// `plumb` with the options that select a directory and an estate from the user's own directory.
pub(super) fn program(session: &Session, directory: &Path, estate: Option<&str>) -> String {
    let path = directory.strip_prefix(&session.environment.started_in).unwrap_or(directory);
    let path = path.to_string_lossy();
    let chdir = (!path.is_empty()).then(|| format!(" -chdir={}", shell_word(&path)));
    let estate = estate.map(|name| format!(" -estate={}", shell_word(name)));
    format!("{COMMAND}{}{}", chdir.unwrap_or_default(), estate.unwrap_or_default())
}

/// Runs a command of this program in an estate. Returns its standard output if it succeeds. Its
/// errors go to standard error.
pub(super) async fn output_of(
    session: &Session,
    target: &Target,
    arguments: &[&str],
) -> Option<Vec<u8>> {
    let mut command = Command::new(&session.environment.program);
    // `path.cwd` and relative paths in the environment refer to the directory before `-chdir`.
    command.current_dir(&session.environment.started_in);
    command.arg(format!("-chdir={}", target.directory.display()));
    command.args(target.is_defined.then(|| format!("-estate={}", target.name)));
    command.args(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::inherit()).kill_on_drop(true);
    let output = async { command.spawn()?.wait_with_output().await }.await;
    let output = output.inspect_err(|error| to_stderr(&format!("Cannot start plumb: {error}.\n")));
    output.ok().filter(|output| output.status.success()).map(|output| output.stdout)
}
