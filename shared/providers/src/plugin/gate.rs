//! The gate: a copy of this program that becomes a plugin or command once a byte arrives on its
//! standard input. It exits if we die before the watchdog knows of it.
//!
//! On a terminal, the child shares our process group, and must survive Ctrl-C and a hang-up until
//! we stop it. Safe Rust cannot ignore a signal, so a shell does that and then becomes the gate.

use crate::children::{FAMILY_VARIABLE, Placement, TERMINAL};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

/// The first argument of a gate that we start ourselves.
const DIRECT: &str = "gate";
/// The first argument of a gate that the shell starts. The second is the child's standard input.
const AFTER_SHELL: &str = "terminal-gate";
const SHELL: &str = "/bin/sh";
/// SIGTERM is left out: Go programs exit on it in any case, and `kill` must end a tunnel.
const IGNORE_SIGNALS: &str = r#"trap '' INT HUP; exec "$@""#;
/// A shell changes some variables, and drops those with names such as `TF_VAR_my-name`. So each
/// `NAME=VALUE` passes it as the value of a numbered variable with this prefix.
const WRAPPED: &str = "PLUMB_GATE_";

/// A program to start through a gate.
pub(super) struct Gated<'a> {
    pub(super) program: &'a Path,
    pub(super) args: &'a [OsString],
    /// The whole environment. Of two variables with one name, the later one counts.
    pub(super) environment: Vec<(OsString, OsString)>,
    pub(super) placement: Placement,
    /// Whether its standard input is the terminal, if it is placed there. Otherwise it has none.
    pub(super) reads_terminal: bool,
}

impl Gated<'_> {
    /// The command that starts the gate. `own_program` with `own_args` must call [`run`].
    pub(super) fn command(self, own_program: &Path, own_args: &[OsString]) -> Command {
        let mut command;
        // A minimal container may have no shell. Go plugins ignore Ctrl-C by themselves.
        if self.placement == Placement::Terminal && Path::new(SHELL).exists() {
            let input = if self.reads_terminal { TERMINAL } else { "/dev/null" };
            command = Command::new(SHELL);
            command.args(["-c", IGNORE_SIGNALS, "sh"]).arg(own_program).args(own_args);
            command.args([AFTER_SHELL, input]).env_clear();
            for (number, (name, value)) in self.environment.into_iter().enumerate() {
                command.env(format!("{WRAPPED}{number}"), [name, value].join(OsStr::new("=")));
            }
        } else {
            command = Command::new(own_program);
            command.args(own_args).arg(DIRECT).env_clear().envs(self.environment);
        }
        self.placement.apply(&mut command);
        command.arg(self.program).args(self.args).stdin(Stdio::piped());
        command
    }
}

/// Runs as the gate. Returns only if `release` ends, or the program cannot be executed.
pub(super) fn run(args: &[OsString], mut release: impl Read) -> io::Result<()> {
    let mut command;
    match args {
        [mode, program, args @ ..] if mode == DIRECT => {
            command = Command::new(program);
            command.args(args).stdin(Stdio::null());
        }
        [mode, input, program, args @ ..] if mode == AFTER_SHELL => {
            // The terminal may have been closed in the meantime.
            let input = File::options().read(true).write(true).open(input);
            command = Command::new(program);
            command.args(args).stdin(input.map_or_else(|_| Stdio::null(), Stdio::from));
            unwrap_environment(&mut command);
            command.env(FAMILY_VARIABLE, std::process::id().to_string());
        }
        _ => return Err(io::Error::new(io::ErrorKind::InvalidInput, "unknown watchdog arguments")),
    }
    if release.read(&mut [0])? == 0 {
        return Ok(());
    }
    let error = command.exec();
    let program = command.get_program().display();
    Err(io::Error::new(error.kind(), format!("{program} could not be run: {error}")))
}

fn unwrap_environment(command: &mut Command) {
    command.env_clear();
    for variable in (0..).map_while(|number| std::env::var_os(format!("{WRAPPED}{number}"))) {
        let mut parts = variable.as_bytes().splitn(2, |byte| *byte == b'=').map(OsStr::from_bytes);
        command.envs(parts.next().zip(parts.next()));
    }
}
