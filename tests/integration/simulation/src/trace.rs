//! The log of a simulation's events.

use std::fmt::{self, Write};
use std::time::Duration;

/// A log of events. Every line goes into the fingerprint, but the lines themselves are kept only on
/// request.
#[derive(Debug, Default)]
pub struct Trace {
    lines: Option<Vec<String>>,
    fingerprint: u64,
    line: String,
}

impl Trace {
    /// A trace that keeps its lines, or only their fingerprint.
    #[must_use]
    pub fn new(keep: bool) -> Self {
        Self { lines: keep.then(Vec::new), ..Self::default() }
    }

    /// Logs an event at this time.
    pub fn log(&mut self, now: Duration, event: fmt::Arguments<'_>) {
        self.line.clear();
        // Writing to a `String` cannot fail.
        let _ = write!(self.line, "{:>9.3}  {event}", now.as_secs_f64());
        for byte in self.line.bytes() {
            self.fingerprint = (self.fingerprint ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        if let Some(lines) = &mut self.lines {
            lines.push(self.line.clone());
        }
    }

    /// Whether lines are kept, so that a detailed description is worth building.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        self.lines.is_some()
    }

    /// A hash of all lines, for checking that two runs were identical.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    /// The lines. Empty unless they were kept.
    #[must_use]
    pub fn lines(&self) -> &[String] {
        self.lines.as_deref().unwrap_or_default()
    }
}
