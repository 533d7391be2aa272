//! Sends long output through the user's pager.

use crate::environment::ProcessEnvironment;
use crate::terminal;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::process::{Child, Command, Stdio};
use tokio::signal::unix::{SignalKind, signal};

/// The default options for `less`: exit if the text fits on one screen, show colours, and leave the
/// text on the screen.
const LESS: &str = "FRX";

/// Writes through the pager in an interactive terminal, and to standard output otherwise.
pub(crate) fn write(
    environment: &ProcessEnvironment,
    is_wanted: bool,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) {
    let pager = if is_wanted { pager(environment) } else { None };
    match pager.and_then(|pager| start(&pager, environment)) {
        Some(child) => pipe_to_pager(child, write),
        None => {
            let mut out = BufWriter::new(io::stdout().lock());
            // A closed pipe is not an error.
            let _ = write(&mut out).and_then(|()| out.flush());
        }
    }
}

/// The pager's command line, or `None` if no pager should be used.
fn pager(environment: &ProcessEnvironment) -> Option<String> {
    let watched = io::stdout().is_terminal() && io::stdin().is_terminal();
    if !watched || terminal::is_automated(environment) || environment.get("TERM") == Some("dumb") {
        return None;
    }
    match environment.pager() {
        None => Some("less".to_owned()),
        Some("" | "cat") => None,
        Some(pager) => Some(pager.to_owned()),
    }
}

fn start(pager: &str, environment: &ProcessEnvironment) -> Option<Child> {
    // Use a shell only if the command needs one. With a shell, a missing pager would go unnoticed.
    let plain = |c: char| c.is_alphanumeric() || " -_./+=,:".contains(c);
    let mut command = if pager.chars().all(plain) {
        let mut words = pager.split_whitespace();
        let mut command = Command::new(words.next()?);
        command.args(words);
        command
    } else {
        let mut command = Command::new("sh");
        command.args(["-c", pager]);
        command
    };
    if environment.get("LESS").is_none() {
        command.env("LESS", LESS);
    }
    command.stdin(Stdio::piped()).spawn().ok()
}

fn pipe_to_pager(mut child: Child, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) {
    // Ctrl-C is meant for the pager, where it stops a search, so it must not end this process.
    let interrupts = signal(SignalKind::interrupt());
    if let Some(pipe) = child.stdin.take() {
        let mut out = io::BufWriter::new(pipe);
        // The pager closes the pipe if the user quits early.
        let _ = write(&mut out).and_then(|()| out.flush());
    }
    let _ = child.wait();
    drop(interrupts);
}
