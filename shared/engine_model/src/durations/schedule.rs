//! Decides which provider calls start in one invocation, and measures them.

use super::call::{PlannedCall, Work};
use super::estimate::{Estimate, SLOW, Source};
use super::{Estimator, GroupEstimate, LongCall, RecordedDurations};
use crate::environment::stop::{Deadline, StopCause};
use jiff::Timestamp;
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use values::address::ResourceInstance;

/// Whether a call may start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    Now,
    /// In the next invocation.
    Later,
    /// The call can start only in an invocation that has more time than this one.
    TooLong,
}

/// How a measured call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallEnd {
    Finished,
    /// The deadline stopped it.
    Interrupted,
}

/// The timetable of one invocation. A call starts only if its estimate fits into the time that is
/// left. A call with remote effects starts only in the first third, so that one which was estimated
/// as short has time to overrun.
#[derive(Debug, Default)]
pub struct CallSchedule {
    estimator: Estimator,
    deadline: Option<Deadline>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// From when the invocation's time is counted.
    origin: Option<Timestamp>,
    /// When the first change was ready, which is after validation.
    walk_started: Option<Timestamp>,
    /// Whether work is left that another invocation of the same length can do.
    postponed: bool,
    declined: Vec<(LongCall, Admission)>,
    /// The reads of data sources that have started, and that no record keeps the next invocation
    /// from repeating.
    unrecorded_reads: BTreeSet<ResourceInstance>,
    /// Whether the deadline, a hand-over or an admission has left work undone.
    is_out_of_time: bool,
    observed: RecordedDurations,
}

/// How much of the invocation is left.
struct Time {
    /// The time available to a single call.
    call: Window,
    /// The time available to a group, whose last call must still be able to start.
    group: Window,
    /// The time available to a group and its prerequisites, which run from the start of the walk.
    walk: Duration,
    is_early: bool,
}

struct Window {
    total: Duration,
    left: Duration,
}

impl CallSchedule {
    /// Without a deadline, every call may start.
    ///
    /// Pass `started` if the invocation validated the plan first, which the next one will not do.
    /// Without it the time counts from the first change that is ready, so that providers that are
    /// slow to start cannot prevent all progress.
    pub fn new(
        estimator: Estimator,
        deadline: Option<Deadline>,
        started: Option<Timestamp>,
    ) -> CallSchedule {
        let state = Mutex::new(State { origin: started, ..State::default() });
        CallSchedule { estimator, deadline, state }
    }

    /// The calls that need a longer invocation, if nothing else is left to do.
    pub fn long_calls(&self) -> Vec<LongCall> {
        let state = self.state();
        if state.postponed {
            Vec::new()
        } else {
            sorted(state.declined.iter().filter(|(_, a)| *a == Admission::TooLong))
        }
    }

    /// Every call that was not started, or not finished, for lack of time. If time was short but no
    /// such call can be named, the list says what else used it up.
    pub fn declined_calls(&self) -> Vec<LongCall> {
        let state = self.state();
        if !state.declined.is_empty() || !state.is_out_of_time {
            return sorted(state.declined.iter());
        }
        if state.unrecorded_reads.is_empty() {
            vec![LongCall::for_preparation()]
        } else {
            state.unrecorded_reads.iter().map(LongCall::for_read).collect()
        }
    }

    /// Notes that the walk has ended, and whether the deadline or a hand-over stopped it.
    pub fn walk_ended(&self, cause: Option<StopCause>, now: Timestamp) {
        let is_late = self.deadline.is_some_and(|deadline| !deadline.may_begin_at(now));
        self.state().is_out_of_time |= is_late || cause == Some(StopCause::Deadline);
    }

    pub fn read_started(&self, address: &ResourceInstance) {
        self.state().unrecorded_reads.insert(address.clone());
    }

    pub fn read_recorded(&self, address: &ResourceInstance) {
        self.state().unrecorded_reads.remove(address);
    }

    /// How long the calls of this invocation took.
    pub fn observed(&self) -> RecordedDurations {
        self.state().observed.clone()
    }

    pub fn estimate(&self, call: &PlannedCall) -> Estimate {
        self.estimator.estimate(call)
    }

    pub fn estimator(&self) -> &Estimator {
        &self.estimator
    }

    /// Notes that a change is ready to be made.
    pub fn ready(&self, now: Timestamp) {
        if self.deadline.is_some() {
            let mut state = self.state();
            state.origin.get_or_insert(now);
            state.walk_started.get_or_insert(now);
        }
    }

