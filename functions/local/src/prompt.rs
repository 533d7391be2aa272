//! Interactive prompts.

use crate::signals::Signals;
use crate::terminal::{self, Channel};
use engine_model::environment::stop::{Stop, StopLevel};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use std::io::{self, BufRead, Write};

/// Prompts at the terminal and returns the trimmed answer.
///
/// # Errors
/// If input ends, or the user interrupts.
pub(crate) async fn ask(
    stop: &Stop,
    channel: Channel,
    title: String,
    description: String,
) -> io::Result<String> {
    // A blocking read cannot be cancelled. The process exits without waiting for this thread.
    let asking =
        move || terminal::with_progress_paused(|| ask_at_terminal(channel, &title, &description));
    let line = tokio::task::spawn_blocking(asking);
    tokio::select! {
        answer = line => answer.unwrap_or_else(|error| Err(io::Error::other(error))),
        () = stop.reached(StopLevel::Graceful) => Err(io::ErrorKind::Interrupted.into()),
    }
}

/// Like [`ask`], but does not echo the input.
///
/// # Errors
/// As [`ask`].
pub(crate) async fn ask_secret(
    stop: &Stop,
    channel: Channel,
    title: String,
    description: String,
) -> io::Result<String> {
    // Handle signals before turning echo off. Otherwise a signal would end the process and leave
    // the terminal without echo.
    let mut signals = Signals::listen()?;
    // The guard lives here, not in the reading thread, so that echo returns even if that never
    // ends.
    let _hidden = Hidden::begin();
    tokio::select! {
        answer = ask(stop, channel, title, description) => answer,
        _ = signals.next() => Err(io::ErrorKind::Interrupted.into()),
    }
}

/// Turns off the terminal's echo until it is dropped.
struct Hidden(Termios);

impl Hidden {
    /// Returns `None` if standard input is not a terminal.
    fn begin() -> Option<Hidden> {
        let before = tcgetattr(io::stdin()).ok()?;
        let mut hidden = before.clone();
        hidden.local_modes.remove(LocalModes::ECHO);
        tcsetattr(io::stdin(), OptionalActions::Now, &hidden).ok()?;
        Some(Hidden(before))
    }
}

impl Drop for Hidden {
    fn drop(&mut self) {
        // If this fails, the terminal is gone and there is nothing to restore.
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0);
    }
}

fn ask_at_terminal(channel: Channel, title: &str, description: &str) -> io::Result<String> {
    let out: &mut dyn Write = match channel {
        Channel::Stdout => &mut io::stdout(),
        Channel::Stderr => &mut io::stderr(),
    };
    writeln!(out, "{title}")?;
    for line in description.lines() {
        writeln!(out, "  {line}")?;
    }
    write!(out, "\n  Enter a value: ")?;
    out.flush()?;
    let mut line = String::new();
    let read = io::stdin().lock().read_line(&mut line)?;
    writeln!(out)?;
    match read {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(line.trim().to_owned()),
    }
}
