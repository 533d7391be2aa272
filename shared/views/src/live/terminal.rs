//! Writes permanent output and the changing frame to a terminal.
//!
//! The cursor rests where the next output goes, and the frame is drawn below it. Only text after
//! the cursor is ever erased, so a prompt that a child process writes stays on the screen.

use crate::activity::Clock;
use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Milliseconds between two frames.
const PERIOD: i64 = 100;

const ERASE_AFTER_CURSOR: &str = "\x1b[J";
/// Moves down a row, and scrolls if necessary. Unlike a newline, it keeps the column.
const INDEX: &str = "\x1bD";
const SAVE_CURSOR: &str = "\x1b7";
const RESTORE_CURSOR: &str = "\x1b8";

/// The size of a terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// The width, in columns.
    pub columns: usize,
    /// The height, in rows.
    pub rows: usize,
}

/// Builds the lines of a frame for a time in milliseconds and a size. Returns no lines if there is
/// nothing to show.
pub type Painter = Arc<dyn Fn(i64, Size) -> Vec<String> + Send + Sync>;

/// A writer to a terminal that keeps a frame of changing lines below what is written. Text becomes
/// visible when it is flushed. All clones write to the same terminal.
#[derive(Clone)]
pub struct LiveTerminal(Arc<Mutex<Inner>>);

struct Inner {
    out: Box<dyn Write + Send>,
    clock: Clock,
    size: Box<dyn Fn() -> Size + Send>,
    painter: Painter,
    /// Text written since the last flush.
    unflushed: Vec<u8>,
    /// Flushed text that waits for the next frame.
    ready: Vec<u8>,
    /// Whether the text above the frame ends with a whole line.
    at_line_start: bool,
    /// Whether frames are suspended, because something else is using the terminal.
    paused: bool,
    /// The frame that is on the screen.
    frame: Vec<String>,
    /// When something was last written.
    drawn: i64,
}

impl LiveTerminal {
    /// Writes to `out`. `size` returns its current size.
    pub fn new(
        out: Box<dyn Write + Send>,
        clock: Clock,
        size: Box<dyn Fn() -> Size + Send>,
        painter: Painter,
    ) -> LiveTerminal {
        LiveTerminal(Arc::new(Mutex::new(Inner {
            out,
            clock,
            size,
            painter,
            unflushed: Vec::new(),
            ready: Vec::new(),
            at_line_start: true,
            paused: false,
            frame: Vec::new(),
            drawn: i64::MIN,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Redraws if anything has changed. Call it about ten times a second.
    pub fn draw(&self) {
        // A broken terminal must not stop the work.
        let _ = self.lock().draw(true);
    }

    /// Writes pending text, erases the frame, and gives `write` sole use of the terminal.
    pub fn without_frame<T>(&self, write: impl FnOnce() -> T) -> T {
        let mut inner = self.lock();
        let _ = inner.clear();
        let result = write();
        // The output ended with a newline, or was a prompt, which the user ends with Enter.
        inner.at_line_start = true;
        result
    }

    /// Erases the frame until [`LiveTerminal::resume`]. Text is still written.
    pub fn pause(&self) {
        let mut inner = self.lock();
        inner.paused = true;
        let _ = inner.clear();
    }

    /// Draws frames again. The cursor must be at the start of a line.
    pub fn resume(&self) {
        let mut inner = self.lock();
        inner.paused = false;
        inner.at_line_start = true;
    }

    /// Erases the frame unless the terminal is locked. It is for use after a panic, when this
    /// thread may hold the lock.
    pub fn try_clear(&self) {
        if let Ok(mut inner) = self.0.try_lock() {
            let _ = inner.clear();
        }
    }
}

impl Write for LiveTerminal {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.lock().unflushed.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let mut inner = self.lock();
        let mut text = std::mem::take(&mut inner.unflushed);
        inner.ready.append(&mut text);
        inner.draw(false)
    }
}

impl Inner {
    fn draw(&mut self, is_due: bool) -> io::Result<()> {
        let now = (self.clock)().as_millisecond();
        let size = (self.size)();
        let mut frame = (self.painter)(now, size);
        // While a frame is shown, text is written only as often as the frame is redrawn.
        let soon = now.saturating_sub(self.drawn) < PERIOD;
        if soon && !is_due && !self.frame.is_empty() && !frame.is_empty() {
            return Ok(());
        }
        if self.paused {
            frame.clear();
        }
        if self.ready.is_empty() && frame == self.frame {
            return Ok(());
        }
        let mut out = self.erasing();
        if let Some(last) = self.ready.last() {
            self.at_line_start = *last == b'\n';
        }
        out.append(&mut self.ready);
        // Do not draw the frame while the last line of output is incomplete.
        if !self.at_line_start {
            frame.clear();
        }
        out.extend_from_slice(below_cursor(&frame).as_bytes());
        self.frame = frame;
        self.drawn = now;
        self.write(&out)
    }

    fn clear(&mut self) -> io::Result<()> {
        let mut out = self.erasing();
        let mut unflushed = std::mem::take(&mut self.unflushed);
        out.append(&mut self.ready);
        out.append(&mut unflushed);
        self.frame.clear();
        self.write(&out)
    }

    /// Uses one write, so that a partial frame is never visible.
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        match bytes {
            [] => Ok(()),
            bytes => self.out.write_all(bytes).and_then(|()| self.out.flush()),
        }
    }

    /// The escape sequence that erases the frame.
    fn erasing(&self) -> Vec<u8> {
        if self.frame.is_empty() { Vec::new() } else { ERASE_AFTER_CURSOR.into() }
    }
}

/// The text that draws a frame below the cursor, and leaves the cursor in its place.
fn below_cursor(frame: &[String]) -> String {
    if frame.is_empty() {
        return String::new();
    }
    // Scroll first, because a saved position does not move with the text.
    let make_room = format!("{}\x1b[{}A", INDEX.repeat(frame.len()), frame.len());
    format!("{make_room}{SAVE_CURSOR}\r\n{}{RESTORE_CURSOR}", frame.join("\r\n"))
}
