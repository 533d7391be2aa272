//! Ensures that plugins end when this process does, even if it is killed.
//!
//! A killed process cannot clean up. So a second copy of this program, the watchdog, waits on a
//! pipe whose write end only we hold. When the pipe closes, it kills the registered processes.
//! Each plugin starts through a gate, which executes it only after it is registered.

use super::gate::{self, Gated};
use crate::children::Family;
use rustix::process::Pid;
use std::collections::HashSet;
use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// How to start this program so that it calls [`run`] with the arguments that follow `args`.
#[derive(Clone, Debug)]
pub struct WatchdogCommand {
    /// The path of this program's executable.
    pub program: PathBuf,
    /// The hidden subcommand that makes the program call [`run`].
    pub args: Vec<OsString>,
}

/// The entry point of a process started by a [`WatchdogCommand`]. As the watchdog, it waits until
/// `input`, its standard input, ends. As a gate, it executes a plugin.
///
/// # Errors
/// If the plugin cannot be run, or `input` cannot be read. The caller should report the error on
/// its standard error and exit with a failure.
pub fn run(args: impl IntoIterator<Item = OsString>, input: impl Read) -> io::Result<()> {
    let args: Vec<OsString> = args.into_iter().collect();
    if args.is_empty() {
        watch(input);
        Ok(())
    } else {
        gate::run(&args, input)
    }
}

fn watch(input: impl Read) {
    let mut families = HashSet::new();
    for line in BufReader::new(input).lines().map_while(Result::ok) {
        if let Some(family) = line.strip_prefix('+').and_then(decode) {
            families.insert(family);
        } else if let Some(family) = line.strip_prefix('-').and_then(decode) {
            families.remove(&family);
        }
    }
    for family in families {
        family.kill();
    }
}

/// A line for the watchdog, which registers a family with `+` and forgets it with `-`.
fn encode(sign: char, family: Family) -> String {
    match family {
        Family::Group(leader) => format!("{sign}{}\n", leader.as_raw_nonzero()),
        Family::Tree { root, group } => format!("{sign}{} in {group}\n", root.as_raw_nonzero()),
    }
}

fn decode(text: &str) -> Option<Family> {
    let id = |text: &str| text.parse().ok().and_then(Pid::from_raw);
    match text.split_once(" in ") {
        Some((root, group)) => Some(Family::Tree { root: id(root)?, group: group.parse().ok()? }),
        None => id(text).map(Family::Group),
    }
}

/// The parent's handle to the watchdog process.
pub(super) struct Watchdog {
    command: WatchdogCommand,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    running: Option<Child>,
    families: HashSet<Family>,
}

impl Watchdog {
    pub(super) fn new(command: WatchdogCommand) -> Watchdog {
        Watchdog { command, state: Mutex::default() }
    }

    /// The command that becomes `program` once a byte is written to its standard input.
    pub(super) fn gate(&self, program: Gated<'_>) -> Command {
        program.command(&self.command.program, &self.command.args)
    }

    /// Registers `family`, so that the watchdog kills it if this process dies.
    pub(super) fn register(&self, family: Family) -> io::Result<()> {
        let mut state = self.lock();
        state.families.insert(family);
        self.notify(&mut state, '+', family)
    }

    /// Forgets a family that has ended, because its ID may be reused.
    pub(super) fn unregister(&self, family: Family) {
        let mut state = self.lock();
        if state.families.remove(&family) {
            // If the watchdog cannot be reached, it has exited and will kill nothing.
            let _ = self.notify(&mut state, '-', family);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn notify(&self, state: &mut State, sign: char, family: Family) -> io::Result<()> {
        let line = encode(sign, family);
        if let Some(stdin) = state.running.as_mut().and_then(|child| child.stdin.as_mut())
            && stdin.write_all(line.as_bytes()).is_ok()
        {
            return Ok(());
        }
        // The watchdog has not started yet or was killed. Start a new one and register everything.
        if let Some(mut old) = state.running.take() {
            let _ = old.kill();
            let _ = old.wait();
        }
        let mut child = Command::new(&self.command.program)
            .args(&self.command.args)
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        let registrations: String =
            state.families.iter().map(|family| encode('+', *family)).collect();
        if let Some(stdin) = child.stdin.as_mut() {
            stdin.write_all(registrations.as_bytes())?;
        }
        state.running = Some(child);
        Ok(())
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        if let Some(mut child) = self.lock().running.take() {
            drop(child.stdin.take());
            let _ = child.wait();
        }
    }
}
