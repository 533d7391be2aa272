//! Manages the live progress lines at the bottom of the terminal.

use crate::environment::ProcessEnvironment;
use providers::children::TERMINAL;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcgetpgrp, tcsetattr};
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use views::live::{LiveTerminal, Painter, Size};
use views::{Clock, DEFAULT_WIDTH};

/// Global, because the whole process shares standard output and the lines drawn on it.
static LIVE: OnceLock<LiveTerminal> = OnceLock::new();

static WAS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Whether to show live progress: output goes to a user's terminal that can move its cursor.
pub(crate) fn is_followed(environment: &ProcessEnvironment) -> bool {
    let terminal = io::stdout().is_terminal();
    let capable = environment.get("TERM").is_some_and(|term| term != "dumb");
    terminal && capable && !is_automated(environment) && environment.get("NO_COLOR").is_none()
}

/// Whether the command runs in automation or CI, even if standard output is a terminal.
pub(crate) fn is_automated(environment: &ProcessEnvironment) -> bool {
    environment.in_automation() || environment.get("CI").is_some()
}

/// Starts the live display. `painter` draws the progress lines below the ordinary output.
pub(crate) fn follow(clock: Clock, painter: Painter) -> LiveTerminal {
    let live = LIVE.get_or_init(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if let Some(live) = LIVE.get() {
                live.try_clear();
            }
            before(panic);
        }));
        LiveTerminal::new(Box::new(io::stdout()), clock, Box::new(size), painter)
    });
    live.clone()
}

/// The size of the terminal, or a default if standard output is not one.
pub(crate) fn size() -> Size {
    let size = if io::stdout().is_terminal() {
        rustix::termios::tcgetwinsize(io::stdout()).ok()
    } else {
        None
    };
    match size {
        Some(size) if size.ws_col > 0 && size.ws_row > 0 => {
            Size { columns: size.ws_col.into(), rows: size.ws_row.into() }
        }
        _ => Size { columns: DEFAULT_WIDTH, rows: 24 },
    }
}

/// One of the two standard output streams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Channel {
    Stdout,
    #[default]
    Stderr,
}

/// Writes to standard error. That is usually the same terminal, so the progress lines are cleared
/// first.
pub(crate) fn write_error(text: &[u8]) {
    let write = || {
        let _ = io::stderr().write_all(text);
    };
    match LIVE.get() {
        Some(live) => live.without_frame(write),
        None => write(),
    }
}

/// Runs a prompt with the live progress paused.
pub(crate) fn with_progress_paused<T>(question: impl FnOnce() -> T) -> T {
    let Some(live) = LIVE.get() else { return question() };
    live.pause();
    let answer = question();
    live.resume();
    answer
}

/// Call this after a signal, which may end a child process while it asks for a password.
pub(crate) fn interrupted() {
    WAS_INTERRUPTED.store(true, Ordering::Relaxed);
}

/// Clears the progress lines before exit. Ordinary output stays on the screen.
pub(crate) fn finish() {
    if let Some(live) = LIVE.get() {
        live.without_frame(|| ());
    }
    if WAS_INTERRUPTED.load(Ordering::Relaxed) {
        // This fails if there is no terminal.
        let _ = restore_echo();
    }
}

/// Turns echo on if a password prompt has left it off. The raw mode of a pager is left alone.
fn restore_echo() -> io::Result<()> {
    let terminal = File::open(TERMINAL)?;
    let mut modes = tcgetattr(&terminal)?;
    let line_modes = modes.local_modes & (LocalModes::ICANON | LocalModes::ECHO);
    if line_modes == LocalModes::ICANON && tcgetpgrp(&terminal)? == rustix::process::getpgrp() {
        modes.local_modes.insert(LocalModes::ECHO);
        // Flushing keeps a partly typed password from the shell.
        tcsetattr(&terminal, OptionalActions::Flush, &modes)?;
    }
    Ok(())
}
