//! `-lock-timeout=DURATION`: how long a command waits for the estate's running applies. There is no
//! lock, so it continues when the time is up.

use crate::flags::Flags;
use crate::reporter::to_stderr;
use jiff::{SignedDuration, Timestamp};
use std::sync::OnceLock;
use std::time::Duration;

const FLAG: &str = "lock-timeout";

#[derive(Default)]
pub(crate) struct LockTimeout {
    /// The time until which the command waits. `None` if it does not wait.
    end: Option<Timestamp>,
    duration: Option<Duration>,
    /// The estate's serial when the command first had to wait.
    waited_from: OnceLock<u64>,
}

impl LockTimeout {
    /// Reads the flags. An invalid duration gets only a note, because the wait is optional.
    pub(crate) fn from_flags(flags: &Flags, now: Timestamp) -> LockTimeout {
        let Some(text) = flags.value(FLAG) else { return LockTimeout::default() };
        if text == "0" || !flags.switch("lock", true) {
            return LockTimeout::default();
        }
        let Ok(duration) = text.parse::<SignedDuration>() else {
            to_stderr(&format!(
                "Note: -{FLAG}={} has no effect: give a duration with a unit, such as 90s or 5m.\n",
                text.escape_debug()
            ));
            return LockTimeout::default();
        };
        let end = now.saturating_add(duration).unwrap_or(Timestamp::MAX);
        let duration = Some(duration.try_into().unwrap_or_default());
        LockTimeout { end: Some(end), duration, waited_from: OnceLock::new() }
    }

    /// The flag's value, for a wait that begins after the command's work.
    pub(crate) fn duration(&self) -> Option<Duration> {
        self.duration
    }

    pub(crate) fn has_time(&self, now: Timestamp) -> bool {
        self.end.is_some_and(|end| now < end)
    }

    pub(crate) fn note_wait(&self, serial: u64) {
        self.waited_from.get_or_init(|| serial);
    }

    pub(crate) fn waited_from(&self) -> Option<u64> {
        self.waited_from.get().copied()
    }
}
