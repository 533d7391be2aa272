//! Tests that need a real deadline to pass. Their times are short, and grow only if the machine was
//! too slow for them.

use crate::estate::{Estate, RunOutput};
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::{Duration, Instant};

/// The exit code of an apply that has work left.
pub(crate) const TO_BE_CONTINUED: i32 = 8;

/// The maximum number of invocations that one apply may take when deadlines interrupt it.
const MAX_PARTS: usize = 200;

/// The maximum number of consecutive invocations of an apply that may start no change.
const MAX_IDLE_PARTS: usize = 5;

/// Scales the deadlines and delays of one attempt at a test, so that a slow machine can retry with
/// longer ones.
pub(crate) struct Pace {
    factor: u32,
    was_late: Cell<bool>,
}

/// Runs a test. If it fails and the machine was too slow for one of its deadlines, runs it again
/// from the start with longer ones.
pub(crate) fn paced(test: impl Fn(&Pace)) {
    let at = |factor| Pace { factor, was_late: Cell::new(false) };
    for pace in [at(1), at(3)] {
        match catch_unwind(AssertUnwindSafe(|| test(&pace))) {
            Ok(()) => return,
            Err(_) if pace.was_late.get() => {}
            Err(panic) => resume_unwind(panic),
        }
    }
    // The factor cannot be larger: `plumb` divides up a deadline above 90 s differently.
    test(&at(10));
}

impl Pace {
    /// A time in any unit, scaled for this attempt.
    pub(crate) fn scale(&self, time: u32) -> u32 {
        time * self.factor
    }

    pub(crate) fn seconds(&self, seconds: u32) -> Duration {
        Duration::from_secs(self.scale(seconds).into())
    }

    pub(crate) fn deadline(&self, seconds: u32) -> String {
        format!("-deadline={}s", self.scale(seconds))
    }

    /// Records that the machine was too slow for a deadline, so that a failure of this attempt
    /// proves nothing.
    pub(crate) fn record_late_if(&self, was_late: bool) {
        self.was_late.set(self.was_late.get() || was_late);
    }

    /// Runs one invocation of an apply whose provider calls should end in time. The machine counts
    /// as too slow if it takes five sixths of the deadline, which is when calls are cancelled.
    pub(crate) fn without_overrun(
        &self,
        seconds: u32,
        part: impl FnOnce() -> RunOutput,
    ) -> RunOutput {
        let began = Instant::now();
        let output = part();
        self.record_late_if(began.elapsed() >= self.seconds(seconds) * 5 / 6);
        output
    }

    /// Runs one invocation of `apply plan.bin`, with a deadline.
    pub(crate) fn part(
        &self,
        estate: &Estate,
        seconds: u32,
        environment: &[(&str, &str)],
    ) -> RunOutput {
        let apply = ["apply", &self.deadline(seconds), "plan.bin"];
        let output = self.without_overrun(seconds, || estate.run_with(&apply, environment));
        estate.assert_no_process_is_left();
        output
    }

    /// Repeats `apply plan.bin` with a deadline until no work is left, and returns the result of
    /// each invocation.
    pub(crate) fn parts(
        &self,
        estate: &Estate,
        seconds: u32,
        environment: &[(&str, &str)],
    ) -> Vec<RunOutput> {
        let mut parts = Vec::new();
        let mut idle = 0;
        loop {
            let before = changes_started(estate);
            let output = self.part(estate, seconds, environment);
            if output.status.code() != Some(TO_BE_CONTINUED) {
                parts.push(output);
                return parts;
            }
            let hint = "unfinished: run the same command again\n";
            assert!(output.stdout.contains(hint), "{}", output.printed());
            idle = if changes_started(estate) == before { idle + 1 } else { 0 };
            // If invocations keep starting no change, the machine is so slow that start-up uses all
            // the time in which calls may begin.
            self.record_late_if(idle > MAX_IDLE_PARTS);
            let goes_on = idle <= MAX_IDLE_PARTS && parts.len() < MAX_PARTS;
            assert!(goes_on, "not finished: {}", output.printed());
            parts.push(output);
        }
    }
}

fn changes_started(estate: &Estate) -> usize {
    ["create", "update", "delete"].into_iter().map(|call| estate.started(call)).sum()
}
