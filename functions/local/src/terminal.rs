//! Manages the live progress lines at the bottom of the terminal.

use crate::environment::ProcessEnvironment;
use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;
use views::live::{LiveTerminal, Painter, Size};
use views::{Clock, DEFAULT_WIDTH};

/// Global, because the whole process shares standard output and the lines drawn on it.
static LIVE: OnceLock<LiveTerminal> = OnceLock::new();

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
    let size = match io::stdout().is_terminal() {
        true => rustix::termios::tcgetwinsize(io::stdout()).ok(),
        false => None,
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
pub(crate) fn ask<T>(question: impl FnOnce() -> T) -> T {
    let Some(live) = LIVE.get() else { return question() };
    live.pause();
    let answer = question();
    live.resume();
    answer
}

/// Call this after SIGCONT. Other programs may have written to the terminal in the meantime, so the
/// old progress lines must not be overwritten.
pub(crate) fn continued() {
    if let Some(live) = LIVE.get() {
        live.forget_frame();
    }
}

/// Clears the progress lines before exit. Ordinary output stays on the screen.
pub(crate) fn finish() {
    if let Some(live) = LIVE.get() {
        live.without_frame(|| ());
    }
}
