//! The process's environment, read once.

use project_settings::paths::normalize;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use views::product::Program;

/// The environment variables and process details that commands use.
pub(crate) struct ProcessEnvironment {
    /// The path of this program, for starting it again, for example as the watchdog.
    pub(crate) program: PathBuf,
    /// The program whose name this one was started with, for example through a link.
    pub(crate) invoked_as: Program,
    /// The working directory before `-chdir`.
    pub(crate) started_in: PathBuf,
    variables: BTreeMap<String, String>,
    /// The whole environment, including values that are not UTF-8, for child processes.
    pub(crate) inherited: Vec<(OsString, OsString)>,
}

impl ProcessEnvironment {
    pub(crate) fn read(program: OsString) -> ProcessEnvironment {
        let inherited: Vec<(OsString, OsString)> = std::env::vars_os().collect();
        let variables = inherited
            .iter()
            .filter_map(|(name, value)| Some((name.to_str()?, value.to_str()?)))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        let file_name = Path::new(&program).file_name().unwrap_or_default();
        let invoked_as = Program::from_command(&file_name.to_string_lossy());
        // Not every system resolves a link, such as one named `terraform`.
        let resolved = std::env::current_exe().and_then(std::fs::canonicalize);
        let program = resolved.unwrap_or_else(|_| program.into());
        let started_in = std::env::current_dir().unwrap_or_default();
        ProcessEnvironment { program, invoked_as, started_in, variables, inherited }
    }

    /// The value of a variable, unless it is unset or empty.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// All variables whose names and values are valid UTF-8.
    pub(crate) fn variables(&self) -> impl Iterator<Item = (&str, &str)> {
        self.variables.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The `TF_VAR_*` variables, with their full names.
    pub(crate) fn input_variables(&self) -> BTreeMap<String, String> {
        self.variables
            .iter()
            .filter(|(name, _)| name.starts_with("TF_VAR_"))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }

    /// Returns `$PWD`, which keeps the names of symbolic links, if it leads to the directory
    /// `resolved`, and otherwise `resolved`. Go's `os.Getwd` does the same for Terraform.
    pub(crate) fn as_entered(&self, resolved: &Path) -> PathBuf {
        let shell_directory = self
            .get("PWD")
            .map(Path::new)
            .filter(|pwd| pwd.is_absolute())
            .map(normalize)
            .filter(|pwd| pwd.canonicalize().is_ok_and(|path| path == resolved));
        shell_directory.unwrap_or_else(|| resolved.to_owned())
    }

    pub(crate) fn home(&self) -> Option<PathBuf> {
        self.get("HOME").map(PathBuf::from)
    }

    /// The folder that caches provider schemas and checksums. `None` if the cache is turned off or
    /// there is no home directory.
    pub(crate) fn provider_cache(&self) -> Option<PathBuf> {
        let directory = match self.get("PLUMB_CACHE_DIR") {
            Some("off") => return None,
            Some(path) => self.started_in.join(path),
            None => {
                let xdg = self.get("XDG_CACHE_HOME").map(PathBuf::from);
                let places = [xdg, self.home().map(|home| home.join(".cache"))];
                // Ignore a relative path: it could point into a repository, whose files are not
                // trusted.
                places.into_iter().flatten().find(|path| path.is_absolute())?.join("plumb")
            }
        };
        Some(directory.join("providers"))
    }

    /// Whether `TF_IN_AUTOMATION` is set, which turns off suggestions of commands to run next.
    pub(crate) fn in_automation(&self) -> bool {
        self.get("TF_IN_AUTOMATION").is_some()
    }

    /// The value of `PAGER`, even if it is empty, which turns the pager off.
    pub(crate) fn pager(&self) -> Option<&str> {
        self.variables.get("PAGER").map(String::as_str)
    }

    /// Whether `TF_INPUT` allows prompts. This is the default for `-input`.
    pub(crate) fn input(&self) -> bool {
        !matches!(self.get("TF_INPUT"), Some("0" | "f" | "F" | "false" | "FALSE" | "False"))
    }

    /// Whether to use colours on standard output.
    pub(crate) fn colours(&self) -> bool {
        let capable = self.get("TERM") != Some("dumb");
        capable && self.get("NO_COLOR").is_none() && std::io::stdout().is_terminal()
    }

    /// The name of the user who runs the command.
    pub(crate) fn user(&self) -> String {
        let name = self.get("USER").or_else(|| self.get("LOGNAME")).map(str::to_owned);
        name.unwrap_or_else(|| format!("uid {}", rustix::process::getuid().as_raw()))
    }
}
