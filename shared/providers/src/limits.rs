//! The settings that decide how many calls providers get. The engine enforces them.

use std::num::{NonZeroU32, NonZeroUsize};
use std::time::Duration;
use values::address::ProviderAddress;
use values::wildcard;

/// All such settings of an operation, except its parallelism.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallLimits {
    /// A call must stay within every limit that applies to it.
    pub limits: Vec<CallLimit>,
    /// For the providers whose concurrency may adapt.
    pub refreshes: RefreshConcurrency,
}

/// How many objects are refreshed at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RefreshConcurrency {
    /// Refreshes count against the parallelism, like all other work.
    #[default]
    Fixed,
    /// More than the parallelism while responses are quick, and fewer if they slow down.
    Adaptive,
    /// Fewer than the parallelism if responses slow down, but never more.
    OnlyFewer,
}

/// A limit on the reads and changes of some resource types, which they all share.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallLimit {
    /// `TYPE`, `NAMESPACE/TYPE` or `HOST/NAMESPACE/TYPE`. Without it, every provider matches.
    pub provider: Option<String>,
    /// Patterns for resource types and data sources. Without any, every type matches.
    pub types: Vec<String>,
    /// How many calls may run at once.
    pub concurrency: Option<NonZeroUsize>,
    /// How many calls may start in a second.
    pub calls_per_second: Option<NonZeroU32>,
}

impl CallLimit {
    /// The least time between the starts of two calls.
    pub fn interval(&self) -> Option<Duration> {
        self.calls_per_second.map(|rate| Duration::from_secs(1) / rate.get())
    }

    /// Whether calls for this type count against the limit.
    pub fn applies_to(&self, provider: &ProviderAddress, ty: &str) -> bool {
        let parts = [&provider.ty, &provider.namespace, &provider.host];
        let is_named = |name: &String| {
            name.rsplit('/').zip(parts).all(|(segment, part)| segment.eq_ignore_ascii_case(part))
        };
        self.provider.as_ref().is_none_or(is_named)
            && (self.types.is_empty()
                || self.types.iter().any(|pattern| wildcard::matches(pattern, ty)))
    }
}
