//! The durations of an estate's earlier provider calls.

use super::call_kind::CallKind;
use super::estimate::{Estimate, SLOW, Source};
use super::whole_seconds;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// A call is expected to take at most this many times as long as the recorded ones.
const HEADROOM: u64 = 2;

/// How long calls took, by type (or by resource block, if provisioners ran), operation, and
/// attribute that was set or changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedDurations(BTreeMap<Arc<str>, BTreeMap<CallKind, Samples>>);

type Samples = BTreeMap<Arc<str>, Sample>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Sample {
    /// The call finished within this many seconds.
    Finished(u64),
    /// The call was interrupted at a deadline, so it takes longer than this.
    Interrupted { interrupted_after: u64 },
}

impl Sample {
    fn new(seconds: u64, interrupted: bool) -> Sample {
        if interrupted {
            Sample::Interrupted { interrupted_after: seconds }
        } else {
            Sample::Finished(seconds)
        }
    }

    fn seconds(self) -> u64 {
        match self {
            Sample::Finished(seconds) | Sample::Interrupted { interrupted_after: seconds } => {
                seconds
            }
        }
    }

    fn is_interrupted(self) -> bool {
        matches!(self, Sample::Interrupted { .. })
    }

    fn estimate(self) -> Estimate {
        let duration = Duration::from_secs(self.seconds().saturating_mul(HEADROOM));
        if self.is_interrupted() {
            Estimate::new(duration.max(SLOW), Source::Interrupted)
        } else {
            Estimate::new(duration, Source::Recorded)
        }
    }
}

/// What earlier calls say about a planned one.
pub(super) struct History {
    /// The estimate from the slowest earlier call that shares an attribute with it.
    pub(super) longest: Option<Estimate>,
    /// Whether a finished call is recorded for every attribute.
    pub(super) is_complete: bool,
}

impl RecordedDurations {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn history(
        &self,
        subject: &str,
        kind: CallKind,
        attributes: &BTreeSet<Arc<str>>,
    ) -> History {
        let samples = self.samples(subject, kind);
        let attribute_samples = || attributes.iter().map(|name| samples?.get(name));
        History {
            longest: longest(attribute_samples().flatten()),
            is_complete: attribute_samples()
                .all(|sample| sample.is_some_and(|sample| !sample.is_interrupted())),
        }
    }

    pub(super) fn longest(&self, subject: &str, kind: CallKind) -> Option<Estimate> {
        longest(self.samples(subject, kind)?.values())
    }

    fn samples(&self, subject: &str, kind: CallKind) -> Option<&Samples> {
        self.0.get(subject)?.get(&kind)
    }

    fn samples_mut(&mut self, subject: &Arc<str>, kind: CallKind) -> &mut Samples {
        self.0.entry(subject.clone()).or_default().entry(kind).or_default()
    }

    /// Adds a call of the current invocation. The slowest one counts.
    pub(super) fn observe(
        &mut self,
        subject: &Arc<str>,
        kind: CallKind,
        attributes: &BTreeSet<Arc<str>>,
        took: Duration,
        interrupted: bool,
    ) {
        let samples = self.samples_mut(subject, kind);
        let seconds = whole_seconds(took).max(1);
        for name in attributes {
            let sample = samples.entry(name.clone()).or_insert(Sample::Finished(0));
            *sample =
                Sample::new(sample.seconds().max(seconds), sample.is_interrupted() || interrupted);
        }
    }

    /// Adds the calls of one invocation. A longer duration counts at once; a shorter one lowers the
    /// old by a quarter at most, so that one quick call does not make a slow type look fast.
    pub fn merge(&mut self, observed: &RecordedDurations) {
        for (subject, kinds) in &observed.0 {
            for (kind, new) in kinds {
                let samples = self.samples_mut(subject, *kind);
                for (name, new) in new {
                    let old = samples.get(name).map_or(0, |old| old.seconds());
                    let seconds = new.seconds().max(old - old / 4);
                    samples.insert(name.clone(), Sample::new(seconds, new.is_interrupted()));
                }
            }
        }
    }
}

fn longest<'a>(samples: impl Iterator<Item = &'a Sample>) -> Option<Estimate> {
    samples.map(|sample| sample.estimate()).max_by_key(|estimate| estimate.duration)
}
