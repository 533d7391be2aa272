//! The engine's dependencies: clock, randomness, files, hooks and the stop signal. It accesses none
//! of them directly.

pub mod clock;
pub mod hooks;
pub mod identifiers;
pub mod in_flight;
pub mod random;
pub mod stop;
pub mod threads;

use crate::environment::clock::Clock;
use crate::environment::hooks::{Hook, HookAction};
use crate::environment::random::Random;

use language::files::FileSystem;
use providers::Providers;

use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The injected dependencies and settings of an operation.
#[derive(Clone)]
pub struct Environment {
    /// The file system for the configuration and the files that it names.
    pub files: Arc<dyn FileSystem>,
    /// The base of `abspath`, and `path.cwd` unless the command started elsewhere.
    pub working_directory: PathBuf,
    /// Set for a command at a terminal.
    pub process_directories: Option<ProcessDirectories>,
    /// The expansion of `~`.
    pub home_directory: Option<PathBuf>,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// Randomness for ids and for functions.
    pub random: Arc<dyn Random>,
    /// Starts providers.
    pub providers: Arc<dyn Providers>,
    /// The observers of the operation.
    pub hooks: Vec<Arc<dyn Hook>>,
    /// How many instances are worked on at once.
    pub parallelism: usize,
    /// `terraform.workspace`.
    pub workspace: Arc<str>,
}

/// The directories of a command that can differ from the working directory of its expressions.
#[derive(Clone, Debug)]
pub struct ProcessDirectories {
    /// The directory before `-chdir`.
    pub starting: PathBuf,
    /// The working directory without symbolic links.
    pub resolved: PathBuf,
}

impl Environment {
    /// The value of `path.cwd`.
    pub fn starting_directory(&self) -> &Path {
        match &self.process_directories {
            Some(process) => &process.starting,
            None => &self.working_directory,
        }
    }

    /// Calls every hook. Returns `Halt` if any of them does.
    pub fn hook(&self, call: impl Fn(&dyn Hook) -> HookAction) -> HookAction {
        self.hooks.iter().fold(HookAction::Continue, |action, hook| match call(&**hook) {
            HookAction::Halt => HookAction::Halt,
            HookAction::Continue => action,
        })
    }
}
