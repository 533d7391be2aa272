//! Estimates how long a provider call may take.

use super::call::{CallKind, PlannedCall, RemoteWork, Work};
use super::{Bond, GroupEstimate, RecordedDurations, format, table};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The estimate for a call about which nothing is known.
pub(super) const SLOW: Duration = Duration::from_secs(60 * 60);

/// The longest estimate of a create that is worth waiting out, in order to adopt its object after a crash.
const FAST: Duration = Duration::from_secs(3 * 60);

/// How long calls may take, by resource type or action type, as the user has configured it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DurationSettings(BTreeMap<String, Duration>);

impl DurationSettings {
    /// These settings, except for the types that `other` sets.
    #[must_use]
    pub fn overridden_by(mut self, other: &DurationSettings) -> DurationSettings {
        self.0.extend(other.0.clone());
        self
    }
}

impl FromIterator<(String, Duration)> for DurationSettings {
    fn from_iter<I: IntoIterator<Item = (String, Duration)>>(settings: I) -> DurationSettings {
        DurationSettings(settings.into_iter().collect())
    }
}

/// Where an estimate comes from, in order of precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Setting,
    Recorded,
    Interrupted,
    Sleep,
    Provisioner,
    ConfiguredTimeout,
    Table,
    DeclaredTimeout,
    Unknown,
}

/// The longest time that a call is expected to take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Estimate {
    pub(crate) duration: Duration,
    pub(super) source: Source,
}

impl Estimate {
    pub(super) fn new(duration: Duration, source: Source) -> Estimate {
        Estimate { duration, source }
    }

    /// Whether the object of an unanswered create is adopted once this time has passed. That of a slow one is in doubt.
    pub(crate) fn is_fast(self) -> bool {
        self.duration <= FAST
    }

    /// The second from which the object of an unanswered create, started at `started`, may be looked up. `quiet` is the second
    /// from which its request cannot arrive any more.
    pub(crate) fn lookup_from(self, started: Option<i64>, quiet: i64) -> i64 {
        let seconds = i64::try_from(self.duration.as_secs()).ok().filter(|_| self.is_fast());
        let done = started.zip(seconds).map(|(started, seconds)| started.saturating_add(seconds));
        done.map_or(quiet, |done| done.max(quiet))
    }

    fn longer(self, other: Option<Estimate>) -> Estimate {
        other.filter(|other| other.duration >= self.duration).unwrap_or(self)
    }
}

/// Estimates calls from the user's settings, the estate's history, the plan, and the built-in table.
#[derive(Clone, Debug, Default)]
pub struct Estimator {
    settings: DurationSettings,
    recorded: RecordedDurations,
}

impl Estimator {
    /// An estimator for the estate that has recorded these durations.
    pub fn new(settings: DurationSettings, recorded: RecordedDurations) -> Estimator {
        Estimator { settings, recorded }
    }

    pub(crate) fn estimate(&self, call: &PlannedCall) -> Estimate {
        if let Some(setting) = self.setting(&call.ty) {
            return setting;
        }
        let work = match &call.work {
            Work::Sleep(sleep) => return Estimate::new(*sleep, Source::Sleep),
            Work::Remote(work) => work,
        };
        let history = self.recorded.history(work.subject(&call.ty), call.kind, &work.attributes);
        match history.longest {
            Some(recorded) if history.is_complete => recorded,
            // A tag change that took seconds says nothing about a change of instance class, but a slow call is a warning.
            partial => without_history(call, work).longer(partial),
        }
    }

    /// The estimate that decides whether the object of an unanswered create may be adopted, and after what wait. History can only
    /// raise it: an estimate that is too low would record an object that is still being created as done.
    pub(crate) fn estimate_for_adoption(&self, call: &PlannedCall) -> Estimate {
        match (self.setting(&call.ty), &call.work) {
            (None, Work::Remote(work)) => {
                without_history(call, work).longer(Some(self.estimate(call)))
            }
            _ => self.estimate(call),
        }
    }

    /// Like [`Self::estimate_for_adoption`], for a create of which only the type is known: the longest that any create of the
    /// type could get.
    pub(crate) fn estimate_any_create(&self, ty: &str) -> Estimate {
        self.setting(ty).unwrap_or_else(|| {
            let recorded = self.recorded.longest(ty, CallKind::Create);
            let listed = table::lookup(ty, CallKind::Create, |_| true);
            let listed = listed.map(|duration| Estimate::new(duration, Source::Table));
            listed.unwrap_or(Estimate::new(SLOW, Source::Unknown)).longer(recorded)
        })
    }

