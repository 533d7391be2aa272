//! The counts of a day, and the problems that it has had.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Unit {
    Runs,
    Executions,
    Transitions,
    Invocations,
    Throttles,
    Milliseconds,
    SecretReads,
    HostRequests,
    StoreReads,
    StoreWrites,
    /// The first page of each listing.
    Listings,
    FurtherPages,
    /// Requests to the store that each began after the one before had ended.
    SerialRoundTrips,
    ListedKeys,
    BytesRead,
    /// The longest invocation of a step.
    PeakMilliseconds,
    /// The highest use of a quota.
    PeakUse,
}

#[derive(Default)]
pub(super) struct Counts {
    /// By unit and subject.
    values: BTreeMap<Unit, BTreeMap<String, usize>>,
    /// How often each has happened.
    pub(super) problems: BTreeMap<String, usize>,
}

impl Counts {
    pub(super) fn for_unit(&self, unit: Unit) -> BTreeMap<String, usize> {
        self.values.get(&unit).cloned().unwrap_or_default()
    }

    pub(super) fn total(&self, unit: Unit) -> usize {
        self.for_unit(unit).values().sum()
    }

    fn value(&mut self, unit: Unit, subject: &str) -> &mut usize {
        self.values.entry(unit).or_default().entry(subject.to_owned()).or_default()
    }
}

/// One line for each count, as `scripts/count-costs` reads it.
impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (unit, subjects) in &self.values {
            for (subject, value) in subjects {
                writeln!(f, "{unit:?}\t{subject}\t{value}")?;
            }
        }
        Ok(())
    }
}

#[derive(Clone, Default)]
pub(super) struct Meter(Arc<Mutex<Counts>>);

impl Meter {
    pub(super) fn add(&self, unit: Unit, subject: &str, amount: usize) {
        if amount > 0 {
            *self.0.lock().unwrap().value(unit, subject) += amount;
        }
    }

    pub(super) fn peak(&self, unit: Unit, subject: &str, value: usize) {
        let mut counts = self.0.lock().unwrap();
        let peak = counts.value(unit, subject);
        *peak = value.max(*peak);
    }

    pub(super) fn problem(&self, problem: String) {
        *self.0.lock().unwrap().problems.entry(problem).or_default() += 1;
    }

    /// Returns the counts so far, and starts from zero.
    pub(super) fn take(&self) -> Counts {
        std::mem::take(&mut *self.0.lock().unwrap())
    }
}
