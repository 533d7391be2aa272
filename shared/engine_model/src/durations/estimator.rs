//! Estimates how long a provider call may take.

use crate::durations::call::{PlannedCall, RemoteWork, Work};
use crate::durations::call_kind::CallKind;
use crate::durations::estimate::{Estimate, SLOW, Source, UNKNOWN};
use crate::durations::waits::{self, WaitLimit};
use crate::durations::{RecordedDurations, table};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long calls may take, by resource type, action type or `prefix*`, as the user has configured
/// it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DurationSettings(BTreeMap<String, Duration>);

impl DurationSettings {
    /// These settings, except for the types and prefixes that `other` sets.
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

/// Estimates calls from the user's settings, the estate's history, the plan, and the built-in
/// table.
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

    pub fn estimate(&self, call: &PlannedCall) -> Estimate {
        if let Some(setting) = self.setting(&call.ty) {
            return setting;
        }
        let work = match &call.work {
            Work::Sleep(sleep) => return Estimate::new(*sleep, Source::Sleep),
            Work::Remote(work) => work,
        };
        let history = self.recorded.history(work.subject(&call.ty), call.kind, &work.attributes);
        let fallback = self.prefix_setting(&call.ty).unwrap_or(UNKNOWN);
        match history.longest {
            Some(recorded) if history.is_complete => recorded.longer(minimum(work, fallback)),
            // A quick change of one attribute says nothing about a change of instance class, but a
            // slow call is a warning.
            partial => without_history(work, fallback).longer(partial),
        }
    }

    /// The estimate that decides whether the object of an unanswered create may be adopted, and
    /// after what wait. History and prefixes can only raise it: an estimate that is too low would
    /// record an object that is still being created as done.
    pub fn estimate_for_adoption(&self, call: &PlannedCall) -> Estimate {
        let estimate = self.estimate(call);
        match &call.work {
            Work::Remote(work) if estimate.source != Source::Setting => {
                // A short timeout ends the provider's wait, but not the creation of the object.
                let listed = from(work.listing.usual, Source::Table);
                let wait = from(work.wait.map(|wait| wait.duration), Source::Wait);
                without_history(work, UNKNOWN).longer(listed).longer(wait).longer(Some(estimate))
            }
            _ => estimate,
        }
    }

    /// Like [`Self::estimate_for_adoption`], for a create of which only the type is known: the
    /// longest that any create of the type could get.
    pub fn estimate_any_create(&self, ty: &str) -> Estimate {
        self.setting(ty).unwrap_or_else(|| {
            let recorded = self.recorded.longest(ty, CallKind::Create);
            let listing = table::lookup(ty, CallKind::Create, |_| true);
            let usual = from(listing.usual, Source::Table).unwrap_or(UNKNOWN);
            let wait = from(waits::longest_default(ty, CallKind::Create), Source::Wait);
            usual
                .longer(from(listing.conditional, Source::ConditionalRow))
                .longer(wait)
                .longer(recorded)
        })
    }

    /// The estimate that the claim of a create stored, unless the user has set a longer one since.
    pub fn estimate_as_claimed(&self, ty: &str, seconds: u64) -> Estimate {
        Estimate::new(Duration::from_secs(seconds), Source::Recorded).longer(self.setting(ty))
    }

    fn setting(&self, ty: &str) -> Option<Estimate> {
        self.settings.0.get(ty).map(|duration| Estimate::new(*duration, Source::Setting))
    }

    /// The setting of the longest prefix that matches a type.
    fn prefix_setting(&self, ty: &str) -> Option<Estimate> {
        let matching =
            self.settings.0.iter().filter(|(key, _)| {
                key.strip_suffix('*').is_some_and(|prefix| ty.starts_with(prefix))
            });
        let (_, duration) = matching.max_by_key(|(key, _)| key.len())?;
        Some(Estimate::new(*duration, Source::PrefixSetting))
    }
}

fn without_history(work: &RemoteWork, fallback: Estimate) -> Estimate {
    // A provisioner has no timeout.
    provider_time(work, fallback)
        .longer(from(work.provisioned.as_ref().map(|_| SLOW), Source::Provisioner))
}

/// The estimate for the provider's part of a call, from the plan and the table. `fallback` applies
/// if neither has one.
fn provider_time(work: &RemoteWork, fallback: Estimate) -> Estimate {
    if let Some(duration) = work.tag_update {
        let at_most = work.listing.usual.unwrap_or(duration);
        return Estimate::new(duration.min(at_most), Source::TagUpdate);
    }
    let estimate = from(work.configured_timeout, Source::ConfiguredTimeout)
        .or(from(work.listing.usual, Source::Table))
        .or(from(work.declared_timeout, Source::DeclaredTimeout))
        .unwrap_or(fallback);
    let estimate = estimate.longer(work.wait.and_then(|wait| waiting_time(work, wait)));
    // Providers extend the timeout in such cases, so a shorter one does not limit the call.
    estimate.longer(from(work.listing.conditional, Source::ConditionalRow))
}

/// The estimate for a call that waits. `None` if its `timeouts` block limits the wait.
fn waiting_time(work: &RemoteWork, wait: WaitLimit) -> Option<Estimate> {
    match wait.argument {
        // Such an argument limits only the wait, and not the rest of the call.
        Some(name) => {
            let total = wait.duration.saturating_add(work.listing.usual.unwrap_or_default());
            Some(Estimate::new(total, Source::WaitArgument(name)))
        }
        None if work.configured_timeout.is_some() => None,
        None => Some(Estimate::new(wait.duration, Source::Wait)),
    }
}

/// The estimate that quick earlier calls cannot lower, because they were made for other objects or
/// in other circumstances.
fn minimum(work: &RemoteWork, fallback: Estimate) -> Option<Estimate> {
    if work.tag_update.is_some() {
        return None;
    }
    let is_binding = work.configured_timeout.is_some()
        || work.wait.is_some()
        || work.listing.depends_on_size
        || work.listing.conditional.is_some();
    is_binding.then(|| provider_time(work, fallback))
}

fn from(duration: Option<Duration>, source: Source) -> Option<Estimate> {
    duration.map(|duration| Estimate::new(duration, source))
}