    /// The estimate that the claim of a create stored, unless the user has set a longer one since.
    pub(crate) fn estimate_as_claimed(&self, ty: &str, seconds: u64) -> Estimate {
        Estimate::new(Duration::from_secs(seconds), Source::Recorded).longer(self.setting(ty))
    }

    fn setting(&self, ty: &str) -> Option<Estimate> {
        self.settings.0.get(ty).map(|duration| Estimate::new(*duration, Source::Setting))
    }
}

fn without_history(call: &PlannedCall, work: &RemoteWork) -> Estimate {
    let listed = || table::lookup(&call.ty, call.kind, |name| work.attributes.contains(name));
    let estimate = (work.configured_timeout.map(|d| Estimate::new(d, Source::ConfiguredTimeout)))
        .or_else(|| listed().map(|d| Estimate::new(d, Source::Table)))
        .or_else(|| work.declared_timeout.map(|d| Estimate::new(d, Source::DeclaredTimeout)))
        .unwrap_or(Estimate::new(SLOW, Source::Unknown));
    // A provisioner has no timeout.
    estimate.longer(work.provisioned.as_ref().map(|_| Estimate::new(SLOW, Source::Provisioner)))
}

/// A provider call that an invocation is too short for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LongCall {
    /// The address of the resource instance or action.
    pub address: String,
    /// The resource type or action type, which is the key of its setting.
    pub ty: String,
    /// How long the call may take.
    pub needs: Duration,
    kind: CallKind,
    source: Source,
    /// Set if `needs` is the time of several calls, of which this is the slowest.
    among: Option<Among>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Among {
    /// `None` for the whole plan.
    bond: Option<Bond>,
    own_duration: Duration,
}

impl LongCall {
    pub(crate) fn new(call: &PlannedCall, estimate: Estimate) -> LongCall {
        LongCall {
            address: call.address.clone(),
            ty: call.ty.to_string(),
            needs: estimate.duration,
            kind: call.kind,
            source: estimate.source,
            among: None,
        }
    }

    /// The group of which this is the slowest call.
    pub(crate) fn with_group(self, group: &GroupEstimate) -> LongCall {
        self.among(Some(group.bond.clone()), group.duration(Duration::ZERO))
    }

    /// The plan of which this is the slowest call.
    pub(crate) fn with_plan(self, duration: Duration) -> LongCall {
        self.among(None, duration)
    }

    fn among(self, bond: Option<Bond>, needs: Duration) -> LongCall {
        LongCall { needs, among: Some(Among { bond, own_duration: self.needs }), ..self }
    }

    /// Longest first, without repetitions.
    pub(crate) fn sorted(mut calls: Vec<LongCall>) -> Vec<LongCall> {
        calls.sort_by(|a, b| b.needs.cmp(&a.needs).then_with(|| a.address.cmp(&b.address)));
        calls.dedup();
        calls
    }
}

impl fmt::Display for LongCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let source = match self.source {
            Source::Setting => "set in [durations]",
            Source::Recorded => "twice as long as earlier calls took",
            Source::Interrupted => "an earlier call was interrupted at a deadline",
            Source::Sleep => "its configured sleep",
            Source::Provisioner => "it runs a provisioner whose duration is not recorded yet",
            Source::ConfiguredTimeout => "its timeouts block",
            Source::Table => "the built-in estimate for this type",
            Source::DeclaredTimeout => "the provider's default timeout",
            Source::Unknown => "no duration is known for this type yet",
        };
        let mut own = self.needs;
        if let Some(Among { bond, own_duration }) = &self.among {
            let total = format(self.needs);
            match bond {
                Some(bond) => write!(f, "{bond} cannot be split, and may take {total}")?,
                None => write!(f, "the plan as a whole may take {total}")?,
            }
            f.write_str("; among these calls, ")?;
            own = *own_duration;
        }
        let (address, verb, own) = (&self.address, self.kind.as_str(), format(own));
        write!(f, "{address} may take {own} to {verb} ({source})")
    }
}
