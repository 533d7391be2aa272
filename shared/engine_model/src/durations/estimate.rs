//! How long a provider call may take, and where that figure comes from.

use std::time::Duration;

/// The estimate for a call about which nothing is known.
pub(super) const SLOW: Duration = Duration::from_secs(60 * 60);

pub(super) const UNKNOWN: Estimate = Estimate { duration: SLOW, source: Source::Unknown };

/// The longest estimate of a create that is worth waiting out, in order to adopt its object after a
/// crash.
const FAST: Duration = Duration::from_secs(3 * 60);

/// Where an estimate comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Setting,
    /// A setting such as `"pagerduty_*"`, which replaces only [`Source::Unknown`].
    PrefixSetting,
    Recorded,
    Interrupted,
    Sleep,
    Provisioner,
    ConfiguredTimeout,
    Wait,
    /// The argument that limits a wait.
    WaitArgument(&'static str),
    TagUpdate,
    Table,
    ConditionalRow,
    DeclaredTimeout,
    Unknown,
}

/// The longest time that a call is expected to take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Estimate {
    pub duration: Duration,
    pub(super) source: Source,
}

impl Estimate {
    pub(super) fn new(duration: Duration, source: Source) -> Estimate {
        Estimate { duration, source }
    }

    /// Whether the object of an unanswered create may be adopted once this time has passed.
    pub fn is_fast(self) -> bool {
        self.duration <= FAST
    }

    /// The second from which the object of an unanswered create, started at `started`, may be
    /// looked up. `quiet` is the second from which its request cannot arrive any more.
    pub fn lookup_from(self, started: Option<i64>, quiet: i64) -> i64 {
        if self.is_fast()
            && let Some(started) = started
            && let Ok(seconds) = i64::try_from(self.duration.as_secs())
        {
            started.saturating_add(seconds).max(quiet)
        } else {
            quiet
        }
    }

    pub(crate) fn longer(self, other: Option<Estimate>) -> Estimate {
        other.filter(|other| other.duration >= self.duration).unwrap_or(self)
    }
}