    /// Notes that work is left for the next invocation.
    pub fn postpone(&self) {
        self.state().postponed = true;
    }

    pub fn has_deadline(&self) -> bool {
        self.deadline.is_some()
    }

    /// Decides whether a data source is read now, if that may delay the groups already started.
    /// `reserved` is the time that those would then need. Reads have no estimates, so none starts
    /// late while a group is `unfinished`.
    pub fn admit_read(&self, reserved: Duration, unfinished: bool, now: Timestamp) -> Admission {
        let fits = |time: Time| reserved <= time.group.left && (time.is_early || !unfinished);
        if self.time(now).is_none_or(fits) {
            return Admission::Now;
        }
        self.decline(None, Admission::Later)
    }

    /// Decides whether a call that belongs to no group starts now. `reserved` is the time that the
    /// groups already started would then need.
    pub fn admit(&self, call: &PlannedCall, reserved: Duration, now: Timestamp) -> Admission {
        let Some(time) = self.time(now) else { return Admission::Now };
        let estimate = self.estimate(call);
        let is_harmless = matches!(call.work, Work::Sleep(_));
        let admission = if estimate.duration > time.call.total {
            Admission::TooLong
        } else if estimate.duration <= time.call.left
            && reserved <= time.group.left
            && (time.is_early || is_harmless)
        {
            return Admission::Now;
        } else {
            Admission::Later
        };
        self.decline(Some(LongCall::new(call, estimate)), admission)
    }

    /// Decides whether a group starts now. `backlog` is the work that was admitted and has not
    /// ended.
    pub fn admit_group(
        &self,
        group: &GroupEstimate,
        slowest: Option<&LongCall>,
        reserved: Duration,
        backlog: Duration,
        now: Timestamp,
    ) -> Admission {
        let Some(time) = self.time(now) else { return Admission::Now };
        let admission = if group.duration(Duration::ZERO) > time.group.total {
            Admission::TooLong
        } else if time.is_early
            && group.duration(backlog).max(reserved) <= time.group.left
            && group.with_prerequisites.is_none_or(|end| end <= time.walk)
        {
            return Admission::Now;
        } else {
            Admission::Later
        };
        self.decline(slowest.map(|call| call.clone().with_group(group)), admission)
    }

    /// Decides whether a call may start, given that its group has started. It only has to fit into
    /// the remaining time.
    pub fn admit_promised(&self, call: &PlannedCall, now: Timestamp) -> Admission {
        let estimate = self.estimate(call);
        if self.time(now).is_none_or(|time| estimate.duration <= time.call.left) {
            Admission::Now
        } else {
            self.decline(Some(LongCall::new(call, estimate)), Admission::Later)
        }
    }

    fn decline(&self, call: Option<LongCall>, admission: Admission) -> Admission {
        let mut state = self.state();
        state.is_out_of_time = true;
        state.declined.extend(call.map(|call| (call, admission)));
        admission
    }

    fn time(&self, now: Timestamp) -> Option<Time> {
        let deadline = self.deadline?;
        let origin = *self.state().origin.get_or_insert(now);
        let walk_started = *self.state().walk_started.get_or_insert(now);
        let until = |end| Window { total: between(origin, end), left: between(now, end) };
        Some(Time {
            call: until(deadline.calls_end()),
            group: until(deadline.starts_end()),
            walk: between(walk_started, deadline.starts_end()),
            is_early: between(origin, now) <= between(origin, deadline.end) / 3,
        })
    }

    /// Notes how long a call took.
    pub fn observe(&self, call: &PlannedCall, took: Duration, end: CallEnd) {
        let interrupted = end == CallEnd::Interrupted;
        match &call.work {
            Work::Remote(work) => {
                let subject = work.subject(&call.ty);
                let observed = &mut self.state().observed;
                observed.observe(subject, call.kind, &work.attributes, took, interrupted);
            }
            // An interrupted sleep runs again in the next invocation, unless that keeps failing.
            Work::Sleep(_) if interrupted => {
                let long = LongCall::new(call, Estimate::new(SLOW, Source::Interrupted));
                self.state().declined.push((long, Admission::Later));
            }
            Work::Sleep(_) => {}
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn between(earlier: Timestamp, later: Timestamp) -> Duration {
    Duration::try_from(later.duration_since(earlier)).unwrap_or_default()
}

fn sorted<'a>(declined: impl Iterator<Item = &'a (LongCall, Admission)>) -> Vec<LongCall> {
    LongCall::sorted(declined.map(|(call, _)| call.clone()).collect())
}
